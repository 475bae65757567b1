"""``--inventory``: the control planes and etcd hosts of an Ansible inventory, each with its login."""

import contextlib
import functools
import re
from collections.abc import Sequence
from pathlib import Path

from runbook.base.errors import UsageError
from runbook.base.ip_versions import with_port
from runbook.base.text import listed, printable
from runbook.hosts.host_argument import local_host_argument
from runbook.plan.file.characters import check_login
from runbook.plan.file.locations import check_host as host_fault
from runbook.plan.file.locations import check_jump as jump_fault
from runbook.plan.file.rules import MAX_NODES
from runbook.plan.login_options import HostArgument, LoginOptions, format_destination
from runbook.triage.plan_writing import ansible_files
from runbook.triage.plan_writing.ansible_files import AnsibleInventory, UnusableInventory, Variables

OPTION = "--inventory"
GROUP_OPTION = "--inventory-group"
ETCD_GROUPS = ("etcd",)
CONTROL_PLANE_GROUPS = ("kube_control_plane", "kube_master", "control_plane", "controlplane", "masters", "master")
"""Kubespray's group, its earlier name that kubeasz also uses, and the usual names in hand-written inventories."""
BASTION = "bastion"
"""Kubespray reaches all other hosts through the host of this name."""
_read = functools.cache(ansible_files.read)
_VARIABLE = re.compile(r"\{\{\s*(\w+)\s*\}\}")
_JUMP = re.compile(r"""(?:(?<!\S)-J\s*|ProxyJump[= ])['"]?([^\s'"]+)""")
_PROXY = re.compile(r"""ProxyCommand[= ]['"]?ssh ([^'"]*)-W ?\[?%h\]?:%p([^'"]*)""")


def read_hosts(path: Path, group: str | None, *, etcd_first: bool = False) -> list[HostArgument]:
    """Return the control planes and the hosts of etcd; all hosts if there are no groups. Raises UsageError.

    ``group`` has the control planes, in the place of the usual groups.
    """
    typed_option = (OPTION, str(path), GROUP_OPTION, group) if group else (OPTION, str(path))
    try:
        inventory = _read(path.expanduser().absolute())
        return [
            _make_host_argument(inventory, name, typed_option)
            for name in _choose_host_names(inventory, group, etcd_first)
        ]
    except UnusableInventory as error:
        raise UsageError(
            printable(f"--inventory {path}: {error}"),
            reference="inventory-unusable",
            facts="no connection was made, and nothing was changed",
            meaning="correct the inventory, or name the control planes with --host",
        ) from error


def find_worker(words: Sequence[str], host: str) -> HostArgument | None:
    """Return the entry for a worker's name or address, if an inventory has named these hosts and has a usable one."""
    typed_options = [word.typed_option for word in words if isinstance(word, HostArgument)]
    paths = {Path(option[1]) for option in typed_options if option[0] == OPTION}
    for path in paths:
        with contextlib.suppress(UnusableInventory):
            inventory = _read(path.expanduser().absolute())
            for name, variables in inventory.hosts.items():
                if host in (name, *map(variables.get, ("ansible_host", "ansible_ssh_host", "ip", "access_ip"))):
                    return _make_host_argument(inventory, name, (OPTION, str(path)))
    return None


def _choose_host_names(inventory: AnsibleInventory, group_name: str | None, etcd_first: bool) -> list[str]:
    groups = [name for name in inventory.groups if name not in ("all", "ungrouped", BASTION)]
    all_hosts = [host for host in inventory.hosts if host != BASTION]

    def hosts_of(usual: Sequence[str]) -> list[str]:
        chosen = [group for name in usual for group in groups if group.lower().replace("-", "_") == name]
        return [host for group in chosen for host in inventory.members(group)]

    if group_name is None:
        control_planes = hosts_of(CONTROL_PLANE_GROUPS) if groups else all_hosts
    elif group_name == "all":
        control_planes = all_hosts
    else:
        control_planes = inventory.members(group_name) if group_name in inventory.groups else []
        if not control_planes:
            raise UnusableInventory(
                f"it has no host in the group {group_name!r}; its groups are {listed(groups or ['all'])}"
            )
    names = list(
        dict.fromkeys(hosts_of(ETCD_GROUPS) + control_planes if etcd_first else control_planes + hosts_of(ETCD_GROUPS))
    )
    if not names:
        others = f"; name the control planes' group with {GROUP_OPTION}: {listed(groups)}" if groups else ""
        raise UnusableInventory(
            f"it has no host in the groups {', '.join((*CONTROL_PLANE_GROUPS, *ETCD_GROUPS))}{others}"
        )
    if len(names) > MAX_NODES:
        raise UnusableInventory(f"it has {len(names)} control planes; allowed: at most {MAX_NODES}")
    return names


def _make_host_argument(inventory: AnsibleInventory, name: str, typed_option: tuple[str, ...]) -> HostArgument:
    variables = _variables(inventory, name)
    if _first_value(variables, "ansible_connection") == "local":
        return local_host_argument()
    key = _first_value(variables, "ansible_ssh_private_key_file", "ansible_private_key_file")
    arguments = " ".join(_expand_variable(variables, f"ansible_ssh_{kind}_args") for kind in ("common", "extra"))
    jump = _parse_jump_host(arguments)
    if not jump and BASTION in inventory.hosts:
        jump = _destination(_variables(inventory, BASTION))
    if fault := jump_fault(jump):
        raise UnusableInventory(f"{name}: the jump host {jump!r} {fault}")
    login = LoginOptions(identity_file=Path(key) if key else None, jump=jump or None)
    return HostArgument(_destination(variables), typed_option, login)


def _parse_jump_host(arguments: str) -> str:
    """Return the jump host in ssh's arguments; "" also for a ProxyCommand with options that a jump host cannot have."""
    if match := _JUMP.search(arguments):
        return match[1]
    proxy = _PROXY.search(arguments)
    words = " ".join(proxy.groups()).split() if proxy else []
    match [word for word in words if word != "-q"]:
        case [host]:
            return host
        case ["-p", port, host] | [host, "-p", port]:
            user, separator, name = host.rpartition("@")
            return user + separator + with_port(name, port)
    return ""


def _variables(inventory: AnsibleInventory, name: str) -> Variables:
    return {**inventory.variables(name), "inventory_hostname": name}


def _destination(variables: Variables) -> str:
    name = variables["inventory_hostname"]
    host, user, port = (
        _first_value(variables, f"ansible_ssh_{key}", f"ansible_{key}") for key in ("host", "user", "port")
    )
    host = host or name
    if fault := host_fault(host):
        raise UnusableInventory(f"{name}: the address {host!r} {fault}")
    if user and (fault := check_login(user)):
        raise UnusableInventory(f"{name}: the user {user!r} {fault}")
    if port and not (re.fullmatch(r"[0-9]{1,5}", port) and 0 < int(port) < 65536):
        raise UnusableInventory(f"{name}: {port!r} is not a port")
    return format_destination(host, user, int(port or 0))


def _first_value(variables: Variables, *keys: str) -> str:
    """Return the first of these variables that is set. Even `ansible-inventory` leaves templates as they are."""
    key = next((key for key in keys if variables.get(key)), "")
    text = _expand_variable(variables, key)
    if key and (not text or "{{" in text or "{%" in text):
        raise UnusableInventory(
            f"{variables['inventory_hostname']}: {key} is a template, encrypted, or not a plain value"
        )
    return text


def _expand_variable(variables: Variables, key: str) -> str:
    """Return a variable's text, with the value of each plain ``{{ name }}`` in it."""

    def plain(name: str) -> str:
        return str(variables[name]) if isinstance(variables.get(name), str | int) else ""

    return _VARIABLE.sub(lambda match: plain(match[1]) or match[0], plain(key))

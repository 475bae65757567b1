"""Edit the texts of manifests, and of etcd's configuration file. All functions are pure, and raise ParseError."""

import re
from collections.abc import Callable, Iterator, Mapping
from typing import Any, NamedTuple

from runbook.base.untrusted import Untrusted
from runbook.base.yaml_edit import edit_yaml
from runbook.control_plane.supervisors.flag_table import ETCD_BOOLEANS
from runbook.control_plane.supervisors.static_pods import pod_manifest
from runbook.hosts.programs import etcd_config
from runbook.hosts.programs.etcd_config import FORCE_NEW_CLUSTER, join_settings
from runbook.hosts.programs.host_config import FALSE_VALUES
from runbook.plan.hosts_in_text import replace_hosts
from runbook.plan.network_address import parse_ip_address

OWN_ADDRESS = re.compile(r"advertise-|listen-|bind-address")
"""The names of flags and annotations that have a host's own address."""
SettingEdit = Callable[[str, str], str | None]
"""Gets a setting's name and value. Returns its new value, or None to remove it."""


def mend_etcd(text: str, members: str = "", *, is_config: bool = False) -> str:
    """Return etcd's settings without force-new-cluster.

    With ``members``, they also make an etcd without data join these, so that it never starts a cluster of its own.
    """
    if is_config:
        return etcd_config.mend(text, members)
    if etcd_config.needs_no_edit(text, members):
        return text
    pod = pod_manifest.parse_manifest(text)
    wanted = join_settings(members)

    def change(name: str, value: str) -> str | None:
        return None if name == FORCE_NEW_CLUSTER and value not in FALSE_VALUES else wanted.get(name, value)

    return _with_settings(text, change, {name: value for name, value in wanted.items() if name not in pod.settings})


def with_member_name(text: str, member: str) -> str:
    """Return etcd's manifest for a member of this name."""
    return _with_settings(text, lambda name, value: member if name == "name" else value, {})


def with_quota(text: str, quota_bytes: int) -> str:
    """Return etcd's manifest with this quota, as a flag or in the variable that has it already."""
    quota = {"quota-backend-bytes": str(quota_bytes)}
    is_set = quota.keys() <= pod_manifest.parse_manifest(text).settings.keys()
    return _with_settings(text, lambda name, value: quota.get(name, value), {} if is_set else quota)


def with_new_address(text: str, old: str, new: str) -> str:
    """Return a component's manifest for a host with another address."""
    return with_host_addresses(text, lambda value: replace_hosts(value, {old: new}))


def with_host_addresses(text: str, move: Callable[[str], str]) -> str:
    """Return a component's manifest after ``move`` has edited the host's own addresses.

    No others change: an issuer of tokens, for example, must be the same on all hosts.
    """
    pod = pod_manifest.parse_manifest(text)

    def change(name: str, value: str) -> str:
        is_host_address = OWN_ADDRESS.search(name) or (name == "etcd-servers" and len(pod.urls(name)) == 1)
        return move(value) if is_host_address else value

    def edit_other_fields(data: Any) -> None:
        annotations = Untrusted(data["metadata"], "metadata").optional_child("annotations")
        for name in filter(OWN_ADDRESS.search, annotations):
            data["metadata"]["annotations"][name] = move(annotations.text(name, ""))
        for mapping in _mappings(data["spec"]):
            for key in ("host", "value"):  # of a probe, and of a variable that a flag may refer to
                if isinstance(mapping.get(key), str) and parse_ip_address(mapping[key]):
                    mapping[key] = move(mapping[key])

    return edit_yaml(_with_settings(text, change, {}), edit_other_fields)


def with_peers(text: str, change: Callable[[str], str]) -> str:
    """Return a component's manifest after ``change`` has edited its lists of members."""

    def change_member_lists(name: str, value: str) -> str:
        lists_members = name == "initial-cluster" or (name == "etcd-servers" and "," in value)
        return change(value) if lists_members else value

    return _with_settings(text, change_member_lists, {})


def _mappings(value: Any) -> Iterator[dict[str, Any]]:
    if isinstance(value, dict):
        yield value
        value = list(value.values())
    if isinstance(value, list):
        for inner in value:
            yield from _mappings(inner)


def _with_settings(text: str, change: SettingEdit, added: Mapping[str, str]) -> str:
    """Change the main container's settings, wherever they are written. A shell's command line stays as it is."""
    pod = pod_manifest.parse_manifest(text)

    def alter(data: Any) -> None:
        container = data["spec"]["containers"][pod.containers.index(pod.main)]
        _change_flags(container, change)
        _change_variables(container, change)
        if added:
            last = "command" if container.get("command") and not container.get("args") else "args"
            container[last] = [*(container.get(last) or ()), *(f"--{name}={value}" for name, value in added.items())]

    return text if pod.main.shell else edit_yaml(text, alter)


class _Word(NamedTuple):
    key: str
    """``command`` or ``args``."""
    text: str


def _change_flags(container: dict[str, Any], change: SettingEdit) -> None:
    keys = [key for key in ("command", "args") if container.get(key)]
    remaining = [_Word(key, text) for key in keys for text in container[key]]
    done = []
    while remaining:
        word = remaining.pop(0)
        flag, equals, value = word.text.partition("=")
        name = flag.lstrip("-").replace("_", "-")
        if not flag.startswith("-"):
            done.append(word)
        elif equals:
            new = change(name, value)
            if new is not None:
                done.append(_Word(word.key, f"{flag}={new}"))
        elif name not in ETCD_BOOLEANS and remaining and not remaining[0].text.startswith("-"):
            following = remaining.pop(0)
            new = change(name, following.text)
            if new is not None:
                done += [word, _Word(following.key, new)]
        elif change(name, "true") is not None:
            done.append(word)
    for key in keys:
        container[key] = [word.text for word in done if word.key == key]


def _change_variables(container: dict[str, Any], change: SettingEdit) -> None:
    for variable in list(container.get("env") or ()):
        if variable["name"].startswith("ETCD_") and variable.get("value"):
            name = variable["name"].removeprefix("ETCD_").lower().replace("_", "-")
            new = change(name, variable["value"])
            if new is None:
                container["env"].remove(variable)
            else:
                variable["value"] = new

"""Read an Ansible inventory: with `ansible-inventory` if it is installed, otherwise from its INI or YAML files."""

import contextlib
import json
import os
import re
import shlex
import shutil
import subprocess
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import yaml

from runbook.base.files import decode_text
from runbook.hosts.login_errors import stderr_summary

Variables = dict[str, Any]

TIMEOUT = 120.0
"""Seconds for `ansible-inventory`, whose plugins may ask a cloud."""
MAX_BYTES = 16 << 20
MAX_ENTRIES = 100_000
"""Entries in one inventory. Ranges and YAML's aliases multiply."""
YAML_SUFFIXES = (".yml", ".yaml", ".json")
_SECTION = re.compile(r"\[([^:\]\s]+)(?::(hosts|vars|children))?\]\s*(?:[#;].*)?")
_RANGE = re.compile(r"\[(?:(\d{0,9}):(\d{1,9})|([a-zA-Z]):([a-zA-Z]))(?::([1-9]\d{0,8}))?\]")
_WITH_PORT = re.compile(r"((?:[^:\[\]]|\[[^\[\]]*\])+):(\d+)")


class UnusableInventory(Exception):
    """The inventory cannot be used. The message never quotes a line, which may hold a password."""


@dataclass
class Group:
    """The direct members of a group, and its variables."""

    hosts: list[str] = field(default_factory=list)
    children: list[str] = field(default_factory=list)
    variables: Variables = field(default_factory=dict)


class AnsibleInventory:
    """Groups, and hosts with their own variables. ``directory`` may have ``group_vars`` and ``host_vars``."""

    def __init__(self, directory: Path | None = None) -> None:
        self.groups: dict[str, Group] = defaultdict(Group)
        self.hosts: dict[str, Variables] = defaultdict(dict)
        self._directory = directory
        self._entries = 0

    def members(self, group: str) -> list[str]:
        """Return the hosts of a group and of all groups below it."""
        group_names = [group]
        for name in group_names:
            group_names += [child for child in self.groups[name].children if child not in group_names]
        return list(dict.fromkeys(host for name in group_names for host in self.groups[name].hosts))

    def variables(self, host: str) -> Variables:
        """Return a host's variables. A child group wins over its parent, and the host over its groups."""
        host_groups = [name for name in list(self.groups) if name != "all" and host in self.members(name)]
        groups = ["all", *sorted(host_groups, key=lambda name: (self._depth(name), name))]
        layers = [self.groups[name].variables for name in groups]
        layers += [layer for name in groups for layer in self._read_variable_files("group_vars", name)]
        layers += [self.hosts[host], *self._read_variable_files("host_vars", host)]
        return {key: value for layer in layers for key, value in layer.items()}

    def _depth(self, group: str) -> int:
        level = {group}
        for depth in range(len(self.groups) + 1):
            level = {name for name, parent in self.groups.items() if name != "all" and level & {*parent.children}}
            if not level:
                return depth
        raise UnusableInventory(f"the groups above {group} contain each other")

    def _read_variable_files(self, folder: str, name: str) -> Iterator[Variables]:
        if self._directory is None:
            return
        base = self._directory / folder / name
        for file in (base, *(Path(f"{base}{suffix}") for suffix in YAML_SUFFIXES), *sorted(base.glob("**/[!.]*"))):
            if file.is_file() and (file == base or file.suffix in ("", *YAML_SUFFIXES)):
                values = _parse_yaml(file, _read_text(file))
                if isinstance(values, dict):  # a file that ansible-vault has encrypted is one string
                    yield values

    def _count_entry(self) -> None:
        self._entries += 1
        if self._entries > MAX_ENTRIES:
            raise UnusableInventory(f"it has more than {MAX_ENTRIES:,} entries")

    def _add_hosts(self, group: str, pattern: str, variables: Variables) -> None:
        if match := _WITH_PORT.fullmatch(pattern):
            pattern = match[1]
            variables = {"ansible_port": match[2], **variables}
        for host in _expand_ranges(pattern):
            self._count_entry()
            self.groups[group].hosts.append(host)
            self.hosts[host] |= variables

    def add_ini(self, text: str) -> None:
        """Add the content of an INI file."""
        group = "ungrouped"
        kind = ""
        for number, line in enumerate(map(str.strip, text.splitlines()), 1):
            if section := _SECTION.fullmatch(line):
                group, kind = section.groups("")
            elif line and line[0] not in "#;":
                try:
                    self._add_line(group, kind, line)
                except ValueError:
                    expected = "KEY=VALUE" if kind == "vars" else "a name, with KEY=VALUE after it"
                    raise UnusableInventory(f"line {number} is neither [GROUP] nor {expected}") from None

    def _add_line(self, group: str, kind: str, line: str) -> None:
        if kind == "vars":
            key, value = map(str.strip, line.split("=", 1))
            quoted = re.fullmatch(r"""(['"])(.*)\1\s*(?:#.*)?""", value)
            self.groups[group].variables[key] = quoted[2] if quoted else value.partition(" #")[0].strip()
            return
        name, *pairs = shlex.split(line, comments=True)
        if name.endswith(":") or name.count("[") != name.count("]"):
            raise ValueError(name)
        if kind == "children":
            self.groups[group].children.append(name)
        else:
            self._add_hosts(group, name, dict(pair.split("=", 1) for pair in pairs))

    def add_yaml(self, groups: Variables) -> None:
        """Add groups in the form of a YAML inventory."""
        for name, value in groups.items():
            self._count_entry()
            content = _require_mapping(value, f"the group {name}")
            hosts = _require_mapping(content.get("hosts"), f"{name}.hosts")
            children = _require_mapping(content.get("children"), f"{name}.children")
            variables = _require_mapping(content.get("vars"), f"{name}.vars")
            self.groups[name].variables |= variables
            self.groups[name].children += children
            for pattern, host_variables in hosts.items():
                self._add_hosts(name, pattern, _require_mapping(host_variables, f"the host {pattern}"))
            self.add_yaml(children)


def read(path: Path) -> AnsibleInventory:
    """Return the inventory in a file or directory. Raises :class:`UnusableInventory`."""
    try:
        path.stat()
        program = shutil.which("ansible-inventory")
        if not program:
            return read_files(path)
        try:
            return _read_with_ansible(program, path)
        except UnusableInventory, OSError:  # it may lack a vault's password, or its own Python
            with contextlib.suppress(UnusableInventory):
                return read_files(path)
            raise
    except OSError as error:
        raise UnusableInventory(f"cannot read {error.filename}: {error.strerror}") from error


def read_files(path: Path) -> AnsibleInventory:
    """Return a static inventory, without Ansible's help. Raises :class:`UnusableInventory` and OSError."""
    inventory = AnsibleInventory(path.parent)
    files = [path]
    if path.is_dir():
        inventory = AnsibleInventory(path)
        files = [
            file
            for file in sorted(path.glob("[!.]*"))
            if file.is_file() and file.suffix in ("", ".ini", *YAML_SUFFIXES)
        ]
    for file in files:
        text = _read_text(file)
        if text.startswith(("#!", "$ANSIBLE_VAULT")) or re.search(r"^plugin: *\w", text, re.MULTILINE):
            raise UnusableInventory(f"{file.name} is dynamic or encrypted, and ansible-inventory is not installed")
        if file.suffix in YAML_SUFFIXES or re.search(r"^(---|\{|[\w-]+:(\s|$))", text, re.MULTILINE):
            try:
                inventory.add_yaml(_require_mapping(_parse_yaml(file, text), file.name))
            except RecursionError:
                raise UnusableInventory("its groups contain each other") from None
        else:
            inventory.add_ini(text)
    return inventory


def _read_with_ansible(program: str, path: Path) -> AnsibleInventory:
    try:
        process = subprocess.run(
            [program, "-i", str(path.absolute()), "--list"],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            env={**os.environ, "ANSIBLE_INVENTORY_UNPARSED_FAILED": "true"},
            timeout=TIMEOUT,
            check=False,
        )
    except subprocess.TimeoutExpired:
        raise UnusableInventory(f"ansible-inventory did not end within {TIMEOUT:.0f} s") from None
    if process.returncode:
        last_line = b"".join(process.stderr.strip().splitlines()[-1:])  # the lines before it quote the inventory
        raise UnusableInventory(
            f"ansible-inventory failed: {stderr_summary(last_line) or f'exit code {process.returncode}'}"
        )
    inventory = AnsibleInventory()
    try:
        document = json.loads(process.stdout, object_hook=lambda value: value.get("__ansible_unsafe", value))
        host_variables = document.pop("_meta", {}).get("hostvars", {})
        for name, group in document.items():
            inventory.groups[name] = Group(group.get("hosts", []), group.get("children", []), group.get("vars", {}))
            inventory.hosts |= {host: host_variables.get(host, {}) for host in inventory.groups[name].hosts}
    except ValueError, TypeError, AttributeError:
        raise UnusableInventory("ansible-inventory did not print an inventory") from None
    return inventory


def _read_text(file: Path) -> str:
    with file.open("rb") as opened:
        data = opened.read(MAX_BYTES + 1)
    if len(data) > MAX_BYTES:
        raise UnusableInventory(f"{file.name} is larger than {MAX_BYTES >> 20} MiB")
    return decode_text(data, "replace")


class _Loader(yaml.SafeLoader):
    """Takes Ansible's tags. An encrypted value becomes a mapping, as in the output of `ansible-inventory`."""


_Loader.add_constructor("!vault", lambda *_: {"__ansible_vault": ""})
_Loader.add_constructor("!unsafe", lambda _, node: node.value)


def _parse_yaml(file: Path, text: str) -> object:
    try:
        return yaml.load(text, _Loader)  # noqa: S506 - a SafeLoader
    except (yaml.YAMLError, ValueError, RecursionError) as error:
        mark = getattr(error, "problem_mark", None)
        raise UnusableInventory(
            f"{file.name} is not valid YAML" + (f" in line {mark.line + 1}" if mark else "")
        ) from None


def _require_mapping(value: object, what: str) -> Variables:
    if value and not isinstance(value, dict):
        raise UnusableInventory(f"{what} is not a mapping")
    return {str(key): item for key, item in value.items()} if isinstance(value, dict) else {}


def _expand_ranges(pattern: str) -> Iterator[str]:
    """Yield the names that ``cp[01:03]`` or ``etcd-[a:c]`` stands for."""
    match = _RANGE.search(pattern)
    if not match:
        yield pattern.removeprefix("[").removesuffix("]")
        return
    first, last, first_letter, last_letter, step = match.groups("")
    begin, end = (int(first or 0), int(last)) if last else (ord(first_letter), ord(last_letter))
    for number in range(begin, end + 1, int(step or 1)):
        part = str(number).zfill(len(first)) if last else chr(number)
        yield from _expand_ranges(pattern[: match.start()] + part + pattern[match.end() :])

"""Read ``host: user@name:port`` as ``host``, ``ssh.user`` and ``ssh.port``, so that no rule knows two forms."""

from __future__ import annotations

import re
from dataclasses import replace
from typing import Any

from runbook.planfile.problems import Where, shown
from runbook.planfile.rules import API_HOSTS, NODES
from runbook.planfile.yaml_tree import Fault, Mapping, Scalar, Sequence, Tree, as_text, look_up, parse

WORKERS: Where = ("spec", "workers")
_DESTINATION = re.compile(
    r"(?:(?P<user>[^:]+)@)?"  # a colon there would be a URL, or a password
    r"(?:(?:\[(?P<bracketed>[^\[\]@]*:[^\[\]@]*)\]|(?P<name>[^:\[\]@]+))(?::(?P<port>[0-9]+))?|(?P<ipv6>[0-9a-fA-F:.]+))"
)


def split(tree: Tree) -> list[Fault]:
    """Rewrite each such host in the tree. Return the places where its own ``ssh`` contradicts it."""
    faults: list[Fault] = []
    for where in (NODES, API_HOSTS, WORKERS):
        if isinstance(hosts := look_up(tree, where), Sequence):
            for index, entry in enumerate(hosts.items):
                hosts.items[index] = _split(entry, (*where, index), faults)
    return faults


def editable(text: bytes) -> Any:
    """Return a valid plan as :func:`runbook.planfile.yaml_tree.as_text` does, with its hosts rewritten."""
    tree, _ = parse(text)
    split(tree)
    return as_text(tree)


def _split(entry: Tree, where: Where, faults: list[Fault]) -> Tree:
    """Return a copy, because an alias may share the entry's ``ssh`` with other hosts."""
    mapping = entry
    if isinstance(entry, Scalar) and where[:-1] == WORKERS:
        mapping = Mapping(entry.at, {"host": entry})
    if not isinstance(mapping, Mapping) or not isinstance(host := mapping.items.get("host"), Scalar):
        return entry
    parts = _DESTINATION.fullmatch(host.text)
    ssh = mapping.items.get("ssh", Mapping(host.at))
    if not parts or not (parts["user"] or parts["port"]) or not isinstance(ssh, Mapping):
        return entry
    login = dict(ssh.items)
    for key in ("user", "port"):
        if not parts[key]:
            continue
        value = login.setdefault(key, Scalar(host.at, parts[key], plain=key == "port"))
        if isinstance(value, Scalar) and value.text != parts[key]:
            message = f"found {shown(value.text)}, but host has the {key} {shown(parts[key])}; remove one of them"
            faults.append(Fault(value.at, (*where, "ssh", key), message))
    name = Scalar(host.at, parts["bracketed"] or parts["name"] or parts["ipv6"], plain=False)
    return replace(mapping, items={**mapping.items, "host": name, "ssh": replace(ssh, items=login)})

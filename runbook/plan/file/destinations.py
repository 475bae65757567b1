"""Read ``host: user@name:port`` as ``host``, ``ssh.user`` and ``ssh.port``, so that no rule knows two forms."""

import re
from dataclasses import replace
from typing import Any

from runbook.plan.file.problems import KeyPath, quote_value
from runbook.plan.file.rules import API_HOSTS, NODES
from runbook.plan.file.yaml_tree import Fault, Mapping, Scalar, Sequence, Tree, look_up, parse, to_editable

WORKERS: KeyPath = ("spec", "workers")
_DESTINATION = re.compile(
    r"(?:(?P<user>[^:]+)@)?"  # a colon there would be a URL, or a password
    r"(?:(?:\[(?P<bracketed>[^\[\]@]*:[^\[\]@]*)\]|(?P<name>[^:\[\]@]+))(?::(?P<port>[0-9]+))?|(?P<ipv6>[0-9a-fA-F:.]+))"
)


def split_destinations(tree: Tree) -> list[Fault]:
    """Rewrite each such host in the tree. Return the places where its own ``ssh`` contradicts it."""
    faults: list[Fault] = []
    for where in (NODES, API_HOSTS, WORKERS):
        if isinstance(hosts := look_up(tree, where), Sequence):
            for index, entry in enumerate(hosts.items):
                hosts.items[index] = _split_destination(entry, (*where, index), faults)
    return faults


def parse_for_editing(text: bytes) -> Any:
    """Return a valid plan as :func:`runbook.plan.file.yaml_tree.to_editable` does, with its hosts rewritten."""
    tree, _ = parse(text)
    split_destinations(tree)
    return to_editable(tree)


def _split_destination(entry: Tree, where: KeyPath, faults: list[Fault]) -> Tree:
    """Return a copy, because an alias may share the entry's ``ssh`` with other hosts."""
    mapping = entry
    if isinstance(entry, Scalar) and where[:-1] == WORKERS:
        mapping = Mapping(entry.position, {"host": entry})
    if not isinstance(mapping, Mapping) or not isinstance(host := mapping.items.get("host"), Scalar):
        return entry
    parts = _DESTINATION.fullmatch(host.text)
    ssh = mapping.items.get("ssh", Mapping(host.position))
    if not parts or not (parts["user"] or parts["port"]) or not isinstance(ssh, Mapping):
        return entry
    login = dict(ssh.items)
    for key in ("user", "port"):
        if not parts[key]:
            continue
        value = login.setdefault(key, Scalar(host.position, parts[key], plain=key == "port"))
        if isinstance(value, Scalar) and value.text != parts[key]:
            contradiction = f"host has the {key} {quote_value(parts[key])}"
            message = f"found {quote_value(value.text)}, but {contradiction}; remove one of them"
            faults.append(Fault(value.position, (*where, "ssh", key), message))
    name = Scalar(host.position, parts["bracketed"] or parts["name"] or parts["ipv6"], plain=False)
    return replace(mapping, items={**mapping.items, "host": name, "ssh": replace(ssh, items=login)})

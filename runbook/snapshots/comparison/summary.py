"""The result of a comparison as plain data of a limited size, for findings and journals, and in words."""

from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from typing import Any

from runbook.base.text import list_first_few, listed, plural
from runbook.plan.kinds import inflect_kind
from runbook.plan.stakes import CHANGED_NODES
from runbook.snapshots.comparison.changes import EFFECTS, VERBS, Changes
from runbook.snapshots.comparison.hazards import HAZARDS
from runbook.snapshots.comparison.stamps import NAMESPACES, NODES
from runbook.snapshots.etcd_files.format.object_names import kind_of, name_of, namespace_of
from runbook.snapshots.etcd_files.wal.writes import printable_key

MAX_NAMES = 20
"""Names in a list of the summary, and kinds for each verb."""
NAMES_PER_KIND = 3
"""Names for each kind."""
MAX_NAMESPACES = 500
"""Namespaces that have their own counts."""
NO_NAMESPACE = ""
OTHER_NAMESPACES = "*"
"""These two stand in the place of a namespace: for objects that have none, and for those beyond the limit."""

_Directories = Mapping[bytes, Sequence[bytes]]
"""Keys by the part before their names. All keys in one directory have the same kind and namespace."""


def summarize(changes: Changes) -> dict[str, Any]:
    """Return the summary.

    Each verb has its count. ``kinds`` has, by verb, the most frequent kinds, and Nodes last. ``namespaces`` has the
    counts of each namespace, the largest first. ``named`` has the objects of each hazard that was found, as
    :func:`count_and_name` returns them. Text for people is made from :func:`without_heartbeats`.
    """
    changed_nodes = sum(key.startswith(NODES) for key in changes.changed)
    directories = {verb: _group_by_directory(keys) for verb, keys in changes.keys().items()}
    named = {}
    for hazard in HAZARDS.values():
        if hazard.find and (keys := hazard.find(changes)):
            named[hazard.id] = count_and_name(keys, with_kind=hazard.has_several_kinds)
    return {
        **{verb: len(keys) for verb, keys in changes.keys().items()},
        **({CHANGED_NODES: changed_nodes} if changed_nodes else {}),
        "kinds": {verb: _count_by_kind(directories[verb]) for verb in VERBS},
        "namespaces": _count_by_namespace(directories),
        "named": named,
    }


def count_and_name(keys: Sequence[bytes], *, with_kind: bool = True) -> dict[str, Any]:
    """Return the ``count`` of these objects, and the first ``names`` as [KIND/][NAMESPACE/]NAME."""
    names = [printable_key(name_of(key)) if with_kind else _short_name(key) for key in keys[:MAX_NAMES]]
    return {"count": len(keys), "names": names}


def _group_by_directory(keys: Sequence[bytes]) -> _Directories:
    directories = defaultdict(list)
    for key in keys:
        directories[key[: key.rfind(b"/") + 1]].append(key)
    return directories


def _count_by_kind(directories: _Directories) -> list[dict[str, Any]]:
    by_kind: dict[str, list[bytes]] = defaultdict(list)
    for keys in directories.values():
        by_kind[kind_of(keys[0])] += keys
    ordered = sorted(by_kind.items(), key=lambda pair: (pair[0] == "nodes", -len(pair[1]), pair[0]))[:MAX_NAMES]
    return [
        {
            "kind": printable_key(kind.encode()),
            "count": len(keys),
            "names": [_short_name(key) for key in keys[:NAMES_PER_KIND]],
        }
        for kind, keys in ordered
    ]


def _count_by_namespace(directories_by_verb: Mapping[str, _Directories]) -> dict[str, dict[str, int]]:
    """Return the counts without the changes to existing Nodes. A Namespace itself counts with its objects."""
    counts: dict[str, Counter[str]] = defaultdict(Counter)
    for verb, directories in directories_by_verb.items():
        for directory, keys in directories.items():
            if directory == NAMESPACES:
                for key in keys:
                    counts[printable_key(key.removeprefix(NAMESPACES))][verb] += 1
            elif (verb, directory) != ("changed", NODES):
                counts[printable_key(namespace_of(keys[0]))][verb] += len(keys)
    ordered = sorted(counts, key=lambda namespace: (-counts[namespace].total(), namespace))
    listed_counts = {namespace: counts[namespace] for namespace in ordered[:MAX_NAMESPACES]}
    for namespace in ordered[MAX_NAMESPACES:]:
        listed_counts.setdefault(OTHER_NAMESPACES, Counter()).update(counts[namespace])
    return {namespace: {verb: count[verb] for verb in VERBS} for namespace, count in listed_counts.items()}


def _short_name(key: bytes) -> str:
    """Return [NAMESPACE/]NAME, or the key itself if it is not an object."""
    return printable_key(key if kind_of(key) == "other" else name_of(key).partition(b"/")[2])


def without_heartbeats(summary: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return a summary without the changes to existing Nodes. Nodes that were created or deleted stay in it."""
    if not summary.get(CHANGED_NODES):
        return summary
    changed_kinds = [kind for kind in summary["kinds"]["changed"] if kind["kind"] != "nodes"]
    return {
        **summary,
        "changed": summary["changed"] - summary[CHANGED_NODES],
        CHANGED_NODES: 0,
        "kinds": {**summary["kinds"], "changed": changed_kinds},
    }


def has_lost_writes(summary: Mapping[str, Any]) -> bool:
    """Return True if the replaced data has an object, or a version of one, that the served data lacks."""
    counted = without_heartbeats(summary)
    return bool(counted["created"] or counted["changed"])


def select_counts(summary: Mapping[str, Any]) -> dict[str, Any]:
    """Return the totals of a summary, and its counts by namespace."""
    return {key: summary[key] for key in (*VERBS, CHANGED_NODES, "namespaces") if key in summary}


def format_names(listing: Mapping[str, Any], limit: int = MAX_NAMES) -> str:
    """List the first names of a summary's list, and count the others."""
    return list_first_few(listing["names"], limit, total=listing["count"])


def describe_effects(summary: Mapping[str, Any]) -> str:
    """Return the totals, such as ``3 objects gone afterwards, 1 back again``; "" if all are 0."""
    summary = without_heartbeats(summary)
    counts = [(summary[verb], EFFECTS[verb]) for verb in VERBS if summary.get(verb)]
    return listed(
        f"{count if index else plural(count, 'object')} {effect}" for index, (count, effect) in enumerate(counts)
    )


def first_names(summary: Mapping[str, Any]) -> str:
    """Name some objects of a summary: the first of each verb and kind, then the second, and so on."""
    summary = without_heartbeats(summary)
    kinds = [kind for verb in VERBS for kind in summary["kinds"][verb]]
    prefixes = ["" if kind["kind"] == "other" else f"{kind['kind']}/" for kind in kinds]
    pairs = list(zip(prefixes, kinds, strict=True))
    names = [
        prefix + name
        for index in range(NAMES_PER_KIND)
        for prefix, kind in pairs
        for name in kind["names"][index : index + 1]
    ]
    return format_names({"count": sum(summary[verb] for verb in VERBS), "names": names}, 10)


def describe_by_kind(summary: Mapping[str, Any], limit: int = 10) -> str:
    """Count a summary's objects by verb and kind; "" if there are none."""
    summary = without_heartbeats(summary)
    parts = []
    for verb in (verb for verb in VERBS if summary[verb]):
        kinds = summary["kinds"][verb][:limit]
        others = summary[verb] - sum(kind["count"] for kind in kinds)
        counts = [
            *(f"{kind['count']} {inflect_kind(kind['count'], kind['kind'])}" for kind in kinds),
            *([plural(others, "other object")] if others else []),
        ]
        parts.append(f"{summary[verb]} {verb} ({listed(counts)})")
    return "; ".join(parts)

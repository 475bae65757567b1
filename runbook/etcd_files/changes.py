"""What a restore undoes, object by object: gone afterwards, changed back, back again. Names only, never values.

The question, the checks and the count after the restore all use :class:`Changes`, so they count in the same way.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Container, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

from runbook.base.text import list_first_few as some_words
from runbook.base.text import listed, plural
from runbook.cluster.identity import PUBLISHED_CAS_KEY
from runbook.etcd_files.format.object_names import kind_of, name_of, namespace_of
from runbook.etcd_files.wal.writes import printable_key
from runbook.model.counted_loss import VERBS
from runbook.model.kinds import inflect_kind
from runbook.model.services import COMPONENTS
from runbook.model.stakes import CHANGED_NODES

EFFECTS = {"created": "gone afterwards", "changed": "changed back", "deleted": "back again"}
"""What the restore does to such an object."""
MAX_NAMES = 20
"""Names in a list of the summary, and kinds for each verb."""
NAMES_PER_KIND = 3
"""Names for each kind."""
NODES = b"/registry/minions/"
JOBS, CRON_JOBS = b"/registry/jobs/", b"/registry/cronjobs/"
_ACCESS_KINDS = ("serviceaccounts", "clusterrolebindings", "rolebindings", "secrets", "clusterroles", "roles")
"""Kinds that grant access, in the order in which they are named."""
_WRITTEN_BY_API_SERVERS = (
    b"/registry/services/endpoints/default/kubernetes",
    b"/registry/endpointslices/default/kubernetes",
    b"/registry/ranges/serviceips",
    b"/registry/ranges/secondaryserviceips",
    b"/registry/ranges/servicenodeports",
    b"/registry/configmaps/kube-system/kube-apiserver-legacy-service-account-token-tracking",
    f"/registry{PUBLISHED_CAS_KEY}".encode(),
)
"""What API servers write again by themselves when they start."""
_MIRRORS = tuple(f"/registry/pods/kube-system/{service}-".encode() for service in COMPONENTS)


class Stamp(NamedTuple):
    """The revisions of a key's last change and of its creation, and a hash of its entry. 0: unknown."""

    changed: int
    created: int = 0
    digest: int = 0


@dataclass(frozen=True)
class Changes:
    """Keys by what happened to them. An object that was deleted and created again is two objects, so it is in both.

    ``jobs`` are the Jobs and CronJobs that may run again.
    """

    created: Sequence[bytes] = ()
    changed: Sequence[bytes] = ()
    deleted: Sequence[bytes] = ()
    jobs: Sequence[bytes] = ()

    @classmethod
    def from_keys(
        cls,
        created: Iterable[bytes],
        changed: Iterable[bytes],
        deleted: Iterable[bytes],
        unfinished: Callable[[bytes], bool],
        known: Container[bytes],
    ) -> Changes:
        """Return the changes that count. ``known`` is as for :func:`counts_as_loss`.

        ``unfinished`` says whether a Job had not ended at the restored revision.
        Such a Job loses the record of its progress. A CronJob loses the time of its last schedule, so its controller
        starts the newest schedule that it now takes for missed.
        """
        created, changed, deleted = (
            sorted(key for key in keys if counts_as_loss(key, known)) for keys in (created, changed, deleted)
        )

        def may_run_again(key: bytes) -> bool:
            return key.startswith(CRON_JOBS) or (key.startswith(JOBS) and unfinished(key))

        jobs = [key for key in (*changed, *deleted) if may_run_again(key)]
        return cls(created, changed, deleted, sorted(jobs, reverse=True, key=lambda key: key.startswith(JOBS)))

    def keys(self) -> dict[str, Sequence[bytes]]:
        """Return the keys by verb."""
        return dict(zip(VERBS, (self.created, self.changed, self.deleted), strict=True))

    def summary(self) -> dict[str, Any]:
        """Return plain JSON data of a limited size, for findings and the journal.

        Each verb has its count. ``kinds`` has, by verb, the most frequent kinds, and Nodes last. ``named`` has the
        lists that a responder must see before a restore, each as :func:`count_and_name` returns it, if it is not empty.
        Text for people is made from :func:`without_heartbeats`.
        """
        changed_nodes = sum(key.startswith(NODES) for key in self.changed)
        created_again = set(self.created).intersection(self.deleted)
        gone = [key for key in self.created if key not in created_again]
        back = [key for key in self.deleted if key not in created_again]
        replaced = sorted(created_again)
        lists = {
            "namespaces-gone": _summarize_kind(gone, "namespaces"),
            "namespaces-back": _summarize_kind(back, "namespaces"),
            "namespaces-replaced": _summarize_kind(replaced, "namespaces"),
            "volumes-gone": _summarize_kind(gone, "persistentvolumes"),
            "volumes-back": _summarize_kind(back, "persistentvolumes"),
            "volumes-replaced": _summarize_kind(replaced, "persistentvolumes"),
            "jobs": count_and_name(self.jobs),
            "access-back": count_and_name(self._find_access_objects(self.deleted)),
            "access-changed": count_and_name(self._find_access_objects(self.changed)),
        }
        return {
            **{verb: len(keys) for verb, keys in self.keys().items()},
            **({CHANGED_NODES: changed_nodes} if changed_nodes else {}),
            "kinds": {verb: _summarize_by_kind(keys) for verb, keys in self.keys().items()},
            "named": {topic: listing for topic, listing in lists.items() if listing["count"]},
        }

    def _find_access_objects(self, keys: Sequence[bytes]) -> list[bytes]:
        """Return the keys of the objects that grant access, sorted by kind.

        Objects in a namespace that comes back as a whole are last, because it is unlikely that they were revoked one by
        one.
        """
        restored_namespaces = {
            key.rpartition(b"/")[2] for key in self.deleted if key.startswith(b"/registry/namespaces/")
        }
        access_keys = [key for key in keys if kind_of(key) in _ACCESS_KINDS]
        return sorted(
            access_keys, key=lambda key: (namespace_of(key) in restored_namespaces, _ACCESS_KINDS.index(kind_of(key)))
        )

    def lines(self, effect: str = "") -> list[str]:
        """Return a line for each object, with the effect of the restore, or with this one."""
        return [
            f"{effect or EFFECTS[verb]:15}  {printable_key(name_of(key))}"
            for verb, keys in self.keys().items()
            for key in keys
        ]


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


def select_counts(summary: Mapping[str, Any]) -> dict[str, Any]:
    """Return only the numbers of a summary."""
    return {key: summary[key] for key in (*VERBS, CHANGED_NODES) if key in summary}


def counts_as_loss(key: bytes, known: Container[bytes]) -> bool:
    """Return False for what the control plane keeps by itself, which is no loss. ``known`` has the Nodes' keys."""
    return key not in _WRITTEN_BY_API_SERVERS and not (key.startswith(_MIRRORS) and mirroring_node(key) in known)


def is_written_by_cluster(key: bytes) -> bool:
    """Return True for a Node, a static pod of the control plane, and what API servers write by themselves."""
    return key.startswith((NODES, *_MIRRORS)) or key in _WRITTEN_BY_API_SERVERS


def last_write(key: bytes, stamp: Stamp) -> int:
    """Return the revision of the object's last write that needs consent. Kubelets keep changing their Nodes."""
    return stamp.created if key.startswith(NODES) else stamp.changed


def mirroring_node(key: bytes) -> bytes:
    """Return the key of the Node whose kubelet would give this key to a static pod of the control plane; or b""."""
    return next((NODES + key.removeprefix(start) for start in _MIRRORS if key.startswith(start)), b"")


def compare(
    restored: Mapping[bytes, Stamp], now: Mapping[bytes, Stamp], unfinished: Callable[[bytes], bool]
) -> Changes:
    """Return what a restore undoes. The two sides need not have the same history."""
    created, changed, deleted = [], [], [key for key in restored if key not in now]
    for key, stamp in now.items():
        restored_stamp = restored.get(key)
        if restored_stamp is None:
            created.append(key)
        elif stamp.created > restored_stamp.changed:
            created.append(key)
            deleted.append(key)
        elif not _is_same_write(stamp, restored_stamp):
            changed.append(key)
    return Changes.from_keys(created, changed, deleted, unfinished, restored.keys() | created)


def continues(later: Mapping[bytes, Stamp], earlier: Mapping[bytes, Stamp], revision: int) -> bool:
    """Return True if ``later`` can follow from ``earlier``, which is at this revision: its older keys are all there."""
    older = ((key, stamp) for key, stamp in later.items() if stamp.changed <= revision)
    return all(key in earlier and _is_same_write(stamp, earlier[key]) for key, stamp in older)


def _is_same_write(stamp: Stamp, other: Stamp) -> bool:
    return (stamp.changed, stamp.digest) == (other.changed, other.digest)


def count_and_name(keys: Sequence[bytes]) -> dict[str, Any]:
    """Return the ``count`` of these objects, and the first ``names`` as KIND/[NAMESPACE/]NAME."""
    return {"count": len(keys), "names": [printable_key(name_of(key)) for key in keys[:MAX_NAMES]]}


def _summarize_kind(keys: Sequence[bytes], kind: str) -> dict[str, Any]:
    kind_keys = [key for key in keys if key.startswith(f"/registry/{kind}/".encode())]
    return {"count": len(kind_keys), "names": [_short_name(key) for key in kind_keys[:MAX_NAMES]]}


def _summarize_by_kind(keys: Sequence[bytes]) -> list[dict[str, Any]]:
    by_kind: dict[str, list[bytes]] = defaultdict(list)
    for key in keys:
        by_kind[kind_of(key)].append(key)
    ordered = sorted(by_kind.items(), key=lambda pair: (pair[0] == "nodes", -len(pair[1]), pair[0]))[:MAX_NAMES]
    return [
        {
            "kind": printable_key(kind.encode()),
            "count": len(kind_keys),
            "names": [_short_name(key) for key in kind_keys[:NAMES_PER_KIND]],
        }
        for kind, kind_keys in ordered
    ]


def _short_name(key: bytes) -> str:
    """Return [NAMESPACE/]NAME, or the key itself if it is not an object."""
    return printable_key(key if kind_of(key) == "other" else name_of(key).partition(b"/")[2])


def format_names(listing: Mapping[str, Any], limit: int = MAX_NAMES) -> str:
    """List the first names of a summary's list, and count the others."""
    return some_words(listing["names"], limit, total=listing["count"])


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

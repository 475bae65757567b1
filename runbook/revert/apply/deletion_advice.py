"""What goes with a deleted object. runbook neither deletes, nor advises deleting, one that takes data along."""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from datetime import datetime, timedelta

from runbook.base.errors import Refused
from runbook.base.pasting import format_command
from runbook.base.text import list_briefly
from runbook.plan import note_ids
from runbook.plan.object_name import ObjectName
from runbook.revert.parcel.item import (
    CLAIM,
    DEFINITION,
    LEASE,
    NAMESPACE,
    VOLUME,
    ObjectId,
    ReadObject,
    id_of,
    kind_in_etcd,
)
from runbook.revert.parcel.parcel import ParcelNote
from runbook.snapshots.etcd_files.format.object_names import kind_of, parts_of
from runbook.snapshots.etcd_files.objects.cleaning import field_at
from runbook.snapshots.etcd_files.objects.controlled import is_made_by
from runbook.snapshots.etcd_files.objects.decoding import Json
from runbook.snapshots.etcd_files.objects.index import Index
from runbook.snapshots.etcd_files.objects.order import DEFINITIONS

READ_THE_OLD_OBJECT = "to get an object's old content, read it from the saved copy with `runbook snapshot extract`"
DATA_KINDS = {
    CLAIM: "persistentvolumeclaims",
    VOLUME: "persistentvolumes",
    NAMESPACE: "namespaces",
    DEFINITION: DEFINITIONS,
    "VolumeSnapshot.snapshot.storage.k8s.io": "volumesnapshots.snapshot.storage.k8s.io",
    "VolumeSnapshotContent.snapshot.storage.k8s.io": "volumesnapshotcontents.snapshot.storage.k8s.io",
}
"""Each kind whose deletion erases data, with its name in etcd."""
PLAIN_KINDS = (
    *("ConfigMap", "Secret", "StorageClass.storage.k8s.io", "PriorityClass.scheduling.k8s.io"),
    *("RoleBinding.rbac.authorization.k8s.io", "ClusterRoleBinding.rbac.authorization.k8s.io"),
)
"""These have immutable fields, and no controller acts on their deletion. So the kind alone shows that it is safe."""
_WHEN_DELETED = ("spec", "persistentVolumeClaimRetentionPolicy", "whenDeleted")
_MAX_OBJECTS_TO_DELETE = 2000
"""So many new objects fit into the command that deletes them."""
_SKEW = timedelta(seconds=2)
"""Between the clocks of two API servers."""


def holds_data(kind: str) -> bool:
    """Return True for a kind, with its group, whose objects must never be deleted on runbook's advice."""
    return kind in DATA_KINDS


def find_owner_uids(holders: Iterable[Json], find_owners: Callable[[Sequence[Json]], Iterable[Json]]) -> set[str]:
    """Return the UIDs of the owners of these objects, and of their owners in turn.

    ``find_owners`` returns the objects that some references to owners mean.
    """
    uids: set[str] = set()
    while references := [reference for reference in _list_references(holders) if reference["uid"] not in uids]:
        uids.update(reference["uid"] for reference in references)
        holders = find_owners(references)
    return uids


def find_owners_of_data(bodies: Sequence[Json]) -> set[str]:
    """Return the UIDs of the owners of data, as far as these objects show them."""
    by_uid = {body["metadata"].get("uid"): body for body in bodies}
    return find_owner_uids(
        (body for body in bodies if holds_data(id_of(body).kind)),
        lambda references: (by_uid[reference["uid"]] for reference in references if reference["uid"] in by_uid),
    )


def read_owner_uids(candidates: Sequence[Json], now: Index, read: ReadObject) -> set[str]:
    """Return the UIDs of the owners of data. If some data cannot be read, any of the ``candidates`` may own it."""
    try:
        holders = (read(now, key).body for key in now.live if kind_of(key) in DATA_KINDS.values())
        return find_owner_uids(holders, lambda references: _read_owners(references, now, read))
    except Refused:
        return {body["metadata"].get("uid") for body in candidates if id_of(body).kind not in PLAIN_KINDS}


def takes_data_along(body: Json, owner_uids: Collection[str]) -> bool:
    """Return True if deleting this object may erase data. ``owner_uids`` are those of the owners of data.

    The finalizer of a custom resource often deletes what the resource stands for, such as a database.
    """
    kind = id_of(body).kind
    name, _, group = kind.lower().partition(".")
    is_finalized_by_operator = body["metadata"].get("finalizers") and not ObjectName(name, group).built_in_kind
    is_owner = body["metadata"].get("uid") in owner_uids or field_at(body, _WHEN_DELETED) == "Delete"
    return bool(holds_data(kind) or is_owner or is_finalized_by_operator)


def offer_deletion(harmless: Sequence[ObjectId], saw: str, do: str) -> ParcelNote:
    """Return the note about new objects that stay, with the command that deletes them. None may take data along."""
    if len(harmless) > _MAX_OBJECTS_TO_DELETE:
        do += f" (the command has the first {_MAX_OBJECTS_TO_DELETE})"
    command = format_deletion(harmless[:_MAX_OBJECTS_TO_DELETE])
    return ParcelNote(note_ids.NEW, f"{saw}: {list_briefly(harmless)}", do, [*map(str, harmless)], command=command)


def is_made_by_owners(body: Json, owners: Iterable[Json]) -> bool:
    """Return True if the controller of one of these owners has made an object, and would make it again."""
    maker_uids = {owner["metadata"].get("uid") for owner in owners if not _is_adopted(body, owner)}
    makers = [reference for reference in _list_references([body]) if reference["uid"] in maker_uids]
    kind = id_of(body).kind
    return bool(makers) if kind == LEASE else is_made_by(kind_in_etcd(kind), makers)


def _is_adopted(body: Json, owner: Json) -> bool:
    """Return True for an object that is older than its owner. A controller adopts the orphans that it selects."""
    created, owner_created = (candidate["metadata"].get("creationTimestamp") for candidate in (body, owner))
    if not (created and owner_created):
        return False
    return datetime.fromisoformat(created) + _SKEW < datetime.fromisoformat(owner_created)


def _list_references(bodies: Iterable[Json]) -> Iterator[Json]:
    for body in bodies:
        yield from body["metadata"].get("ownerReferences") or ()


def _read_owners(references: Sequence[Json], index: Index, read: ReadObject) -> Iterator[Json]:
    """Yield the owners. A reference has neither the plural nor the namespace of its key. Raises Refused."""
    names = {reference["name"] for reference in references}
    uids = {reference["uid"] for reference in references}
    candidates = (read(index, key).body for key in index.live if parts_of(key)[2] in names)
    return (body for body in candidates if body["metadata"].get("uid") in uids)


def format_deletion(ids: Iterable[ObjectId]) -> str:
    """Return the command that deletes these objects, none of which may take data along."""
    by_namespace = defaultdict(list)
    for object_id in ids:
        by_namespace[object_id.namespace].append(f"{object_id.kind.lower()}/{object_id.name}")
    return " && ".join(
        format_command(t"kubectl delete { {'-n': namespace} } {names}")
        for namespace, names in sorted(by_namespace.items(), reverse=True)
    )

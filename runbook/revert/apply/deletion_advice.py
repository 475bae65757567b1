"""What runbook may advise somebody to delete. No advice names an object whose deletion takes data along."""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence

from runbook.base.errors import Refused
from runbook.base.pasting import format_command
from runbook.base.text import list_briefly
from runbook.plan import note_ids
from runbook.plan.object_name import ObjectName
from runbook.revert.parcel.item import CLAIM, DEFINITION, NAMESPACE, VOLUME, ObjectId, ReadObject, id_of
from runbook.revert.parcel.parcel import ParcelNote
from runbook.snapshots.etcd_files.format.object_names import kind_of, parts_of
from runbook.snapshots.etcd_files.objects.cleaning import field_at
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


def describe_new_objects(
    new: Sequence[Json], now: Index, read: ReadObject, *, is_after_restore: bool
) -> Iterator[ParcelNote]:
    """Yield the notes about the objects that the earlier state lacks. Only harmless ones get a command."""
    if not new:
        return
    owner_uids = read_owner_uids(new, now, read)
    harmless = [id_of(body) for body in new if not takes_data_along(body, owner_uids)]
    with_data = [id_of(body) for body in new if takes_data_along(body, owner_uids)]
    if is_after_restore:
        saw = "the restore has brought these objects back, although somebody had deleted them"
        do = "keep them if their deletion was the mistake, and delete only those that were deleted on purpose"
    else:
        saw = "these objects are new, and stay"
        do = "delete them yourself if they are part of the mistake"
    if len(harmless) > _MAX_OBJECTS_TO_DELETE:
        do += f" (the command has the first {_MAX_OBJECTS_TO_DELETE})"
    if harmless:
        command = format_deletion(harmless[:_MAX_OBJECTS_TO_DELETE])
        yield ParcelNote(note_ids.NEW, f"{saw}: {list_briefly(harmless)}", do, [*map(str, harmless)], command=command)
    if with_data:
        do = "keep them until you know that nobody needs their data, because Kubernetes would erase it with them"
        yield ParcelNote(note_ids.NEW_WITH_DATA, f"{saw}: {list_briefly(with_data)}", do, [*map(str, with_data)])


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

"""All that a namespace has lost since etcd's compaction, as one deletion.

One accident, such as `helm uninstall` or `kubectl delete -f`, deletes objects that no owner ties together.
"""

import contextlib
from collections.abc import Sequence

from runbook.base.errors import Refused
from runbook.plan.object_name import parse_object
from runbook.revert.deletions import deletion
from runbook.revert.deletions.deletion import Deletion, DeletionMetadata
from runbook.revert.deletions.history import DeletionHistory
from runbook.revert.deletions.late_writes import LaterIndex
from runbook.revert.parcel.item import ReadObject, controller_of, digests
from runbook.snapshots.etcd_files.format.object_names import kind_of, namespace_of
from runbook.snapshots.etcd_files.objects import controlled
from runbook.snapshots.etcd_files.objects.decoding import Json
from runbook.snapshots.etcd_files.objects.index import Index


def target(namespace: str) -> str:
    """Return the plan's entry that takes all objects of such a deletion."""
    return f"namespace/{namespace}"


def namespace_in(entry: str) -> str:
    """Return the namespace that a plan's entry is, in any spelling; "" for another object."""
    name = parse_object(entry)
    return name.name if name.built_in_kind == "namespaces" else ""


def capture(namespace: str, chosen: Sequence[Deletion], history: DeletionHistory, read: ReadObject) -> Deletion | None:
    """Return the namespace's deletions; None if the ``chosen`` ones have them all. Raises Refused.

    Each object is as it was before its own newest deletion. What a controller has deleted in its daily work is left
    out, and so is what exists again as it was.
    """
    moments = {}
    for key in history.written_keys():
        is_other = namespace_of(key) == namespace.encode() and not any(key in taken.objects for taken in chosen)
        if is_other and (revision := history.before_deletion_of(key)):
            moments[key] = revision
    if not moments:
        return None
    index = history.index(min(moments.values()))
    recent = Deletion(DeletionMetadata([], max(moments.values()), target=target(namespace), is_recent=True))
    uids: set[str] = set()
    for key in sorted(moments, key=lambda key: moments[key]):  # an owner goes before its dependents
        before = LaterIndex(index, history, moments[key])
        if not before.place(key):
            continue
        body = _read_body(before, key, read)
        if not _went_with_another(key, body, recent, uids):
            if _is_routine(key, body, index) or _exists_again(key, body, before, history, read):
                continue
            recent.metadata.roots.append(key.decode("latin-1"))
        deletion.add(recent, before, key, read)
        uids.add(recent.objects[key].uid)
    if not recent.objects:
        return None
    if any("." in kind_of(key) for key in recent.objects):
        deletion.note_subresources(recent, index.at_revision(recent.metadata.revision), read)
    for taken in chosen:
        if all(namespace_of(root) == namespace.encode() for root in taken.roots):
            _merge(recent, taken)
    return recent


def _read_body(index: Index, key: bytes, read: ReadObject) -> Json:
    with contextlib.suppress(Refused):
        return read(index, key).body
    return {"metadata": {}}


def _went_with_another(key: bytes, body: Json, recent: Deletion, uids: set[str]) -> bool:
    if kind_of(key) == "endpoints":  # they go with their Service, but have no owner
        return key.replace(b"/services/endpoints/", b"/services/specs/", 1) in recent.objects
    return any(owner["uid"] in uids for owner in body["metadata"].get("ownerReferences") or ())


def _is_routine(key: bytes, body: Json, index: Index) -> bool:
    if controller_of(body["metadata"].get("ownerReferences") or []):
        return True
    return controlled.why_left_out(key, body, index) in (controlled.CONTROLLED, controlled.FINISHED)


def _exists_again(key: bytes, body: Json, before: LaterIndex, history: DeletionHistory, read: ReadObject) -> bool:
    revision = next(history.last_write_revisions(key, before.revision), 0)
    if not (revision and body["metadata"]):
        return False
    present = _read_body(LaterIndex(before, history, revision), key, read)
    return digests({**present, "status": None}) == digests({**body, "status": None})


def _merge(recent: Deletion, taken: Deletion) -> None:
    recent.objects |= taken.objects
    recent.metadata.roots = sorted({*recent.metadata.roots, *taken.metadata.roots})
    recent.metadata.policies |= taken.metadata.policies
    recent.metadata.status_apart |= taken.metadata.status_apart

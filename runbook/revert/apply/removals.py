"""Which new objects are left to delete, or to create again in a rollback, from a look at the cluster. Pure.

A step's list of work names each object that the step is about to delete, before any request is sent. A later list
repeats those that are gone. So after a kill at any point, a rollback knows which missing objects the run has deleted.
"""

import copy
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace

from runbook.revert.apply import new_objects, updates, work
from runbook.revert.apply.cluster_objects import ClusterObjects, LiveObject
from runbook.revert.apply.new_objects import Stay
from runbook.revert.parcel.item import (
    NAMESPACE,
    ObjectId,
    ParcelItem,
    annotations_digest,
    clean,
    digests,
    is_gate,
    kind_in_etcd,
)

UNFINISHED_UPDATES, UNFINISHED_CREATIONS = "updates.unfinished", "creations.unfinished"
"""The files that name what keeps the last deletion from beginning. ``look.sh`` prints them."""


def find_original(view: ClusterObjects, item: ParcelItem) -> LiveObject | None:
    """Return the object that the question has named, unless it is gone or is being deleted."""
    live = view.find_lasting(item.id)
    return live if live and live.uid == item.uid else None


def find_reasons_to_stay(view: ClusterObjects, passed_over: Iterable[ObjectId] = ()) -> dict[ObjectId, Stay]:
    """Return why objects stay after all, although the question has said that they are deleted.

    ``passed_over`` are those that an earlier step has not deleted.
    """
    known = dict.fromkeys(passed_over, Stay.UNFINISHED)
    new = []
    for item in view.items:
        if not (live := view.find_lasting(item.id)):
            continue
        new.append(live.body)
        if live.uid != item.uid:
            known[item.id] = Stay.OTHER_UID
        elif not _is_unchanged(item, live):
            known[item.id] = Stay.EDITED
        elif view.unfinished and not is_gate(item.id.kind):
            known[item.id] = Stay.UNFINISHED
    return new_objects.find_reasons_to_stay(new, (live.body for live in view.live.values()), known)


def _is_unchanged(item: ParcelItem, live: LiveObject) -> bool:
    """Return True if the object has the content that is saved. Its status may differ."""
    if live.get("metadata.resourceVersion") == item.version:
        return True
    body = copy.deepcopy(live.body)
    clean(kind_in_etcd(item.id.kind), body)
    differing = {part for part, _ in digests(body).items() ^ item.digests.items()}
    return differing <= {"status"} and annotations_digest(body) == item.annotations


def format_first_work(view: ClusterObjects, *, gates: bool) -> str:
    """Decide which of the gates, or of the other objects, are deleted. Return the list for ``change.sh``."""
    items = [item for item in view.items if is_gate(item.id.kind) == gates]
    passed_over = (item.id for item in view.items if is_gate(item.id.kind) != gates and view.find_lasting(item.id))
    staying = find_reasons_to_stay(view, passed_over)
    cleared = [item for item in items if item.id not in staying and find_original(view, item)]
    return _format_work(replace(view, items=items, staying={}), staying, cleared)


def format_next_work(view: ClusterObjects) -> str:
    """Return the list for another try. Any write makes a request stale, also one to the status."""
    return _format_work(view, find_reasons_to_stay(view), list(select_pending(view)))


def select_pending(view: ClusterObjects) -> Iterator[ParcelItem]:
    """Yield the objects that the step has decided to delete, and that still exist as they are saved."""
    staying = find_reasons_to_stay(view)
    for item in view.items:
        if item.uid in view.removing and item.id not in staying and find_original(view, item):
            yield item


def select_undecided(view: ClusterObjects) -> Iterator[ParcelItem]:
    """Yield the objects that exist, and that the step has neither begun to delete nor decided to keep."""
    decided = {*view.removing, *view.staying}
    return (item for item in view.items if item.uid not in decided and find_original(view, item))


def select_removed(view: ClusterObjects) -> Iterator[ParcelItem]:
    """Yield the objects that this run has deleted."""
    return (item for item in view.items if item.uid in view.removing and not find_original(view, item))


def _format_work(view: ClusterObjects, staying: Mapping[ObjectId, Stay], pending: Sequence[ParcelItem]) -> str:
    reasons = {item.uid: staying[item.id].name for item in view.items if item.id in staying} | view.staying
    records = [f"removing\t{item.uid}\n" for item in (*select_removed(view), *pending)]
    records += [f"staying\t{item.uid}\t{reasons[item.uid]}\n" for item in view.items if item.uid in reasons]
    requests = (work.deletion(view, view.live[item.id], exact_version=True).line for item in pending)
    return "".join((*records, *requests))


def format_unfinished_updates(look: str) -> str:
    """Return the objects that the run has not updated, one on each line. A restart may be left as a task."""
    open_updates = (update for update in updates.parse_updates(look.split("\n")) if not update.restart_sources)
    return "".join(f"{update.id}\n" for update in open_updates if update.find_state() is not updates.UpdateState.DONE)


def format_unfinished_creations(view: ClusterObjects) -> str:
    """Return the objects that the run should have created, and that are missing, one on each line."""
    return "".join(f"{item.id}\n" for item in view.items if not (item.part or view.find_lasting(item.id)))


def narrow_to_undo(view: ClusterObjects) -> ClusterObjects:
    """Return the view with only those objects that a rollback creates again.

    A finished Job or Pod would run again. An object whose namespace somebody has deleted since would have gone with it.
    """

    def has_namespace(item: ParcelItem) -> bool:
        return not item.id.namespace or bool(view.find_lasting(ObjectId(NAMESPACE, "", item.id.namespace)))

    items = [item for item in select_removed(view) if has_namespace(item) and not item.has_finished]
    return replace(view, items=[replace(item, change="") for item in items])


def list_not_back(view: ClusterObjects) -> list[ObjectId]:
    """Return the objects that a rollback has yet to create."""
    items = narrow_to_undo(view).items
    return [item.id for item in items if not (item.script_name in view.created or view.find_lasting(item.id))]

"""What the undo deletes, and when it must not. Kubernetes deletes more than it is asked to. Pure."""

from collections import defaultdict
from collections.abc import Iterator, Sequence

from runbook.base.text import list_briefly
from runbook.base.untrusted import ParseError
from runbook.revert.apply import deletion_advice
from runbook.revert.apply.cluster_objects import ClusterObjects, LiveObject
from runbook.revert.apply.managers import is_edited_by_others
from runbook.revert.apply.volumes import POLICY
from runbook.revert.apply.work import ScriptChange, deletion
from runbook.revert.merge.erasure import RETAIN, is_erasing
from runbook.revert.parcel.item import LEASE, NAMESPACE, SERVICE, SERVICE_ACCOUNT, VOLUME, ObjectId

_HARMLESS_FINALIZERS = (
    *("kubernetes.io/pvc-protection", "kubernetes.io/pv-protection", "batch.kubernetes.io/job-tracking"),
    *("service.kubernetes.io/load-balancer-cleanup", "customresourcecleanup.apiextensions.k8s.io"),
    *("foregroundDeletion", "orphan"),
)
"""Kubernetes' own finalizers, which delete nothing that was there before the run."""
_IN_EVERY_NAMESPACE = (("ConfigMap", "kube-root-ca.crt"), (SERVICE_ACCOUNT, "default"))


def remaining(view: ClusterObjects) -> list[LiveObject]:
    """Return the objects of this run that exist."""
    return [live for item in view.items if (live := view.find_created(item))]


def describe_objection(view: ClusterObjects) -> str:
    """Return why this run's objects must not be deleted; "" if they may."""
    created_uids = {live.uid for live in remaining(view)}
    doomed = _find_doomed(view)
    objections = []
    lost = [volume for volume in view.of_kind(VOLUME) if _is_lost(volume, doomed)]
    if erased := list_briefly(volume.id for volume in lost if volume.get(POLICY) != RETAIN):
        objections.append(f"delete {erased}, or the data on that volume (set the reclaim policy to {RETAIN} first)")
    if in_use := list_briefly(volume.id for volume in lost if volume.get(POLICY) == RETAIN):
        objections.append(f"delete {in_use}, which is bound to a claim that this run has not created")
    if others := [
        live.id for live in doomed.values() if live.uid not in created_uids and not _is_derived(view, live, doomed)
    ]:
        objections.append(f"delete what this run has not created: {list_briefly(others)}")
    if edited := list(_find_edited(view)):
        names = _list_with_advice(view, edited, "nobody needs those changes")
        objections.append(f"delete objects that somebody has changed since: {names}")
    if finalizers := [
        f"{name} of {live.id}"
        for live in doomed.values()
        for name in live.finalizers
        if name not in _HARMLESS_FINALIZERS
    ]:
        objections.append(f"run the finalizer {list_briefly(finalizers)}")
    if unrecorded := [live for live in _find_unrecorded(view) if live.uid not in doomed]:
        names = _list_with_advice(view, unrecorded, "this run created them")
        objections.append(f"leave objects that this run may have created, but has no record of: {names}")
    return f"the undo would {'; and '.join(objections)}" if objections else ""


def _list_with_advice(view: ClusterObjects, objects: Sequence[LiveObject], condition: str) -> str:
    """Name the objects, and advise deleting them under this condition, unless that may erase data."""
    owner_uids = deletion_advice.find_owners_of_data([live.body for live in view.live.values()])
    names = list_briefly(live.id for live in objects)
    if any(deletion_advice.takes_data_along(live.body, owner_uids) for live in objects):
        return f"{names} (Kubernetes would erase data with them, so keep them, and close the run)"
    return f"{names} (delete them yourself if {condition})"


def _find_edited(view: ClusterObjects) -> Iterator[LiveObject]:
    """Yield this run's objects that have somebody's later work. A controller's parts, such as pods, have none."""
    for item in view.items:
        live = view.find_created(item)
        if live and not item.part and view.find_lasting(live.id) and is_edited_by_others(item, live):
            yield live


def _find_unrecorded(view: ClusterObjects) -> Iterator[LiveObject]:
    """Yield the new objects whose record is missing or torn. Only a recorded UID proves that one is this run's."""
    for item in view.items:
        if item.script_name not in view.unsure or (item.id.kind, item.id.name) in _IN_EVERY_NAMESPACE:
            continue
        live = view.find_lasting(item.id)
        if live and live.uid != item.uid and len(view.created.get(item.script_name, "")) != len(live.uid):
            yield live


def delete_changes(view: ClusterObjects) -> Iterator[ScriptChange]:
    """Yield the deletions, each only for its UID. Raises ParseError if there is an objection."""
    if why := describe_objection(view):
        raise ParseError(why)
    dependents = _dependents_by_uid(view)
    parts = {item.id for item in view.items if item.part}
    namespaces = [live for live in remaining(view) if live.id.kind == NAMESPACE]
    going_with_namespace = {
        content.uid
        for namespace in namespaces
        for content in dependents[namespace.uid]
        if content.id.namespace == namespace.id.name
    }
    for live in remaining(view):
        if live.uid in going_with_namespace or not view.find_lasting(live.id):
            continue
        verb = "sweep" if live.id in parts else "delete"  # a controller would replace a part with the newest version
        yield deletion(view, live, verb)


def _dependents_by_uid(view: ClusterObjects) -> dict[str, list[LiveObject]]:
    """Return by UID what goes with an object: its dependents, a namespace's content, a definition's resources."""
    definitions = {item.defines: view.live.get(item.id) for item in view.items if item.defines}
    dependents = defaultdict(list)
    for live in view.live.values():
        containers = filter(
            None, (view.live.get(ObjectId(NAMESPACE, "", live.id.namespace)), definitions.get(live.id.kind))
        )
        for uid in (*(container.uid for container in containers), *(owner["uid"] for owner in live.owners)):
            dependents[uid].append(live)
    return dependents


def _find_doomed(view: ClusterObjects) -> dict[str, LiveObject]:
    dependents = _dependents_by_uid(view)
    waiting = remaining(view)
    doomed = {}
    while waiting:
        live = waiting.pop()
        key = live.uid or str(live.id)
        if key not in doomed:
            doomed[key] = live
            waiting += dependents[key]
    return doomed


def _is_lost(volume: LiveObject, doomed: dict[str, LiveObject]) -> bool:
    loses_claim = volume.get("spec.claimRef.uid") in doomed
    if volume.uid in doomed and volume.get("status.phase") == "Bound" and not loses_claim:
        return True
    return (loses_claim or volume.uid in doomed) and is_erasing(volume.get(POLICY))


def _is_derived(view: ClusterObjects, live: LiveObject, doomed: dict[str, LiveObject]) -> bool:
    """Return True for what a controller has made of other objects, and would make again."""
    if (live.id.kind, live.id.name) in _IN_EVERY_NAMESPACE:
        return True
    if live.id.kind == "Endpoints":
        return live.id._replace(kind=SERVICE) in view.live
    if live.id.kind == LEASE and live.get("spec.leaseDurationSeconds"):  # that of a leader election expires by itself
        return True
    owners = [doomed[owner["uid"]].body for owner in live.owners if owner["uid"] in doomed]
    return deletion_advice.is_made_by_owners(live.body, owners)

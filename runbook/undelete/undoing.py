"""What the undo deletes, and when it must not. Kubernetes deletes more than it is asked to. Pure."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from datetime import datetime, timedelta

from runbook.base.untrusted import ParseError
from runbook.etcd_files.objects.controlled import is_made_by
from runbook.undelete.item import ACCOUNT, LEASE, NAMESPACE, SERVICE, VOLUME, Id, some
from runbook.undelete.parcel import compact
from runbook.undelete.sight import Live, Sight
from runbook.undelete.volumes import POLICY, RETAIN
from runbook.undelete.work import Change

_HARMLESS = (
    *("kubernetes.io/pvc-protection", "kubernetes.io/pv-protection", "batch.kubernetes.io/job-tracking"),
    *("service.kubernetes.io/load-balancer-cleanup", "customresourcecleanup.apiextensions.k8s.io"),
    *("foregroundDeletion", "orphan"),
)
"""Kubernetes' own finalizers, which delete nothing that was there before the run."""
_IN_EVERY_NAMESPACE = (("ConfigMap", "kube-root-ca.crt"), (ACCOUNT, "default"))
_SKEW = timedelta(seconds=2)
"""Between the clocks of two API servers."""


def remaining(seen: Sight) -> list[Live]:
    """Return the objects of this run that exist."""
    return [own for item in seen.items if (own := seen.own(item))]


def objection(seen: Sight) -> str:
    """Return why this run's objects must not be deleted; "" if they may."""
    own = {one.uid for one in remaining(seen)}
    doomed = _doomed(seen)
    said = []
    if lost := [volume.id for volume in seen.of_kind(VOLUME) if _is_lost(volume, doomed)]:
        said.append(f"delete {some(lost)}, or the data there (set the reclaim policy to {RETAIN} first)")
    if others := [one.id for one in doomed.values() if one.uid not in own and not _is_derived(seen, one, doomed)]:
        said.append(f"delete what this run has not created: {some(others)}")
    if hooks := [f"{name} of {one.id}" for one in doomed.values() for name in one.finalizers if name not in _HARMLESS]:
        said.append(f"run the finalizer {some(hooks)}")
    if left := [one.id for one in _unrecorded(seen) if one.uid not in doomed]:
        do = "delete them yourself if they are this run's"
        said.append(f"leave objects that this run may have created, but has no record of: {some(left)} ({do})")
    return f"the undo would {'; and '.join(said)}" if said else ""


def _unrecorded(seen: Sight) -> Iterator[Live]:
    """Yield the new objects whose record is missing or torn. Only a recorded UID proves that one is this run's."""
    for item in seen.items:
        if item.word not in seen.unsure or (item.id.kind, item.id.name) in _IN_EVERY_NAMESPACE:
            continue
        one = seen.lasting(item.id)
        if one and one.uid != item.uid and len(seen.created.get(item.word, "")) != len(one.uid):
            yield one


def deleting(seen: Sight) -> Iterator[Change]:
    """Yield the deletions, each only for its UID. Raises ParseError if there is an objection."""
    if why := objection(seen):
        raise ParseError(why)
    below = _below(seen)
    parts = {item.id for item in seen.items if item.part}
    namespaces = [live for live in remaining(seen) if live.id.kind == NAMESPACE]
    going_with_namespace = {
        content.uid
        for namespace in namespaces
        for content in below[namespace.uid]
        if content.id.namespace == namespace.id.name
    }
    for one in remaining(seen):
        if one.uid in going_with_namespace or not seen.lasting(one.id):
            continue
        options = {
            "apiVersion": "v1",
            "kind": "DeleteOptions",
            "propagationPolicy": "Background",
            "preconditions": {"uid": one.uid},
        }
        verb = "sweep" if one.id in parts else "delete"  # a controller would replace a part with the newest version
        path = seen.served[one.id.kind].path(one.id.namespace, one.id.name)
        yield Change(one.id, f"{verb}\t{path}\t{compact(options)}\n")


def _below(seen: Sight) -> dict[str, list[Live]]:
    """Return by UID what goes with an object: its dependents, a namespace's content, a definition's resources."""
    definitions = {item.defines: seen.live.get(item.id) for item in seen.items if item.defines}
    below = defaultdict(list)
    for one in seen.live.values():
        above = filter(None, (seen.live.get(Id(NAMESPACE, "", one.id.namespace)), definitions.get(one.id.kind)))
        for uid in (*(it.uid for it in above), *(owner["uid"] for owner in one.owners)):
            below[uid].append(one)
    return below


def _doomed(seen: Sight) -> dict[str, Live]:
    below = _below(seen)
    waiting = remaining(seen)
    doomed = {}
    while waiting:
        one = waiting.pop()
        key = one.uid or str(one.id)
        if key not in doomed:
            doomed[key] = one
            waiting += below[key]
    return doomed


def _is_lost(volume: Live, doomed: dict[str, Live]) -> bool:
    loses_claim = volume.get("spec.claimRef.uid") in doomed
    if volume.uid in doomed and volume.get("status.phase") == "Bound" and not loses_claim:
        return True
    return (loses_claim or volume.uid in doomed) and volume.get(POLICY) not in (None, RETAIN)


def _is_derived(seen: Sight, one: Live, doomed: dict[str, Live]) -> bool:
    """Return True for what a controller has made of other objects, and would make again."""
    if (one.id.kind, one.id.name) in _IN_EVERY_NAMESPACE:
        return True
    if one.id.kind == "Endpoints":
        return one.id._replace(kind=SERVICE) in seen.live
    makers = [it for it in one.owners if it["uid"] in doomed and not _is_adopted(one, doomed[it["uid"]])]
    if one.id.kind == LEASE:  # that of a leader election expires by itself
        return bool(makers or one.get("spec.leaseDurationSeconds"))
    return is_made_by(seen.served[one.id.kind].in_etcd, makers)


def _is_adopted(one: Live, owner: Live) -> bool:
    """Return True for an object that is older than its owner. A controller adopts the orphans that it selects."""
    own, owners = (it.get("metadata.creationTimestamp") for it in (one, owner))
    return bool(own and owners) and datetime.fromisoformat(own) + _SKEW < datetime.fromisoformat(owners)

"""Restart the Deployments whose pods keep a reverted value, and say what to type for all other workloads.

A restart is an update that sets the annotation of `kubectl rollout restart`. So a resumed run does not repeat it, the
verification waits for it, and a rollback takes it back after the values, which restarts the pods once more.
"""

import copy
import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime

from runbook.base.errors import Refused
from runbook.base.pasting import format_command
from runbook.base.text import list_briefly
from runbook.plan import note_ids
from runbook.revert.apply import updates, workloads
from runbook.revert.apply.cluster_objects import LiveObject
from runbook.revert.apply.deletion_advice import format_deletion
from runbook.revert.deletions.selection import read_or_empty
from runbook.revert.merge import content
from runbook.revert.mistakes.reversal import Reversal, States, Versions
from runbook.revert.mistakes.stale_pods import RevertedValues, StalePods, find_stale_pods, key_of_workload
from runbook.revert.parcel.item import POD, ROLLING_KINDS, ObjectId, ReadObject, id_of
from runbook.revert.parcel.parcel import ParcelNote
from runbook.revert.parcel.references import find_pod_spec, list_references
from runbook.snapshots.etcd_files.format.object_names import kind_of
from runbook.snapshots.etcd_files.objects.cleaning import field_at
from runbook.snapshots.etcd_files.objects.decoding import Json
from runbook.snapshots.etcd_files.objects.order import Wave, wave_of

_RESTARTED_AT = ("spec", "template", "metadata", "annotations", "kubectl.kubernetes.io/restartedAt")
_DEPLOYMENT = "Deployment.apps"
_ARGO_ROLLOUT = "Rollout.argoproj.io"
_KEEP_VALUES = "have read a ConfigMap or a Secret since the mistake, and keep its values until they start again"


@dataclass
class Restarts:
    """What a revert does about the pods that keep a reverted value."""

    updates: dict[bytes, Versions] = field(default_factory=dict)
    """The Deployments to restart. ``changed`` lacks the annotation, whose time would change the plan's digest."""
    waits: dict[bytes, str] = field(default_factory=dict)
    """For each workload whose new pods must find the reverted values: what its update waits for."""
    notes: list[ParcelNote] = field(default_factory=list)


def plan_restarts(reversal: Reversal, states: States, read: ReadObject) -> Restarts:
    """Decide about each workload whose pods read a reverted value when they start."""
    updated = ((versions.now, versions.request) for versions in reversal.updates.values())
    values = RevertedValues(updated, reversal.deleted.values())
    conflicts = {id_of(conflict.request) for conflict in reversal.conflicts.values()}
    restarts = Restarts(notes=list(_describe_custom_rollouts(reversal)))
    for key, versions in reversal.updates.items():
        if values.list_sources(versions.request):
            restarts.waits[key] = updates.LATER
    workloads_by_hand, pods_by_hand = [], []
    removed = set(map(id_of, reversal.removed.values()))
    for name, stale in sorted(find_stale_pods(values, states, read).items()):
        if name in removed:
            continue
        key = key_of_workload(name)
        now = _read_whole(key, states, read) if name.kind in ROLLING_KINDS else {}
        update = reversal.updates.get(key) if now else None
        afterwards = update.request if update else now
        if now and _are_replaced_anyway(stale, now, afterwards):
            continue
        if not now or workloads.describe_hold(LiveObject(name, afterwards)):
            pods_by_hand += stale.pods
        elif _involves_conflict(afterwards, conflicts) or not _may_restart(afterwards):
            workloads_by_hand.append(name)
        else:
            restarts.updates[key] = _add_restart(update or _build_empty_update(key, now, states, read))
            restarts.waits[key] = updates.LATER if update else updates.format_restart_wait(stale.sources)
    restarts.notes += (*_describe_workloads(workloads_by_hand), *describe_pods(pods_by_hand, _KEEP_VALUES))
    return restarts


def _read_whole(key: bytes, states: States, read: ReadObject) -> Json:
    """Return an object; {} if it is missing, or if an update would drop fields that runbook does not know."""
    try:
        decoded = read(states.now, key) if key in states.now.live else None
    except Refused:
        return {}
    return decoded.body if decoded and not decoded.unknown else {}


def _are_replaced_anyway(stale: StalePods, now: Json, afterwards: Json) -> bool:
    if now["metadata"].get("deletionTimestamp") or field_at(afterwards, ("spec", "replicas")) == 0:
        return True
    return workloads.has_other_template(afterwards, now) and not stale.has_earlier_template


def _involves_conflict(workload: Json, conflicts: set[ObjectId]) -> bool:
    """Return True if a restart would give more pods a template or a value that the revert leaves alone."""
    return not conflicts.isdisjoint((id_of(workload), *(reference.target for reference in list_references(workload))))


def _may_restart(workload: Json) -> bool:
    """Return True for an ordinary Deployment that keeps a pod available during a rollout.

    The source is ``ResolveFenceposts`` in Kubernetes' pkg/controller/deployment/util.
    """
    kind, namespace, _ = id_of(workload)
    if kind != _DEPLOYMENT or namespace == "kube-system" or workload["metadata"].get("ownerReferences"):
        return False
    if field_at(workload, ("spec", "strategy", "type")) == "Recreate":
        return False
    replicas: int = workload["spec"].get("replicas", 1)
    limits = field_at(workload, ("spec", "strategy", "rollingUpdate")) or {}
    surge = math.ceil(_count_pods(limits.get("maxSurge", "25%"), replicas))
    unavailable = math.floor(_count_pods(limits.get("maxUnavailable", "25%"), replicas))
    return (unavailable if surge or unavailable else 1) < replicas


def _count_pods(limit: int | str, replicas: int) -> float:
    return limit if isinstance(limit, int) else int(limit.removesuffix("%")) * replicas / 100


def _build_empty_update(key: bytes, now: Json, states: States, read: ReadObject) -> Versions:
    """Return an update that changes nothing. It has the earlier status, which says how many pods shall work again."""
    earlier = read_or_empty(read, states.wanted, key)
    wanted = {**now, "status": earlier.get("status") or now.get("status") or {}}
    return Versions(wanted, now, content.revert_fields(now, now, now).request, [])


def _add_restart(update: Versions) -> Versions:
    request = copy.deepcopy(update.request)
    content.set_field(request, _RESTARTED_AT, f"{datetime.now(UTC):%Y-%m-%dT%H:%M:%SZ}")
    return update._replace(request=request, changed=[path for path in update.changed if path != _RESTARTED_AT])


def _describe_workloads(names: Sequence[ObjectId]) -> Iterator[ParcelNote]:
    if names:
        saw = f"the pods of {list_briefly(names)} {_KEEP_VALUES}"
        do = "restart them once the values are reverted, which may interrupt their work"
        yield ParcelNote(note_ids.STALE_PODS, saw, do, [*map(str, names)], command=workloads.format_restart(names))


def describe_pods(pods: Sequence[Json], what: str) -> Iterator[ParcelNote]:
    """Yield the tasks that replace these pods. ``what`` says why."""
    with_data, controlled, single = [], [], []
    for pod in pods:
        if workloads.has_ephemeral_claim(LiveObject(id_of(pod), pod)):
            with_data.append(id_of(pod))
        elif pod["metadata"].get("ownerReferences"):
            controlled.append(id_of(pod))
        else:
            single.append(id_of(pod))
    ways = (
        (controlled, "delete them one by one once the values are reverted", format_deletion(controlled)),
        (single, "create them again once the values are reverted", " && ".join(map(_format_recreation, single))),
        (
            with_data,
            "Kubernetes erases their ephemeral volumes with them, so save what you need before you delete them",
            "",
        ),
    )
    for ids, do, command in ways:
        if ids:
            saw = f"the pods {list_briefly(ids)} {what}"
            yield ParcelNote(note_ids.STALE_PODS, saw, do, [*map(str, ids)], command=command)


def _format_recreation(pod: ObjectId) -> str:
    """Return the command that replaces a pod. If it is typed again, it must not empty the only copy."""
    file = f"{POD.lower()}-{pod.namespace}-{pod.name}.yaml"
    save = format_command(t"kubectl get pod {pod.name} -n {pod.namespace} -o yaml > {file}.new && mv {file}.new {file}")
    return format_command(t"{save:shell} && kubectl replace --force -f {file}")


def _describe_custom_rollouts(reversal: Reversal) -> Iterator[ParcelNote]:
    """Yield the tasks for the custom resources that get another pod template, whose rollout runbook cannot judge."""
    updated = {
        key: versions.request
        for key, versions in reversal.updates.items()
        if workloads.has_other_template(versions.request, versions.now)
    }
    custom = {
        key: id_of(body)
        for key, body in (updated | reversal.deleted).items()
        if wave_of(kind_of(key)) is Wave.CUSTOM and find_pod_spec(body)
    }
    if rollouts := [name for key, name in custom.items() if name.kind == _ARGO_ROLLOUT and key in updated]:
        saw = f"Argo Rollouts may take {list_briefly(rollouts)} through all steps again, while the bad version serves"
        command = " && ".join(
            format_command(t"kubectl argo rollouts promote {name.name} --full -n {name.namespace}") for name in rollouts
        )
        do = "to skip those steps, promote the earlier version once it is reverted"
        yield ParcelNote(note_ids.CUSTOM_ROLLOUTS, saw, do, [*map(str, rollouts)], command=command)
    if others := [name for name in custom.values() if name not in rollouts]:
        saw = f"runbook cannot judge the rollout of these custom resources: {list_briefly(others)}"
        do = "check that each has finished its rollout"
        yield ParcelNote(note_ids.CUSTOM_ROLLOUTS, saw, do, [*map(str, others)])

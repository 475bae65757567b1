"""Whether a workload has recovered, and which pods keep a StatefulSet from recovering. Pure.

Under ``OrderedReady``, a StatefulSet's controller replaces no pod while one is unready, not even that one. The source
is ``processReplica`` in Kubernetes' pkg/controller/statefulset/stateful_set_control.go.
"""

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from runbook.base.pasting import format_command
from runbook.hosts.commands import read_only_command
from runbook.hosts.programs.commands import path_in_run_dir
from runbook.plan.step import Command, Target
from runbook.revert.apply import work
from runbook.revert.apply.cluster_objects import ClusterObjects, LiveObject
from runbook.revert.parcel.item import (
    JOB,
    POD,
    ROLLING_KINDS,
    UPDATE,
    ObjectId,
    ParcelItem,
    controller_of,
    count_available,
    count_outdated,
)
from runbook.revert.parcel.parcel import compact_json
from runbook.revert.parcel.scopes import Purpose
from runbook.snapshots.etcd_files.objects.cleaning import field_at
from runbook.snapshots.etcd_files.objects.decoding import Json

_TEMPLATE = ("spec", "template")
_POD_PATH = re.compile(r"(?m)^/api/v1/namespaces/([^/\s]+)/pods/([^/\s]+)\n")
_MAX_AWAITED = 8
"""The run waits for so many StatefulSets. A controller that has reached the last ones has reached the others too."""


class StuckPod(NamedTuple):
    """An unready pod whose template came with the mistake, or after it."""

    pod: LiveObject
    may_delete: bool
    """The run deletes it. Otherwise, a person decides."""

    @property
    def has_ephemeral_claim(self) -> bool:
        """True if deleting the pod erases a volume."""
        return has_ephemeral_claim(self.pod)


def note_update(item: ParcelItem, *, before: Json, request: Json, now: Json) -> None:
    """Note what the verification needs to know of an updated object. ``before`` is from before the mistake."""
    item.available = count_available(item.id.kind, before)
    if item.id.kind in ROLLING_KINDS and has_other_template(request, now):
        item.replaces_pods = True
        revisions = (field_at(before, ("status", name)) for name in ("currentRevision", "updateRevision"))
        item.earlier_revisions = sorted(set(filter(None, revisions)))


def has_other_template(first: Json, second: Json) -> bool:
    """Return True if two versions of a workload differ in their pod template."""
    return bool(field_at(first, _TEMPLATE) != field_at(second, _TEMPLATE))


def format_restart(names: Iterable[ObjectId]) -> str:
    """Return the command that restarts these workloads."""
    return " && ".join(
        format_command(t"kubectl rollout restart {kind.partition('.')[0].lower()}/{name} -n {namespace}")
        for kind, namespace, name in names
    )


def is_observed(live: LiveObject) -> bool:
    """Return True if the controller's status is about the present spec."""
    return (live.get("status.observedGeneration") or 0) >= (live.get("metadata.generation") or 0)


def is_working(item: ParcelItem, live: LiveObject) -> bool:
    """Return True if a workload has as many available pods as before, or as it shall have now."""
    if item.id.kind == POD:
        return bool(count_available(POD, live.body)) or live.get("status.phase") == "Succeeded"
    if item.id.kind == JOB:
        return bool(count_available(JOB, live.body) or live.get("status.succeeded"))
    if live.get("status") is None or not is_observed(live):
        return False
    wanted = live.get("spec.replicas") or live.get("status.desiredNumberScheduled") or 0
    available = count_available(item.id.kind, live.body)
    if item.change and live.get("status.availableReplicas") is not None:  # a StatefulSet's ready pods may be too young
        available = live.get("status.availableReplicas")
    return bool(available >= min(item.available, wanted))


def has_rolled_out(item: ParcelItem, live: LiveObject) -> bool:
    """Return True if all pods have the present template. What was deleted during a rollout comes back as it was."""
    was_deleted_in_rollout = not item.change and (item.outdated or item.current_revision)
    return bool(was_deleted_in_rollout) or not count_outdated(item.id.kind, live.body)


def describe_hold(live: LiveObject) -> str:
    """Return the setting that keeps a controller from replacing all pods; "" if there is none."""
    if live.get("spec.paused"):
        return "is paused"
    if live.get("spec.updateStrategy.type") == "OnDelete":
        return "has the update strategy OnDelete"
    partition = live.get("spec.updateStrategy.rollingUpdate.partition")
    return f"has the partition {partition}" if partition else ""


def find_updated(view: ClusterObjects) -> Iterator[tuple[ParcelItem, LiveObject]]:
    """Yield the workloads that a revert has selected for an update."""
    for item in view.items:
        live = view.find_lasting(item.id)
        if (
            item.change == UPDATE
            and live
            and live.uid == item.uid
            and (item.available or item.id.kind in ROLLING_KINDS)
        ):
            yield item, live


def find_stuck_pods(view: ClusterObjects) -> Iterator[StuckPod]:
    """Yield the unready pods whose template is neither the present one, nor one from before the mistake."""
    pods_by_owner = defaultdict(list)
    for pod in view.of_kind(POD):
        pods_by_owner[controller_of(pod.owners).get("uid")].append(pod)
    for item, stateful_set in find_updated(view):
        if not (item.may_have_stuck_pods and is_observed(stateful_set)):
            continue
        good_revisions = {None, stateful_set.get("status.updateRevision"), *item.earlier_revisions}
        for pod in pods_by_owner[stateful_set.uid]:
            revision = pod.get("metadata.labels.controller-revision-hash")
            if revision in good_revisions or count_available(POD, pod.body):
                continue
            # A surplus pod is the controller's to remove, and may own its claims.
            position = _find_position(pod, stateful_set)
            if view.find_lasting(pod.id) and 0 <= position < (stateful_set.get("spec.replicas") or 0):
                is_blocking_mistake = revision in item.mistaken_revisions and _is_awaited_forever(
                    stateful_set, position
                )
                yield StuckPod(pod, is_blocking_mistake and not has_ephemeral_claim(pod))


def observation_changes(view: ClusterObjects) -> Iterator[work.ScriptChange]:
    """Yield the waits for the controller to observe the updated StatefulSets."""
    unobserved = [live for item, live in find_updated(view) if item.may_have_stuck_pods and not is_observed(live)]
    for live in unobserved[-_MAX_AWAITED:]:
        yield work.change("observe", str(live.get("metadata.generation")), [live])


def stuck_pod_changes(view: ClusterObjects) -> Iterator[work.ScriptChange]:
    """Yield the deletions of the stuck pods, each only for its UID."""
    for pod in (stuck.pod for stuck in find_stuck_pods(view) if stuck.may_delete):
        options = {"apiVersion": "v1", "kind": "DeleteOptions", "preconditions": {"uid": pod.uid}}
        path = view.served[POD].path(pod.id.namespace, pod.id.name)
        yield work.ScriptChange(pod.id, f"delete\t{path}\t{compact_json(options)}\n")


def look_at_deleted_pods(target: Target) -> Command:
    """Return the question for the pods that the run has deleted, in all its attempts."""
    record = path_in_run_dir(target, f"{Purpose.STUCK_PODS}.work.deleted")
    return read_only_command("sh", "-c", '[ ! -e "$1" ] || cat -- "$1"', "sh", record)


def parse_deleted_pods(text: str) -> list[ObjectId]:
    """Parse the answer to that question. A line that a power cut has torn is left out."""
    return sorted({ObjectId(POD, *names) for names in _POD_PATH.findall(text)})


def _find_position(pod: LiveObject, stateful_set: LiveObject) -> int:
    """Return a pod's ordinal, counted from the StatefulSet's first one, as a partition is; -1 if it has none."""
    ordinal = pod.id.name.removeprefix(f"{stateful_set.id.name}-")
    return int(ordinal) - (stateful_set.get("spec.ordinals.start") or 0) if ordinal.isdecimal() else -1


def _is_awaited_forever(stateful_set: LiveObject, position: int) -> bool:
    """Return True if the controller waits for an unready pod, and would give its successor the present template."""
    is_rolling = stateful_set.get("spec.updateStrategy.type") in (None, "RollingUpdate")
    is_ordered = stateful_set.get("spec.podManagementPolicy") in (None, "OrderedReady")
    partition = stateful_set.get("spec.updateStrategy.rollingUpdate.partition") or 0
    return is_rolling and is_ordered and position >= partition


def has_ephemeral_claim(pod: LiveObject) -> bool:
    """Return True if Kubernetes erases a volume together with this pod."""
    return any("ephemeral" in volume for volume in pod.get("spec.volumes") or ())

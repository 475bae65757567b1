"""Which pods keep a value of a ConfigMap or a Secret after its revert.

A container reads its environment, and a file that is mounted with ``subPath``, only when it starts. The source is
"Mounted ConfigMaps are updated automatically" in Kubernetes' documentation.
"""

from collections import defaultdict
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

from runbook.revert.deletions.selection import read_or_empty
from runbook.revert.mistakes.reversal import States
from runbook.revert.parcel.item import ObjectId, ReadObject, controller_of, id_of, kind_with_group
from runbook.revert.parcel.references import CONFIG_MAP, SECRET, Reference, list_references
from runbook.snapshots.etcd_files.format.object_names import parts_of
from runbook.snapshots.etcd_files.objects import controlled
from runbook.snapshots.etcd_files.objects.cleaning import field_at
from runbook.snapshots.etcd_files.objects.decoding import Json

_PODS = b"/registry/pods/"
_REPLICA_SET = "ReplicaSet.apps"


@dataclass
class StalePods:
    """The pods of one workload that have read a reverted value since the mistake."""

    pods: list[Json] = field(default_factory=list)
    sources: set[ObjectId] = field(default_factory=set)
    """The ConfigMaps and Secrets that they have read."""
    has_earlier_template: bool = False
    """One of them has a template from before the mistake, so a rollout back to that template may not replace it."""


class RevertedValues:
    """The keys of ConfigMaps and Secrets that a revert changes. ``updated`` has each object now and afterwards."""

    def __init__(self, updated: Iterable[tuple[Json, Json]], created: Iterable[Json] = ()) -> None:
        self._updated = _find_changed_keys(updated)
        self._created = _find_changed_keys(({}, body) for body in created)
        self.namespaces = {name.namespace for name in (*self._updated, *self._created)}

    def list_sources(self, body: Json) -> set[ObjectId]:
        """Return the objects of which a pod, or the pods of a workload, read a reverted key when they start."""
        return {reference.target for reference in list_references(body) if self._reads_reverted_key(reference)}

    def _reads_reverted_key(self, reference: Reference) -> bool:
        keys = self._updated.get(reference.target, set())
        if reference.is_optional:  # any other container has not started without its object
            keys = keys or self._created.get(reference.target, set())
        return bool(keys if reference.reads_all_at_start else keys & reference.keys_read_at_start)


def find_stale_pods(values: RevertedValues, states: States, read: ReadObject) -> Mapping[ObjectId, StalePods]:
    """Return the pods by their workloads. A pod without a controller is its own workload."""
    by_workload: dict[ObjectId, StalePods] = defaultdict(StalePods)
    for key in states.now.live if values.namespaces else ():
        if not (key.startswith(_PODS) and parts_of(key)[1] in values.namespaces):
            continue
        pod = read_or_empty(read, states.now, key)
        if "kind" not in pod or not is_lasting(pod):
            continue
        sources = values.list_sources(pod)
        if sources and _list_starts(pod) != _list_starts(read_or_empty(read, states.wanted, key)):
            stale = by_workload[_find_workload(pod, states, read)]
            stale.pods.append(pod)
            stale.sources |= sources
            stale.has_earlier_template |= _has_earlier_template(pod, states, read)
    return by_workload


def is_lasting(pod: Json) -> bool:
    """Return True unless a pod has ended, or is being deleted."""
    return not (pod["metadata"].get("deletionTimestamp") or controlled.has_ended("pods", pod))


def key_of_workload(name: ObjectId) -> bytes:
    """Return the key of an object in the group `apps`."""
    return f"/registry/{name.kind.partition('.')[0].lower()}s/{name.namespace}/{name.name}".encode()


def _find_changed_keys(versions: Iterable[tuple[Json, Json]]) -> dict[ObjectId, set[str]]:
    changed = {}
    for old, new in versions:
        if kind_with_group(new) in (CONFIG_MAP, SECRET):
            old_data, new_data = ((body.get("data") or {}) | (body.get("binaryData") or {}) for body in (old, new))
            if keys := {key for key in old_data | new_data if old_data.get(key) != new_data.get(key)}:
                changed[id_of(new)] = keys
    return changed


def _list_starts(pod: Json) -> list[object]:
    """Return what changes whenever one of a pod's containers starts. It has no time, because clocks may differ."""
    statuses = (field_at(pod, ("status", name)) or () for name in ("initContainerStatuses", "containerStatuses"))
    starts = [(status.get("containerID"), status.get("restartCount")) for listed in statuses for status in listed]
    return [pod["metadata"].get("uid"), *starts]


def _find_workload(pod: Json, states: States, read: ReadObject) -> ObjectId:
    controller = find_controller(pod) or id_of(pod)
    if controller.kind == _REPLICA_SET:
        return find_controller(read_or_empty(read, states.now, key_of_workload(controller))) or controller
    return controller


def find_controller(body: Json) -> ObjectId | None:
    """Return the controller of an object in a namespace; None if it has none."""
    owner = controller_of(body["metadata"].get("ownerReferences"))
    return ObjectId(kind_with_group(owner), body["metadata"]["namespace"], owner["name"]) if owner else None


def _has_earlier_template(pod: Json, states: States, read: ReadObject) -> bool:
    """Return True if the pod's ReplicaSet or ControllerRevision has existed before the mistake."""
    version = find_controller(pod)
    if not version:
        return False
    if version.kind != _REPLICA_SET:
        # The label has the whole name for a StatefulSet, and only the hash for a DaemonSet.
        suffix = str(field_at(pod, ("metadata", "labels", "controller-revision-hash"))).rpartition("-")[2]
        version = ObjectId("ControllerRevision.apps", version.namespace, f"{version.name}-{suffix}")
    return "kind" in read_or_empty(read, states.wanted, key_of_workload(version))

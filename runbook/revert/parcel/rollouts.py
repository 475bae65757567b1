"""Which pods a controller would not make the same again. These are created before it, and it adopts them.

Sources, below Kubernetes' pkg/controller: statefulset (``updateStatefulSet``) and daemon (``rollingUpdate``).
"""

import copy
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from runbook.revert.parcel.item import controller_of, count_available
from runbook.snapshots.etcd_files.format.object_names import kind_of
from runbook.snapshots.etcd_files.objects import controlled
from runbook.snapshots.etcd_files.objects.cleaning import field_at
from runbook.snapshots.etcd_files.objects.decoding import Json

WORKLOADS = ("statefulsets", "daemonsets", "replicasets", "controllers")
LIMITED = ("limitranges", "pods", "persistentvolumeclaims")
KINDS = (*WORKLOADS, *LIMITED, "controllerrevisions")
_AFTER_ALL = "9999"
_HASH_LABEL = "controller-revision-hash"


class _Pod(NamedTuple):
    key: bytes
    version: str
    node: str
    is_ready: bool
    is_dying: bool
    created: str
    settings: frozenset[int]


class Rollouts:
    """``objects`` are a deletion's of :data:`KINDS`.

    ``held`` has the pods to create. ``built`` has those that were absent for a moment, and would get a held-back
    version. ``min_ready`` has the minReadySeconds of each DaemonSet with such pods, by its UID.
    """

    def __init__(self, objects: Iterable[tuple[bytes, Json]]) -> None:
        self.held: set[bytes] = set()
        self.built: dict[bytes, Json] = {}
        self.min_ready: dict[str, int] = {}
        self.limit_conflicts: set[bytes] = set()
        """The claims that a LimitRange refuses, and those LimitRanges."""
        self._pods: dict[str, list[_Pod]] = defaultdict(list)
        self._revisions: dict[str, list[Json]] = defaultdict(list)
        self._limited: dict[str, str] = defaultdict(str)
        self._oldest: dict[str, str] = {}
        workloads = []
        limit_ranges = []
        sizes: dict[str, dict[bytes, float]] = defaultdict(dict)
        for key, body in objects:
            meta = body["metadata"]
            kind = kind_of(key)
            owner = controller_of(meta.get("ownerReferences")).get("uid", "")
            namespace = meta.get("namespace", "")
            if kind == "pods" and not controlled.is_finished(key, body):
                pod = _parse_pod(key, body)
                self._pods[owner].append(pod)
                self._oldest[namespace] = min(pod.created, self._oldest.get(namespace, pod.created))
            elif kind == "controllerrevisions":
                self._revisions[owner].append(body)
            elif kind == "limitranges":
                self._limited[namespace] = max(self._limited[namespace], _limits_since(body))
                limit_ranges.append((key, namespace, body))
            elif kind == "persistentvolumeclaims":
                sizes[namespace][key] = parse_quantity(field_at(body, ("spec", "resources", "requests", "storage")))
            elif kind in WORKLOADS and meta.get("uid") and field_at(body, ("spec", "replicas")) != 0:
                meta.pop("managedFields", None)
                workloads.append((kind, body))
        for key, namespace, body in limit_ranges:
            self._note_refused_claims(key, namespace, body, sizes[namespace])
        for kind, body in workloads:
            self._hold_differing_pods(kind, body)

    def _note_refused_claims(self, key: bytes, namespace: str, limit_range: Json, sizes: dict[bytes, float]) -> None:
        if refused := {claim for claim, size in sizes.items() if _refuses(limit_range, size)}:
            self.limit_conflicts |= {key, *refused}
            if _limits_since(limit_range):  # it comes too late to give new pods their defaults
                self._limited[namespace] = _AFTER_ALL

    def is_later_than_a_pod(self, limit_range: Json) -> bool:
        """Return True for a LimitRange that a pod did not have to pass."""
        oldest = self._oldest.get(limit_range["metadata"].get("namespace", ""))
        return bool(oldest and oldest < _limits_since(limit_range))

    def _hold_differing_pods(self, kind: str, body: Json) -> None:
        meta = body["metadata"]
        pods = [pod for pod in self._pods[meta["uid"]] if not pod.is_dying or _is_replaced(kind, body, pod)]
        differs = any(pod.created < self._limited[meta.get("namespace", "")] for pod in pods)
        if kind == "statefulsets":
            newest = field_at(body, ("status", "updateRevision"))
            differs |= bool(newest) and any(pod.version != newest for pod in pods)
            # It creates no pod before the earlier ones are ready.
            differs |= len({pod.is_ready for pod in pods if not pod.is_dying}) > 1
            existing = {pod.key for pod in pods}
            self.built |= {key: pod for key, pod in self._below_partition(body) if key not in existing}
        elif kind == "daemonsets":
            revision = max(self._revisions[meta["uid"]], key=lambda candidate: candidate.get("revision", 0), default={})
            newest = field_at(revision, ("metadata", "labels", _HASH_LABEL))
            if newest and any(pod.version != newest for pod in pods):
                differs = True
                self.min_ready[meta["uid"]] = field_at(body, ("spec", "minReadySeconds")) or 0
                # Its status counts only a node's oldest pod, by whole seconds. So it makes those of a surge itself.
                behind = {pod.node for pod in pods if pod.node and pod.version != newest}
                pods = [pod for pod in pods if pod.version != newest or pod.node not in behind]
        elif not controller_of(meta.get("ownerReferences")):  # a new template of a bare ReplicaSet replaces no pod
            wanted = _settings(field_at(body, ("spec", "template", "spec")))
            differs |= any(not wanted <= pod.settings for pod in pods)
        if differs:
            self.held.update(pod.key for pod in pods)

    def _below_partition(self, body: Json) -> Iterator[tuple[bytes, Json]]:
        """Yield the held-back pods of a StatefulSet, as ``newVersionedStatefulSetPod`` builds them."""
        meta = body["metadata"]
        spec = body.get("spec", {})
        current = held_revision(body)
        revision = next(
            (candidate for candidate in self._revisions[meta["uid"]] if candidate["metadata"]["name"] == current), None
        )
        template = field_at(revision, ("data", "spec", "template"))
        if not template:
            return
        start = field_at(spec, ("ordinals", "start")) or 0
        count = min(spec.get("replicas", 1), field_at(spec, ("updateStrategy", "rollingUpdate", "partition")) or 0)
        owner = {"apiVersion": "apps/v1", "kind": "StatefulSet", "name": meta["name"], "uid": meta["uid"]}
        claims = [claim_template["metadata"]["name"] for claim_template in spec.get("volumeClaimTemplates") or ()]
        for ordinal in range(start, start + count):
            name = f"{meta['name']}-{ordinal}"
            pod_metadata, pod_spec = copy.deepcopy((template["metadata"], template["spec"]))
            pod_metadata |= {
                "name": name,
                "namespace": meta["namespace"],
                "ownerReferences": [{**owner, "controller": True}],
            }
            identity = {"statefulset.kubernetes.io/pod-name": name, "apps.kubernetes.io/pod-index": str(ordinal)}
            pod_metadata["labels"] |= {_HASH_LABEL: current, **identity}
            volumes = [{"name": claim, "persistentVolumeClaim": {"claimName": f"{claim}-{name}"}} for claim in claims]
            volumes += [volume for volume in pod_spec.get("volumes") or () if volume["name"] not in claims]
            pod_spec |= {"hostname": name, "subdomain": spec.get("serviceName", ""), "volumes": volumes}
            key = f"/registry/pods/{meta['namespace']}/{name}".encode()
            yield key, {"apiVersion": "v1", "kind": "Pod", "metadata": pod_metadata, "spec": pod_spec}


def held_revision(stateful_set: Json) -> str:
    """Return the revision from which the pods below a partition are built; "" if that is the newest."""
    current, newest = (field_at(stateful_set, ("status", name)) for name in ("currentRevision", "updateRevision"))
    return str(current) if current and current != newest else ""


def _is_replaced(kind: str, workload: Json, pod: _Pod) -> bool:
    """Return True if a terminating pod would have come again under its name, and was not scaled away."""
    spec = workload.get("spec", {})
    ordinal = pod.key.rpartition(b"-")[2]
    start = field_at(spec, ("ordinals", "start")) or 0
    return kind == "statefulsets" and ordinal.isdigit() and start <= int(ordinal) < start + spec.get("replicas", 1)


def _parse_pod(key: bytes, body: Json) -> _Pod:
    meta = body["metadata"]
    return _Pod(
        key,
        version=field_at(meta, ("labels", _HASH_LABEL)) or "",
        node=field_at(body, ("spec", "nodeName")) or "",
        is_ready=bool(count_available("Pod", body)),
        is_dying=bool(meta.get("deletionTimestamp")),
        created=meta.get("creationTimestamp") or "",
        settings=_settings(body.get("spec")),
    )


def _settings(spec: Json | None) -> frozenset[int]:
    """Return a hash of each thing that a pod runs with. Admission may add to those of its template."""
    settings = list(field_at(spec, ("volumes",)) or ())
    for container in (*(field_at(spec, ("containers",)) or ()), *(field_at(spec, ("initContainers",)) or ())):
        settings += [
            [container.get(name) for name in ("name", "image", "command", "args")],
            *(container.get("env") or ()),
        ]
    return frozenset(hash(repr(setting)) for setting in settings)


def _limits_since(limit_range: Json) -> str:
    """Return the time of its last change; "" if it does not concern pods."""
    if all(limit.get("type") == "PersistentVolumeClaim" for limit in field_at(limit_range, ("spec", "limits")) or ()):
        return ""
    meta = limit_range["metadata"]
    times = [meta.get("creationTimestamp"), *(entry.get("time") for entry in meta.get("managedFields") or ())]
    return max(str(time or "") for time in times)


def _refuses(limit_range: Json, size: float) -> bool:
    for limit in field_at(limit_range, ("spec", "limits")) or ():
        minimum, maximum = (parse_quantity(field_at(limit, (side, "storage"))) for side in ("min", "max"))
        if limit.get("type") == "PersistentVolumeClaim" and (size < minimum or 0 < maximum < size):
            return True
    return False


def parse_quantity(quantity: object) -> float:
    """Return the value of one of Kubernetes' quantities; 0 if it is none."""
    match = re.fullmatch(r"(\d+(?:\.\d+)?(?:[eE][-+]?\d+)?)([mkKMGTPE]?)(i?)", str(quantity))
    if not match:
        return 0
    number, prefix, binary = match.groups()
    power = -1 if prefix == "m" else ["", *"KMGTPE"].index(prefix.upper())
    return float(number) * (1024.0 if binary else 1000.0) ** power

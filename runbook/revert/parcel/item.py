"""What is known about an object that is to be created again or updated, without its content."""

import hashlib
import json
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from runbook.plan.object_name import ObjectName
from runbook.snapshots.etcd_files.objects import cleaning
from runbook.snapshots.etcd_files.objects.cleaning import LAST_APPLIED, field_at
from runbook.snapshots.etcd_files.objects.decoding import Decoded, Json
from runbook.snapshots.etcd_files.objects.index import Index

ReadObject = Callable[[Index, bytes], Decoded]
"""Returns the object of a live key. Raises Refused."""
CLUSTER_IPS = (("spec", "clusterIP"), ("spec", "clusterIPs"))
NAMESPACE = "Namespace"
DEFINITION = "CustomResourceDefinition.apiextensions.k8s.io"
VOLUME = "PersistentVolume"
CLAIM = "PersistentVolumeClaim"
SERVICE = "Service"
SERVICE_ACCOUNT = "ServiceAccount"
POD = "Pod"
JOB = "Job.batch"
CRON_JOB = "CronJob.batch"
STATEFUL_SET = "StatefulSet.apps"
API_SERVICE = "APIService.apiregistration.k8s.io"
AVAILABLE_FIELDS = {
    "Deployment.apps": "availableReplicas",
    STATEFUL_SET: "readyReplicas",
    "DaemonSet.apps": "numberAvailable",
    "ReplicaSet.apps": "availableReplicas",
    "ReplicationController": "availableReplicas",
    JOB: "ready",
}
"""The workloads, with the field of their status that counts the pods that work."""
LEASE = "Lease.coordination.k8s.io"
_ALL_AND_UPDATED = {
    "Deployment.apps": ("replicas", "updatedReplicas"),
    STATEFUL_SET: ("replicas", "updatedReplicas"),
    "DaemonSet.apps": ("currentNumberScheduled", "updatedNumberScheduled"),
}
ROLLING_KINDS = tuple(_ALL_AND_UPDATED)
"""The workloads that replace their pods after a change of their template."""
CONTROLLER_ANNOTATIONS = (
    *(f"{name}.kubernetes.io/" for name in ("deployment", "pv", "volume", "volume.beta", "endpoints", "batch")),
    *("deprecated.daemonset.", LAST_APPLIED[-1]),
)
UPDATE, CONFLICT = "update", "conflict"
"""What a revert does with an object that it does not create: it updates the object, or must leave it alone."""
REMOVE = "remove"
"""Or it deletes the object, because the mistake has created it."""
_ADMISSION = "admissionregistration.k8s.io"
WEBHOOKS = tuple(f"{kind}WebhookConfiguration.{_ADMISSION}" for kind in ("Validating", "Mutating"))
_OTHER_GATES = ("NetworkPolicy.networking.k8s.io", "ResourceQuota", "LimitRange")
BINDINGS = tuple(f"{kind}.rbac.authorization.k8s.io" for kind in ("RoleBinding", "ClusterRoleBinding"))
REFERRING_KINDS = (POD, CRON_JOB, *AVAILABLE_FIELDS, *BINDINGS)
"""The built-in kinds whose objects need other objects by name."""


class ObjectId(NamedTuple):
    """``kind`` has the group after a dot, as kubectl takes it."""

    kind: str
    namespace: str
    name: str

    def __str__(self) -> str:
        return "/".join(filter(None, (self.kind.lower(), self.namespace, self.name)))


def kind_with_group(body: Json) -> str:
    """Return the kind of an object, or of a reference to an owner."""
    return ".".join(filter(None, (body["kind"], body["apiVersion"].rpartition("/")[0])))


def kind_in_etcd(kind: str) -> str:
    """Return a built-in kind's name in etcd, such as ``pods``. Any other kind keeps its group after a dot."""
    name, _, group = kind.lower().partition(".")
    return ObjectName(name, group).built_in_kind or kind.lower()


def is_gate(kind: str) -> bool:
    """Return True for a kind whose objects can block requests or traffic: webhooks, policies, quotas and limits."""
    return kind in _OTHER_GATES or kind.endswith(f".{_ADMISSION}")


def id_of(body: Json) -> ObjectId:
    """Return an object's identity."""
    return ObjectId(kind_with_group(body), body["metadata"].get("namespace", ""), body["metadata"]["name"])


@dataclass
class ParcelItem:
    """``uid`` and ``owners`` are those in the source. ``digests`` let the result be compared with the source."""

    id: ObjectId
    api_version: str
    wave: int
    uid: str = ""
    owners: list[Json] = field(default_factory=list)
    digests: dict[str, str] = field(default_factory=dict)
    created: str = ""
    """Its creationTimestamp in the source."""
    volume: str = ""
    reclaim_policy: str = ""
    """For a claim: its volume, and the policy that the source has for that."""
    claim: list[str] = field(default_factory=list)
    """For a volume: the namespace and the name of its claim."""
    addresses: list[str] = field(default_factory=list)
    """For a Service: its cluster IPs and node ports."""
    balanced: bool = False
    """It has a load balancer."""
    available: int = 0
    """For a workload: how many of its pods worked."""
    defines: str = ""
    """For a CustomResourceDefinition: the kind."""
    additions: Json = field(default_factory=dict)
    """For a default ServiceAccount: what the controller's own lacks."""
    annotations: str = ""
    """The digest of those that Kubernetes does not write."""
    managers: str = ""
    """The name under which the parcel has its field managers."""
    creator: str = ""
    """Its only field manager, if the run creates it under that name."""
    part: bool = False
    """It is created only together with its controller, which adopts it."""
    left_out: str = ""
    """Why the run does not create it, although it should exist in the end."""
    outdated: int = 0
    """For a workload: how many of its pods had a former template."""
    current_revision: str = ""
    """For a StatefulSet in a rollout: the revision of the pods below its partition."""
    replaces_pods: bool = False
    """For a workload: a revert changes its template."""
    is_restarted: bool = False
    """For a Deployment: its update restarts its pods, because they keep a reverted value."""
    earlier_revisions: list[str] = field(default_factory=list)
    """For a StatefulSet with a new template: the revisions that its pods had before the mistake."""
    mistaken_revisions: list[str] = field(default_factory=list)
    """For such a StatefulSet: the revisions that have a template of the mistake."""
    is_helm_revision: bool = False
    """It is the record that a revert adds to a release, but only once the release's objects are reverted."""
    task_without_revision: list[str] = field(default_factory=list)
    """For the record that such a revision supersedes: what to report, to do and to type without that revision."""
    over_limit: bool = False
    """For a claim: it must be bound before a LimitRange comes back."""
    ready_for: int = 0
    """For a DaemonSet's pod: the seconds for which it must be ready before the DaemonSet may see it."""
    change: str = ""
    """``UPDATE``, ``CONFLICT`` or ``REMOVE`` for an object that a revert does not create."""
    content: str = ""
    replaced_content: str = ""
    """For such an object: the digests of the content that it shall have, and of the content that it had."""
    paths: list[Any] = field(default_factory=list)
    """The fields that these digests cover; the whole content if there are none."""
    conflicting_fields: list[str] = field(default_factory=list)
    """For a conflict: the fields that have a third value."""
    replaced_managers: str = ""
    """The name of the field managers that a rollback gives back to it."""
    version: str = ""
    """For an object to remove: the resourceVersion of the saved content."""
    has_finished: bool = False
    """For a Job or a Pod to remove: it has ended, so a rollback does not create it again."""

    @property
    def may_have_stuck_pods(self) -> bool:
        """True for a StatefulSet whose template a revert changes."""
        return self.replaces_pods and self.id.kind == STATEFUL_SET

    @property
    def is_only_restarted(self) -> bool:
        """True for a Deployment that has no field to revert."""
        return self.is_restarted and not self.paths

    @property
    def reference(self) -> Json:
        """What kubectl needs to find the object."""
        metadata = {"namespace": self.id.namespace, "name": self.id.name}
        return {"apiVersion": self.api_version, "kind": self.id.kind.partition(".")[0], "metadata": metadata}

    @property
    def script_name(self) -> str:
        """The name by which the scripts know it."""
        return "/".join((self.api_version, self.id.kind.partition(".")[0], self.id.namespace, self.id.name))


def controller_of(owners: Iterable[Json] | None) -> Json:
    """Return the reference to the controller among an object's owners; {} if it has none."""
    return next((owner for owner in owners or () if owner.get("controller")), {})


def count_available(kind: str, body: Json) -> int:
    """Return how many pods of a workload work. A Pod counts itself."""
    if kind == POD:
        conditions = field_at(body, ("status", "conditions")) or ()
        return len(
            [
                condition
                for condition in conditions
                if (condition.get("type"), condition.get("status")) == ("Ready", "True")
            ]
        )
    return int(field_at(body, ("status", AVAILABLE_FIELDS[kind])) or 0) if kind in AVAILABLE_FIELDS else 0


def count_outdated(kind: str, body: Json) -> int:
    """Return how many pods of a workload have a former template."""
    if kind not in _ALL_AND_UPDATED:
        return 0
    total, updated = (int(field_at(body, ("status", name)) or 0) for name in _ALL_AND_UPDATED[kind])
    return max(0, total - updated)


def addresses_of(service: Json) -> list[str]:
    """Return what no other Service may have."""
    spec = service.get("spec", {})
    ips = [ip for ip in spec.get("clusterIPs") or [spec.get("clusterIP")] if ip and ip != "None"]
    ports = [*(port.get("nodePort") for port in spec.get("ports", ())), spec.get("healthCheckNodePort")]
    return [*ips, *(f"node port {port}" for port in dict.fromkeys(ports) if port)]


def last_applied(body: Json) -> Json:
    """Return kubectl's last applied configuration; nothing if the annotation was copied from another object."""
    try:
        applied: Json = json.loads(field_at(body, LAST_APPLIED))
        return applied if (id_of(applied), applied["apiVersion"]) == (id_of(body), body["apiVersion"]) else {}
    except ValueError, LookupError, TypeError, AttributeError:
        return {}


def with_last_applied(body: Json, text: str | None) -> Json:
    """Return an object with this last applied configuration, or without any. It shares its parts with ``body``."""
    metadata = dict(body["metadata"])
    annotations = dict(metadata.pop("annotations", None) or {})
    annotations.pop(LAST_APPLIED[-1], None)
    if text:
        annotations[LAST_APPLIED[-1]] = text
    if annotations:
        metadata["annotations"] = annotations
    return {**body, "metadata": metadata}


def digests(body: Json) -> dict[str, str]:
    """Return a digest of each part of an object. Controllers write annotations, so only kubectl's counts."""
    parts = {name: value for name, value in body.items() if name not in ("apiVersion", "kind", "metadata")}
    parts = _without_empty(
        {**parts, "labels": field_at(body, ("metadata", "labels")), "last-applied": last_applied(body)}
    )
    return {name: digest(value) for name, value in parts.items()}


def annotations_digest(body: Json) -> str:
    """Return a digest of the annotations that Kubernetes does not write; "" if there are none."""
    annotations = body["metadata"].get("annotations") or {}
    from_users = {name: value for name, value in annotations.items() if not name.startswith(CONTROLLER_ANNOTATIONS)}
    return digest(from_users) if from_users else ""


def template_digest(body: Json) -> str:
    """Return a digest of a workload's pod template. The data of a ControllerRevision has the same digest."""
    return digest(_without_empty({part: field_at(body, ("spec", "template", part)) for part in ("metadata", "spec")}))


def digest(value: object) -> str:
    """Return a short hash of JSON."""
    return hashlib.sha256(json.dumps(value, sort_keys=True).encode()).hexdigest()[:12]


def _without_empty(value: Any) -> Any:
    """Return the value without its empty fields, because protobuf and JSON differ in which of them they have."""
    if isinstance(value, list):
        return [_without_empty(element) for element in value]
    if isinstance(value, dict):
        stripped = {name: _without_empty(inner) for name, inner in value.items()}
        return {name: inner for name, inner in stripped.items() if inner not in (None, "", {}, [])}
    return value


def clean(kind: str, body: Json) -> None:
    """Strip what the cluster assigns. A creation can try the old address, and keep kubectl's annotation."""
    cleaning.strip(
        body,
        [
            path
            for path in cleaning.find_assigned_fields(kind, body)
            if path not in (*CLUSTER_IPS, cleaning.LAST_APPLIED)
        ],
    )
    if kind == "statefulsets":
        for claim in (
            field_at(body, ("spec", "volumeClaimTemplates")) or ()
        ):  # the API shows these two, but stores neither
            cleaning.strip(claim, [("apiVersion",), ("kind",)])

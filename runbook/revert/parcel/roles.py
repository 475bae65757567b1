"""Who brings an object back. It is left to its controller only if that makes the same again. Pure."""

from runbook.revert.parcel.item import JOB, POD, STATEFUL_SET, controller_of, kind_with_group
from runbook.snapshots.etcd_files.format.object_names import kind_of
from runbook.snapshots.etcd_files.objects import controlled
from runbook.snapshots.etcd_files.objects.decoding import Json
from runbook.snapshots.etcd_files.objects.index import Index

CREATED = ""
PART = "part"
OPERATED = "operated"
UNREADABLE = "unreadable"
EPHEMERAL = "ephemeral"
"""Beside these, a role is a reason of ``controlled``. A part is created only together with its controller."""
_HISTORY = {"replicasets": ("Deployment.apps",), "controllerrevisions": (STATEFUL_SET, "DaemonSet.apps")}
"""The former templates of a workload, which its controller cannot know."""
_MADE_BY = {
    "pods": ("ReplicaSet.apps", "ReplicationController", STATEFUL_SET, "DaemonSet.apps", JOB, "Node"),
    "endpointslices": ("Service", "Endpoints"),
    "resourceclaims": (POD,),
}


def role_of(key: bytes, body: Json, index: Index) -> str:
    """Return the role of an object that nobody has named."""
    kind = kind_of(key)
    meta = body["metadata"]
    if controlled.is_finished(key, body):
        return controlled.FINISHED
    reason = controlled.why_left_out(key, body, index)
    if reason != controlled.CONTROLLED:
        return reason
    reference = controller_of(meta.get("ownerReferences"))
    if not reference:
        return reason
    controller = kind_with_group(reference)
    if controller in _MADE_BY.get(kind, ()) or (controller == POD and "." in kind):
        return controlled.CONTROLLED
    if kind == "persistentvolumeclaims":
        return EPHEMERAL
    # Beside an object with a random name, an operator would create a second one. And it may start its pods in an order.
    is_operator = controller.count(".") > 1 or controller == POD
    if is_operator and kind != "namespaces" and (kind == "pods" or meta.get("generateName")):
        return OPERATED
    if meta.get("deletionTimestamp"):
        return controlled.TERMINATING
    return PART if controller in _HISTORY.get(kind, ()) else CREATED

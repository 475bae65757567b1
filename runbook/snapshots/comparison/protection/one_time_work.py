"""Work other than Jobs whose only record of progress is in etcd: single pods, and the runs of workflow engines.

A kubelet starts each pod that has not ended, and an engine goes on from the status that it finds. runbook does not know
enough about their status to edit it, so it only names the objects.
"""

from runbook.snapshots.etcd_files.objects.cleaning import field_at
from runbook.snapshots.etcd_files.objects.controlled import has_ended
from runbook.snapshots.etcd_files.objects.decoding import Json, decode

PODS = "pods"
_END_TIMES = {
    "argoproj.io/workflows": "finishedAt",
    "argoproj.io/cronworkflows": "",
    "tekton.dev/pipelineruns": "completionTime",
    "tekton.dev/taskruns": "completionTime",
    "sparkoperator.k8s.io/sparkapplications": "terminationTime",
    "ray.io/rayjobs": "endTime",
    "kubeflow.org/pytorchjobs": "completionTime",
    "kubeflow.org/tfjobs": "completionTime",
    "kubeflow.org/mpijobs": "completionTime",
}
"""By the kind's path in etcd's keys: the field of the status that is set at the end. A schedule has no end."""
WORK_KINDS = (PODS, *_END_TIMES)
_ENDING_POLICIES = (b"Never", b"OnFailure")


def is_unfinished_work(kind: str, plain: bytes) -> bool:
    """Return True for a run that has not ended, or such a pod that belongs to no Job. Raises Refused."""
    if kind != PODS:
        return not field_at(decode(plain).body, ("status", _END_TIMES[kind]))
    if not any(policy in plain for policy in _ENDING_POLICIES):  # most pods need not be decoded
        return False
    pod = decode(plain).body
    can_end = str(field_at(pod, ("spec", "restartPolicy"))).encode() in _ENDING_POLICIES
    has_job = any(field_at(owner, ("kind",)) == "Job" for owner in pod["metadata"].get("ownerReferences") or ())
    return can_end and not has_job and not has_ended(PODS, pod)


def has_made_progress(kind: str, earlier: Json, later: Json) -> bool:
    """Return True if the later version has done something that the earlier one would do again."""
    return has_ended(PODS, later) if kind == PODS else later.get("status") != earlier.get("status")

"""The changes that can do harm, because disks, workers and finished work do not go back in time with etcd.

Each hazard is one rule, with its row before the run and its task afterwards. To add one, define it here and put it into
:data:`HAZARDS`. Every screen and the JSON then have it. If the keys do not show it, leave out ``find``, and let a check
yield ``runbook.restore.checks.hazard_findings.warn_of_hazard``.
"""

import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from runbook.snapshots.comparison.changes import Changes
from runbook.snapshots.comparison.count import CountedObjects
from runbook.snapshots.comparison.stamps import NAMESPACES, NODES
from runbook.snapshots.etcd_files.format.object_names import kind_of, namespace_of

ABOUT = "about"
"""In the data of a finding: the ID of the hazard whose objects it names."""
VOLUMES = b"/registry/persistentvolumes/"
ATTACHMENTS = b"/registry/volumeattachments/"
CRON_JOBS = b"/registry/cronjobs/"
_ACCESS_KINDS = ("serviceaccounts", "clusterrolebindings", "rolebindings", "secrets", "clusterroles", "roles")
"""Kinds that grant access, in the order in which they are named."""
_ACCESS_PREFIXES = tuple(f"/registry/{kind}/".encode() for kind in _ACCESS_KINDS)
_HELM_RECORD = re.compile(rb"/registry/secrets/[^/]+/sh\.helm\.release\.")
"""Helm stores each release in a Secret, which grants nothing."""
_SAVE_VOLUMES = "save the volumes' objects (kubectl get pv,pvc -A -o yaml)"

Finder = Callable[[Changes], Sequence[bytes]]


@dataclass(frozen=True)
class Hazard:
    """One rule. In ``row`` and ``task``, ``{}`` stands for the names of the objects."""

    id: str
    """It is in journals and in JSON, so it never changes."""
    label: str
    row: str
    advice: str
    """What the finding advises before the run."""
    find: Finder | None = None
    is_urgent: bool = False
    """The advice comes too late after the run, so the dry run and the question show it."""
    task: str = ""
    """The work by hand after the run; "" if there is none."""
    kubectl: tuple[str, ...] = ()
    """The arguments of the command with which that work begins."""
    has_several_kinds: bool = False
    """Each name begins with its kind."""
    row_if_unknown: str = ""
    task_if_unknown: str = ""
    """Both are for a loss that was not counted."""


def _gone(prefix: bytes) -> Finder:
    """Find the objects of a kind that only the replaced data has."""
    return lambda changes: sorted(_select(changes.created, prefix) - _select(changes.deleted, prefix))


def _back(prefix: bytes) -> Finder:
    """Find the objects of a kind that only the served data has."""
    return lambda changes: sorted(_select(changes.deleted, prefix) - _select(changes.created, prefix))


def _created_again(prefix: bytes) -> Finder:
    """Find the objects of a kind whose name belongs to another object on each side."""
    return lambda changes: sorted(_select(changes.created, prefix) & _select(changes.deleted, prefix))


def _select(keys: Sequence[bytes], prefix: bytes) -> set[bytes]:
    return {key for key in keys if key.startswith(prefix)}


def _find_attachments(changes: Changes) -> list[bytes]:
    """Find the attachments that only one side has. The name of each is a hash of its volume and its Node."""
    return sorted(_select(changes.created, ATTACHMENTS) ^ _select(changes.deleted, ATTACHMENTS))


def _find_jobs(changes: Changes) -> list[bytes]:
    """Find the Jobs that lose the record of their progress, and the CronJobs that lose the time of their last schedule.

    The controller of such a CronJob starts the newest schedule that it now takes for missed.
    """
    cron_jobs = _select(changes.changed, CRON_JOBS) | _select(changes.deleted, CRON_JOBS)
    return [*changes.unfinished_jobs, *sorted(cron_jobs)]


def grants_access(key: bytes) -> bool:
    """Return True for the key of an account, a binding, a role or a Secret, unless that is a record of Helm."""
    return key.startswith(_ACCESS_PREFIXES) and not _HELM_RECORD.match(key)


def _select_access(keys: Sequence[bytes], changes: Changes) -> list[bytes]:
    """Return the keys of the objects that grant access, sorted by kind.

    Objects in a namespace that comes back as a whole are last, because it is unlikely that they were revoked one by
    one.
    """
    returning = {key.removeprefix(NAMESPACES) for key in _select(changes.deleted, NAMESPACES)}
    access_keys = filter(grants_access, keys)
    return sorted(access_keys, key=lambda key: (namespace_of(key) in returning, _ACCESS_KINDS.index(kind_of(key))))


NAMESPACES_BACK = Hazard(
    "namespaces-back",
    "Namespaces",
    row="these come back: {}",
    advice="no action needed if that is why you restore",
    find=_back(NAMESPACES),
)
NAMESPACES_REPLACED = Hazard(
    "namespaces-replaced",
    "Namespaces",
    row="these were deleted and created again, and get their earlier state back: {}",
    advice="if you need their present objects, save those first: kubectl get all,configmap,secret -n NAME -o yaml",
    find=_created_again(NAMESPACES),
)
NAMESPACES_GONE = Hazard(
    "namespaces-gone",
    "Namespaces",
    row="these will be deleted: {}",
    advice="save their objects first: kubectl get all,configmap,secret -n NAME -o yaml",
    find=_gone(NAMESPACES),
)
WORKERS_UNPLANNED = Hazard(
    "workers-unplanned",
    "Nodes",
    row="the plan lacks these workers, so their kubelets are not restarted: {}",
    advice="add them to spec.workers, or restart their kubelets after the run",
    task="restart the kubelet on these workers, which the plan lacks; "
    "until then, they may run pods that Kubernetes does not know: {}",
)
NODES_GONE = Hazard(
    "nodes-gone",
    "Nodes",
    row="these leave the cluster until their kubelets are restarted: {}",
    advice="add the workers among them to spec.workers, so that the run restarts their kubelets",
    find=_gone(NODES),
    task="the data that now serves did not have these Nodes: {}; if this command does not list one of them, restart "
    "its kubelet; if it does, check its labels and taints",
    kubectl=("get", "nodes"),
)
OTHER_KUBERNETES = Hazard(
    "other-kubernetes",
    "Kubernetes",
    row="a restore does not change its version, which is {}",
    advice="use a snapshot of the version that the hosts run, or go back to the snapshot's version after the run",
    task="the version of Kubernetes is {}; to go back to the earlier version, run `runbook triage`, and take its "
    "option revert-manifests; to keep the later one, repeat `kubeadm upgrade apply`",
)
ACCESS_CHANGED = Hazard(
    "access-changed",
    "Access",
    row="these get their earlier content back: {}",
    advice="after the run, repeat each change that revoked access or replaced a credential",
    find=lambda changes: _select_access(changes.changed, changes),
    task="if you had revoked access or replaced a credential in any of these, do that again with kubectl: {}",
    has_several_kinds=True,
)
ACCESS_BACK = Hazard(
    "access-back",
    "Access",
    row="these come back, and grant access again: {}",
    advice="after the run, delete the ones whose access was revoked on purpose",
    find=lambda changes: _select_access(changes.deleted, changes),
    task="if you revoked any of these on purpose, delete or rotate them again with kubectl: {}",
    has_several_kinds=True,
    row_if_unknown="accounts, bindings and Secrets that you have deleted may become valid again",
    task_if_unknown="if you revoked any accounts, bindings or Secrets after the time of the data that now serves, "
    "they are valid again: delete or rotate them",
)
ATTACHMENTS_MOVED = Hazard(
    "attachments-moved",
    "Volumes",
    row="Kubernetes will be wrong about where disks are attached, because these VolumeAttachments differ: {}",
    advice="note where the disks are attached now (kubectl get volumeattachments)",
    find=_find_attachments,
    is_urgent=True,
    task="disks may be attached to other Nodes than Kubernetes believes, because these VolumeAttachments differed: {}; "
    "compare this list with your storage system, and detach each disk there that is on the wrong Node",
    kubectl=("get", "volumeattachments"),
)
VOLUMES_REPLACED = Hazard(
    "volumes-replaced",
    "Volumes",
    row="these were deleted and created again, and get their earlier state back: {}",
    advice=_SAVE_VOLUMES,
    find=_created_again(VOLUMES),
    is_urgent=True,
    task="check that these PersistentVolumes, which had been deleted and created again, point to the right disks: {}",
    kubectl=("get", "persistentvolumes"),
)
VOLUMES_CHANGED = Hazard(
    "volumes-changed",
    "Volumes",
    row="these get their earlier state back, which includes their reclaim policy: {}",
    advice=_SAVE_VOLUMES,
    find=lambda changes: sorted(_select(changes.changed, VOLUMES)),
    is_urgent=True,
    task="these PersistentVolumes have their earlier state back: {}; if you had given one of them the reclaim policy "
    "Retain, set that again at once",
    kubectl=("get", "persistentvolumes"),
)
VOLUMES_GONE = Hazard(
    "volumes-gone",
    "Volumes",
    row="Kubernetes forgets these, but their data stays: {}",
    advice=_SAVE_VOLUMES,
    find=_gone(VOLUMES),
    is_urgent=True,
    task="Kubernetes no longer knows these PersistentVolumes, but their disks still exist: {}; create the objects "
    "again if you need the data, or else delete the disks in your storage system",
)
VOLUMES_BACK = Hazard(
    "volumes-back",
    "Volumes",
    row="these come back, but their data may be gone: {}",
    advice="after the run, check which pods use them, then delete the volumes again",
    find=_back(VOLUMES),
    task="these deleted PersistentVolumes are back, but their disks may be gone: {}; check which pods use them, and "
    "delete each volume that has no disk",
    kubectl=("get", "persistentvolumes"),
)
JOBS_RUN_AGAIN = Hazard(
    "jobs",
    "May run again",
    row="{}",
    advice="if a Job must not run twice, block it outside the cluster, because it starts as soon as the controllers do",
    find=_find_jobs,
    is_urgent=True,
    task="check whether these have run a second time, and what that has done: {}",
    kubectl=("get", "jobs", "--all-namespaces"),
    has_several_kinds=True,
)
VOLUMES_UNCHECKED = Hazard(
    "volumes-unchecked",
    "Volumes",
    row="runbook cannot tell whether these need the reclaim policy Retain: {}",
    advice="if you have set Retain on one of them, set it again as soon as the API answers",
    is_urgent=True,
    task="runbook could not tell whether these PersistentVolumes need the reclaim policy Retain: {}; set it at once on "
    "each one that you had rescued, or whose claim is missing or being deleted",
    kubectl=("get", "persistentvolumes"),
)
# The run prevents the next two. Each of its edits has its own task.
VOLUMES_RETAINED = Hazard(
    "volumes-retained",
    "Protected",
    row="these volumes get the reclaim policy Retain, so that Kubernetes does not erase them: {}",
    advice="no action needed",
)
JOBS_FINISHED = Hazard(
    "jobs-finished",
    "Protected",
    row="these keep the record of what they have done, so that they do not repeat it: {}",
    advice="no action needed",
    has_several_kinds=True,
)

HAZARDS = {
    hazard.id: hazard
    for hazard in (
        JOBS_FINISHED,
        VOLUMES_RETAINED,
        NAMESPACES_BACK,
        NAMESPACES_REPLACED,
        NAMESPACES_GONE,
        WORKERS_UNPLANNED,
        NODES_GONE,
        OTHER_KUBERNETES,
        ACCESS_CHANGED,
        ACCESS_BACK,
        ATTACHMENTS_MOVED,
        VOLUMES_REPLACED,
        VOLUMES_GONE,
        VOLUMES_BACK,
        VOLUMES_CHANGED,
        VOLUMES_UNCHECKED,
        JOBS_RUN_AGAIN,
    )
}
"""By ID, the gravest last. So the gravest row is nearest to the question, and its task is the first."""


def names_hazard(data: Mapping[str, Any]) -> bool:
    """Return True for the data of a finding that names the objects of a hazard."""
    return str(data.get(ABOUT)) in HAZARDS


def parse_hazards(data_of_findings: Iterable[Mapping[str, Any]]) -> dict[str, CountedObjects]:
    """Return the objects of each hazard that these findings name, by its ID."""
    return {data[ABOUT]: CountedObjects.from_stored(data) for data in data_of_findings if names_hazard(data)}

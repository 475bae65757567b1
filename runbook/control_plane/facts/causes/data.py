"""The causes in etcd's data, and in its backups."""

from functools import partial

from runbook.control_plane.facts.cause import Cause, Cure, Layer, Need, Problem, ProblemSeverity
from runbook.control_plane.facts.causes.quorum import (
    CORRUPT_ALARM,
    EFFECTS_WITHOUT_ETCD,
    NO_LEADER,
    NO_QUORUM,
    ends_without_etcd,
)
from runbook.plan.services import ETCD

DIFFERS_FROM_PEERS = "differs-from-peers"
REPLACE_MEMBER_REMEDY = "replace that member while the others serve"
NEW_DATA_CURES = (Cure.REPLACE, Cure.SURVIVOR, Cure.SNAPSHOT)
_WITHOUT_OBJECTS = (*EFFECTS_WITHOUT_ETCD, "admin-forbidden", "node-missing")
EFFECTS_OF_DELETED_RANGE = (
    *("admin-forbidden", "request-fails", "admission-fails", "webhook-fails", "leases-stale", "kubelet-unreachable"),
    *("node-missing", "node-not-ready", "nodes-not-ready", "workers-not-ready", "network-plugin-not-ready"),
    "probe-fails",
)
"""What fails without the roles, Nodes, pods and settings of a cluster, although all services run."""
BACKUP_OLD = Cause(
    id="backup-old",
    layer=Layer.ETCD,
    severity=ProblemSeverity.RISK,
    title="The store has no recent backup.",
    remedy="take a snapshot, and find out why the schedule stores none; `runbook init --kind backup` sets one up",
)
BACKUP_FAILED = Cause(
    id="backup-failed",
    layer=Layer.ETCD,
    severity=ProblemSeverity.RISK,
    title="The newest or the named backup cannot be used.",
    remedy="read the log of the job that wrote it, correct the cause, and take a snapshot",
)
KEPT_DATA_OLD = Cause(
    id="kept-data-old",
    layer=Layer.ETCD,
    severity=ProblemSeverity.RISK,
    title="Data that `runbook finish` has kept is over a week old, and still contains the Secrets of that time.",
    remedy="save the objects that you need from it, and then remove it with `runbook finish PLAN --discard-kept`",
)
WENT_BACK = Cause(
    id="data-went-back",
    layer=Layer.ETCD,
    severity=ProblemSeverity.RISK,
    title="A copy has writes that the members lack, and no restore explains that",
    remedy="check that etcd uses the right data directory; to get those writes back, restore that copy",
)
LOG_LACKS_WRITES = Cause(
    id="log-lacks-writes",
    layer=Layer.ETCD,
    severity=ProblemSeverity.RISK,
    title="A new member would get a log that lacks writes of the database",
    remedy="before any host joins, restore the cluster from its own data",
)


def hides_data(problem: Problem) -> bool:
    """Return True if the data only looks lost, because the host has it elsewhere than etcd expects it."""
    return problem.cause.layer is Layer.HOST and Need.TRUST_DATA in problem.prevents


def _is_cured_by_new_data(problem: Problem, other: Problem) -> bool:
    """Return True for what ends with the right data in place. Nobody should start a service there before that."""
    is_failure = other.is_fault and other.cause.layer is not Layer.HOST and not other.prevents
    ends = Cure.RESTART in other.cured_by or (other.service == ETCD and Cure.RENEW not in other.cured_by)
    return (other.host == problem.host and is_failure and ends) or ends_without_etcd(problem, other)


def _keeps_others_out(problem: Problem, other: Problem) -> bool:
    return other.id == DIFFERS_FROM_PEERS or _is_cured_by_new_data(problem, other)


_unusable_data_cause = partial(
    Cause,
    layer=Layer.ETCD,
    remedy="replace that member if the others have a quorum; otherwise restore the best data that is left",
    cured_by=NEW_DATA_CURES,
    explains=(*_WITHOUT_OBJECTS, CORRUPT_ALARM.id),
    also_explains=_is_cured_by_new_data,
    follows_from=lambda problem, other: other.host == problem.host and hides_data(other),
)
MISSING = _unusable_data_cause(id="data-missing", title="A member has lost its data")
DAMAGED = _unusable_data_cause(
    id="data-damaged", title="A member's data fails the verification", also_explains=_keeps_others_out
)
DIFFERS = _unusable_data_cause(
    id="data-differs", title="A member has other data than the rest", also_explains=_keeps_others_out
)
EMPTY = _unusable_data_cause(
    id="empty-cluster", title="A wiped member has started a new, empty cluster", symptoms=("No resources found",)
)
FOREIGN = _unusable_data_cause(
    id="other-cluster", title="A member has the data of another cluster", symptoms=("request cluster ID mismatch",)
)
FORKED = _unusable_data_cause(
    id="member-forked", title="A member has forked from the cluster's history, and has no object that the others lack"
)
COPY = _unusable_data_cause(id="data-of-another-member", title="A member has a copy of another member's data directory")
FORMER = _unusable_data_cause(id="former-member", title="A host has the data of a member that was removed")
NEVER_STARTED = _unusable_data_cause(
    id="never-started", title="A member was added, but has never started", symptoms=("etcdserver: unhealthy cluster",)
)
HOST_RESET = _unusable_data_cause(
    id="host-reset",
    title="A control plane has lost its settings and its data",
    also_explains=lambda problem, other: other.host == problem.host and other.cause.layer is not Layer.HOST,
)

RENAMED = Cause(
    id="member-renamed",
    layer=Layer.ETCD,
    title="An etcd on copied data has given its name and client URL to the member that it was copied from",
    remedy="stop the copy for good, and then restart the original's etcd, which lists its own name again",
    prevents=frozenset({Need.REACH_PEERS}),
)
HASHES_DIFFER = Cause(
    id="hashes-differ",
    layer=Layer.ETCD,
    title="The members have different data, and no majority agrees",
    remedy="replace and restart no member; name every host with --host, so that a majority can be compared; "
    "otherwise save a snapshot of each member, and compare them with `runbook snapshot diff`",
    prevents=frozenset({Need.TRUST_DATA}),
    explains=(CORRUPT_ALARM.id, DIFFERS_FROM_PEERS),
)
HISTORIES_COMPETE = Cause(
    id="histories-compete",
    layer=Layer.ETCD,
    title="Split brain: the disks have different writes, and nothing shows which is right",
    remedy="do not start or replace any member; decide which data is right, and run the plan that keeps it",
    prevents=frozenset({Need.TRUST_DATA}),
    explains=(*_WITHOUT_OBJECTS, NO_LEADER.id, NO_QUORUM.id),
    also_explains=lambda _, other: bool({Cure.RESTART, Cure.REPLACE} & {*other.cured_by}) and not other.prevents,
)
OTHER_HISTORIES_LOST = Cause(
    id="other-histories-lost",
    layer=Layer.ETCD,
    title="The disks have several histories, and only one of them can be restored",
    remedy="give all members the data of that history",
    cured_by=(Cure.SURVIVOR, Cure.REPLACE),
    explains=HISTORIES_COMPETE.explains,
    also_explains=HISTORIES_COMPETE.also_explains,
)
MAY_BE_EMPTY = Cause(
    id="may-be-empty",
    layer=Layer.ETCD,
    title="The cluster that serves may have started empty",
    remedy="look for your own objects in it; if they are missing, restore a snapshot",
    prevents=frozenset({Need.TRUST_DATA}),
    follows_from=lambda _, other: hides_data(other),
    explains=("admin-forbidden", "node-missing", "leases-stale"),
)
NEEDED_OBJECT_DELETED = Cause(
    id="needed-object-deleted",
    layer=Layer.ETCD,
    title="An object that the control plane needs was deleted",
    remedy="bring it back from etcd's history, or from a snapshot",
    cured_by=(Cure.UNDELETE, Cure.POINT),
    symptoms=('configmaps "kubeadm-config" not found',),
)
OWN_WRITES = Cause(
    id="newer-data",
    layer=Layer.ETCD,
    title="A host outside the cluster may have writes that the cluster lacks",
    remedy="restore that data, or move it away, before the host joins",
    prevents=frozenset({Need.TRUST_DATA}),
)

_data_elsewhere_cause = partial(
    Cause,
    layer=Layer.HOST,
    prevents=frozenset({Need.TRUST_DATA}),
    explains=(*_WITHOUT_OBJECTS, NO_LEADER.id, MAY_BE_EMPTY.id, "permission-denied"),
    also_explains=_is_cured_by_new_data,
)
UNMOUNTED = _data_elsewhere_cause(
    id="data-disk-unmounted", title="The disk for etcd's data is not mounted", remedy="stop etcd, and mount the disk"
)
UNEXAMINED = _data_elsewhere_cause(
    id="data-disk-unexamined",
    title="The disk of etcd's data cannot be examined",
    remedy="make sure that this disk is mounted, and that it answers",
)
ON_NO_VOLUME = _data_elsewhere_cause(
    id="data-on-no-volume",
    title="The data directory is inside etcd's container, so it always starts empty",
    remedy="make --data-dir equal to the mountPath of the volume with the data",
)
USES_OTHER_DATA = _data_elsewhere_cause(
    id="etcd-uses-other-data",
    layer=Layer.ETCD,
    title="The running etcd has another database open than its settings name",
    remedy="save that database before etcd stops, with the command that triage prints",
)
DATA_ELSEWHERE_CAUSES = {cause.id: cause for cause in (UNMOUNTED, UNEXAMINED, ON_NO_VOLUME, USES_OTHER_DATA)}
MISPLACED = Cause(
    id="data-misplaced",
    layer=Layer.HOST,
    title="A member's data may not be where its next start looks for it",
    remedy="compare the host's mounts with etcd's data directory before the next reboot",
    severity=ProblemSeverity.RISK,
)

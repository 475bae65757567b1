"""The causes in etcd's membership, quorum and alarms."""

from runbook.control_plane.facts.cause import Cause, Cure, Layer, Need, Problem, ProblemSeverity
from runbook.control_plane.facts.records.kubelet import KUBELET
from runbook.plan.services import API_AND_CONTROLLERS, COMPONENTS, ETCD

EFFECTS_WITHOUT_ETCD = (
    *("api-not-ready", "api-cannot-reach-etcd", "etcd-unreachable", "dependency-was-down"),
    *("kubeconfig-server-unreachable", "request-fails", "leases-stale", "node-not-ready", "workers-not-ready"),
)
"""What goes wrong wherever etcd does not serve."""
WAITS_FOR = "waits_for"
"""A detail of NO_LEADER: the other members, separated by spaces, whose faults would account for it."""


def keeps_etcd_down(problem: Problem) -> bool:
    """Return True for a problem that can keep its host's member from serving."""
    needs = {Need.START_ETCD, Need.WRITE_DATA, Need.REACH_PEERS}
    return problem.service == ETCD or bool(problem.prevents & needs) or NO_LEADER.id in problem.consequences


def ends_without_etcd(problem: Problem, other: Problem) -> bool:
    """Return True for an API server or a controller that gives no reason for its end but the lack of etcd."""
    is_affected = problem.host in ("", other.host) and "api-not-ready" in problem.consequences
    return (
        is_affected
        and other.service in API_AND_CONTROLLERS
        and other.id in ("unknown", "pod-stopped", "killed-repeatedly")
    )


def _keeps_member_down(problem: Problem, other: Problem) -> bool:
    return keeps_etcd_down(other) and other.host in (problem.host, *problem.details.get(WAITS_FOR, "").split())


def _is_left_stopped(problem: Problem, other: Problem) -> bool:
    return (
        other.host == problem.host
        and other.service in COMPONENTS
        and Cure.RESTART in other.cured_by
        and not other.prevents
    )


HOST_SILENT = Cause(
    id="host-silent",
    layer=Layer.HOST,
    title="A control plane does not answer",
    remedy="bring the host back: check the power, the network and sshd, and name it with --host",
    cured_by=(Cure.RESTART,),
    prevents=frozenset({Need.START_ETCD, Need.STOP_SERVICES}),
    explains=("node-not-ready", "nodes-not-ready", "peer-unreachable"),
    symptoms=("prober detected unhealthy status",),
)
LOGIN_REFUSED = Cause(
    id="login-refused",
    layer=Layer.HOST,
    title="Triage cannot log in to a control plane, and does not see its etcd serve",
    remedy="correct the user, the key or known_hosts; under sudo, SSH has root's keys and not yours",
    explains=(*HOST_SILENT.explains, "no-leader"),
    symptoms=("Permission denied (publickey)",),
)
API_HOST_SILENT = Cause(
    id="api-host-silent",
    layer=Layer.HOST,
    title="The host of an API server does not answer",
    remedy="check its power, its network and the login; a restore must stop its API server",
    severity=ProblemSeverity.RISK,
    cured_by=(Cure.RESTART,),
    prevents=frozenset({Need.STOP_SERVICES}),
)
NO_LEADER = Cause(
    id="no-leader",
    layer=Layer.ETCD,
    title="A member of etcd does not serve",
    remedy="read etcd's log; check that the members reach each other's peer ports, and that no disk is slow",
    explains=EFFECTS_WITHOUT_ETCD,
    also_explains=ends_without_etcd,
    follows_from=_keeps_member_down,
    symptoms=("etcdserver: no leader", "failed to publish local member to cluster through raft"),
)
NO_QUORUM = Cause(
    id="no-quorum",
    layer=Layer.ETCD,
    title="The members of etcd have no quorum",
    remedy="bring a majority of the members back; restore only if their data is gone for good",
    explains=EFFECTS_WITHOUT_ETCD,
    also_explains=ends_without_etcd,
    follows_from=lambda _, other: keeps_etcd_down(other),
    symptoms=("etcdserver: request timed out", "failed to commit proposal: context deadline exceeded"),
)
REMOVAL_UNRECORDED = Cause(
    id="removal-unrecorded",
    layer=Layer.ETCD,
    title="The members wait for the vote of one that was removed",
    remedy="restore the cluster from a survivor's own data",
    cured_by=(Cure.SURVIVOR,),
    explains=(NO_LEADER.id, NO_QUORUM.id),
)
NOT_NAMED = Cause(
    id="member-not-named",
    layer=Layer.ETCD,
    title="No named member serves, but one on another host runs",
    remedy="run triage again with all hosts: the cluster may be well there",
    explains=(NO_QUORUM.id, HOST_SILENT.id),
)
FENCED = Cause(
    id="fenced",
    layer=Layer.ETCD,
    title="A repair has fenced the host",
    remedy="replace its member; if it has the right data, undo the fence with `runbook rollback`, or restore that data",
    cured_by=(Cure.REPLACE,),
    explains=(*EFFECTS_WITHOUT_ETCD, NO_LEADER.id),
    also_explains=_is_left_stopped,
)
LEARNER = Cause(
    id="learner",
    layer=Layer.ETCD,
    title="A member has joined as a learner, and was never promoted",
    remedy="replace that member, which also promotes it",
    cured_by=(Cure.REPLACE,),
    explains=EFFECTS_WITHOUT_ETCD,
    also_explains=ends_without_etcd,
    symptoms=("etcdserver: rpc not supported for learner",),
)
TWO_VOTERS = Cause(
    id="two-voters",
    layer=Layer.ETCD,
    title="The cluster has two voting members, and stops if either fails",
    remedy="add a third member soon",
    severity=ProblemSeverity.RISK,
)
QUOTA_EXCEEDED = Cause(
    id="quota-exceeded",
    layer=Layer.ETCD,
    title="The database has reached its quota, so etcd refuses writes",
    remedy="compact and defragment etcd, and clear the alarm",
    cured_by=(Cure.ALARM,),
    explains=(*EFFECTS_WITHOUT_ETCD, "quota-nearly-full"),
    also_explains=ends_without_etcd,
    symptoms=("etcdserver: mvcc: database space exceeded", "alarm:NOSPACE"),
)
CORRUPT_ALARM = Cause(
    id="corrupt-alarm",
    layer=Layer.ETCD,
    title="The leader has found different data on the members, so etcd refuses requests",
    remedy="replace the member that the majority outvotes, and only then clear the alarm",
    cured_by=(Cure.ALARM,),
    explains=EFFECTS_WITHOUT_ETCD,
    also_explains=ends_without_etcd,
    symptoms=("etcdserver: corrupt cluster", "alarm:CORRUPT"),
)
FORCES_NEW_CLUSTER = Cause(
    id="force-new-cluster",
    layer=Layer.ETCD,
    title="A member drops all others at its next start",
    remedy="remove force-new-cluster from etcd's settings",
    cured_by=(Cure.RESTART,),
)
FLAG_DESTROYS_DATA = Cause(
    id="flag-destroys-data",
    layer=Layer.ETCD,
    title="A setting of etcd discards or hides data at its next start",
    remedy="correct that setting before etcd starts again",
    severity=ProblemSeverity.RISK,
    prevents=frozenset({Need.START_ETCD}),
)
NO_ROOM = Cause(
    id="no-room-in-tmpdir",
    layer=Layer.ETCD,
    title="The members' data is in doubt, and this machine has no room to verify it",
    remedy="set TMPDIR to a directory with more room, and run triage again",
)
HOSTS_EMPTY = Cause(
    id="hosts-empty",
    layer=Layer.ETCD,
    title="The hosts have nothing of a cluster, as after `kubeadm reset`",
    remedy="name the other control planes; if there is none, restore a backup with `runbook init --fresh-hosts`",
    also_explains=lambda _, other: other.service == KUBELET,
)
NO_PLAN = Cause(
    id="no-plan",
    layer=Layer.ETCD,
    title="The hosts' settings do not show the cluster, so runbook can write no plan",
    remedy="correct the settings, or name the control planes with --host",
    follows_from=lambda _, other: other.service == ETCD and Need.START_ETCD in other.prevents,
)

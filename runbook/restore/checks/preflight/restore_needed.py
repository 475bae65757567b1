"""Check whether the cluster works. Then a restore may be the wrong remedy."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from runbook.control_plane.checks.facts.cluster import CONTROL_PLANE_NODES, MEMBER_LIST, STATUS, member_statuses
from runbook.control_plane.checks.facts.host import CONFIG
from runbook.control_plane.checks.surveyed import LookingCheck, Surveyed
from runbook.hosts.programs import identity
from runbook.hosts.programs.host_config import ETCD_PREFIX
from runbook.hosts.programs.identity import ClusterProfile, Identity
from runbook.plan import check_ids
from runbook.plan.check import Answers
from runbook.plan.finding import NO_ACTION, Finding, Rank, Severity
from runbook.plan.observations import ClusterState
from runbook.plan.plan import Plan
from runbook.plan.stakes import ServiceLevel, Stakes
from runbook.plan.step import RunInputs
from runbook.restore.checks.preflight import snapshot_content
from runbook.restore.checks.preflight.data_loss import TRIAGE_FIRST
from runbook.restore.checks.preflight.running_cluster import RUNNING_CLUSTER, find_serving_members, parse_identities
from runbook.restore.checks.preflight.snapshot_content import UnreadSnapshot
from runbook.snapshots.etcd_files.format.content import Content

FAILING = ClusterState("failing")


class RestoreNeeded(Surveyed, LookingCheck[Content | UnreadSnapshot], id=check_ids.RESTORE_NEEDED):
    """State of the cluster before the restore."""

    rank = Rank.DATA
    advice = (
        "To undo a mistake in a healthy cluster, try `runbook revert` first, or `runbook undelete` for deleted "
        "objects. Neither needs an outage, and both keep everybody's later work. If only one member is broken, ask "
        "`runbook triage`."
    )
    skip_on_catch_up = True
    slow = True
    fetches_snapshot = True
    severity = Severity.WARNS
    collectors = (CONFIG, STATUS, MEMBER_LIST, CONTROL_PLANE_NODES, RUNNING_CLUSTER)

    def look(self, plan: Plan, inputs: RunInputs) -> Content | UnreadSnapshot:
        """Return the snapshot's content, read once for all checks."""
        return snapshot_content.read_snapshot_content(plan, inputs)

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Warn if the cluster is healthy, and if it is not the snapshot's cluster. Never block."""
        findings = list(self._judge_state(plan, answers))
        stakes = Stakes(service=_service_level(answers, find_empty_hosts(plan, findings)))
        for finding in findings:
            yield replace(finding, stakes=stakes)

    def _judge_state(self, plan: Plan, answers: Answers) -> Iterator[Finding]:
        identities = {node.name: running for node, running in parse_identities(answers).items()}
        apis = (config.api for node, config in CONFIG.of(answers).items() if not node.is_member)
        if any(api and api.etcd_prefix != ETCD_PREFIX for api in apis):  # the members' hosts had to find it
            identities = {name: running for name, running in identities.items() if running.kube_system}
        if foreign := list(self._report_other_clusters(plan, identities, answers)):
            yield from foreign
            return
        statuses = member_statuses(answers)
        rosters = MEMBER_LIST.of(answers)
        serving_members = {node for node in find_serving_members(answers) if rosters[node].answer.ok}
        serving_apis = {node for node, listing in CONTROL_PLANE_NODES.of(answers).items() if listing.answer.ok}
        down = ({*plan.members} - serving_members) | ({*plan.api_hosts} - serving_apis)
        failing = [node.name for node in plan.nodes if node in down]
        errors = dict.fromkeys(error for status in statuses.values() for error in status.errors)
        if failing:
            yield self.ok("", f"etcd or the API server does not answer on {', '.join(failing)}", FAILING.as_data())
        elif errors:
            yield self.ok("", f"etcd reports: {'; '.join(errors)}", FAILING.as_data())
        else:
            yield self._warn_of_serving_cluster(plan, is_identified=bool(identities))

    def _report_other_clusters(
        self, plan: Plan, identities: dict[str, Identity], answers: Answers
    ) -> Iterator[Finding]:
        """Report the hosts whose etcd does not hold the snapshot's cluster, once for each reason."""
        content = snapshot_content.content_in(answers)
        snapshot = ClusterProfile(content.identity, content.kinds) if content else None
        reasons = {host: identity.find_running_mismatch(running, snapshot) for host, running in identities.items()}
        serving = {node.name for node in find_serving_members(answers)}
        for reason in dict.fromkeys(filter(None, reasons.values())):
            hosts = [host for host in reasons if reasons[host] == reason]
            data = ClusterState(reason, tuple(hosts)).as_data()
            if reason == identity.EMPTY:
                yield self._warn_of_empty_cluster(plan, hosts, data)
                continue
            saw = f"etcd on {', '.join(hosts)} holds a different Kubernetes cluster than the snapshot: "
            saw += "the namespace kube-system is not the same. A restore replaces that whole cluster"
            if serving.issuperset(hosts):
                do = "no action needed: the check cluster-in-use refuses the restore if that cluster is in use"
                yield self.warns("", saw, do, {**NO_ACTION, **data}, rank=Rank.OTHER_CLUSTER)
            else:
                do = "make sure that the plan has the right hosts and the right snapshot"
                yield self.warns("", saw, do, data, rank=Rank.OTHER_CLUSTER)

    def _warn_of_empty_cluster(self, plan: Plan, hosts: Sequence[str], data: Mapping[str, object]) -> Finding:
        saw = f"etcd answers on {', '.join(hosts)}"
        if identity.setup_of(plan) is identity.BY_KUBEADM:
            saw += ", but seems to have restarted with an empty database: "
            saw += "the ConfigMap kube-system/kubeadm-config is missing"
        else:
            saw += "; runbook cannot tell whether it has restarted with an empty database"
        do = TRIAGE_FIRST
        if plan.as_restore.was_compared_with_disks:
            do = "if clients wrote data there that you need, save it first: the restore replaces that cluster"
        return self.warns("", saw, do, data)

    def _warn_of_serving_cluster(self, plan: Plan, *, is_identified: bool) -> Finding:
        saw = "all members and all API servers answer"
        if plan.is_stacked:
            saw = "etcd and the API server answer on every host"
        saw = (
            f"the cluster is healthy: {saw}" if is_identified else f"{saw}, but etcd did not say which cluster it holds"
        )
        do = "to undo a mistake without an outage, use `runbook revert`, or `runbook undelete` for deleted objects"
        return self.warns("", saw, do, ClusterState("healthy" if is_identified else "unknown").as_data())


def find_empty_hosts(plan: Plan, findings: Sequence[Finding]) -> list[str]:
    """Return the hosts whose etcd has started again empty, by this check's findings."""
    hosts: list[str] = []
    for seen in ClusterState.among(findings):
        if seen.state == identity.EMPTY and identity.setup_of(plan) is identity.BY_KUBEADM:
            hosts += seen.hosts_with_other_data
    return hosts


def _service_level(answers: Answers, empty: Sequence[str]) -> ServiceLevel | None:
    """Return how much of the cluster works. One host that serves is enough, unless its etcd is ``empty``."""
    has_leader = any(status.leader for node, status in member_statuses(answers).items() if node.name not in empty)
    if empty and not has_leader:
        return ServiceLevel.DOWN
    if any(nodes.answer.ok for node, nodes in CONTROL_PLANE_NODES.of(answers).items() if node.name not in empty):
        return ServiceLevel.API
    if has_leader:
        return ServiceLevel.ETCD
    if not MEMBER_LIST.of(answers):
        return None
    has_etcdctl = any(members.answer.code not in (126, 127) for members in MEMBER_LIST.of(answers).values())
    return ServiceLevel.DOWN if has_etcdctl else ServiceLevel.NO_API

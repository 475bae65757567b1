"""After a repair, check that it has worked. It may leave an alarm that it has found, but raise none."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace

from runbook.base.text import listed
from runbook.base.untrusted import ParseError
from runbook.control_plane.checks import concerns
from runbook.control_plane.checks.facts.cluster import STATUS, member_statuses
from runbook.control_plane.checks.surveyed import ExaminingCheck, Surveyed
from runbook.control_plane.supervisors.registry import supervisor
from runbook.hosts.commands import is_member
from runbook.hosts.programs import clients, etcd, node_listing
from runbook.plan import check_ids, repair_order
from runbook.plan.check import UNVERIFIED_RESULT, Answers, Check, hosts_that_answered
from runbook.plan.finding import CLUSTER_DOWN, Finding, Severity
from runbook.plan.observations import Alarms
from runbook.plan.plan import Node, Plan, Worker
from runbook.plan.repairs import CORRUPT
from runbook.plan.services import API_AND_CONTROLLERS
from runbook.plan.step import Command, Question, Result, RunInputs, Target
from runbook.plan.transport import Hosts
from runbook.repair.checks.quorum import TRIAGE
from runbook.restore.checks.preflight.node_names import find_node_name
from runbook.snapshots.etcd_files.format.bolt import NotBolt
from runbook.snapshots.etcd_files.format.protobuf import fields
from runbook.snapshots.members import remote_database
from runbook.snapshots.members.remote_reader import Unreadable

READY = "the API server is ready"
_ALARM_KIND_FIELD = 2
"""The number of that field in etcd's ``AlarmMember``."""


@dataclass(frozen=True)
class _ApiAnswers:
    """The answers of a host whose API server the repair has started."""

    readyz: Result
    containers: Result
    listing: Result


class Repaired(Surveyed, id=check_ids.REPAIRED):
    """Etcd, the API server and the controllers work on each repaired host, and its node is Ready.

    If a plan only renews a host's certificates, an etcd that does not serve there has another fault, and only warns.
    The same holds for a control plane that does not work while its etcd is down, is a learner, or has an alarm.
    """

    advice = "Type `runbook triage`, which names the remaining problems."
    guards = UNVERIFIED_RESULT
    proves = "on {hosts}, {saw}"
    collectors = (STATUS,)

    def retry_seconds(self, plan: Plan) -> float:
        """Return the time for a quorum and for the API servers.

        After a restart, the members need a quorum before the API servers start.
        """
        return plan.timeouts.quorum + plan.timeouts.api_server

    def concerns(self, plan: Plan, host: Node | Worker) -> bool:
        """Select all hosts, unless the repair need not leave them serving."""
        return plan.repair[-1].verifies_hosts

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Ask a repaired host for the API server's state, the containers, and the nodes."""
        if not (self.concerns(target.plan, target.host) and _has_started_api_server(target)):
            return ()
        ready = clients.kubectl(target, "get", "--raw", "/readyz", early=True)
        has_moved = target.plan.readdress or target.plan.endpoint  # then the checks of the move ask for the same list
        return [
            ready,
            _components_question(target).command,
            node_listing.nodes_question(target, 30, early=not has_moved),
        ]

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Report the repaired hosts that do not work.

        A cluster that is down only warns if the first checks already found it down, because it then has another fault.
        """
        findings = list(self._judge_hosts(plan, inputs, answers))
        has_leader = any(status.leader for status in member_statuses(answers).values())
        readiness = [readyz.ok for _, (readyz, _, _) in hosts_that_answered(answers, plan.api_hosts)]
        is_api_down = bool(readiness) and len(readiness) == len(plan.api_hosts) and not any(readiness)
        has_lost_etcd = not has_leader and bool(inputs.earlier_look and inputs.earlier_look.did_etcd_serve)
        for finding in findings:
            if finding.severity is Severity.OK or (has_leader and not is_api_down):
                yield finding
            else:
                severity = Severity.BLOCKS if has_lost_etcd else finding.severity
                yield replace(finding, severity=severity, data=CLUSTER_DOWN)

    def _judge_hosts(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Judge the witnesses, which must still serve, and the started hosts. Other hosts are only compared."""
        states = STATUS.of(answers)
        api_answers = {
            node: _ApiAnswers(readyz, containers, listing)
            for node, (readyz, containers, listing) in hosts_that_answered(answers, plan.nodes)
        }
        serving = {node.name: status for node, status in member_statuses(answers).items() if status.leader}
        witnesses = repair_order.witnesses(plan, inputs.absent)
        cluster_ids = {serving[name].cluster_id for name in witnesses if name in serving}
        only_renewed = _find_only_renewed(plan)
        for node in {**states, **api_answers}:
            if node.name not in (*witnesses, *_started_nodes(plan)):
                continue
            target = Target(plan, inputs, node)
            status = serving.get(node.name)
            is_only_renewed = node.name in only_renewed
            if not node.is_member:
                yield self._judge_api_host(target, api_answers[node], is_excused=is_only_renewed and not serving)
            elif not status:
                state = states[node]
                saw = "etcd has no leader" if state.status else f"etcd does not answer: {state.answer.tail(1)}"
                report = self.warns if is_only_renewed else self.blocks
                yield report(node.name, saw, TRIAGE)
            elif not is_only_renewed and (status.is_learner or cluster_ids - {status.cluster_id}):
                yield self.blocks(node.name, "etcd here is not a voting member of the repaired cluster", TRIAGE)
            else:
                yield self._judge_serving_member(target, status, api_answers.get(node))

    def _judge_api_host(self, target: Target, api: _ApiAnswers, *, is_excused: bool) -> Finding:
        faults = list(_find_api_faults(target, api))
        if not faults:
            return self.ok(target.name, READY)
        if is_excused:
            return self.warns(target.name, "; ".join((*faults, "no member of the plan serves")), TRIAGE)
        return self.blocks(target.name, "; ".join(faults), TRIAGE)

    def _judge_serving_member(self, target: Target, status: etcd.EndpointStatus, api: _ApiAnswers | None) -> Finding:
        faults = list(_find_api_faults(target, api)) if api else []
        if faults:
            # While an alarm refuses all writes, no controller keeps its lease and no node becomes Ready.
            has_alarm = any("alarm:" in error for error in status.errors)
            waits_for_etcd = has_alarm or (status.is_learner and target.plan.is_stacked)
            report = self.warns if waits_for_etcd else self.blocks
            return report(target.name, "; ".join((*faults, *status.errors)), TRIAGE)
        if status.errors:
            return self.warns(target.name, f"etcd reports {'; '.join(status.errors)}", TRIAGE)
        return self.ok(target.name, f"etcd serves, and {READY}" if api else "etcd serves")


def _find_only_renewed(plan: Plan) -> set[str]:
    """Return the nodes that get nothing but new certificates."""
    renewed = set()
    otherwise_repaired = set()
    for repair in plan.repair:
        if (repair.renews_certificates or repair.reissues_certificates) and not repair.revives_etcd:
            renewed.add(repair.target)
        else:
            otherwise_repaired.add(repair.target)
    return renewed - otherwise_repaired


def _started_nodes(plan: Plan) -> list[str]:
    started = repair_order.required_nodes([repair for repair in plan.repair if not repair.leaves_stopped])
    return [name for name in started if name not in repair_order.fenced_nodes(plan.repair)]


def _has_started_api_server(target: Target) -> bool:
    """Return True if the repair has started the host's API server."""
    restarted = concerns.is_whole_host_repaired(target.plan, target.node)
    return (
        target.name in _started_nodes(target.plan) and target.node.is_api_host and (target.plan.is_stacked or restarted)
    )


def _components_question(target: Target) -> Question:
    (question,) = supervisor(target).running(*API_AND_CONTROLLERS).questions
    return question


def _find_api_faults(target: Target, api: _ApiAnswers) -> Iterator[str]:
    if not api.readyz.ok:
        yield f"the API server is not ready: {api.readyz.tail(1)}"
        return
    if stopped := _components_question(target).judge(api.containers):
        yield str(stopped)
    if not target.plan.pod_services(target.node):  # a control plane of units may have no kubelet, and so no Node
        return
    if not target.plan.verify.nodes_ready:
        return
    try:
        kube_nodes = node_listing.parse_nodes(api.listing.out)
    except ParseError as error:
        yield str(error)
        return
    name = find_node_name(target.node, kube_nodes)
    kube_node = next((node for node in kube_nodes if node.name == name), None)
    if not (kube_node and kube_node.ready):
        yield f"the node is not Ready: {kube_node.why if kube_node else 'it is not registered'}"


class AlarmsBefore(Surveyed, ExaminingCheck[Sequence[str]], id=check_ids.ALARMS_BEFORE):
    """Etcd's alarms before the repair."""

    advice = "No action is needed. After the repair, runbook compares etcd's alarms with these."
    if_ignored = "the verification may mistake an old alarm for a new one"
    always_recorded = True
    skip_on_catch_up = True
    collectors = (STATUS,)

    def possible_follow_ups(self, target: Target) -> Sequence[Command]:
        """Return the command that reads a few pages of the database."""
        if not is_member(target):
            return ()
        return [remote_database.piece_command(_database_path(target.node), 0, remote_database.PIECE_BYTES)]

    def examine(self, plan: Plan, inputs: RunInputs, answers: Answers, hosts: Hosts) -> Sequence[str]:
        """Read the alarms from the databases of the silent members, if no member serves. An alarm outlasts a stop."""
        if any(status.leader for status in _current_statuses(answers)):
            return ()
        silent = [node for node, state in STATUS.of(answers).items() if not state.status]
        return [kind for node in silent for kind in _read_stored_alarms(hosts, node)]

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Record the alarms in the journal."""
        kinds = sorted(_alarm_kinds(_current_statuses(answers)) | set(self.examine_result(answers)))
        saw = f"etcd already has the alarm {listed(kinds)}" if kinds else "runbook saw no etcd alarm before the run"
        yield self.ok("", saw, Alarms(frozenset(kinds)).as_data())


class NoNewAlarm(Surveyed, id="NoNewAlarm"):
    """Etcd has raised no alarm during the run."""

    advice = "Type `runbook triage`, which names the cause, and writes the plan that clears the alarm."
    guards = UNVERIFIED_RESULT
    collectors = (STATUS,)

    def __init__(self, *, is_last: bool = False) -> None:
        self._is_last = is_last

    def final_check(self) -> Check:
        """Look again: etcd raises NOSPACE only at a write, which may come while the other checks wait."""
        return NoNewAlarm(is_last=True)

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Block on a new alarm. An alarm that the plan has disarmed counts as new."""
        statuses = _current_statuses(answers)
        alarms = _alarm_kinds(statuses)
        disarmed = {CORRUPT if repair.changes_members else repair.disarmed_alarm for repair in plan.repair}
        allowed = (alarms if inputs.alarms is None else inputs.alarms) - disarmed
        if new_alarms := sorted(alarms - allowed):
            saw = f"etcd has raised the alarm {listed(new_alarms)} during this run, so the cluster refuses writes"
            yield self.blocks("", saw, "type `runbook triage`; a rollback alone does not clear the alarm")
        elif not self._is_last:
            return
        elif alarms and inputs.alarms is None:
            saw = (
                f"etcd has the alarm {listed(sorted(alarms))}, and this run did not record whether the alarm existed "
                "before"
            )
            yield self.warns("", saw, "type `runbook triage`")
        elif statuses:
            yield self.ok("", "etcd has no new alarm")
        elif not any(repair.leaves_stopped or repair.fences_host for repair in plan.repair):
            yield self.warns("", "no etcd member answers, so the alarms are not known", "type `runbook triage`")


def _current_statuses(answers: Answers) -> list[etcd.EndpointStatus]:
    """Return the statuses of the members with a leader, or all statuses if there are none.

    A member without a leader may still show an alarm that the others have disarmed.
    """
    statuses = list(member_statuses(answers).values())
    return [status for status in statuses if status.leader] or statuses


def _alarm_kinds(statuses: Iterable[etcd.EndpointStatus]) -> set[str]:
    return {kind for status in statuses for _, kind in status.alarms}


def _database_path(node: Node) -> str:
    return f"{node.paths.data_dir}/member/snap/db"


def _read_stored_alarms(hosts: Hosts, node: Node) -> list[str]:
    def ask(command: Command) -> Result:
        return hosts.ask({node.name: [command]})[node.name][0]

    try:
        rows = remote_database.open_remote_database(ask, _database_path(node)).newest_first(b"alarm")
        return [etcd.ALARMS[value] for key, *_ in rows for number, value in fields(key) if number == _ALARM_KIND_FIELD]
    except NotBolt, Unreadable, LookupError, ValueError:
        return []

"""Check that nothing is known to keep the services from starting, whatever their data is."""

from collections.abc import Iterator
from dataclasses import replace
from typing import Any

from runbook.control_plane.checks import concerns
from runbook.control_plane.checks.facts import host as host_facts
from runbook.control_plane.checks.surveyed import Surveyed
from runbook.control_plane.facts import fitness, service_settings
from runbook.control_plane.facts.cause import (
    COMMAND_DETAIL,
    NEEDS_TO_RUN_API,
    NEEDS_TO_RUN_ETCD,
    Need,
    Problem,
    ProblemSeverity,
)
from runbook.control_plane.facts.causes.exits import FLAG_INVALID
from runbook.control_plane.facts.causes.kubelet import KUBELET_CREDENTIALS, KUBELET_FAILS
from runbook.control_plane.facts.moved_hosts import OLD_ADDRESS_CAUSES
from runbook.control_plane.facts.records import Facts, HostFacts
from runbook.control_plane.facts.records.kubelet import KUBELET
from runbook.control_plane.facts.service_view import ServiceView
from runbook.plan import check_ids
from runbook.plan.check import Answers
from runbook.plan.finding import Finding
from runbook.plan.plan import Node, Plan, Worker
from runbook.plan.services import API_SERVER, ETCD
from runbook.plan.step import RunInputs
from runbook.restore.checks.preflight import service_access


def _needs_of_host(plan: Plan, node: Node) -> frozenset[Need]:
    """Return what the plan needs of a host. Triage's ways ask for at least as much."""
    needs = NEEDS_TO_RUN_ETCD if concerns.needs_etcd(plan, node) else frozenset()
    stays_down = concerns.is_only_removed(plan, node) or concerns.is_only_fenced(plan, node)
    is_restarted = any(
        repair.node == node.name and repair.revives_etcd and repair.concerns_whole_host for repair in plan.repair
    )
    if node.is_api_host and not stays_down and (is_restarted or API_SERVER in concerns.stopped_services(plan, node)):
        return needs | NEEDS_TO_RUN_API
    return needs


def _may_restart_kubelet(plan: Plan, node: Node) -> bool:
    """Return True if the plan stops a pod on this host. A kubelet that does not stop its pods is restarted."""
    return any(not plan.runs_as.unit_of(service) for service in concerns.stopped_services(plan, node))


def _is_settled(plan: Plan, host: HostFacts, problem: Problem) -> bool:
    """Return True for what the plan may cure, and for a file that the restore's check of the configuration refuses."""
    if problem.cause in (KUBELET_CREDENTIALS, KUBELET_FAILS) and concerns.is_renewed(plan, plan.node(host.name)):
        return True
    if plan.find_move(host.name) and problem.cause in OLD_ADDRESS_CAUSES:
        return True
    service = host.services.named(problem.service) if host.services else None
    return bool(service and service.invalid and not plan.repair)


def _may_block(problem: Problem, inputs: RunInputs) -> bool:
    """Return True if the problem may block.

    A rollback is the last way out, so only a problem that a printed command corrects may block it.
    """
    return not inputs.generation.is_rollback or COMMAND_DETAIL in problem.details


def _find_further_flag_problems(facts: Facts, host: HostFacts, known: list[Problem]) -> Iterator[Problem]:
    """Yield what triage leaves out: mere doubts about etcd's flags, and a refusal on a host that is fenced."""
    if not host.services or not (etcd := host.services.named(ETCD)):
        return
    if any(problem.cause is FLAG_INVALID and problem.service == ETCD for problem in known):
        return
    view = ServiceView(facts, host, host.services, etcd)
    yield from service_settings.find_refused_flags(view)
    if etcd.flag_doubts:
        evidence = (
            f"etcd may not start, and runbook could not ask it which flags it accepts: {'; '.join(etcd.flag_doubts)}"
        )
        remedy = (
            f"correct {view.locate_settings(evidence)} on {host.name}, unless you know that the etcd there accepts "
            "these flags"
        )
        yield replace(view.report_fault(FLAG_INVALID, evidence, remedy), prevents=frozenset())


class ServicesStart(Surveyed, id=check_ids.SERVICES_START):
    """No known problem keeps the services from starting."""

    advice = (
        "Fix the problem that the message names, because restoring data would not fix it. Then run `runbook triage`."
    )
    if_ignored = "the service does not start again, and the run halts with that service down"
    collectors = (host_facts.MACHINE, host_facts.KUBELET, host_facts.SERVICES)

    def concerns(self, plan: Plan, host: Node | Worker) -> bool:
        """Select the hosts on which the plan waits for a service, or stops a pod."""
        return isinstance(host, Node) and bool(_needs_of_host(plan, host) or _may_restart_kubelet(plan, host))

    def report_gap(self, plan: Plan, host: Node | Worker, why: str) -> Finding:
        """Warn of a fact that could not be collected. Only a known obstacle blocks."""
        return self.warns(host.name, f"could not look at {why}", "check the host, then try again")

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Let triage's analyzers judge."""
        hosts: dict[Node, dict[str, Any]] = {}
        for collector in self.collectors:
            for node, value in collector.of(answers).items():
                hosts.setdefault(node, {})[collector.field] = value
        return self.judge_facts(plan, inputs, Facts(tuple(HostFacts(node, **value) for node, value in hosts.items())))

    def judge_facts(self, plan: Plan, inputs: RunInputs, facts: Facts) -> Iterator[Finding]:
        """Report the problems that keep a service from starting.

        A problem that may have been corrected since only warns.
        """
        problems = [*fitness.find_lasting_problems(facts), *service_access.find_access_problems(plan, inputs, facts)]
        for host in facts.hosts:
            host_problems = [
                problem for problem in problems if problem.host == host.name and not _is_settled(plan, host, problem)
            ]
            if not _needs_of_host(plan, plan.node(host.name)):
                yield from self._judge_kubelet_restart(host.name, host_problems)
                continue
            host_problems += list(_find_further_flag_problems(facts, host, host_problems))
            for problem in host_problems:
                if problem.may_be_over:
                    yield self.warns(host.name, problem.evidence, f"if this is not fixed yet: {problem.remedy}")
                elif problem.prevents & _needs_of_host(plan, plan.node(host.name)) and _may_block(problem, inputs):
                    yield self.blocks(host.name, problem.evidence, problem.remedy)
                else:
                    yield self.warns(host.name, problem.evidence, problem.remedy)
            if not host_problems:
                yield self.ok(
                    host.name, "the services' settings, files and logs show nothing that keeps them from starting"
                )

    def _judge_kubelet_restart(self, host: str, problems: list[Problem]) -> Iterator[Finding]:
        """Warn if the kubelet would not survive a restart.

        A fence and a removal work without the kubelet, and may be urgent. So the risk to the Node only warns.
        """
        risks = [
            problem
            for problem in problems
            if problem.service == KUBELET and problem.severity is ProblemSeverity.RISK and problem.prevents
        ]
        for problem in risks:
            saw = (
                f"{problem.evidence}; the run may restart the kubelet to stop the pods, "
                "and that Node would then be down"
            )
            yield self.warns(host, saw, problem.remedy)
        if not risks:
            yield self.ok(host, "no known problem makes a restart of the kubelet risky")

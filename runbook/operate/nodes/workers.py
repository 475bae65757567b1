"""Workers that did not work before the run: they hold nothing up, and their steps are work by hand."""

from collections.abc import Mapping, Sequence
from dataclasses import replace

from runbook.engine.run_handle import RunHandle
from runbook.engine.runs.entries import CheckResult, HostCommand, StateChange, StepChange, entry_of
from runbook.engine.runs.journal import Journal
from runbook.engine.runs.run_history import RunHistory
from runbook.hosts.commands import read_only_command
from runbook.plan.events import Event
from runbook.plan.finding import ADVICE_FOR_LATER, Finding, Severity
from runbook.plan.plan import Plan
from runbook.plan.states import ProbeVerdict
from runbook.plan.workers import (
    FURTHER_WORKERS_KEY,
    NOT_READY,
    PLANNED,
    UNFIT,
    WORKING,
    WorkersBefore,
    workers_beyond_limit,
)
from runbook.restore.checks.preflight.connectivity import Reachable
from runbook.restore.checks.preflight.snapshot_content import format_names
from runbook.restore.checks.preflight.workers import Workers

_MAX_NAMED_WORKERS = 10


def workers_before_outage(history: RunHistory) -> WorkersBefore:
    """Return what the checks saw of the workers before the outage of the newest generation."""
    planned_workers = set(history.header.get("workers", ()))
    generations = [WorkersBefore(began_at=history.lines[0]["at"] if history.lines else "")]
    unfit_despite_login: list[str] = []  # a rollback checks only the login again
    for entry in map(entry_of, history.lines):
        if isinstance(entry, StateChange) and entry.back_to:
            generations.append(WorkersBefore(tuple(unfit_despite_login), began_at=entry.at))
        elif isinstance(entry, StateChange) and entry.abandoned and len(generations) > 1:
            generations.pop()
        elif isinstance(entry, CheckResult):
            current = generations[-1]
            data = entry.data
            # A worker without a login is unfit, even if its finding lacks the mark.
            is_unreachable = entry.check == Reachable.id() and entry.host in planned_workers
            if is_unreachable or UNFIT.items() <= data.items():
                generations[-1] = replace(current, unfit=(*current.unfit, entry.host))
                if not is_unreachable:
                    unfit_despite_login.append(entry.host)
            elif entry.check == Workers.id() and FURTHER_WORKERS_KEY in data:
                generations[-1] = replace(current, unfit=(*current.unfit, *_parse_names(data[FURTHER_WORKERS_KEY])))
            elif entry.check == Workers.id() and WORKING in data:
                generations[-1] = replace(
                    current,
                    working=_parse_names(data[WORKING]),
                    not_ready=_parse_names(data.get(NOT_READY)),
                    planned=_parse_planned(data.get(PLANNED)),
                )
    return generations[-1]


def _parse_planned(value: object) -> dict[str, str]:
    return {str(node): str(worker) for node, worker in value.items()} if isinstance(value, dict) else {}


def _parse_names(value: object) -> tuple[str, ...]:
    return tuple(map(str, value)) if isinstance(value, list) else ()


def find_absent_workers(run: RunHandle, worker_names: Sequence[str]) -> list[str]:
    """Return those of these workers that were not seen to work, or were left out, and that give no shell now."""
    not_seen_working = workers_beyond_limit(run.plan).union(workers_before_outage(run.history).unfit)
    questions = {name: [read_only_command("true")] for name in worker_names if name in not_seen_working}
    return [name for name, (result,) in run.hosts.ask(questions).items() if not result.ok]


def record_absent_worker(journal: Journal, host: str, step_id: str) -> None:
    """Journal that the responder does without a worker that was lost during the run."""
    problem = "this worker was left out with --without"
    fields = {"check": Workers.id(), "severity": Severity.WARNS, "saw": problem, "do": "", "data": dict(UNFIT)}
    journal.append(Event.FINDING, fields, step=step_id, host=host)


def manual_restart_finding(plan: Plan, host: str, reason: str) -> Finding:
    """Return the finding that leaves a worker's step to a person."""
    preparation = ""
    if plan.fresh_hosts and plan.required_fresh_hosts.changes_endpoint:
        preparation = (
            f"set the server in /etc/kubernetes/kubelet.conf to https://{plan.required_fresh_hosts.endpoint}, and "
        )
    elif plan.endpoint:
        preparation = f"set the server in /etc/kubernetes/kubelet.conf to https://{plan.endpoint}, and "
    elif plan.readdress:
        preparation = "replace the old address in /etc/kubernetes/kubelet.conf and /etc/hosts, and "
    remedy = (
        f"the kubelet was not restarted: once the worker is back, {preparation}type `systemctl restart kubelet` there"
    )
    return Workers().warns(host, f"the kubelet was not restarted: {reason}", remedy, ADVICE_FOR_LATER)


def bulk_manual_restart_finding(plan: Plan, reasons: Mapping[str, str]) -> Finding:
    """Return one such finding for all of the further workers. ``reasons`` has each one's reason."""
    hosts = list(reasons)
    finding = manual_restart_finding(plan, "", f"{hosts[0]}: {reasons[hosts[0]]}")
    full_list_hint = ""
    if len(hosts) > _MAX_NAMED_WORKERS:
        full_list_hint = f" (all are in the run's journal.jsonl, under `{FURTHER_WORKERS_KEY}` in this finding)"
    on_hosts = f"on {format_names(hosts, _MAX_NAMED_WORKERS)}"
    return replace(
        finding,
        saw=f"{on_hosts}, {finding.saw}",
        do=f"{on_hosts}{full_list_hint}, {finding.do}",
        data={**ADVICE_FOR_LATER, FURTHER_WORKERS_KEY: hosts},
    )


def workers_needing_manual_restart(history: RunHistory) -> set[str]:
    """Return the workers whose step was left to a person, unless a later command has succeeded there."""
    plan_workers: set[str] = set()
    further_workers: set[str] = set()
    for entry in map(entry_of, history.lines):
        if isinstance(entry, CheckResult) and entry.check == Workers.id() and entry.data == ADVICE_FOR_LATER:
            plan_workers.add(entry.host)
        elif isinstance(entry, CheckResult) and entry.check == Workers.id():
            further_workers.update(_parse_names(entry.data.get(FURTHER_WORKERS_KEY)))
        elif isinstance(entry, StepChange):
            further_workers -= {host for host, verdict in entry.saw.items() if verdict == ProbeVerdict.YES}
        elif isinstance(entry, HostCommand) and entry.code == 0:
            plan_workers.discard(entry.host)
    return plan_workers | further_workers

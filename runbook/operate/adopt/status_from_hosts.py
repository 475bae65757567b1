"""``status PLAN`` and ``status --from-hosts``: a run as its hosts know it. Nothing is written, here or there."""

from __future__ import annotations

import contextlib
import math
import time
from collections.abc import Generator, Sequence
from dataclasses import replace

from runbook.base.errors import NextStep, RunbookError, UsageError
from runbook.base.state_directory import state_path
from runbook.base.text import duration, listed, stamp
from runbook.guidance import run_selection
from runbook.guidance.foreign_lock import read_lock_holders
from runbook.model.command_lines import adopt_command
from runbook.model.events import Event
from runbook.model.plan import Plan
from runbook.model.step import Target
from runbook.model.transport import READ_ONLY_CLAIM, Hosts
from runbook.operate.adopt import host_copies, plan_runs
from runbook.operate.adopt.command import connect_to_hosts
from runbook.operate.adopt.host_copies import HostCopy
from runbook.operate.adopt.plan_runs import RunOnHosts
from runbook.procedures.registry import procedure_of_run
from runbook.procedures.replay import replay
from runbook.runs import host_records, local_checks
from runbook.runs.directory import Run
from runbook.runs.entries import EngineStart
from runbook.runs.run_history import RunHistory
from runbook.view import status
from runbook.view.status_reading import StatusReading, read_local_status

POLL_INTERVAL = 5.0
"""Seconds between two looks of ``--follow``, each of which reads every host's journal."""
LONGEST_SILENCE = 300.0
"""Seconds without a change in its directories after which a run does not count as in progress."""


def watch(plan: Plan, run_id: str = "") -> Generator[StatusReading, None, None]:
    """Yield the status of the plan's open run, or of the named one, again and again. Raises UsageError, Halted."""
    with contextlib.closing(connect_to_hosts(plan_runs.node_targets(plan), READ_ONLY_CLAIM)) as hosts:
        while True:
            try:
                on_hosts = plan_runs.find_run(hosts, plan, "status", run_id)
            except UsageError as error:
                if error.reference == "no-run-known":
                    error.next = (*_advise_to_close(plan, run_id), *error.next)
                raise
            run_id = on_hosts.id
            reading = _read_if_owned_here(on_hosts) or _read_foreign_run(hosts, plan, on_hosts)
            yield _with_sources(reading, on_hosts)
            time.sleep(POLL_INTERVAL)


def _advise_to_close(plan: Plan, run_id: str) -> list[NextStep]:
    return [
        NextStep(f"runbook finish {local_run.run.id}", "if a colleague has ended that run: closes it on this machine")
        for local_run in run_selection.list_runs_of_plan(plan)
        if not local_run.is_closed and run_id in ("", local_run.run.id)
    ]


def _read_if_owned_here(on_hosts: RunOnHosts) -> StatusReading | None:
    """If this machine's journal continues that of the hosts, it is the better one."""
    run = Run(state_path() / "runs" / on_hosts.id)
    try:
        reading = read_local_status(run)
    except (RunbookError, OSError):
        return None
    if reading.history.is_outdated or on_hosts.choice.history.lines[-1] not in reading.history.lines:
        return None
    runner = "A process on this machine" if reading.is_in_progress else "Nobody"
    return replace(reading, who_runs=f"{runner} is running this run. The hosts know of no takeover.")


def _read_foreign_run(hosts: Hosts, plan: Plan, on_hosts: RunOnHosts) -> StatusReading:
    history = _replay_with_host_records(on_hosts)
    holder = _last_holder(history)
    is_in_progress = False
    who_runs = f"Nobody is running this run. {holder} had it last, at {stamp(history.lines[-1]['at'])}."
    if status.needs_a_process(history) or _is_newly_claimed(on_hosts):
        silence = _seconds_since_sign_of_life(hosts, plan, on_hosts)
        is_in_progress = silence is not None and silence < LONGEST_SILENCE
        last_sign = stamp(history.lines[-1]["at"]) if silence is None else f"{duration(round(silence))} ago"
        who_runs = f"{holder} may still be running this run. Last sign of life: {last_sign}."

    if local_checks.is_kept_by_a_run(plan) or not on_hosts.is_of_plan:
        takeover_command = adopt_command(_answering_targets(plan, on_hosts)[0].host, on_hosts.id)
    else:
        takeover_command = plan_runs.format_command("adopt", plan, on_hosts.id if on_hosts.has_namesakes else "")
    advice = [NextStep(takeover_command, "takes the run over, and locks its owner out: ask first, if you can")]
    document = status.document(history.lines, history) | status.next_fields(advice)
    document |= {"by_hand": [], "follow_up": []}  # commands from a host, and the owner's work
    return StatusReading(document, history, is_in_progress, who_runs, advice)


def _is_newly_claimed(on_hosts: RunOnHosts) -> bool:
    """A `resume` claims the hosts at once, but their copies say "halted" until it sends its first command."""
    last_line = on_hosts.choice.history.lines[-1]
    return bool(on_hosts.choice.epoch > last_line["epoch"] or last_line["event"] == Event.ENGINE)


def _with_sources(reading: StatusReading, on_hosts: RunOnHosts) -> StatusReading:
    """Say which hosts the status rests on."""
    choice = on_hosts.choice
    unread = {name: reason for name, reason in on_hosts.copies.items() if isinstance(reason, str)}
    sentences = [
        str(reading.who_runs),
        f"Read from {listed([name for name in on_hosts.copies if name not in unread])}.",
    ]
    if unread:
        sentences.append(f"No copy from {listed(list(unread))}.")
    sentences += [f"Not confirmed: {text}." for text in choice.unconfirmed]
    fields = {
        "from": choice.source,
        "holder": _last_holder(reading.history),
        "differs": list(choice.differences),
        "uncorroborated": list(choice.unconfirmed),
    }
    return replace(reading, document=reading.document | fields, who_runs=" ".join(sentences))


def _last_holder(history: RunHistory) -> str:
    lines = [history.header, *(engine.line for engine in history.entries(EngineStart))]
    return str(lines[-1].get("holder", "an unknown user"))


def _answering_targets(plan: Plan, on_hosts: RunOnHosts) -> list[Target]:
    return [target for target in plan_runs.node_targets(plan) if isinstance(on_hosts.copies[target.name], HostCopy)]


def _seconds_since_sign_of_life(hosts: Hosts, plan: Plan, on_hosts: RunOnHosts) -> float | None:
    """Each host measures it by its own clock. None if the run has no lock."""
    locks = read_lock_holders(hosts, _answering_targets(plan, on_hosts)).values()
    silences = [lock.silent_seconds for lock in locks if lock.run == on_hosts.id and lock.silent_seconds is not None]
    return min((max(0.0, seconds) for seconds in silences if math.isfinite(seconds)), default=None)


def _replay_with_host_records(on_hosts: RunOnHosts) -> RunHistory:
    """A copy of the journal ends before the last commands, which may have begun the outage. Add them, in memory."""
    history = on_hosts.choice.history
    commands = host_copies.started_commands(on_hosts.copies)
    steps = procedure_of_run(history.header).steps_of(history.generation)
    evidence = host_records.gather_evidence(commands, history, steps)
    history = _extend(history, host_records.evidence_lines(evidence, history, steps))
    return _extend(history, host_records.missing_command_lines(commands, history))


def _extend(history: RunHistory, missing_lines: Sequence[host_records.MissingLine]) -> RunHistory:
    lines = list(history.lines)
    position = {"at": lines[-1]["at"], "epoch": lines[-1]["epoch"] + 1}
    for missing in missing_lines:
        subject = {key: name for key, name in (("step", missing.step), ("host", missing.host)) if name}
        lines.append({"seq": len(lines) + 1, **position, "event": missing.event, **subject, **missing.fields})
    return replay(lines)

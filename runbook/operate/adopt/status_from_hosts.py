"""``status PLAN`` and ``status --from-hosts``: a run as its hosts know it.

Nothing is written on a host or into a journal. An empty file on this machine tells `runs` of a takeover.
"""

import contextlib
import math
import time
from collections.abc import Generator, Iterator, Sequence
from dataclasses import replace

from runbook.base.errors import NextStep, Refused, RunbookError, UsageError
from runbook.base.state_directory import state_path
from runbook.base.text import duration, format_timestamp, listed
from runbook.engine.runs import host_records
from runbook.engine.runs.directory import Run
from runbook.engine.runs.run_history import RunHistory
from runbook.operate.adopt import host_copies, meant_run, plan_runs
from runbook.operate.adopt.meant_run import MeantRun
from runbook.operate.adopt.plan_runs import RunListing, RunOnHosts
from runbook.operate.advice import run_commands
from runbook.operate.advice.foreign_lock import read_lock_holders
from runbook.operate.registry import procedure_of_run
from runbook.operate.replay import replay
from runbook.operate.selection import run_selection
from runbook.operate.selection.run_selection import LocalRun
from runbook.operate.status_reading import StatusReading, read_local_status, watch_journal
from runbook.operate.view import status
from runbook.plan.events import Event
from runbook.plan.plan import Plan
from runbook.plan.transport import Hosts

POLL_INTERVAL = 5.0
"""Seconds between two looks of ``--follow``, each of which reads every host's journal."""
LONGEST_SILENCE = 300.0
"""Seconds without a change in its directories after which a run does not count as in progress."""


def watch_plan(plan: Plan, *, needs_hosts: bool = False) -> Generator[StatusReading]:
    """Yield the status of the run that the plan means, again and again. Raises UsageError, HostLocked, Halted.

    Unless ``needs_hosts``, this machine's journals decide if no host answers.
    """
    open_runs = run_selection.list_open_runs_of_plan(plan)
    may_use_journals = bool(open_runs) and not needs_hosts
    with contextlib.ExitStack() as stack:
        try:
            hosts = stack.enter_context(meant_run.connect(plan))
        except UsageError, Refused:  # this machine has no way to the hosts
            if not may_use_journals:
                raise
            yield from _watch_without_hosts(plan)
            return
        listing = meant_run.list_runs(hosts, plan, open_runs)
        if may_use_journals and not listing.known_runs:
            yield from _watch_without_hosts(plan)
            return
        for local in open_runs:
            if meant_run.is_gone(local, listing):
                _note_takeover(local)
        meant = _require_meant_run(hosts, listing, open_runs)
        others = [local for local in open_runs if local.run.id != meant.id]
        for reading in _watch_meant_run(hosts, plan, meant):
            yield _with_runs_to_close(reading, others, listing)


def watch_run(plan: Plan, run_id: str) -> Generator[StatusReading]:
    """Yield the status of this run on the plan's hosts, again and again. Raises UsageError, Halted."""
    with meant_run.connect(plan) as hosts:
        yield from _watch_on_hosts(hosts, plan, run_id)


def _watch_without_hosts(plan: Plan) -> Iterator[StatusReading]:
    for reading in watch_journal(run_selection.select_by_plan(plan, "status")):
        yield replace(reading, source_note="no host answers, so this is the state that this machine's journal recorded")


def _require_meant_run(hosts: Hosts, listing: RunListing, open_runs: Sequence[LocalRun]) -> MeantRun:
    plan = listing.plan
    host_copies.require_any_answer(listing.answers)
    meant = meant_run.find_meant_run(hosts, listing, open_runs)
    if meant is None:
        error = plan_runs.no_run_error(listing)
        error.next = (*_advise_to_close(plan, ""), *error.next)
        raise error
    return meant


def _watch_meant_run(hosts: Hosts, plan: Plan, meant: MeantRun) -> Iterator[StatusReading]:
    """Yield the run's status again and again, from the hosts' copies or else from this machine's journal.

    A damaged journal on this machine is read even if the hosts have a copy, because the responder must hear of the
    damage.
    """
    if meant.on_hosts and not (meant.local and meant.local.history is None):
        yield _read(hosts, plan, meant.on_hosts)
        time.sleep(POLL_INTERVAL)
        yield from _watch_on_hosts(hosts, plan, meant.id)
    elif meant.local:
        for reading in watch_journal(meant.local.run):
            yield replace(
                reading,
                source_note=(
                    "the hosts sent no copy of the journal, so this is the state that this machine's journal recorded"
                ),
            )


def _watch_on_hosts(hosts: Hosts, plan: Plan, run_id: str) -> Iterator[StatusReading]:
    while True:
        try:
            on_hosts = plan_runs.find_run(hosts, plan, "status", run_id)
        except UsageError as error:
            if error.reference == "no-run-known":
                error.next = (*_advise_to_close(plan, run_id), *error.next)
            raise
        yield _read(hosts, plan, on_hosts)
        time.sleep(POLL_INTERVAL)


def _read(hosts: Hosts, plan: Plan, on_hosts: RunOnHosts) -> StatusReading:
    local = run_selection.find_local_run(on_hosts.id)
    if local and MeantRun(on_hosts.id, local, on_hosts).is_taken_over:
        _note_takeover(local)
    reading = _read_if_owned_here(on_hosts) or _read_foreign_run(hosts, plan, on_hosts)
    return _with_sources(reading, on_hosts)


def _note_takeover(local: LocalRun) -> None:
    if local.history:
        with contextlib.suppress(OSError):  # the status matters more
            local.run.takeover_marker_path(local.history.lines).touch(0o600)


def _with_runs_to_close(reading: StatusReading, others: Sequence[LocalRun], listing: RunListing) -> StatusReading:
    """Name the plan's other open runs on this machine, and how to close each."""
    entries = []
    for local in others:
        entry = local.document()
        if meant_run.is_gone(local, listing):
            entry |= {"display_state": "ended by another machine", "close": f"runbook finish {local.run.id}"}
        elif not local.is_unfinished:
            entry |= {"close": f"runbook finish {local.run.id}"}
        entries.append(entry)
    return replace(reading, document=reading.document | {"others": entries})


def _advise_to_close(plan: Plan, run_id: str) -> list[NextStep]:
    return [
        NextStep(f"runbook finish {local_run.run.id}", "if a colleague has ended that run: closes it on this machine")
        for local_run in run_selection.list_open_runs_of_plan(plan)
        if run_id in ("", local_run.run.id)
    ]


def _read_if_owned_here(on_hosts: RunOnHosts) -> StatusReading | None:
    """Return the status from this machine's journal if it continues the hosts' journal; otherwise None."""
    run = Run(state_path() / "runs" / on_hosts.id)
    try:
        reading = read_local_status(run)
    except RunbookError, OSError:
        return None
    if reading.history.is_outdated or on_hosts.choice.history.lines[-1] not in reading.history.lines:
        return None
    runner = "A process on this machine" if reading.is_in_progress else "No runbook process"
    return replace(
        reading,
        who_runs=f"{runner} is working on this run. According to the hosts, no other machine has taken it over.",
    )


def _read_foreign_run(hosts: Hosts, plan: Plan, on_hosts: RunOnHosts) -> StatusReading:
    history = _replay_with_host_records(on_hosts)
    holder = history.last_holder
    is_in_progress = False
    who_runs = (
        f"No runbook process is working on this run. {holder} last worked on it at "
        f"{format_timestamp(history.lines[-1]['at'])}."
    )
    if status.needs_a_process(history) or _is_newly_claimed(on_hosts):
        silence = _seconds_since_sign_of_life(hosts, plan, on_hosts)
        is_in_progress = silence is not None and silence < LONGEST_SILENCE
        last_sign = format_timestamp(history.lines[-1]["at"]) if silence is None else f"{duration(round(silence))} ago"
        who_runs = f"{holder} may still be working on this run. Last sign of life: {last_sign}."

    advice = [plan_runs.advise_takeover(plan, on_hosts)]
    if run_selection.find_local_run(on_hosts.id):
        advice.append(run_commands.close_here_command(on_hosts.id))
    document = status.document(history.lines, history) | status.next_fields(advice)
    document |= {"by_hand": [], "follow_up": []}  # commands from a host, and the owner's work
    return StatusReading(document, history, is_in_progress, who_runs, advice)


def _is_newly_claimed(on_hosts: RunOnHosts) -> bool:
    """Return True if an engine has claimed the hosts, and their copies of the journal show nothing that it did.

    A `resume` claims the hosts at once, but their copies say "halted" until it sends its first command.
    """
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
        "holder": reading.history.last_holder,
        "differs": list(choice.differences),
        "uncorroborated": list(choice.unconfirmed),
    }
    return replace(reading, document=reading.document | fields, who_runs=" ".join(sentences))


def _seconds_since_sign_of_life(hosts: Hosts, plan: Plan, on_hosts: RunOnHosts) -> float | None:
    """Return the seconds since any host last heard from the run's engine; None if no lock of the run shows that.

    Each host measures the time by its own clock.
    """
    locks = read_lock_holders(hosts, plan_runs.answering_targets(plan, on_hosts)).values()
    silences = [lock.silent_seconds for lock in locks if lock.run == on_hosts.id and lock.silent_seconds is not None]
    return min((max(0.0, seconds) for seconds in silences if math.isfinite(seconds)), default=None)


def _replay_with_host_records(on_hosts: RunOnHosts) -> RunHistory:
    """Return the run's history, extended in memory by the commands that the hosts have recorded.

    A copy of the journal ends before the last commands, and those commands may have begun the outage.
    """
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

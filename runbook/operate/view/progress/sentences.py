"""Messages about steps, findings, outages and hosts that do not answer."""

from collections.abc import Mapping, Sequence

from runbook.base.clock import seconds_between
from runbook.base.text import duration, group_hosts_by_message
from runbook.base.waits import WAITS
from runbook.engine.runs.custom_steps import CustomStepRecord
from runbook.engine.runs.entries import StepChange
from runbook.engine.runs.run_history import RunHistory
from runbook.operate.advice.findings import MAX_NAMED_HOSTS, format_passed_findings, group_problems, problems_to_read
from runbook.operate.view.progress.rows import StepRow, describe_objections
from runbook.plan.check import CheckStep
from runbook.plan.finding import Finding
from runbook.plan.plan import Worker
from runbook.plan.run_status import RunStatus, Trigger
from runbook.plan.states import FINISHED, StepState, parse_journalled_answer
from runbook.plan.step import Effect, Phase

STOPS = "this run stops"
_PAUSE_WORDS = {StepState.BLOCKED: "paused", StepState.DONE: "the pause is over"}
_COMMAND_WORDS = {
    StepState.ACTING: "custom step",
    StepState.DONE: "done",
    StepState.SKIPPED: "already done",
    StepState.BLOCKED: "cannot start",
    StepState.FAILED: "FAILED",
    StepState.UNKNOWN: "result UNKNOWN",
    StepState.UNDOING: "undoing the custom step",
    StepState.UNDONE: "undone",
    StepState.STUCK: "not undone",
}


def describe_silence(hosts: Mapping[str, float], *, acting: bool, then: str = STOPS) -> str:
    """Say which hosts do not answer, for how many seconds, and what happens next; "" if there are none.

    ``acting``: a command runs there, so the connection is tried again for a limited time. ``then``: what follows.
    """
    if not hosts:
        return ""
    does, stays = ("does", "it stays") if len(hosts) == 1 else ("do", "they stay")
    longest = max(hosts.values())
    later = describe_wait_limit(then, longest) if acting else f"if {stays} unreachable, {then}"
    return f"{', '.join(hosts)} {does} not answer ({duration(round(longest))}); {later}"


def describe_wait_limit(then: str = STOPS, seconds: float = 0.0) -> str:
    """Say how long a host is waited for during a command, after so many seconds of silence, and what follows."""
    if seconds <= WAITS.lost_host:
        return f"waiting up to {WAITS.lost_host:.0f} s, then {then}"
    return f"{then} after this step"


def describe_step(row: StepRow, entry: StepChange, label: str, title: str, *, with_absent: bool) -> list[str]:
    """Return the messages about a step's new state. ``label`` is its number; ``with_absent``: some nodes are absent."""
    if entry.returning_node:  # a single node catches up on the step
        label = f"{label} on {entry.returning_node} alone:"
        title = row.step.name()
    if row.state in FINISHED:
        state = _describe_finished_step(row, entry, title, with_absent=with_absent)
    elif row.state in (StepState.UNDOING, StepState.UNDONE):
        state = _describe_undo(row, entry, with_absent=with_absent)
    else:
        state = _describe_open_step(row, entry, title)
    messages = [f"{label} {state}"] if state else []
    if not isinstance(row.step, CheckStep):
        messages += describe_objections(row, entry.saw)
    return messages


def _describe_finished_step(row: StepRow, entry: StepChange, title: str, *, with_absent: bool) -> str:
    workers = [target.name for target in row.targets if isinstance(target.host, Worker)]
    left_out = [name for name in workers if name not in entry.saw]
    if not entry.saw:
        if row.state == StepState.SKIPPED:
            return f"skipped, because {row.step.why_without_hosts}: {title}"
        return (
            "not done: you must do this step by hand"
            if left_out
            else "nothing to do: the plan has no host for this step"
        )
    where = "" if entry.returning_node else _describe_hosts(row, entry, left_out, with_absent=with_absent)
    if row.state == StepState.SKIPPED:
        return f"already done{where}: {title}"
    return f"done{where}{_format_time(row, 'in')}{row.describe_last_host()}"


def _describe_hosts(row: StepRow, entry: StepChange, left_out: Sequence[str], *, with_absent: bool) -> str:
    names_hosts = with_absent or row.step.phase is Phase.REPAIR
    where = f" on {', '.join(entry.saw)}" if names_hosts else " on every host"
    if not left_out or with_absent:
        return where
    if len(left_out) > MAX_NAMED_HOSTS:
        return f"{where} except the workers that are left out"
    return f"{where} except {', '.join(left_out)}"


def _describe_undo(row: StepRow, entry: StepChange, *, with_absent: bool) -> str:
    if not row.has_undo():
        return ""
    if row.state == StepState.UNDOING:
        return f"{row.title} ({row.step.name()})"
    if with_absent and row.step.phase is Phase.REPAIR and not entry.saw:
        return "left as it is, because its host is absent"
    return f"undone{_format_time(row, 'in')}{row.describe_last_host()}"


def _describe_open_step(row: StepRow, entry: StepChange, title: str) -> str:
    if row.state == StepState.ACTING:
        again = "retrying: " if entry.trigger == "resume" else ""
        done = [host for host, answer in entry.saw.items() if answer == "yes"]
        already = f" (already done on {', '.join(done)})" if done else ""
        return f"{again}{title}{already}"
    if row.state == StepState.UNKNOWN and entry.trigger == Trigger.ADOPT:
        return f"must be done again: {title}"
    after = _format_time(row, "after")
    words = {
        StepState.PENDING: "checking again before the start",
        StepState.BLOCKED: "cannot start",
        StepState.FAILED: f"FAILED{after}",
        StepState.UNKNOWN: f"UNKNOWN{after}, because a host has not reported its result",
        StepState.STUCK: "could not be undone",
    }
    return f"{words.get(row.state, row.state)}: {title}"


def _format_time(row: StepRow, preposition: str) -> str:
    seconds = seconds_between(row.began, row.ended) if row.began and row.ended else 0.0
    return f" {preposition} {duration(seconds)}" if seconds >= 0.05 else ""


def describe_custom_step(record: CustomStepRecord, entry: StepChange, label: str) -> list[str]:
    """Return the messages about the new state of a custom step."""
    words = (_PAUSE_WORDS if record.step.is_pause else _COMMAND_WORDS).get(entry.to)
    notes = {host: parse_journalled_answer(answer).reason_text for host, answer in entry.saw.items()}
    if entry.to in FINISHED:
        notes |= {
            **record.failures,
            **dict.fromkeys(
                record.not_run_on_absent_nodes, "the host is absent, so you must run the step there by hand"
            ),
        }
        if record.was_skipped:
            words = "skipped, as you asked"
        elif record.failures:
            words = "failed, but the plan allows the run to continue"
        elif not record.has_begun:
            words = "not run"
    elif entry.to == StepState.STUCK:
        notes |= record.undo_failures
    if not words:
        return []
    reasons = group_hosts_by_message((host, why) for host, why in notes.items() if why and not record.step.is_pause)
    warnings = [f"  ! {record.step.name}, on {reason}" for reason in reasons]
    return [f"{label}{words}: {record.step.name}", *warnings]


def describe_findings(findings: Sequence[Finding], others: Sequence[Finding] = (), *, brief: bool) -> list[str]:
    """Return the findings, with equal ones merged. ``brief``: without the blocking ones."""
    if not findings:
        return []
    lines = [f"  {line}" for line in format_passed_findings(findings)]
    for group in group_problems(problems_to_read(findings, others)):
        if group.severity == "warns":
            remedy = f" → {group.remedy}" if group.remedy else ""
            lines.append(f"  ! {group.text}{remedy}")
        elif not brief:
            lines.append(f"  ✗ {group.text}")
    return lines


def describe_controllers_back(history: RunHistory) -> str:
    """Return the message for the end of a time without controllers."""
    stop = history.controller_stops[-1]
    return (
        f"▲▲▲ the controllers were started again after {duration(seconds_between(stop.start, stop.end or stop.start))}"
    )


def describe_outage_change(history: RunHistory, outages: int, *, down: bool) -> list[str]:
    """Return the messages if an outage has just begun or ended; before, there were ``outages``, one of them on."""
    if len(history.outages) > outages and history.in_outage:
        again = " AGAIN" if outages else ""
        return [f"▼▼▼ OUTAGE BEGINS{again}: the control plane is being stopped"]
    if not (down and history.outage_start and history.outage_end):
        return []
    took = duration(seconds_between(history.outage_start, history.outage_end))
    if history.generation.is_rollback and history.has_effect_begun(Effect.EXPOSES_DATA):
        return [
            f"▲▲▲ OUTAGE ENDS after {took}: every API server is ready, with the {history.generation.incoming_data} data"
        ]
    if history.status != RunStatus.OUTAGE:  # an API server that was not ready before the run is not waited for
        return [f"▲▲▲ THIS RUN'S OUTAGE ENDS after {took}: the old API servers were started again, as before the run"]
    exception = f" except on {', '.join(history.absent)}" if history.absent else ""
    return [f"▲▲▲ OUTAGE ENDS after {took}: every API server is ready{exception}"]

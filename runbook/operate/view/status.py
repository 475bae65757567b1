"""The state of a run, the last known state of each host, the active engine, and the next commands."""

from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from typing import Any

from runbook.base import invocation
from runbook.base.clock import seconds_between
from runbook.base.errors import Halted, NextStep, format_closing, format_last_screen
from runbook.base.layout import LABEL_WIDTH, Screen
from runbook.base.pasting import without_backticks
from runbook.base.text import duration, format_timestamp, printable, visible
from runbook.engine.runs.directory import EngineProcess
from runbook.engine.runs.entries import HostCommand
from runbook.engine.runs.journal import Line
from runbook.engine.runs.run_history import STORE_SNAPSHOT_URL_FIELD, RunHistory
from runbook.operate.advice import custom_steps, explanation, host_facts, run_commands
from runbook.operate.advice.outage import (
    describe_controller_stop,
    describe_position,
    format_outage_so_far,
    format_total_outage,
    last_answer_time,
)
from runbook.operate.registry import procedure_of_run
from runbook.operate.view.notify.undelivered import describe_undelivered, list_undelivered
from runbook.operate.view.preview.follow_up import describe_task
from runbook.operate.view.progress import sentences
from runbook.operate.view.report import aftercare, data_loss, edit_tasks, loss_text
from runbook.plan.events import Event
from runbook.plan.plan import Plan
from runbook.plan.procedure import IDLE_STEPS
from runbook.plan.repairs import name_operation
from runbook.plan.run_status import UNDER_WAY, RunStatus
from runbook.plan.states import StepState

DAY = 86400
LONGEST_LABEL = 10
"""A longer list of hosts goes into the text, because a wide column of labels makes every row wrap."""
DISPENSABLE_ROWS = ("snapshot", "plan", "custom steps")
"""The labels of the rows that give way, in this order, if the status then fits the terminal."""
STEP_WORDS = {
    StepState.PENDING: "not started",
    StepState.SKIPPED: "skipped",
    StepState.ACTING: "in progress",
    StepState.DONE: "done",
    StepState.BLOCKED: "cannot start",
    StepState.FAILED: "failed",
    StepState.UNKNOWN: "result unknown",
    StepState.UNDOING: "being undone",
    StepState.UNDONE: "undone",
    StepState.STUCK: "could not be undone",
}
"""The state of a step, for people."""


def document(
    lines: Sequence[Line],
    history: RunHistory,
    *,
    engine: EngineProcess | None = None,
    others: Sequence[Mapping[str, str]] = (),
    all_closed: int = 0,
    plan: Plan | None = None,
) -> dict[str, Any]:
    """Return the status for programs.

    ``engine``: the process on this machine that works on the run. ``others``: other runs that are not closed.
    ``all_closed``: the number of runs known here, if no run was named and none is open. ``plan``: the run's plan, for
    the commands to type by hand after a restore.
    """
    known = host_facts.gather_facts(lines, history)
    return {
        "run": history.run_id,
        "plan": history.header.get("plan", ""),
        "ticket": history.header.get("ticket", ""),
        "snapshot": history.header.get(STORE_SNAPSHOT_URL_FIELD) or history.header.get("snapshot", ""),
        "repair": [{str(repair.verb): repair.target} for repair in history.repairs],
        "state": history.status,
        "refused": history.was_refused,
        "never_began": history.never_began,
        "halted_from": (history.halted_from or "") if history.status == RunStatus.HALTED else "",
        "paused": history.pause.document() if history.pause else None,
        "why": history.why,
        "step": history.current_step,
        "step_state": history.steps.get(history.current_step, ""),
        "steps": dict(history.steps),
        "own_steps": custom_steps.build_document(history),
        "outage_seconds": history.outage_seconds(),
        "outage_running": history.in_outage,
        "controllers_stopped_seconds": history.controllers_stopped_seconds(),
        "controllers_stopped": history.are_controllers_stopped,
        "undelivered": list_undelivered(history),
        "superseded": history.is_outdated,
        "hosts": {host: str(fact) for host, fact in known.items()},
        "seen": {host: fact.answered_at for host, fact in known.items()},
        "silent": host_facts.silent_hosts(known),
        "engine": engine.document() if engine else None,
        "absent": sorted(history.absent),
        "accepted_manifests": [dict(accepted) for accepted in history.manifest_changes],
        "means": explanation.describe_meaning(history),
        **next_fields(_next_steps(history, engine)),
        "by_hand": list(history.manual_instructions),
        **aftercare.document(history, plan),
        "closed": history.closed,
        "unreadable": "",
        "unsigned": history.is_unsigned,
        "other_steps": bool(history.build_with_other_steps),
        "updated": lines[-1]["at"] if lines else "",
        "others": [dict(other) for other in others],
        "all_closed": all_closed,
    }


def next_fields(advice: Sequence[NextStep]) -> dict[str, list[str]]:
    """Return the next commands for programs."""
    return {
        "next": [invocation.command_to_type(step.command) for step in advice],
        "next_notes": [step.note for step in advice],
    }


def _next_steps(history: RunHistory, engine: EngineProcess | None) -> tuple[NextStep, ...]:
    """Return the next commands. While an engine works on the run, there is only ``status``."""
    if engine:
        return (NextStep(f"runbook status {history.run_id}"),)
    return run_commands.advice_for_run(history, history.run_id)


def exit_code(history: RunHistory, engine: EngineProcess | None) -> int:
    """Return the exit code of ``status --exit-code``.

    0: complete or rolled back. 4: halted, or the engine was killed. 5: in progress. 7: restored, but not verified.
    """
    if history.status in (RunStatus.COMPLETE, RunStatus.ROLLED_BACK):
        return 0
    if engine:
        return 5
    return 7 if history.status == RunStatus.UNVERIFIED else 4


def format_status(
    document: Mapping[str, Any],
    history: RunHistory,
    *,
    who_runs: str | None = None,
    advice: Sequence[NextStep] = (),
    source_note: str = "",
) -> str:
    """Return the status for people. It begins with the state, and with whether anybody is running the run.

    ``who_runs``: the sentence on that, if the hosts have shown the run. ``advice`` replaces the commands of the run's
    owner, if that is another machine. ``source_note``: why only the journal is shown although the hosts were asked.
    """
    state = _describe_state(history, is_unattended=not (advice or document["engine"]))
    head = f"{printable(document['run'])}: {printable(state)}\n"
    head += printable(who_runs or _describe_who_runs(document["engine"]))
    if source_note:
        head += f"\nNot confirmed: {source_note} {_describe_age(history)}."
    if history.pause:
        head += f"\nMessage of the pause: {printable(history.pause.message)}"
    elif history.why:
        head += f"\nReason: {printable(history.why)}"

    screen = Screen.current()
    advice = advice or _list_advice(document, history)
    rows = _list_rows(document, history, were_hosts_asked=bool(who_runs or source_note))
    for count in range(len(DISPENSABLE_ROWS) + 1):
        details = _format_details(document, _drop_rows(rows, DISPENSABLE_ROWS[:count]), screen)
        lines = [*screen.wrap(head), *details, *format_closing("", "", advice, screen)]
        if not screen.columns or screen.count_rows(lines) <= screen.visible_rows:
            return visible("\n".join(lines))

    # The first lines will scroll away, so the last screen repeats them.
    details = [*screen.wrap(head), *_format_details(document, rows, screen)]
    return visible("\n".join(format_last_screen(head, details, (), advice, screen, headed=False)))


def _drop_rows(rows: Sequence[tuple[str, str]], labels: Sequence[str]) -> list[tuple[str, str]]:
    """Leave out the rows with these labels, and the unlabelled ones that continue them."""
    kept = []
    current_label = ""
    for label, description in rows:
        current_label = label or current_label
        if current_label not in labels:
            kept.append((label, description))
    return kept


def _list_rows(document: Mapping[str, Any], history: RunHistory, *, were_hosts_asked: bool) -> list[tuple[str, str]]:
    """Return the labels and texts below the first lines."""
    caveats = [] if were_hosts_asked else _warn_if_outdated(document, history)
    return [
        *_labelled("waiting", describe_silent_hosts(document["engine"], history)),
        ("step", _describe_step(document, history)),
        ("plan", document["plan"] + (f", ticket {document['ticket']}" if document["ticket"] else "")),
        *_labelled("snapshot", [document["snapshot"]] if document["snapshot"] else []),
        *_labelled("custom steps", custom_steps.format_overview(history)),
        *_labelled(name_operation(history.header), [str(repair) for repair in history.repairs]),
        *_labelled("outage", [] if history.repairs or history.is_on_fresh_hosts else [_describe_outage(history)]),
        *_host_rows(history),
        *_labelled("absent", explanation.absent_node_notes(history)),
        *_labelled("accepted", [_describe_accepted_manifest(m) for m in document["accepted_manifests"]]),
        *_labelled("situation", [*explanation.list_statements(history), *caveats]),
        *_labelled("webhooks", describe_undelivered(document["undelivered"])),
        *_labelled("other runs", [_describe_other_run(other) for other in document["others"]]),
        *_labelled("note", [*explanation.describe_builds(history), *_describe_no_open_run(document["all_closed"])]),
        *_labelled(
            "lost",
            [loss_text.describe_loss(data_loss.find_run_loss(history))] if aftercare.has_restored(history) else [],
        ),
    ]


def _format_details(document: Mapping[str, Any], rows: Sequence[tuple[str, str]], screen: Screen) -> list[str]:
    """Return the lines of the rows, the work by hand and the warnings."""
    shown = [(label, printable(description)) for label, description in rows]
    warnings = _labelled(
        "warnings", [printable(aftercare.describe_warning(warning)) for warning in document["open_warnings"]]
    )
    width = 2 + min(LABEL_WIDTH, max(len(label) for label, _ in [*shown, *warnings]))
    lines = [line for label, text in shown for line in screen.labelled(f"{label} ", text, width)]
    for number, task in enumerate(edit_tasks.shorten_for_screen(document["follow_up"], document["run"]), 1):
        task_lines = screen.labelled("to do" if number == 1 else "", f"{number}. {describe_task(task)}", width)
        lines += map(without_backticks, task_lines)
        lines += screen.commands([NextStep(task["command"])], " " * (width + 3))
    lines += [line for label, text in warnings for line in screen.labelled(label, text, width)]
    card = ["By hand:", *(f"  {line}" for line in document["by_hand"])] if document["by_hand"] else []
    return [*lines, *card]


def describe_progress(document: Mapping[str, Any], history: RunHistory) -> str:
    """Return where the run stands, in one line that does not change with the clock."""
    parts = [_describe_state(history, is_unattended=False), _describe_step(document, history)]
    silent = (document["engine"] or {}).get("silent", {})
    if awaited := [host for host in silent if host not in history.absent]:
        parts.append(f"no answer from {', '.join(awaited)}")
    return printable("; ".join(parts))


def _warn_if_outdated(document: Mapping[str, Any], history: RunHistory) -> list[str]:
    """Return a warning that no host was asked, if the run has halted and no engine works on it.

    Another machine may have adopted such a run, and only the hosts know that.
    """
    if document["engine"] or exit_code(history, None) != Halted.code:
        return []
    return ["local records only; --from-hosts shows if a colleague has taken over"]


def _describe_age(history: RunHistory) -> str:
    at = last_answer_time(history)
    if not at:
        return "last"
    seconds = seconds_between(datetime.fromisoformat(at), datetime.now(UTC))
    return f"{duration(int(seconds))} ago, at {format_timestamp(at)}"


def _describe_no_open_run(all_closed: int) -> list[str]:
    which, are = ("the only one", "is") if all_closed == 1 else (f"all {all_closed}", "are")
    return [f"no run is open: {which} known on this machine {are} closed"] if all_closed else []


def _labelled(label: str, lines: Sequence[str]) -> list[tuple[str, str]]:
    return [(label if index == 0 else "", line) for index, line in enumerate(lines)]


def _describe_state(history: RunHistory, *, is_unattended: bool) -> str:
    """Return the state, and where the run has stopped. ``is_unattended``: no process works on it."""
    if history.was_refused:
        return "refused, nothing was changed"
    if history.pause:
        return f"{history.display_status} at `{history.pause.name}`"
    if is_unattended and needs_a_process(history):
        return f"interrupted {describe_position(history)}"
    if history.display_status == RunStatus.HALTED and (where := describe_position(history)):
        return f"halted {where}"
    if history.display_status == RunStatus.OUTAGE and history.outages and not history.in_outage:
        return "in progress; the API is back"
    return history.display_status


def _describe_who_runs(engine: Mapping[str, Any] | None) -> str:
    if engine is None:
        return "No runbook process on this machine is working on this run."
    since = f", since {format_timestamp(engine['since'])}" if engine["since"] else ""
    who = f"Process {engine['pid']} of {engine['holder']}" if engine["pid"] else "A process"
    return f"{who} on this machine is working on this run{since}."


def describe_silent_hosts(engine: Mapping[str, Any] | None, history: RunHistory) -> list[str]:
    """Return which hosts do not answer the process that works on the run, and what happens next."""
    now = datetime.now(UTC)
    silent = {
        host: seconds_between(datetime.fromisoformat(since), now)
        for host, since in (engine or {}).get("silent", {}).items()
    }
    silent = {host: seconds for host, seconds in silent.items() if host not in history.absent}
    last = {command.host: command.event for command in history.entries(HostCommand)}
    sentence_on_silence = sentences.describe_silence(
        silent, acting=any(last.get(host) == Event.BEGIN for host in silent)
    )
    return [sentence_on_silence] if sentence_on_silence else []


def _describe_outage(history: RunHistory) -> str:
    if not history.outages:
        return "none"
    api_text = format_total_outage(history)
    if history.in_outage and not history.is_outdated:
        api_text = f"{format_outage_so_far(history)}, not over yet"
    return f"API down {api_text}; {describe_controller_stop(history)}"


def _describe_step(document: Mapping[str, Any], history: RunHistory) -> str:
    """Return the current step's title, its place among all steps, and its state."""
    procedure = procedure_of_run(history.header)
    step = procedure.find_step(document["step"])
    if not step:
        return document["step"] or "none started"
    step_ids = [other_step.id() for other_step in procedure.steps]
    step_ids = [step_id for step_id in step_ids if step_id not in history.header.get(IDLE_STEPS, ())]
    place = f" ({step_ids.index(step.id()) + 1} of {len(step_ids)})" if step.id() in step_ids else ""
    if record := history.custom_steps.get(step.id()):
        return f"{step.name()}{place}: {custom_steps.outcome_of(record).replace('-', ' ')}"
    if document["step_state"] == StepState.ACTING and not document["engine"]:
        return f"{step.name()}{place}: started, but not confirmed as done"
    return f"{step.short_title or step.name()}{place}: {STEP_WORDS.get(document['step_state'], document['step_state'])}"


def _host_rows(history: RunHistory) -> list[tuple[str, str]]:
    """Return one row for all hosts with the same state. Its time is that of the oldest of their answers."""
    facts = host_facts.gather_facts(history.lines, history)
    by_state: dict[str, list[str]] = {}
    for host, fact in facts.items():
        by_state.setdefault(_describe_last_state(fact, history), []).append(host)
    rows = []
    for state, hosts in by_state.items():
        oldest = min(facts[host].answered_at for host in hosts)
        description = f"last seen {_describe_time_ago(oldest)}: {state}" if oldest else state
        names = ", ".join(hosts)
        if len(f"on {names}") <= LONGEST_LABEL:
            rows.append((f"on {names}", description))
        else:
            rows.append(("hosts", f"{names}: {description}"))
    return rows


def _describe_time_ago(timestamp: str) -> str:
    """Return how long ago a time from the journal was; the time itself if that is over a day, or in the future."""
    seconds = (datetime.now(UTC) - datetime.fromisoformat(timestamp)).total_seconds()
    return f"{duration(int(seconds))} ago" if 0 <= seconds < DAY else format_timestamp(timestamp)


def _describe_last_state(fact: host_facts.HostFact, history: RunHistory) -> str:
    """Return the last known state of the host, without text that the run's reason already contains."""
    description = str(fact)
    step_name = procedure_of_run(history.header).name_of_step(history.current_step)
    if fact.problem and fact.problem.removeprefix(f"{step_name}: ") in history.why:
        description = f"{fact.description}; did not answer when last asked" if fact.is_silent else fact.description
    return description


def _describe_other_run(other: Mapping[str, str]) -> str:
    command = (
        f"once all is well, close it with {other['close']}" if "close" in other else f"runbook status {other['run']}"
    )
    return f"{other['run']} ({other['display_state']}): {command}"


def _describe_accepted_manifest(manifest: Mapping[str, str]) -> str:
    return f"the changed {manifest['file']} on {manifest['host']}, at {format_timestamp(manifest['at'])}"


def _list_advice(document: Mapping[str, Any], history: RunHistory) -> Sequence[NextStep]:
    """Return the next commands, each with a note."""
    if document["engine"]:
        return [NextStep(command, "wait: a runbook process is working on this run") for command in document["next"]]
    return run_commands.advice_for_run(history, document["run"])


def needs_a_process(history: RunHistory) -> bool:
    """Return True if the run's state reads as progress, which is only true while a process works on it."""
    if history.closed or history.is_outdated or not history.lines:
        return False
    return history.status in (*UNDER_WAY, RunStatus.ROLLING_BACK)

"""The text of the page, from a run's journal. The page and the stream of its changes both use this text."""

import contextlib
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any

from runbook.base.clock import seconds_between
from runbook.base.errors import RunbookError
from runbook.base.pasting import Prose
from runbook.base.text import duration, format_timestamp, listed, printable
from runbook.engine.runs.custom_steps import CustomStepRecord
from runbook.engine.runs.directory import EngineProcess, Run
from runbook.engine.runs.run_history import RunHistory
from runbook.operate import approved_plan
from runbook.operate.advice import run_commands
from runbook.operate.advice.findings import group_problems, problems_to_read
from runbook.operate.advice.outage import describe_controller_stop, last_answer_time
from runbook.operate.advice.repairs import NOT_MEASURED, stops_services
from runbook.operate.registry import procedure_of_run
from runbook.operate.replay import replay_run
from runbook.operate.view.preview.follow_up import describe_task
from runbook.operate.view.progress.rows import Mark, StepRow
from runbook.operate.view.progress.tracker import Tracker
from runbook.operate.view.report import aftercare, data_loss, document, html, loss_text
from runbook.operate.view.report.edit_tasks import shorten_for_screen
from runbook.operate.view.status import describe_silent_hosts
from runbook.plan.plan import Plan
from runbook.plan.run_status import ENDED_STATES
from runbook.plan.states import FINISHED, StepState
from runbook.plan.step import Effect, RunInputs
from runbook.restore.checks.preflight.data_loss import WhatIsLost

Item = tuple[str, ...]
"""An item of a list: its class in the style sheet, then its texts."""
CLASS_AND_MARK: Mapping[str, tuple[str, Mark]] = frozendict(
    {
        StepState.PENDING: ("", Mark.WAITING),
        StepState.ACTING: ("now", Mark.ACTING),
        StepState.DONE: ("good", Mark.DONE),
        StepState.SKIPPED: ("", Mark.ABSENT),
        StepState.BLOCKED: ("bad", Mark.NO),
        StepState.FAILED: ("bad", Mark.NO),
        StepState.UNKNOWN: ("bad", Mark.UNKNOWN),
        StepState.UNDOING: ("now", Mark.ACTING),
        StepState.UNDONE: ("", Mark.UNDONE),
        StepState.STUCK: ("bad", Mark.NO),
    }
)
"""The class and the mark of a step, by its state."""
MARK_WORDS: Mapping[Mark, str] = frozendict(
    {
        Mark.WAITING: "waiting",
        Mark.ACTING: "in progress",
        Mark.DONE: "done",
        Mark.NO: "failed",
        Mark.UNKNOWN: "no answer",
        Mark.UNDONE: "undone",
        Mark.ABSENT: "absent",
    }
)
"""The state of a step on one host."""
OVER = "The run has ended. This page is not updated any more."
MESSAGES = 12
"""How many of the latest messages the page has."""


@dataclass(frozen=True)
class PageContent:
    """All text of the page, by the ID of its element: one text, or the items of a list.

    ``over``: the run has ended, so the page stops asking for changes.
    """

    parts: Mapping[str, str | Sequence[Item]]
    over: bool = False
    operation: str = "restore"


def make_content_reader(run: Run) -> Callable[[], PageContent]:
    """Return a function that reads the current content. The plan is read only now: a run never changes its steps."""
    history = replay_run(run)
    plan = None
    inputs = None
    with contextlib.suppress(RunbookError):  # the journal is enough for the page
        plan, inputs = approved_plan.load_plan_and_inputs(run, history)

    def read() -> PageContent:
        # Before the journal: an engine that ends in between has written its last line.
        engine = run.find_engine_process()
        return build_content(replay_run(run), engine, plan, inputs)

    return read


def build_content(
    history: RunHistory, engine: EngineProcess | None, plan: Plan | None = None, inputs: RunInputs | None = None
) -> PageContent:
    """Return the text for the current state of a run. Without a plan, the hosts of a step are unknown."""
    tracker = Tracker(plan, procedure_of_run(history.header), inputs=inputs)
    messages = [
        ("", html.format_time_of_day(line["at"]), text) for line in history.lines for text in tracker.take(line)
    ]
    report = document.gather_contents(history.lines, history, plan)
    over = engine is None and (history.status in ENDED_STATES or history.closed or history.is_outdated)
    state, mood = _describe_state(report, history, engine)
    plan_name = str(history.header.get("plan") or history.run_id)
    outage, outage_times = _describe_outage(report)
    now, now_for = _describe_current_step(tracker, history, engine, over=over)
    lost, lost_since = _describe_loss(report["lost"])
    parts: dict[str, str | Sequence[Item]] = {
        "title": f"{plan_name}: {state}",
        "mood": f"{mood} down" if history.in_outage and not history.is_outdated else mood,
        "plan": plan_name,
        "state": state,
        "why": "" if history.was_refused else _prose(history.why),
        "note": OVER if over else _as_of(history, engine),
        "outage": outage,
        "outage-times": outage_times,
        "controllers": describe_controller_stop(history) if history.outages else "",
        "now": now,
        "now-for": now_for,
        "lost": lost,
        "lost-since": lost_since,
        "steps": [_step_item(row, history.custom_steps.get(step_id)) for step_id, row in tracker.rows.items()],
        "means": [("", _prose(statement)) for statement in report["outcome"]["statements"]],
        "next": list(_next_items(history, engine, report)),
        "findings": _finding_items(history),
        "loss": [("", _prose(saw)) for saw in report["lost"].count.details] if _loses_changes(report["lost"]) else [],
        "messages": messages[: -MESSAGES - 1 : -1],
    }
    return PageContent({name: _printable(part) for name, part in parts.items()}, over, report["operation"])


def _as_of(history: RunHistory, engine: EngineProcess | None) -> str:
    """Return the phrase that says how current the page is.

    Without an engine, the page knows nothing later than the journal does.
    """
    now = f"{datetime.now(UTC):%H:%M:%S} UTC"
    if engine or not history.lines:
        return f"As of {now}"
    return f"As of {format_timestamp(last_answer_time(history))}; it is {now} now"


def _printable(part: str | Sequence[Item]) -> str | Sequence[Item]:
    """Remove control characters, so that the page and the stream have the same text."""
    return printable(part) if isinstance(part, str) else [tuple(map(printable, item)) for item in part]


def _prose(text: str) -> str:
    """Put quotation marks in place of backticks: the page has no markup within a text."""
    return html.QUOTED.sub(r"“\1”", text)


def _describe_state(report: Mapping[str, Any], history: RunHistory, engine: EngineProcess | None) -> tuple[str, str]:
    """Return the state of the run in a few words, and its class."""
    if engine or history.is_outdated or history.never_began or history.status not in html.OPEN_STATES:
        return html.title(report), html.result_class(report)
    return f"Interrupted{': the Kubernetes API is down' if history.in_outage else ''}", "bad"


def _describe_outage(report: Mapping[str, Any]) -> tuple[str, str]:
    """Return how long the API was down, to the second while it is, and the times of each outage."""
    outages = report["outages"]
    if stops_services(report["header"]):
        return "Not measured", NOT_MEASURED
    if not outages:
        return "None", "This run has not stopped the API."
    running = not outages[-1]["to"]
    seconds = report["outage_seconds"]
    known = ", as far as this machine knows" if running and report["outcome"]["superseded"] else ""
    times = [
        f"{html.format_time_of_day(outage['from'])} to {html.format_time_of_day(outage['to'])} UTC"
        if outage["to"]
        else f"since {html.format_time_of_day(outage['from'])} UTC"
        for outage in outages
    ]
    in_all = "in all: " if len(outages) > 1 else ""
    return duration(int(seconds) if running else seconds), f"{in_all}{listed(times)}{known}"


def _describe_current_step(
    tracker: Tracker, history: RunHistory, engine: EngineProcess | None, *, over: bool
) -> tuple[str, str]:
    """Return the current step, and what it waits for; without a process, when the last one worked on the run."""
    if engine is None:
        last = f"last activity at {format_timestamp(history.lines[-1]['at'])}" if history.lines else ""
        if over:
            return "Ended", last
        return ("Paused" if history.pause else "Stopped"), last
    row = tracker.current() or tracker.upcoming()
    silent = describe_silent_hosts(engine.document(), history)
    if row is None:
        return "In progress", ", ".join(silent)
    waiting = tracker.waiting_for()
    details = []
    if row.began and not row.ended:
        details.append(duration(int(seconds_between(row.began, datetime.now(UTC)))))
    if silent:
        details += silent
    elif waiting:
        details.append(f"waiting for {waiting}")
    return _step_title(row), ", ".join(details)


def _step_title(row: StepRow) -> str:
    if row.state in (StepState.UNDOING, StepState.UNDONE, StepState.STUCK):
        return f"Undo: {row.step.name()}"
    return row.step.name()


def _step_item(row: StepRow, record: CustomStepRecord | None) -> Item:
    """Return a step: its mark, name and duration, and its hosts if they differ or if there is trouble."""
    css_class, mark = CLASS_AND_MARK[row.state]
    if record and (item := _describe_unusual_custom_step(row, record)):
        return item
    if row.state == StepState.SKIPPED:
        return css_class, str(mark), _step_title(row), "", "skipped: nothing to do"
    seconds = seconds_between(row.began, row.ended) if row.began and row.ended else 0.0
    hosts_by_mark: dict[Mark, list[str]] = {}
    for host, host_mark in row.marks.items():
        if host_mark is not Mark.NONE:
            hosts_by_mark.setdefault(host_mark, []).append(host)
    note = ""
    if len(hosts_by_mark) > 1 or css_class == "bad":
        note = "; ".join(f"{', '.join(hosts)}: {MARK_WORDS[host_mark]}" for host_mark, hosts in hosts_by_mark.items())
    return css_class, str(mark), _step_title(row), duration(seconds) if seconds >= 0.05 else "", note


def _describe_unusual_custom_step(row: StepRow, record: CustomStepRecord) -> Item | None:
    """Return a custom step if it was skipped, pauses, has failed, or lacked a host."""
    if row.state == StepState.SKIPPED and record.was_skipped:
        _, mark = CLASS_AND_MARK[row.state]
        note = "skipped on request; it began, but did not succeed" if record.has_begun else "skipped on request"
        return "open", str(mark), _step_title(row), "", note
    if row.state == StepState.BLOCKED and record.step.is_pause:
        return "open", str(Mark.WAITING), _step_title(row), "", "paused"
    if row.state in FINISHED and record.failures:
        return (
            "open",
            str(Mark.NO),
            _step_title(row),
            "",
            f"{listed(record.failures)}: failed, but the plan allows the run to continue",
        )
    if row.state in FINISHED and record.not_run_on_absent_nodes:
        note = f"{listed(record.not_run_on_absent_nodes)}: absent, so you must run the step there by hand"
        return "open", str(Mark.ABSENT), _step_title(row), "", note
    return None


def _next_items(history: RunHistory, engine: EngineProcess | None, report: Mapping[str, Any]) -> Iterator[Item]:
    """Yield what people do next: a command, and a note on it."""
    if engine:
        yield "", "", "Nothing to type while runbook is working on this run."
        return
    for line in history.manual_instructions:
        yield "", line, "by hand"
    for task in shorten_for_screen(report["follow_up"], history.run_id):
        yield "", task["command"], _prose(describe_task(task))
    for step in run_commands.advice_for_run(history, history.run_id):
        if isinstance(step.command, Prose):
            yield "", "", _prose(step.command)
        else:
            yield "", step.command, _prose(step.note)


def _finding_items(history: RunHistory) -> list[Item]:
    """Return the problems that the checks found, worst first. A check that runs again replaces its earlier findings.

    The findings about lost data have their own place on the page. Warnings about the cluster's state before the run
    end with that state.
    """
    over = aftercare.CHECKS_SETTLED_BY_RESTORE if history.has_effect_begun(Effect.BEGINS_OUTAGE) else set()
    problems = problems_to_read(
        [finding for finding in history.findings if finding.check != WhatIsLost.id()], history.findings
    )
    groups = group_problems(
        finding for finding in problems if not (finding.severity == "warns" and finding.check in over)
    )
    items: list[Item] = []
    for group in sorted(groups, key=lambda group: (group.severity == "warns", -group.rank.gravity)):
        css_class = "open" if group.severity == "warns" else "bad"
        hosts = listed(filter(None, group.hosts)) or "plan"
        items.append((css_class, hosts, _prose(group.observation), _prose(group.remedy)))
    return items


def _loses_changes(lost: data_loss.RunLoss) -> bool:
    """Return True if the changes since the snapshot are lost, or will be if the run continues."""
    return lost.what == data_loss.SINCE_SNAPSHOT or (lost.what == data_loss.OPEN and not lost.why_open)


def _describe_loss(lost: data_loss.RunLoss) -> tuple[str, str]:
    """Return what is lost, and since when."""
    if lost.what == data_loss.NOTHING:
        return "Nothing", "The cluster has its old data."
    if lost.what == data_loss.SINCE_RESTORE:
        times = (
            f" from {html.format_time_of_day(lost.served_from)} to {html.format_time_of_day(lost.served_to)} UTC"
            if lost.served_from
            else ""
        )
        return (
            "All changes",
            f"made to the restored cluster{times}, before the rollback{loss_text.describe_discarded_objects(lost)}",
        )
    return loss_text.loss_headline(lost), loss_text.describe_loss(lost)

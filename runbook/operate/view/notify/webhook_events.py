"""Find the events for webhooks in a run's journal: every halt and pause, and each other event once for an outage.

A notification contains only names, times and our own sentences: no text from a host, and none from the plan.
"""

from collections.abc import Iterable, Mapping
from dataclasses import asdict, dataclass, replace
from datetime import datetime
from typing import Any

from runbook.base.text import duration
from runbook.engine.runs.entries import Entry, StateChange, entry_of
from runbook.engine.runs.journal import Line
from runbook.engine.runs.replay import apply_line
from runbook.engine.runs.run_history import Pause, RunHistory
from runbook.operate.advice.explanation import has_old_data_again
from runbook.operate.advice.outage import describe_controller_stop
from runbook.operate.advice.repair_outcome import STILL_DOWN, leaves_cluster_down
from runbook.operate.registry import wording_of
from runbook.plan.run_status import RunStatus
from runbook.plan.step import Effect
from runbook.plan.webhook import Webhook

FORMAT = "runbook/notification/v1"
"""The format of a notification. Existing keys never change their type."""
OUTAGE = "outage"
PAUSED = "paused"
PAUSE_ENDED = "pause-ended"
"""No plan lists this event. It only resolves PagerDuty's alert for a pause."""
EVENT_BY_STATUS = {
    RunStatus.HALTED: "halted",
    RunStatus.STUCK: "halted",
    RunStatus.COMPLETE: "complete",
    RunStatus.UNVERIFIED: "unverified",
    RunStatus.ROLLED_BACK: "rolled-back",
}
"""The event for each state of the run that has one."""
MESSAGES = {
    OUTAGE: "the outage begins: the control plane is being stopped for a restore",
    PAUSED: "the run has paused as planned, until somebody resumes it",
    PAUSE_ENDED: "the pause is over",
    "halted": "the run has halted and needs a decision",
    "complete": "the cluster is restored and verified",
    "unverified": "the cluster is restored, but a check failed",
    "rolled-back": "the run was rolled back: the cluster uses its old data",
}
"""The message for each event."""


@dataclass(frozen=True)
class Notification:
    """One event. ``at`` is the time in the journal, ``outage_seconds`` the length of the run's outages until then."""

    event: str
    plan: str
    run: str
    at: str
    outage_seconds: float
    message: str
    controllers_stopped_seconds: float = 0.0
    paused: bool = False
    pause_id: str | None = None
    """The ID of the pause that begins or ends."""

    def adapt_to(self, webhook: Webhook) -> Notification | None:
        """Return the notification as this webhook gets it; None if it does not."""
        if self.event in webhook.on:
            return self
        if self.event == PAUSED and "halted" in webhook.on:
            return replace(self, event="halted")
        has_pause_alert = webhook.form == "pagerduty" and (PAUSED in webhook.on or "halted" in webhook.on)
        return self if self.event == PAUSE_ENDED and has_pause_alert else None

    def document(self, form: str, routing_key: str = "") -> dict[str, Any]:
        """Return the JSON document of a post, in one of the formats of ``spec.notify[].as``."""
        fields = {"format": FORMAT, **asdict(self)}
        del fields["pause_id"]
        if form != "pagerduty":
            return {"text": self.message} if form == "slack" else fields
        severity = "info" if self.pause_id else "critical"
        alert = {"summary": self.message, "source": self.plan, "severity": severity, "timestamp": self.at}
        return {
            "routing_key": routing_key,
            "event_action": "resolve" if self.event in ("complete", "rolled-back", PAUSE_ENDED) else "trigger",
            "dedup_key": f"{self.run}/{self.pause_id}" if self.pause_id else self.run,
            "payload": {**alert, "custom_details": fields},
        }


class EventDetector:
    """Follows a run's journal. ``earlier_lines`` has the lines of earlier engines, which have posted their events."""

    def __init__(self, plan: str, run: str, effects: Mapping[Effect, str], earlier_lines: Iterable[Line]) -> None:
        self._plan = plan
        self._run = run
        self._lines: list[Line] = []
        self._history = RunHistory(effects, lines=self._lines)
        self._seen: set[tuple[str, int, datetime | None]] = set()
        for line in earlier_lines:
            self.take(line)

    def take(self, line: Line) -> Notification | None:
        """Add one line of the journal. Return the notification for a new event."""
        earlier_pause = self._history.pause
        self._lines.append(line)
        apply_line(self._history, line)
        entry = entry_of(line)
        pause = self._history.pause
        if pause != earlier_pause:
            return self._make_notification(PAUSED if pause else PAUSE_ENDED, entry, pause or earlier_pause)
        event = self._find_event(entry)
        key = (event, len(self._history.outages), self._history.outage_start)
        if not event or (key in self._seen and event != "halted"):  # each halt needs a new decision
            return None
        self._seen.add(key)
        return self._make_notification(event, entry)

    def _find_event(self, entry: Entry) -> str:
        history = self._history
        if isinstance(entry, StateChange):  # a run that a check refused has changed nothing
            return "" if history.was_refused else EVENT_BY_STATUS.get(history.status, "")
        return OUTAGE if history.in_outage else ""

    def _make_notification(self, event: str, entry: Entry, pause: Pause | None = None) -> Notification:
        history = self._history
        seconds = history.outage_seconds(entry.time)
        summary = _describe_event(event, history)
        if seconds:
            summary += f"; API outage {'so far ' if history.in_outage else ''}{duration(seconds)}"
            summary += f"; {describe_controller_stop(history, entry.time)}"
        details = f"runbook status {self._run} (on another machine, give the plan's file instead of the ID)"
        return Notification(
            event=event,
            plan=self._plan,
            run=self._run,
            at=entry.at,
            outage_seconds=seconds,
            message=f"{self._plan}: {summary}. Details: {details}",
            controllers_stopped_seconds=history.controllers_stopped_seconds(entry.time),
            paused=event == PAUSED,
            pause_id=pause.step_id if pause else None,
        )


def _describe_event(event: str, history: RunHistory) -> str:
    messages = dict(MESSAGES)
    if history.repairs:
        wording = wording_of(history.repairs)
        messages |= {"complete": wording.success, "rolled-back": wording.undone}
        messages["unverified"] = f"the steps of the {history.repairs[0].noun} are done, but a check failed"
    if history.is_on_fresh_hosts:
        messages["rolled-back"] = "the new machines were emptied again"
    if history.status == RunStatus.ROLLING_BACK:
        messages[OUTAGE] = "the outage begins: the control plane is being stopped for a rollback"
    if has_old_data_again(history):
        messages["unverified"] = "the run was rolled back to the old data, but a check failed"
    if leaves_cluster_down(history):
        messages["complete"] = f"{STILL_DOWN}, although the repair's steps are done"
    messages |= _with_custom_steps(history, messages)
    return messages[event]


def _with_custom_steps(history: RunHistory, usual: Mapping[str, str]) -> dict[str, str]:
    """Return the messages that differ because of a plan's custom steps. They have no name and no output of a step."""
    messages = {}
    if history.current_step in history.custom_steps:
        messages["unverified"] = "the cluster is restored and verified, but a custom step failed"
    if any(record.undo_failures for record in history.custom_steps.values()):
        messages["rolled-back"] = f"{usual['rolled-back']}, but a custom step must be undone by hand"
    return messages

"""The table of a run's progress: a row for each step, a mark for each host."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import datetime
from enum import StrEnum

from runbook.base.clock import seconds_between
from runbook.base.text import duration, group_hosts_by_message
from runbook.engine.runs.entries import HostCommand
from runbook.plan.states import StepState, parse_journalled_answer
from runbook.plan.step import Command, Probe, Step, Target


class Mark(StrEnum):
    """The state of one step on one host."""

    NONE = " "
    WAITING = "·"
    ACTING = "▶"
    DONE = "✓"
    NO = "✗"
    UNKNOWN = "?"
    UNDONE = "↶"
    ABSENT = "–"
    """The run continues without the host; the step runs there when the host is back."""


MARK_BY_VERDICT = {"yes": Mark.DONE, "ready": Mark.WAITING, "no": Mark.NO, "unknown": Mark.UNKNOWN}
MARK_BY_FINAL_STATE = {StepState.DONE: Mark.DONE, StepState.SKIPPED: Mark.DONE, StepState.UNDONE: Mark.UNDONE}
"""Marks by a host's verdict, and by the state of a step that is over on all hosts."""


@dataclass
class StepRow:
    """One step: its hosts, its state, its start and end, and a mark for each host."""

    number: int
    step: Step
    targets: tuple[Target, ...]
    state: StepState = StepState.PENDING
    began: datetime | None = None
    ended: datetime | None = None
    marks: dict[str, Mark] = field(default_factory=dict)
    finished: dict[str, datetime] = field(default_factory=dict)
    """End of the last command of this attempt, by host."""
    reported_errors: dict[str, str] = field(default_factory=dict)
    """Output of this attempt's failed commands, by host; already reported when they ended."""
    was_skipped: bool = False
    """By ``--skip-step``."""

    @property
    def title(self) -> str:
        """The step's name, or that of its undo, in about 38 characters."""
        undone = self.state in (StepState.UNDOING, StepState.STUCK) and self.step.undo_short
        return f"undo: {self.step.undo_short}" if undone else self.step.name()

    @property
    def work(self) -> str:
        """The same as a part of a sentence, such as "copy the snapshot to the hosts"."""
        title = self.step.undo_short if self.state == StepState.UNDOING and self.step.undo_short else self.step.name()
        return title[:1].lower() + title[1:]

    def has_undo(self) -> bool:
        """Return True if the step has something to undo."""
        if not self.targets:  # no plan, or no host for the step
            return bool(self.step.undo_short)
        return any(self.step.undo(target) for target in self.targets)

    def current_probe(self, target: Target) -> Probe:
        """Return the probe that applies to the host in the step's current state."""
        if self.state == StepState.UNDOING:
            return self.step.undone(target)
        return self.step.done(target) if self.state == StepState.ACTING else self.step.ready(target)

    def describe_last_host(self) -> str:
        """Name the last host, if it was at least a second behind."""
        if len(self.finished) < 2:
            return ""
        *_, second_last, last = sorted(self.finished, key=lambda host: self.finished[host])
        behind = seconds_between(self.finished[second_last], self.finished[last])
        return f"; {last} was last, {duration(behind)} after {second_last}" if behind >= 1 else ""


def describe_objections(row: StepRow, saw: Mapping[str, str]) -> list[str]:
    """Return the hosts' objections, with equal ones merged, without errors that were already printed."""
    lines = []
    for mark, verdict in (("✗", "no"), ("?", "unknown")):
        reasons = []
        for host, answer in saw.items():
            kind, why = parse_journalled_answer(answer)
            if kind == verdict:
                new = why.replace(row.reported_errors.get(host, ""), "", 1).strip("; ")
                if new or not why:
                    reasons.append((host, new or "not done"))
        lines += [f"  {mark} {sentence}" for sentence in group_hosts_by_message(reasons)]
    return lines


def describe_command_wait(row: StepRow, begin: HostCommand) -> str:
    """Return what a running command waits for; "" if its own text is enough.

    The line's key is ``STEP.do.EPOCH.LINE.NUMBER``, or has ``undo`` or ``mend``; the number counts the step's commands.
    """
    target = next((target for target in row.targets if target.name == begin.host), None)
    key = begin.key.split(".")
    if target is None or len(key) != 5:
        return ""
    _, verb, _, _, number = key
    if not number.isdecimal():
        return ""
    list_actions = {"undo": row.step.undo, "mend": row.step.mend}.get(verb, row.step.do)
    actions = list_actions(target)
    action = actions[int(number)] if int(number) < len(actions) else None
    return action.waits_for if isinstance(action, Command) else ""

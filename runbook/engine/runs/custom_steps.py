"""What the journal knows of a plan's custom steps. Unlike other steps, they belong to the run, and to no generation."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from runbook.engine.runs.journal import Line
from runbook.plan.custom_step import LOCAL, SKIPPED_STEPS, ListedStep, parse_listed_steps
from runbook.plan.events import Event
from runbook.plan.run_status import Trigger
from runbook.plan.states import FINISHED, NOT_BEGUN, ProbeVerdict, StepState, parse_journalled_answer

PREPARE = "prepare"
"""In the keys of the commands that prepare a host for a step's own command."""


@dataclass
class CustomStepRecord:
    """One custom step. Hosts are named as in the journal, where the responder's machine is ``local``."""

    step: ListedStep
    state: StepState = StepState.PENDING
    is_to_skip: bool = False
    was_skipped: bool = False
    has_paused: bool = False
    """The run has halted at this pause, so a resume goes on."""
    has_begun: bool = False
    began_on: tuple[str, ...] = ()
    """The hosts that took part when it began."""
    node: str | None = None
    """The node that ``on: any`` has last stood for."""
    is_finished: bool = False
    """The run has gone past the step."""
    absent_at_start: tuple[str, ...] = ()
    """Its nodes that were absent when it began."""
    not_run_on_absent_nodes: tuple[str, ...] = ()
    """Its nodes that were absent when it finished, and had not succeeded by then."""
    failures: Mapping[str, str] = field(default_factory=dict)
    """By host, the failures that ``onFailure: warn`` has let pass."""
    run_ends: dict[str, Line] = field(default_factory=dict)
    """By host, the ``end`` line of the newest attempt, if it has one."""
    undo_ends: dict[str, Line] = field(default_factory=dict)
    open_commands: dict[str, Line] = field(default_factory=dict)
    """By host, the ``begin`` line of a command whose exit code is unknown."""
    absent_at_undo: tuple[str, ...] = ()
    """Its hosts that were absent for the undo, which never runs late there."""
    is_undo_over: bool = False
    """The undo has succeeded, or has failed since the last `runbook rollback` began."""
    undo_failures: Mapping[str, str] = field(default_factory=dict)
    """By host, why the undo is left to a person."""

    def succeeded_on(self, host: str) -> bool:
        """Return True if the journal shows that ``run`` has ended with 0 there."""
        return self.run_ends.get(host, {}).get("code") == 0

    def is_undone_on(self, host: str) -> bool:
        """Return True if the journal shows that ``undo`` has ended with 0 there."""
        return self.undo_ends.get(host, {}).get("code") == 0

    @property
    def began_locally(self) -> bool:
        """True if the step has begun on the responder's machine."""
        return LOCAL in self.began_on

    @property
    def can_retry_undo(self) -> bool:
        """True if the undo has not succeeded on a host that took part."""
        return any(host not in self.absent_at_undo for host in self.undo_failures)

    @property
    def has_succeeded(self) -> bool:
        """True if ``run`` has ended well on all hosts that took part."""
        return self.has_begun and self.is_finished and not (self.was_skipped or self.failures)

    @property
    def is_in_effect(self) -> bool:
        """True if the step's command may have changed something, and no undo has taken that back."""
        return self.has_begun and not self.step.is_pause and self.state != StepState.UNDONE

    def apply_line(self, line: Line) -> None:
        """Apply a line that names this step."""
        if line["event"] == Event.STEP:
            self._apply_state_change(line)
        elif line["event"] in (Event.BEGIN, Event.END):
            self._apply_command(line)

    def _apply_command(self, line: Line) -> None:
        host = line.get("host", "")
        key = line.get("key", "")
        ends = self.undo_ends if ".undo." in key else self.run_ends
        ends.pop(host, None)
        if f".{PREPARE}." in key:
            return
        if line["event"] == Event.BEGIN:
            self.open_commands[host] = line
            return
        ends[host] = line
        if line.get("code") is not None:
            self.open_commands.pop(host, None)

    def _apply_state_change(self, line: Line) -> None:
        self.state = StepState(line["to"])
        answers = line.get("saw") or {}
        absent = tuple(line.get("absent_on", ()))
        if line["trigger"] == Trigger.SKIP:
            self.was_skipped = True
            self.is_finished = True
            return
        if self.state in (StepState.ACTING, StepState.UNDOING):
            self.node = line.get("node")
        if answers and self.state not in NOT_BEGUN and not self.has_begun:
            self.has_begun = True
            self.began_on = tuple(answers)
            self.absent_at_start = absent
        if self.state in FINISHED:
            self.is_finished = True
            self.failures = line.get("failed_on", {})
            self.not_run_on_absent_nodes = tuple(host for host in absent if not self.succeeded_on(host))
        if self.state in (StepState.UNDONE, StepState.STUCK):
            self.undo_failures = line.get("failed_on", {})
            self.absent_at_undo = absent
            verdicts = [parse_journalled_answer(answer).verdict for answer in answers.values()]
            self.is_undo_over = ProbeVerdict.UNKNOWN not in verdicts


def initial_records(header: Mapping[str, Any]) -> dict[str, CustomStepRecord]:
    """Return a record for each custom step of a new run, by ID, in the order of the run."""
    skipped = header.get(SKIPPED_STEPS, ())
    return {step.id: CustomStepRecord(step, is_to_skip=step.id in skipped) for step in parse_listed_steps(header)}

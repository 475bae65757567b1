"""Every attempt to do or undo a step, and every command on a host, from the journal."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from datetime import datetime
from typing import NamedTuple

from runbook.base.clock import seconds_between
from runbook.engine.runs.entries import HostCommand, StepChange, entry_of
from runbook.engine.runs.journal import Line
from runbook.plan.events import Event
from runbook.plan.states import StepState


@dataclass
class CommandRecord:
    """One command on one host. ``began`` and ``ended`` are times (RFC 3339), "" if the journal does not have that line.

    ``code`` None: the result is unknown. ``output``: the end of the output. ``attempt``: the number of the attempt that
    the command belongs to, from 0; None if it belongs to none.
    """

    step: str
    host: str
    epoch: int
    key: str = ""
    action: str = ""
    began: str = ""
    ended: str = ""
    code: int | None = None
    output: str = ""
    attempt: int | None = None

    @property
    def seconds(self) -> float | None:
        """The duration; None if it is unknown."""
        return seconds_between(*self.times) if self.began and self.ended else None

    @property
    def times(self) -> tuple[datetime, datetime]:
        """Begin and end of a command that has both."""
        return datetime.fromisoformat(self.began), datetime.fromisoformat(self.ended)


@dataclass
class Attempt:
    """One attempt to do or undo a step. If the engine was interrupted, ``result`` says so.

    ``returning_node``: the host that caught up on the step alone; "" if all hosts took part. ``generation``: 0, except
    in a rollback that restores.
    """

    step: str
    what: str
    epoch: int
    began: datetime
    ended: datetime | None = None
    result: str = ""
    returning_node: str = ""
    generation: int = 0
    saw: dict[str, str] = field(default_factory=dict)
    commands: list[tuple[datetime, datetime]] = field(default_factory=list)
    """Begin and end of each command that ended."""

    @property
    def seconds(self) -> float:
        """Length in seconds; 0 if the end is unknown."""
        return seconds_between(self.began, self.ended) if self.ended else 0.0

    @property
    def waited(self) -> float:
        """Seconds without a running command: settling, and waiting for the postcondition."""
        busy = 0.0
        until = self.began
        for begin, end in sorted(self.commands):
            busy += seconds_between(max(begin, until), end)
            until = max(until, end)
        return max(0.0, self.seconds - busy)


class RunActivity(NamedTuple):
    """What was done on the hosts: all attempts, and all commands, both in the order in which they began."""

    attempts: list[Attempt]
    commands: list[CommandRecord]


def read_activity(lines: Sequence[Line]) -> RunActivity:
    """Return all attempts and commands of a run."""
    work = RunActivity([], [])
    acting: dict[str, int] = {}
    running: dict[tuple[str, str], CommandRecord] = {}
    for entry in map(entry_of, lines):
        if isinstance(entry, StepChange):
            _add_step_change(entry, work.attempts, acting)
        if not isinstance(entry, HostCommand):
            continue
        step = entry.step
        host = entry.host
        key = entry.key
        if entry.event == Event.BEGIN:
            command = CommandRecord(
                step, host, entry.epoch, key, entry.action, began=entry.at, attempt=acting.get(step)
            )
            running[(host, key)] = command
            work.commands.append(command)
        elif entry.event == Event.END:
            ended = running.pop((host, key), None)
            if ended is None:
                ended = CommandRecord(step, host, entry.epoch, key, attempt=acting.get(step))
                work.commands.append(ended)
            ended.ended = entry.at
            ended.code = entry.code
            ended.output = entry.said
            if ended.began and ended.attempt is not None:
                work.attempts[ended.attempt].commands.append(ended.times)
    return work


def _add_step_change(entry: StepChange, attempts: list[Attempt], acting: dict[str, int]) -> None:
    """Add a step's change of state. ``acting``: by step, the number of the attempt that has not ended."""
    step = entry.step
    to = entry.to
    now = entry.time
    returning_node = entry.returning_node
    if to in (StepState.ACTING, StepState.UNDOING):
        if step in acting:
            attempts[acting[step]].result = "cut off"
        acting[step] = len(attempts)
        what = "do" if to == StepState.ACTING else "undo"
        attempts.append(
            Attempt(step, what, entry.epoch, now, returning_node=returning_node, generation=entry.generation)
        )
    elif to != StepState.PENDING:
        open_index = acting.pop(step, None)
        if open_index is None:
            attempts.append(
                Attempt(step, "look", entry.epoch, now, returning_node=returning_node, generation=entry.generation)
            )
        attempt = attempts[-1] if open_index is None else attempts[open_index]
        attempt.saw = {host: str(answer) for host, answer in entry.saw.items()}
        attempt.ended = now
        attempt.result = to

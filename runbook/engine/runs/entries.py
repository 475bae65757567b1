"""The journal's lines as typed entries, for all who read a run.

An adopted journal is from a host, and a later release may add to it. So an unknown key is ignored, and a field that is
missing or of another type has its default. An event without a class here is a plain :class:`Entry`.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from datetime import datetime
from functools import cached_property
from typing import Any

from runbook.engine.runs.journal import Line
from runbook.plan.events import Event
from runbook.plan.finding import Finding, Rank, Severity
from runbook.plan.states import StepState


@dataclass
class Entry:
    """Any line. A field has the name of its key, except those in ``_KEY_OF_FIELD``; ``line`` is the stored form."""

    line: Line
    event: str = ""
    seq: int = 0
    at: str = ""
    epoch: int = 0
    step: str = ""
    host: str = ""

    @property
    def time(self) -> datetime:
        """When the line was written."""
        return datetime.fromisoformat(self.at)


@dataclass
class EngineStart(Entry):
    """A process begins to work on the run, or adopts it."""

    command: str = ""
    user_at_machine: str = ""
    owner: str = ""
    version: str = ""


@dataclass
class StateChange(Entry):
    """The run has a new state. With ``back_to``, a generation begins; with ``abandoned``, that one was undone."""

    from_: str = ""
    to: str = ""
    why: str = ""
    reason: str = ""
    back_to: str = ""
    generation: int = 0
    abandoned: int = 0


@dataclass
class StepChange(Entry):
    """A step has a new state: on all hosts, or only on ``returning_node``. ``saw`` has their answers."""

    from_: str = ""
    to: StepState = StepState.PENDING
    trigger: str = ""
    saw: dict[str, str] = field(default_factory=dict)
    returning_node: str = ""
    generation: int = 0
    log_positions: dict[str, str] = field(default_factory=dict)
    """Where each member's log ended once the API servers were stopped; for a cluster that was down, also before."""
    answering: list[str] = field(default_factory=list)
    """The hosts that answer, although their answer in ``saw`` is unknown: the end of a command was lost."""


@dataclass
class Revival(Entry):
    """Somebody else has started services during the outage. ``served`` names the data that clients may have used."""

    saw: dict[str, str] = field(default_factory=dict)
    served: list[str] = field(default_factory=list)
    api_ready: bool = False
    repeats: list[str] = field(default_factory=list)
    generation: int = 0


@dataclass
class HostCommand(Entry):
    """A command's start (``begin``, or ``begun`` if only its host has recorded that), or its ``end``."""

    key: str = ""
    action: str = ""
    said: str = ""
    cause: str = ""
    optional: bool = False

    @property
    def code(self) -> int | None:
        """The exit code; None until the end, and if the result is unknown."""
        return self.line.get("code")


@dataclass
class CheckResult(Entry):
    """A finding of one of the step's checks."""

    check: str = ""
    severity: str = ""
    saw: str = ""
    do: str = ""
    data: dict[str, Any] = field(default_factory=dict)
    shown: bool = False
    """A prompt has shown this warning."""
    reference: str = ""
    if_ignored: str = ""
    ignored: bool = False
    rank: str = ""

    @cached_property
    def finding(self) -> Finding:
        """The finding. Any severity but these two blocks."""
        severity = {"ok": Severity.OK, "warns": Severity.WARNS}.get(self.severity, Severity.BLOCKS)
        return Finding(
            self.check,
            self.host,
            severity,
            self.saw,
            self.do,
            code=self.reference,
            data=self.data,
            if_ignored=self.if_ignored or None,
            ignored=self.ignored,
            rank=next((rank for rank in Rank if rank == self.rank), Rank.UNRANKED),
        )


@dataclass
class Absence(Entry):
    """The run continues without these nodes."""

    hosts: list[str] = field(default_factory=list)


@dataclass
class Serving(Entry):
    """The hosts have told `finish` whether the cluster serves."""

    saw: dict[str, str] = field(default_factory=dict)
    accepted: bool = False


@dataclass
class StakesCompared(Entry):
    """What is at stake was compared with what the user has accepted."""

    api_ready_on: list[str] = field(default_factory=list)


ENTRY_CLASSES: Mapping[str, type[Entry]] = frozendict(
    {
        Event.ENGINE: EngineStart,
        Event.ADOPTED: EngineStart,
        Event.STATE: StateChange,
        Event.STEP: StepChange,
        Event.BEGIN: HostCommand,
        Event.BEGUN: HostCommand,
        Event.END: HostCommand,
        Event.FINDING: CheckResult,
        Event.ABSENT: Absence,
        Event.SERVING: Serving,
        Event.REVIVED: Revival,
        Event.STAKES: StakesCompared,
    }
)
_KEY_OF_FIELD = {"from_": "from", "user_at_machine": "holder", "returning_node": "joining"}


def entry_of(line: Line) -> Entry:
    """Return a line as the entry of its event."""
    return _parse_entry(ENTRY_CLASSES.get(line["event"], Entry), line)


def entries_of[EntryType: Entry](lines: Iterable[Line], kind: type[EntryType]) -> list[EntryType]:
    """Return the entries of one kind, in order."""
    return [_parse_entry(kind, line) for line in lines if ENTRY_CLASSES.get(line["event"]) is kind]


def _parse_entry[EntryType: Entry](kind: type[EntryType], line: Line) -> EntryType:
    entry = kind(line)
    for name, key, field_type in _FIELDS[kind]:
        if field_type is StepState:  # the journal's schema has checked it
            setattr(entry, name, StepState(line[key]))
        elif key in line and isinstance(line[key], field_type):
            setattr(entry, name, line[key])
    return entry


def _list_fields(kind: type[Entry]) -> list[tuple[str, str, type]]:
    """Return the name, the key and the type of each field that is read from a line."""
    defaults = vars(kind({}))
    return [(name, _KEY_OF_FIELD.get(name, name), type(defaults[name])) for name in defaults if name != "line"]


_FIELDS = {kind: _list_fields(kind) for kind in ENTRY_CLASSES.values()} | {Entry: _list_fields(Entry)}

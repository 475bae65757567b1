"""Group the writes of a log into changes.

A write joins a change only on evidence. Two changes where one was made are a nuisance, but one change where two were
made lets a revert undo somebody else's work.
"""

import bisect
from collections import defaultdict
from collections.abc import Container, Iterable
from dataclasses import dataclass, field
from typing import NamedTuple

from runbook.plan.deployment_tools import HELM, KUBECTL, PULUMI, find_tool
from runbook.revert.changes.change import DEFINITIONS, Application, Change, find_namespace
from runbook.revert.changes.evidence import APPLY_SET, SCALER, Witness, WriteEvidence, WriteOrigin
from runbook.revert.changes.releases import Releases, parse_record
from runbook.revert.changes.values import ReadValue
from runbook.revert.merge.marks import RUNBOOK_MANAGER
from runbook.snapshots.etcd_files.format.object_names import CONSTANTLY_WRITTEN_KEYS, kind_of, namespace_of
from runbook.snapshots.members.recovery.change_log import PAUSE_SECONDS, PERIOD_SECONDS, look_back_from
from runbook.snapshots.members.recovery.history import DELETION_VERBS, LogEvent
from runbook.snapshots.members.recovery.moment import NAMESPACES

_REPEAT_SECONDS = 3
"""A tool that writes an object again after a longer time has been started again."""
_TOOLS_OF_MANY = (KUBECTL, HELM, PULUMI)
"""Every team has these under the same name, so only the namespace tells their changes apart."""
_APPLY_SET_MANAGER = "kubectl-applyset"
_ANY_PROGRAM = ""
"""Stands for the tool of a program that marks no application. Its field manager then stands for the application."""


class Grouping(NamedTuple):
    """The changes by their first writes, and the operators' writes. All other writes are consequences."""

    changes: list[Change]
    operator_writes: list[LogEvent]


def group_changes(
    events: Iterable[LogEvent],
    read_value: ReadValue,
    since: float = 0.0,
    reverted_writes: Container[tuple[str, int]] = (),
) -> Grouping:
    """Return the changes that have a write at or after the time ``since``.

    Each change is whole, and is the same for every ``since``. Values that have no bearing on them are not read.
    """
    witness = Witness(read_value, reverted_writes)
    grouper = _Grouper(witness, Releases(read_value))
    needed_from, is_needed = look_back_from(since), False
    for event in events:
        witness.log_began_at = witness.log_began_at or event.time
        is_needed = is_needed or event.time >= needed_from
        if event.end or not (event.key.startswith(CONSTANTLY_WRITTEN_KEYS) or event.verb == "expire"):
            grouper.take(event, is_needed=is_needed)
    changes = [change for change in grouper.finish() if change.ended_at >= since]
    return Grouping(changes, [event for event in grouper.operator_writes if event.time >= since])


class _Writer(NamedTuple):
    """What the writes of one change have in common."""

    name: str
    application: Application | None = None
    namespace: bytes = b""
    deletes: bool = False


@dataclass
class _Streak:
    """The writes of one writer without a pause. ``change`` is the latest of its changes."""

    began_at: int
    last_time: int
    change: Change
    times: dict[bytes, int] = field(default_factory=dict)
    """When that change has written each key."""


class _Streaks:
    """The changes that only a writer and a time hold together."""

    def __init__(self) -> None:
        self.changes: list[Change] = []
        self._streaks: dict[_Writer, _Streak] = {}

    def add(self, writer: _Writer, event: LogEvent, manager: str = "") -> Change:
        """Add a write to the writer's latest change, or begin another. Return that change."""
        streak = self._streaks.get(writer)
        if streak is None or abs(event.time - streak.last_time) > PAUSE_SECONDS:  # a clock can be set back
            streak = self._streaks[writer] = _Streak(event.time, event.time, self._begin(writer, manager))
        elif _has_lasted_too_long(streak, event) or _starts_over(streak, event):
            streak.change, streak.times = self._begin(writer, manager), {}
        streak.last_time = max(streak.last_time, event.time)
        streak.times.setdefault(event.key, event.time)
        streak.change.writes.append(event)
        return streak.change

    def _begin(self, writer: _Writer, manager: str) -> Change:
        tool, name = writer.application or ("", "")
        self.changes.append(Change(manager, APPLY_SET if tool == APPLY_SET else name))  # an ApplySet's name is a hash
        return self.changes[-1]


def _has_lasted_too_long(streak: _Streak, event: LogEvent) -> bool:
    period_began_at = event.time - event.time % PERIOD_SECONDS
    return streak.last_time < period_began_at and streak.began_at < period_began_at - PERIOD_SECONDS


def _starts_over(streak: _Streak, event: LogEvent) -> bool:
    """Return True if a tool writes an object again after a while. One run of runbook does that in a later step."""
    is_repeated = event.time - streak.times.get(event.key, event.time) > _REPEAT_SECONDS
    return is_repeated and find_tool(streak.change.manager) not in ("", RUNBOOK_MANAGER)


class _ApplicationWrite(NamedTuple):
    entry: int
    time: int
    change: Change


class _Unsigned(NamedTuple):
    """A write that only later writes can attribute. ``whole`` is the wholesale deletion that it begins."""

    event: LogEvent
    manager: str
    applications: frozenset[Application]
    whole: Change | None = None


class _Grouper:
    def __init__(self, witness: Witness, releases: Releases) -> None:
        self.operator_writes: list[LogEvent] = []
        self._witness = witness
        self._releases = releases
        self._streaks = _Streaks()
        self._terminating: dict[bytes, Change] = {}
        self._unsigned: list[_Unsigned] = []
        self._custom_writes: list[tuple[LogEvent, str]] = []
        """The writes of custom resources that no known tool has made, each with its field manager."""
        self._application_writes: dict[Application, list[_ApplicationWrite]] = defaultdict(list)
        self._last_entry = 0
        self._same_revision: dict[int, list[LogEvent]] = defaultdict(list)
        """By entry, the writes after the first one. One revision is never in two changes."""

    def take(self, event: LogEvent, *, is_needed: bool) -> None:
        """Take the next write. Unless it ``is_needed``, it counts only for changes that can last for any time."""
        if event.entry == self._last_entry:
            self._same_revision[event.entry].append(event)
        elif self._take_wholesale_deletion(event) or self._take_object(event, is_needed=is_needed):
            self._last_entry = event.entry

    def finish(self) -> list[Change]:
        """Place the writes that name no release or writer, and return all changes in order."""
        wholesale = []
        for event, manager, applications, whole in self._unsigned:
            is_deletion = event.verb in DELETION_VERBS
            change = self._releases.claim(event) or (self._join_sync(event, applications) if is_deletion else None)
            if change:
                change.writes += whole.writes[1:] if whole else ()
            elif whole:
                whole.applications.update(applications)
                wholesale.append(whole)
            else:
                writer = _Writer(manager, namespace=find_namespace(event.key), deletes=is_deletion)
                self._streaks.add(writer, event, manager).applications.update(applications)
        for event, manager in self._custom_writes:  # a pipeline with its own manager also writes custom resources
            if not self._join_sync(event, [(_ANY_PROGRAM, manager)]):
                self.operator_writes.append(event)
        changes = [*wholesale, *self._releases.changes, *self._streaks.changes]
        for change in changes:
            change.writes += [other for write in change.writes for other in self._same_revision.get(write.entry, ())]
            change.writes.sort(key=lambda write: write.entry)
        return sorted(changes, key=lambda change: change.writes[0].entry)

    def _take_wholesale_deletion(self, event: LogEvent) -> bool:
        if event.verb not in DELETION_VERBS:
            return False
        containers = (event.key, NAMESPACES + namespace_of(event.key), DEFINITIONS + kind_of(event.key).encode())
        change = None if event.end else next(filter(None, map(self._terminating.get, containers)), None)
        if change is None:
            is_container = event.verb == "terminate" and event.key.startswith((NAMESPACES, DEFINITIONS))
            if not (is_container or event.end):
                return False
            change = Change()
            self._unsigned.append(_Unsigned(event, "", self._witness.examine(event).applications, change))
            if is_container:
                self._terminating[event.key] = change
        change.writes.append(event)
        if event.verb == "delete":
            self._terminating.pop(event.key, None)
        return True

    def _take_object(self, event: LogEvent, *, is_needed: bool) -> bool:
        """Return True if the write belongs to a change."""
        is_helm_at_work = self._releases.are_under_way(event.time)
        record = parse_record(event.key)
        if not (is_needed or is_helm_at_work or record):
            return False
        evidence = self._witness.examine(event)
        if evidence.origin is WriteOrigin.CONSEQUENCE and not (record and evidence.manager):
            return False
        if record and evidence.manager != RUNBOOK_MANAGER:
            self._releases.add_record(record, event, evidence)
            return True
        if self._releases.add_object(event, evidence):
            return True
        if evidence.origin is WriteOrigin.OPERATOR:
            self._custom_writes.append((event, evidence.manager))
            return False
        is_hook = find_tool(evidence.manager) == HELM and not evidence.application
        if is_hook or evidence.manager in ("", SCALER):
            applications = frozenset() if evidence.manager else evidence.applications
            self._unsigned.append(_Unsigned(event, evidence.manager, applications))
        else:
            self._add_put(event, evidence)
        return True

    def _add_put(self, event: LogEvent, evidence: WriteEvidence) -> None:
        application = evidence.application
        if application is None:
            is_anonymous = find_tool(evidence.manager) in _TOOLS_OF_MANY
            writer = _Writer(evidence.manager, namespace=find_namespace(event.key) if is_anonymous else b"")
        else:  # kubectl writes an ApplySet's parent under another name than its objects
            writer = _Writer("" if application[0] == APPLY_SET else evidence.manager, application)
        change = self._streaks.add(writer, event, evidence.manager)
        change.api_times.add(max(event.time, evidence.time))
        if change.manager == _APPLY_SET_MANAGER:
            change.manager = evidence.manager
        if application:
            change.applications.add(application)
        source = application or (_ANY_PROGRAM, evidence.manager)
        self._application_writes[source].append(_ApplicationWrite(event.entry, event.time, change))

    def _join_sync(self, event: LogEvent, applications: Iterable[Application]) -> Change | None:
        """Add a write to the change that has written the object's application at that time, and return that change.

        Argo CD prunes before it applies, so that change may begin later.
        """
        neighbours = []
        for application in applications:
            writes = self._application_writes.get(application, [])
            place = bisect.bisect(writes, event.entry, key=lambda write: write.entry)
            neighbours += writes[max(0, place - 1) : place + 1]
        nearest = min(neighbours, key=lambda write: abs(write.time - event.time), default=None)
        if nearest is None or abs(nearest.time - event.time) > PAUSE_SECONDS:
            return None
        nearest.change.writes.append(event)
        return nearest.change

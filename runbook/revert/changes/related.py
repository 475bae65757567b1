"""Find the changes that may be parts of the same command as the chosen ones.

etcd's log has no authors, so these rules never join changes. They only say which changes the responder must decide on.
"""

import bisect
from collections import defaultdict, deque
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from runbook.plan.deployment_tools import HELM, KUBECTL, find_tool
from runbook.revert.changes.change import Application, Change, find_namespace
from runbook.revert.changes.contents import is_undone, list_damaged_changes
from runbook.revert.changes.evidence import SCALER
from runbook.revert.changes.grouping import Grouping
from runbook.revert.changes.values import ReadValue
from runbook.revert.merge.marks import RUNBOOK_MANAGER
from runbook.revert.parcel.helm import parse_record_key
from runbook.snapshots.etcd_files.format.object_names import kind_of
from runbook.snapshots.members.recovery.change_log import PAUSE_SECONDS
from runbook.snapshots.members.recovery.history import DELETION_VERBS, LogEvent

NEAR_SECONDS = PAUSE_SECONDS
"""Two changes are near in time if a write of the one is at most so far from a write of the other."""
KUBECTL_SECONDS = 3
"""Every team has kubectl, so its writes in different namespaces must be this near."""
SYNC_SECONDS = 600
"""The longest wait between two waves of a sync."""
_INFRASTRUCTURE = ("nodes", "persistentvolumes")
"""Autoscalers and provisioners delete these at any time."""


class RelatedChange(NamedTuple):
    """``reason`` is a sentence that begins with "it", and has no full stop."""

    change: Change
    reason: str


class _Traits:
    """What the rules ask about one change. ``writes`` are those of its writes that count."""

    def __init__(self, change: Change, writes: Sequence[LogEvent]) -> None:
        self.change = change
        self.tool = find_tool(change.manager) or change.manager
        self.keys = {write.key for write in writes}
        self.namespaces = set(map(find_namespace, self.keys))
        """It has b"" if an object has no namespace."""
        self.times = sorted({write.time for write in writes})
        self.api_times = sorted(change.api_times)
        self.is_helm_revision = any(map(parse_record_key, self.keys))


class _UndecidedChanges:
    """The changes that one search has not come to yet. One command can make thousands within a minute."""

    def __init__(self, all_traits: Iterable[_Traits], decided: Collection[Change]) -> None:
        self._traits = {traits.change: traits for traits in all_traits}
        self._by_second: dict[int, dict[Change, _Traits]] = defaultdict(dict)
        for change, traits in self._traits.items():
            for time in traits.times:
                self._by_second[time][change] = traits
        for change in decided:
            self.take(change)

    def take(self, change: Change) -> bool:
        """Remove a change. Return False if it was decided already."""
        traits = self._traits.pop(change, None)
        for time in traits.times if traits else ():
            del self._by_second[time][change]
        return bool(traits)

    def list_near(self, own: _Traits) -> list[_Traits]:
        """Return those that are near in time to a change."""
        seconds = {second for time in own.times for second in range(time - NEAR_SECONDS, time + NEAR_SECONDS + 1)}
        return list(dict.fromkeys(other for second in sorted(seconds) for other in self._by_second[second].values()))


class _Waves:
    """The changes of one application, oldest first, as far as one search has come."""

    def __init__(self, parts: Sequence[_Traits]) -> None:
        self._parts = parts
        self._places = {part.change: place for place, part in enumerate(parts)}
        self._open_places = list(range(len(parts)))
        self._included_keys: set[bytes] = set()

    def include(self, own: _Traits) -> None:
        """Count a change as a part of the sync."""
        del self._open_places[bisect.bisect_left(self._open_places, self._places[own.change])]
        self._included_keys |= own.keys

    def list_neighbours(self, own: _Traits, *, earlier: bool) -> list[_Traits]:
        """Return the other changes on one side, until an object is repeated: that is another sync."""
        middle = bisect.bisect_left(self._open_places, self._places[own.change])
        indexes = range(middle - 1, -1, -1) if earlier else range(middle, len(self._open_places))
        neighbours = []
        passed_keys: set[bytes] = set()
        for other in (self._parts[self._open_places[index]] for index in indexes):
            is_repeated = other.keys & self._included_keys or other.keys & passed_keys
            if is_repeated or not _are_near(own.times, other.times, SYNC_SECONDS):
                break
            passed_keys |= other.keys
            neighbours.append(other)
        return neighbours


class Relations:
    """The changes of one log, and the rules that relate them."""

    def __init__(self, grouping: Grouping, read_value: ReadValue) -> None:
        self._read_value = read_value
        reverts = (change for change in grouping.changes if change.manager == RUNBOOK_MANAGER)
        self._reverted = {write.key: write for revert in reverts for write in revert.writes}
        operators_kinds = {kind_of(write.key) for write in grouping.operator_writes if write.verb == "create"}
        self._traits = {
            change: _Traits(change, [write for write in change.writes if not _is_routine(write, operators_kinds)])
            for change in grouping.changes
        }
        self._by_application: dict[Application, list[_Traits]] = defaultdict(list)
        for traits in self._traits.values():
            for application in traits.change.applications:
                self._by_application[application].append(traits)

    def find(self, chosen: Sequence[Change], kept: Collection[int], known: Mapping[Change, str]) -> list[RelatedChange]:
        """Return the changes that are related to the chosen ones, or to a related one, oldest first.

        ``known`` has changes that are related for a reason which the log does not show. The changes with the numbers
        in ``kept`` are left out, and nothing is related through them. The same holds for what a revert has undone.
        """
        reasons: dict[Change, str] = {}
        waiting: deque[Change] = deque()
        undecided = _UndecidedChanges(self._traits.values(), decided=chosen)
        waves = {application: _Waves(parts) for application, parts in self._by_application.items()}

        def include(change: Change) -> None:
            waiting.append(change)
            for application in change.applications:
                waves[application].include(self._traits[change])

        def add(candidates: Iterable[tuple[Change, str]]) -> None:
            for change, reason in candidates:
                if undecided.take(change) and change.number not in kept and not self._is_undone(change):
                    reasons[change] = reason
                    include(change)

        for change in dict.fromkeys(chosen):
            include(change)
        add(known.items())
        while waiting:
            member = waiting.popleft()
            add(_list_near(self._traits[member], undecided))
            add(_list_waves(self._traits[member], waves))
            add(self._list_damaged(member))
        return [RelatedChange(change, reasons[change]) for change in self._traits if change in reasons]

    def _is_undone(self, change: Change) -> bool:
        return is_undone(change, self._reverted, self._read_value)

    def _list_damaged(self, own: Change) -> Iterator[tuple[Change, str]]:
        for change in list_damaged_changes(own, self._traits, self._read_value):
            yield change, f"it has lost fields that change {own.number} has dropped from a CustomResourceDefinition"


def _list_waves(own: _Traits, waves: Mapping[Application, _Waves]) -> Iterator[tuple[Change, str]]:
    for tool, name in own.change.applications:
        if tool == HELM:  # its records mark the end
            continue
        for earlier in (True, False):
            for other in waves[tool, name].list_neighbours(own, earlier=earlier):
                yield other.change, f"it belongs to {name}, as change {own.change.number} does, and may be one sync"


def _list_near(own: _Traits, undecided: _UndecidedChanges) -> Iterator[tuple[Change, str]]:
    number = own.change.number
    for other in undecided.list_near(own):
        if _are_separate_deployments(own, other):
            continue
        if not other.tool and (_is_in_reach(own, other) or _may_be_one_deletion(own, other)):
            yield other.change, f"its writer is unknown, and it was made at about the time of change {number}"
        elif _may_be_one_command(own, other):
            yield other.change, f"it was made by the same tool as change {number}, at about the same time"


def _is_routine(write: LogEvent, operators_kinds: Collection[str]) -> bool:
    """Return True for a deletion that is part of a cluster's ordinary life.

    If the log lacks a deleted object's last version, only the other objects of its kind show an operator's work.
    """
    if write.verb not in DELETION_VERBS:
        return False
    kind = kind_of(write.key)
    return kind in _INFRASTRUCTURE or (kind in operators_kinds and not write.previous_entry)


def _are_near(times: Sequence[int], other_times: Sequence[int], seconds: int) -> bool:
    """Return True if two sorted lists have times that are at most so many seconds apart."""
    if not (times and other_times) or other_times[0] - times[-1] > seconds or times[0] - other_times[-1] > seconds:
        return False
    return any(
        bisect.bisect_left(times, time - seconds) < bisect.bisect_right(times, time + seconds) for time in other_times
    )


def _are_separate_deployments(own: _Traits, other: _Traits) -> bool:
    if own.is_helm_revision and other.is_helm_revision:
        return True
    applications, others = own.change.applications, other.change.applications
    return bool(applications and others) and applications.isdisjoint(others)


def _is_in_reach(own: _Traits, other: _Traits) -> bool:
    """Return True if the other change shares a namespace with this one, or has an object without a namespace."""
    return not other.namespaces.isdisjoint({b"", *own.namespaces})


def _may_be_one_deletion(own: _Traits, other: _Traits) -> bool:
    """Return True if two changes without a writer can be one `kubectl delete -f`, in whichever namespaces."""
    return not own.tool and (own.namespaces == {b""} or _are_near(own.times, other.times, KUBECTL_SECONDS))


def _may_be_one_command(own: _Traits, other: _Traits) -> bool:
    """Return True if two changes that are near in time have the same tool, and can be one run of it."""
    managers = {own.change.manager, other.change.manager}
    if SCALER in managers:  # `kubectl scale --all` leaves its manager `kubectl` in only some objects
        return managers <= {SCALER, KUBECTL} and not own.namespaces.isdisjoint(other.namespaces)
    if not other.tool or other.tool != own.tool:
        return False
    if own.tool == HELM:  # a hook, or the namespace of `--create-namespace`, has no mark of its release
        return bool(own.change.applications and other.change.applications) or _is_in_reach(own, other)
    if own.tool != KUBECTL or own.namespaces & other.namespaces:
        return True
    if own.change.applications != other.change.applications:  # kubectl marks every object of an ApplySet
        return False
    is_same_manager = own.change.manager == other.change.manager
    return is_same_manager and _are_near(own.api_times, other.api_times, KUBECTL_SECONDS)

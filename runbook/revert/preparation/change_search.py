"""Find the objects of `revert --change`, once each related change is decided.

The numbers are looked up in the logs that `history` reads, so that both commands mean the same writes. A database
would show more about a deleted object, and would have forgotten how a long change began.
"""

import contextlib
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property, partial

from runbook.base.background import run_in_thread
from runbook.base.errors import FinalRefusal, NextStep, Refused, RepeatCommand
from runbook.base.text import listed
from runbook.operate.forks.earlier_logs import LogSearch
from runbook.operate.view.progress import waiting
from runbook.plan.object_name import parse_object
from runbook.plan.recovery_url import MEMBERS_URL, with_until
from runbook.plan.revision_list import RevisionList
from runbook.revert.apply import cluster_objects
from runbook.revert.changes.change import Change
from runbook.revert.changes.choice import ChosenChanges, choose_changes
from runbook.revert.changes.related import RelatedChange
from runbook.revert.changes.values import use_keys_of_hosts
from runbook.revert.deletions.selection import content_filter, definition_key, list_namespace_keys
from runbook.revert.preparation.backup_search import Backups, with_access
from runbook.revert.preparation.deletion_sources import DeletionSources
from runbook.revert.preparation.found_objects import FoundObjects
from runbook.revert.preparation.search import find_earlier_state
from runbook.revert.view.history_changes import describe_author, describe_change
from runbook.snapshots.etcd_files.format.object_names import matches
from runbook.snapshots.etcd_files.objects.index import label
from runbook.snapshots.etcd_files.objects.order import DEFINITIONS
from runbook.snapshots.members.recovery.change_log import ChangeLog, WindowTooShort

type Decide = Callable[[RelatedChange], bool]
"""Asks a person, and returns True if the change is a part of the mistake."""


@dataclass(frozen=True)
class InspectedChanges:
    """Some changes, with their objects, or else with the reason why those cannot be reverted."""

    changes: Sequence[Change]
    objects: FoundObjects | Refused
    related: Sequence[RelatedChange]
    """The changes that need a decision, oldest first."""


class ChangeSearch:
    """One command's search for the changes with these numbers. ``listing`` is the command that lists the changes."""

    def __init__(self, sources: DeletionSources, backups: Backups, numbers: Collection[int], listing: NextStep) -> None:
        self._sources = sources
        self._backups = backups
        self._numbers = numbers
        self._listing = listing
        self._entries = cluster_objects.revert_entries(sources.plan)
        self._log_search = LogSearch(backups.to_restore_plan(sources.plan), 0, sources.stack, revision=min(numbers))
        self._read_keys = use_keys_of_hosts(sources.plan)
        self._objects_by_revisions: dict[str, FoundObjects | Refused] = {}
        self._shown_problems: set[str] = set()

    def find(self, kept: Collection[int], decide: Decide | None) -> FoundObjects:
        """Return the objects of the changes, and of the related changes that ``decide`` includes. Raises Refused.

        ``kept`` has the numbers of changes that are not a part of the mistake.
        """
        included = set(self._numbers)
        left_out = set(kept)
        while (inspected := self.inspect(included, left_out)).related:
            if not decide:
                raise _undecided_error(inspected.related)
            for related in inspected.related:
                if not decide(related):
                    left_out.add(related.change.number)
                    break  # the remaining changes may be related only through this one
                included.add(related.change.number)
        if isinstance(inspected.objects, Refused):
            raise inspected.objects
        return inspected.objects

    def inspect(self, numbers: Collection[int], kept: Collection[int] = ()) -> InspectedChanges:
        """Return these changes. Their objects are saved, with and without those of the related changes."""
        try:
            return self._inspect(numbers, kept)
        except WindowTooShort:
            self._logs = self._read_logs(allows_window=False)
            return self._inspect(numbers, kept)

    def _inspect(self, numbers: Collection[int], kept: Collection[int]) -> InspectedChanges:
        chosen = self._choose(numbers, kept)
        objects = self._find_objects(chosen.log, chosen.changes)
        deleters = dict(_list_deleters(chosen, objects))
        related = self._list_related(chosen, deleters)
        if related:
            together = [*chosen.changes, *(one.change for one in related if one.change.is_exact)]
            deleters |= _list_deleters(chosen, self._find_objects(chosen.log, together))
            related = self._list_related(chosen, deleters)
        return InspectedChanges(chosen.changes, objects, related)

    @cached_property
    def _logs(self) -> list[ChangeLog]:
        """The logs. etcd's data is copied first, so that a compaction does no harm while they are read."""
        with contextlib.suppress(Refused):  # the search for the objects reports it
            self._sources.open_history(MEMBERS_URL, self._entries[0])
        return self._read_logs(allows_window=True)

    def _read_logs(self, *, allows_window: bool) -> list[ChangeLog]:
        with waiting.showing_activity(self._sources.stream, "reading etcd's log"):
            return run_in_thread(partial(self._log_search.open_logs, allows_window=allows_window)).result()

    def _choose(self, numbers: Collection[int], kept: Collection[int]) -> ChosenChanges:
        """Return these changes. The problems of the logs are named once, in a warning or in the refusal."""
        logs = self._logs
        try:
            chosen = choose_changes(logs, numbers, self._listing, kept, self._read_keys)
        except Refused as error:
            message = "\n  ".join([error.message, *self._log_search.problems])
            raise FinalRefusal(message, reference=error.reference, meaning=error.meaning, next=error.next) from error
        for problem in self._log_search.problems:
            if problem not in self._shown_problems:
                self._shown_problems.add(problem)
                self._sources.warn(problem)
        return chosen

    def _list_related(self, chosen: ChosenChanges, deleters: dict[int, str]) -> list[RelatedChange]:
        return [related for related in chosen.list_related(deleters) if self._is_selected(related.change)]

    def _is_selected(self, change: Change) -> bool:
        """Return True unless OBJECT and -n exclude all of the change's objects."""
        names = [parse_object(entry.target) for entry in self._entries]
        definitions = [definition_key(name.name) for name in names if name.built_in_kind == DEFINITIONS]
        is_content = content_filter([*definitions, *list_namespace_keys(names)])
        return any(is_content(write.key) or any(matches(name, write.key) for name in names) for write in change.writes)

    def _find_objects(self, log: ChangeLog, changes: Sequence[Change]) -> FoundObjects | Refused:
        """Return the objects that these changes have written, or the reason why there are none to revert."""
        revisions = RevisionList.of(write.revision for change in changes for write in change.writes)
        if str(revisions) not in self._objects_by_revisions:
            try:
                self._objects_by_revisions[str(revisions)] = self._read_objects(log, changes, revisions)
            except Refused as error:
                self._objects_by_revisions[str(revisions)] = error
        return self._objects_by_revisions[str(revisions)]

    def _read_objects(self, log: ChangeLog, changes: Sequence[Change], revisions: RevisionList) -> FoundObjects:
        source = self._entries[0].source
        backups = self._backups if source == MEMBERS_URL else None
        if backups and log.source:
            # A restore has replaced these writes, and the members may have other writes with the same revisions.
            source = log.source
            backups = Backups(backups.planned)
        self._sources.reach(revisions.last)
        entries = [
            replace(
                entry,
                source=with_until(source, str(revisions.first - 1)),
                through=str(revisions.last),
                revisions=str(revisions),
                changes=tuple(map(summarize_change, sorted(changes, key=lambda change: change.number))),
            )
            for entry in self._entries
        ]
        return find_earlier_state(self._sources, [with_access(one, self._backups.planned) for one in entries], backups)


def summarize_change(change: Change) -> str:
    """Return a change's number, its writer and its first objects."""
    return f"{change.number}: by {describe_author(change)}, {describe_change(change)}"


def _list_deleters(chosen: ChosenChanges, objects: FoundObjects | Refused) -> Iterator[tuple[int, str]]:
    """Yield the number of each change that has deleted what the reverted objects need, with that reason."""
    for key, user in objects.missing.items() if isinstance(objects, FoundObjects) else ():
        if deleter := chosen.find_deleter(key):
            yield deleter.number, f"it has deleted {label(key)}, which {label(user)} refers to"


def _undecided_error(related: Sequence[RelatedChange]) -> FinalRefusal:
    numbers = [str(one.change.number) for one in related]
    lines = [f"change {summarize_change(one.change)}; {one.reason}" for one in related]
    return FinalRefusal(
        "\n  ".join(["these changes may be a part of the same mistake, and you must decide about each:", *lines]),
        reference="related-changes",
        meaning=(
            "etcd's log does not show who has typed which command. `runbook history --change NUMBER` shows what a "
            "change has done. You can include some changes with --change, and leave the others alone with --keep"
        ),
        next=(
            RepeatCommand.adding({"--change": numbers}, f"reverts {listed(numbers)} too"),
            RepeatCommand.adding({"--keep": numbers}, f"leaves {listed(numbers)} in force"),
        ),
    )

"""The one search for the objects of `revert`, `undelete`, and `runbook run` on their plans.

It saves the objects as soon as it has read them, because etcd may compact its history at any moment.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace

from runbook.base import typed_command
from runbook.base.errors import FinalRefusal, NextStep, NoSuchState, RepeatCommand
from runbook.plan.recovery_url import parse_recovery
from runbook.plan.repairs import Revert
from runbook.revert.apply import cluster_objects
from runbook.revert.preparation.backup_search import Backups, BackupSearch, with_access
from runbook.revert.preparation.deletion_choice import DeletionChooser
from runbook.revert.preparation.deletion_sources import DeletionSources
from runbook.revert.preparation.earlier_states import RevertReader
from runbook.revert.preparation.found_objects import FoundObjects
from runbook.revert.saved.kept_copy import KeptCopy

_NEEDS_BACKUP = (
    "etcd keeps its old revisions for five to ten minutes. For an earlier moment, runbook needs a backup from before "
    "that moment, and a log that leads from the backup to the moment. Give --plan with your restore plan, or add "
    "--snapshot with such a backup"
)


def find_objects(
    sources: DeletionSources, backups: Backups | None = None, approved_copies: Mapping[str, KeptCopy] | None = None
) -> FoundObjects:
    """Return the objects of the plan that ``sources`` has. Raises Refused and UsageError.

    Without ``backups``, only the entries' own sources and the saved copies are searched. A run that is resumed has
    ``approved_copies``, by the entries' targets.
    """
    if entries := cluster_objects.revert_entries(sources.plan):
        if approved_copies is not None:
            return RevertReader(sources, entries).read_approved(approved_copies)
        return find_earlier_state(sources, entries, backups)
    return DeletionChooser(sources, BackupSearch(sources, backups) if backups else None).find(approved_copies)


def find_earlier_state(sources: DeletionSources, entries: Sequence[Revert], backups: Backups | None) -> FoundObjects:
    """Return what these entries revert, from their own source, or else from the same moment in the ``backups``."""
    return take_first(sources, _list_candidates(sources, entries, backups))


def take_first(sources: DeletionSources, candidates: Iterable[Sequence[Revert]]) -> FoundObjects:
    """Return the objects of the first candidate whose sources have the states. Raises Refused and UsageError."""
    failures: list[NoSuchState] = []
    for entries in candidates:
        try:
            return RevertReader(sources, entries).read()
        except NoSuchState as error:
            failures.append(error)
    raise FinalRefusal(
        "\n  ".join(["no source has the state that the revert needs:", *(error.message for error in failures)]),
        reference=failures[-1].reference,
        meaning=_NEEDS_BACKUP,
        next=(_suggest_source(),),
    )


def _list_candidates(
    sources: DeletionSources, entries: Sequence[Revert], backups: Backups | None
) -> Iterator[Sequence[Revert]]:
    yield entries
    recovery = parse_recovery(entries[0].source)
    if not (backups and recovery):
        return
    for source in BackupSearch(sources, backups).list_sources_at(recovery.until, entries[0]):
        if source != entries[0].source:
            yield [with_access(replace(entry, source=source), backups.planned) for entry in entries]


def _suggest_source() -> NextStep:
    """Return the next step if no source has the state. It keeps the moments, so that it selects no more."""
    typed = typed_command.current()
    if typed.verb == "revert" and not (typed.has("--snapshot") or typed.has("--run")):
        return RepeatCommand.changing({"--snapshot": "URL"}, "replace URL with a backup from before the mistake")
    return RepeatCommand.changing({}, "after correcting the moments or the source")

"""Copies that came into a store after the chosen one, although they have an earlier date.

A file is dated by its Leases. Just after a restore, those are still the source's. So such a copy may be of a later
history, and only its content tells it from an old file.
"""

from collections.abc import Iterator, Sequence
from datetime import datetime

from runbook.base.text import list_first_few
from runbook.plan.plan import ChoiceWarning
from runbook.snapshots.sources.copies.copy import Copy, describe_copy
from runbook.snapshots.sources.copies.in_store import StoreChoice
from runbook.snapshots.stores.catalogue import CLOCK_TOLERANCE, Catalogue
from runbook.snapshots.stores.cluster_names import all_names_of
from runbook.snapshots.stores.sidecar import Sidecar

MAX_COMPARED = 3
"""Each comparison costs a download. Further copies are named without one."""


def find_late_snapshots(listed: Catalogue, chosen: Sidecar) -> list[Sidecar]:
    """Return the cluster's good snapshots that were stored after this one was taken, but are dated before it.

    The last arrival is first.
    """
    names = all_names_of(listed.items, chosen.cluster)
    arrivals: list[tuple[datetime, Sidecar]] = []
    for item in listed.items:
        if item.is_good and item.sidecar and item.sidecar.cluster in names:
            # Copying a store renews the first time, and `snapshot verify` the second.
            arrivals.append((min(item.entry.modified_at, datetime.fromisoformat(item.sidecar.verified)), item.sidecar))
    arrivals.sort(key=lambda arrival: (arrival[0], arrival[1].sort_key), reverse=True)
    late = []
    is_after_chosen = True
    for arrived_at, sidecar in arrivals:
        is_after_chosen &= sidecar.name != chosen.name
        # The chosen one may have been pushed late too.
        is_after_its_date = arrived_at > chosen.taken_at + CLOCK_TOLERANCE
        if sidecar.sort_key < chosen.sort_key and (is_after_chosen or is_after_its_date):
            late.append(sidecar)
    return late


def find_late_files(choice: StoreChoice, chosen: Copy) -> list[Copy]:
    """Return other tools' files of a restored cluster that were written after the chosen data ends.

    Only a metadata file describes that data, so nothing but the dates has said that it continues them.
    """
    named = choice.ranking.newer
    late = []
    for copy in choice.ranking.copies:
        file = choice.reading.file_of(copy)
        if not file or copy.unusable or copy in named or not copy.is_restored or not chosen.is_ahead_of(copy):
            continue
        if int(file.backup.entry.modified_at.timestamp()) > chosen.last_write:
            late.append(copy)
    return late


def warn_of_late_copies(late: Sequence[Copy], chosen_name: str) -> Iterator[ChoiceWarning]:
    """Yield a warning if there are such copies."""
    if late:
        named = list_first_few([describe_copy(copy.source, copy.revision, 0) for copy in late])
        saw = f"newer writes may be in {named}: it was stored after {chosen_name}, and nothing proves that the chosen "
        saw += (
            "data contains its writes. A snapshot that was taken just after a restore can look as old as that "
            "restore's source"
        )
        yield ChoiceWarning("newer-copy", saw, "if the cluster was restored before that file was saved, name the file")

"""Warn if the snapshot that a URL selects is suspect, or is not the newest data in its store."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from datetime import UTC, datetime

from runbook.base import formats
from runbook.base.text import plural
from runbook.hosts.programs.identity import EMPTY, NOT_KUBERNETES, describe_mismatch
from runbook.plan.fork import Forks
from runbook.plan.plan import ChoiceWarning
from runbook.plan.snapshot_url import SnapshotReference
from runbook.snapshots.members.followed import segment
from runbook.snapshots.members.followed.read_back import FEW_SEGMENTS, ReadBack
from runbook.snapshots.members.followed.restoring import (
    LATER_RELEASE,
    BaseSnapshot,
    continues_by_metadata,
    describe_unread,
    warn_of_skipped_log,
    warning_about_faulty,
)
from runbook.snapshots.members.recovery.moment import rfc3339
from runbook.snapshots.sources.copies.in_store import warnings_about_missing_disks, warnings_about_strange_owner
from runbook.snapshots.sources.selection import SelectedSnapshot
from runbook.snapshots.stores.base import Store, StoreTrouble
from runbook.snapshots.stores.catalogue import Catalogue
from runbook.snapshots.stores.cluster_names import all_names_of
from runbook.snapshots.stores.sidecar import Sidecar


def find_choice_warnings(
    store: Store, reference: SnapshotReference, selected: SelectedSnapshot
) -> Iterator[ChoiceWarning]:
    """Yield the warnings about what ``reference`` has selected. Raises StoreTrouble."""
    chosen, listed = selected.sidecar, selected.listing
    if future_warning := reference.warn_if_future(datetime.now(UTC)):
        yield future_warning
    if chosen and chosen.suspect:
        saw = f"{chosen.name} is suspect: it is a snapshot of {describe_mismatch(chosen.suspect)}"
        yield ChoiceWarning("suspect", saw, f"the newest good snapshot is {store.url}?latest=verified")
    if selected.choice:
        yield from selected.choice.warnings()
    if selected.overtaken and listed and selected.choice and (best := selected.choice.ranking.chosen):
        last_write = rfc3339(best.last_write) or selected.overtaken.at
        revision = selected.overtaken.revision if best.revision is None else best.revision
        reached = replace(selected.overtaken, at=last_write, revision=revision)
        yield from _warn_of_newer_data(store, listed, reached, reference.moment, selected.forks)
    if not chosen or not listed:
        return
    yield from selected.warnings
    yield from warnings_about_missing_disks(store)
    yield from warnings_about_strange_owner(store, chosen.name)
    for name in sorted(all_names_of(listed.items, chosen.cluster)):
        yield from _warn_of_newer_data(store, listed, replace(chosen, cluster=name), reference.moment, selected.forks)


def _warn_of_newer_data(
    store: Store, listed: Catalogue, chosen: Sidecar, moment: datetime | None, forks: Forks
) -> Iterator[ChoiceWarning]:
    if suspects := [
        suspect
        for suspect in listed.suspects(chosen.cluster, chosen.taken_at)
        if not moment or suspect.taken_at <= moment
    ]:
        yield warning_about_newer_suspects(suspects)
    if unread := listed.from_later_release(chosen.cluster, chosen.taken_at, moment):
        yield ChoiceWarning(LATER_RELEASE, describe_unread(unread), formats.UPGRADE)
    if faulty := listed.faulty(chosen.cluster, chosen.taken_at, moment):
        yield warning_about_faulty(faulty)
    if not moment:
        yield from _warn_of_newer_log(store, listed, chosen, forks)


def _warn_of_newer_log(store: Store, listed: Catalogue, chosen: Sidecar, forks: Forks) -> Iterator[ChoiceWarning]:
    item = listed.newest_with_log(chosen.cluster)
    if not (item and item.is_good and item.sidecar):
        return
    log = BaseSnapshot(store, item.sidecar, listed.segments(item.name)).stop_at_fork(forks)
    if log.is_given_up:
        return
    try:
        end = log.end_reaching(chosen)
        if not end or end.revision == chosen.revision:
            return
        if fault := ReadBack(store, recent=FEW_SEGMENTS).find_fault(item.sidecar, listed):
            yield from _warn_of_broken_log(log, fault, chosen)
            return
    except segment.LaterSegment as error:
        yield ChoiceWarning(
            LATER_RELEASE, f"the store's shipped log may have newer writes, but it {error}", formats.UPGRADE
        )
        return
    except StoreTrouble as error:
        yield ChoiceWarning("newer-log", f"the store's shipped log may have newer writes: {error.what}", error.do)
        return
    if not continues_by_metadata(log, chosen):
        yield from warn_of_skipped_log(log, end, chosen)
    else:
        saw = f"the store has a shipped log up to {rfc3339(end.at)} (revision {end.revision}), but ?latest=verified "
        saw += f"selects only the snapshot from {chosen.at} (revision {chosen.revision})"
        yield ChoiceWarning("newer-log", saw, f"to keep the later writes, restore from {store.url}?latest")


def _warn_of_broken_log(log: BaseSnapshot, fault: str, chosen: Sidecar) -> Iterator[ChoiceWarning]:
    """Yield a warning that the shipped log is broken, and say how much of it can be restored.

    ``?latest`` would be refused, so only the part before the fault is offered. Raises StoreTrouble.
    """
    intact, segment_fault = log.cut_at_fault()
    end = intact.end_reaching(chosen) if segment_fault else None  # without one, the base is damaged
    saw = f"the store's shipped log is broken ({fault})"
    if not end or end.revision == chosen.revision:
        saw += f", so none of its writes after {chosen.name} (revision {chosen.revision}) can be restored"
        yield ChoiceWarning("newer-log", saw, "to keep the later writes, put the intact file back from a copy")
        return
    if not continues_by_metadata(intact, chosen):
        yield from warn_of_skipped_log(intact, end, chosen)
        return
    saw += f", but usable up to {rfc3339(end.at)} (revision {end.revision}); "
    saw += f"this source selects only the snapshot from {chosen.at} (revision {chosen.revision})"
    yield ChoiceWarning("newer-log", saw, f"to keep the later writes, restore from {intact.url_until(end)}")


def warning_about_newer_suspects(suspects: Sequence[Sidecar]) -> ChoiceWarning:
    """Return the warning about suspect snapshots, newest first, that are newer than the newest good one."""
    newest = suspects[0]
    saw = f"?latest ignores {plural(len(suspects), 'newer suspect snapshot')}: {newest.name} is of "
    do = "if the cluster was replaced on purpose, take a snapshot with --new-cluster"
    are_empty = all(sidecar.suspect in (EMPTY, NOT_KUBERNETES) for sidecar in suspects)
    return ChoiceWarning("newer-suspect", saw + describe_mismatch(newest.suspect), do, is_about_empty_data=are_empty)

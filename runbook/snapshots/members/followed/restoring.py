"""Choose the base for a moment, verify its followed log, and build the snapshot. No host is needed."""

import contextlib
import math
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime, timedelta
from functools import cached_property, partial
from typing import IO, Any
from urllib.parse import quote

from runbook.base import formats, sshsig
from runbook.base.background import run_in_thread
from runbook.base.errors import Refused
from runbook.base.text import plural
from runbook.plan.file.sources import store_file_url
from runbook.plan.fork import NO_FORKS, Cut, DataPoint, Forks
from runbook.plan.plan import ChoiceWarning, Recovery
from runbook.plan.recovery_report import RecoveryReport
from runbook.plan.recovery_url import BEFORE_DELETE, pin_shipped_log
from runbook.plan.times import parse_time
from runbook.snapshots.etcd_files.format.bolt import NotBolt
from runbook.snapshots.etcd_files.format.content import Content
from runbook.snapshots.etcd_files.wal import records
from runbook.snapshots.etcd_files.wal.entries import Entries
from runbook.snapshots.members.followed import segment
from runbook.snapshots.members.recovery.moment import ShippedTimes, rfc3339
from runbook.snapshots.members.recovery.rebuild import LogToApply, open_database, rebuild
from runbook.snapshots.sources import signatures
from runbook.snapshots.sources.copies import in_store, late_arrivals, lineage
from runbook.snapshots.sources.copies.copy import Copy, copy_from_sidecar
from runbook.snapshots.sources.copies.given_up import (
    FORK_WARNINGS,
    AllGivenUp,
    warn_of_given_up,
    warn_of_unused_records,
    withhold_if_given_up,
)
from runbook.snapshots.sources.copies.in_store import StoreChoice, StoreFiles, warnings_about_missing_disks
from runbook.snapshots.sources.copies.reading import ReadBackup
from runbook.snapshots.sources.copies.timing import Timing, judge_timing
from runbook.snapshots.sources.foreign.belonging import WantedCluster
from runbook.snapshots.sources.selection import (
    choose_foreign_backup,
    choose_instead_of_given_up,
    describe_other_cluster,
    find_usable,
    judge_by_forks,
    only_others_count,
    rank_with_own,
    read_forks,
    read_past_given_up,
    require_no_gap,
)
from runbook.snapshots.stores import catalogue
from runbook.snapshots.stores.base import Store, StoreTrouble
from runbook.snapshots.stores.cluster_names import all_names_of, snapshots_of_cluster
from runbook.snapshots.stores.sealing import Unsealable
from runbook.snapshots.stores.sidecar import NOT_SIGNED, Sidecar, StoredFile, is_name, segment_name, time_in_name

PARALLEL_SEGMENTS = 8
"""Segments that are read in parallel. A log of six hours has 4,320."""
BASE_TOO_NEW = ("deletion-not-found", "moment-outside-window")
"""After these errors, an older base may have the moment."""
_MAX_BACKUPS_TRIED = 5
"""How many of another tool's backups are tried for a moment. A member's log rarely reaches further back."""
FIRST_MOMENT_DELAY = timedelta(seconds=1)
"""A base is dated with the second in which its copy began, so only the next second is after it."""
LATER_RELEASE = "later-release"
"""The ID of warnings and notes about a file that this program is too old for."""


class _UnsignedSegment(Unsealable):
    """A segment lacks the signature that the store requires."""


@dataclass(frozen=True)
class BaseSnapshot:
    """A snapshot, and the names of its log's segments in the store; none if it was not followed.

    ``unread``: the cluster's newer snapshots that a later release has written. ``faulty``: its newer snapshots that
    are not good, up to the time that was asked for.
    """

    store: Store
    sidecar: Sidecar
    segments: Sequence[str]
    unread: Sequence[catalogue.CatalogueItem] = ()
    faulty: Sequence[catalogue.CatalogueItem] = ()
    warnings: tuple[ChoiceWarning, ...] = ()
    """About newer backups that were skipped, or that may not have been seen."""
    late: Sequence[Sidecar] = ()
    """See :func:`late_arrivals.find_late_snapshots`. Empty unless the latest data was asked for."""
    next_log_hint: str = ""
    """For an error: where the next log begins, if that is just after the time that was asked for."""
    trusts_date: bool = False
    """See :class:`ShippedTimes`."""
    begun_at_moment: BaseSnapshot | None = None
    """A snapshot without a log whose date is the time that was asked for. It is taken if no log has that time."""
    cut: Cut | None = None
    """Set if a fork has given up the writes after a revision that the snapshot or its log may have passed."""
    unsigned: signatures.Unsigned | None = None
    """The refusal to raise if this base lacks the moment that was asked for, because unsigned data may have it."""

    @property
    def is_given_up(self) -> bool:
        """Whether the snapshot itself has writes that a fork has given up."""
        return self.cut is not None and self.sidecar.revision > self.cut.revision

    def stop_at_fork(self, forks: Forks) -> BaseSnapshot:
        """Return the base with its ``cut``. If the end of its log cannot be read, the log may have passed that."""
        snapshot = copy_from_sidecar(self.sidecar.name, self.sidecar)
        cut = forks.find_cut(DataPoint(self.sidecar.revision, snapshot.last_write, snapshot.uid))
        if not cut or not self.segments:
            return replace(self, cut=cut if cut and self.sidecar.revision > cut.revision else None)
        with contextlib.suppress(StoreTrouble, segment.LaterSegment):
            if end := self.end:
                cut = forks.find_cut(DataPoint(max(self.sidecar.revision, end.revision), end.at, snapshot.uid))
                if cut and max(self.sidecar.revision, end.revision) < cut.revision:
                    cut = None
        return replace(self, cut=cut)

    def describe_given_up(self, forks: Forks) -> Copy:
        """Describe all that the store has of this base. The copy is withheld if a fork has given up a part of it."""
        with contextlib.suppress(StoreTrouble, segment.LaterSegment):
            if (end := replace(self, cut=None).end) and end.revision > self.sidecar.revision:
                return withhold_if_given_up(replace(self.copy_at(end), source=self.url_until(end)), forks)
        return judge_by_forks(self.store, self.sidecar, forks)

    def read_segments(self) -> Iterator[segment.Segment]:
        """Read by number, not by the store's list, so that a gap shows. Raises StoreTrouble and Unsealable."""
        names = [segment_name(self.sidecar.name, number) for number in range(len(self.segments))]
        previous = self.sidecar.sha256
        keys = sshsig.public_keys(self.store.signed_by)
        for start in range(0, len(names), PARALLEL_SEGMENTS):
            reads = [
                run_in_thread(partial(segment.read, self.store, name))
                for name in names[start : start + PARALLEL_SEGMENTS]
            ]
            for next_segment in (read.result() for read in reads):
                if next_segment.header.previous != previous:
                    raise Unsealable("does not continue the log")
                if self.store.signed_by and not next_segment.is_signed(keys):
                    raise _UnsignedSegment(f"is {NOT_SIGNED}")
                previous = next_segment.header.sha256
                yield next_segment

    def cut_at_fault(self) -> tuple[BaseSnapshot, Unsealable | None]:
        """Read all of the log. Return the base with the part before the first fault, and that. Raises StoreTrouble."""
        intact = 0
        try:
            for _ in self.read_segments():
                intact += 1
        except Unsealable as error:
            return replace(self, segments=self.segments[:intact]), error
        return self, None

    @cached_property
    def end(self) -> segment.Header | None:
        """The last header of the log, or one that stands for the ``cut``. Raises StoreTrouble and LaterSegment."""
        end = segment.newest_header(self.store, self.segments) if self.segments else None
        return self.shorten_to_cut(end) if end else None

    def shorten_to_cut(self, end: segment.Header) -> segment.Header:
        """Return the revision and the time at which a log that has reached this header stops counting."""
        if not self.cut or end.revision <= self.cut.revision:
            return end
        written = max(self.cut.fork.source_written, int(self.sidecar.taken_at.timestamp()))
        return replace(end, revision=self.cut.revision, at=min(end.at, written))

    def url_until(self, end: segment.Header) -> str:
        """Return the source that restores this log up to a segment."""
        return pin_shipped_log(self.store.url, self.sidecar.name, end.revision)

    @property
    def pinned_url(self) -> str:
        """The source that restores exactly what this base has now. Raises StoreTrouble and LaterSegment."""
        return self.url_until(self.end) if self.end else store_file_url(self.store.url, self.sidecar.name)

    def copy_at(self, end: segment.Header) -> Copy:
        """Describe the snapshot with its log, up to this segment."""
        snapshot = copy_from_sidecar(f"{self.store.url}?latest", self.sidecar)
        return replace(
            snapshot, revision=max(self.sidecar.revision, end.revision), last_write=max(snapshot.last_write, end.at)
        )

    def end_reaching(self, later: Sidecar) -> segment.Header | None:
        """Return the end of the log if it may continue a later snapshot. Raises StoreTrouble and LaterSegment."""
        if later.cluster_id not in ("", self.sidecar.cluster_id) or later.is_of_another_cluster(self.sidecar):
            return None
        try:
            end = self.end
        except StoreTrouble:
            # An archived log must not hide a snapshot that was taken after its last segment was written.
            written = [entry.modified_at for entry in self.store.entries() if entry.name in self.segments[-1:]]
            if written and written[0] < later.taken_at - catalogue.CLOCK_TOLERANCE:
                return None
            raise
        return end if end and end.revision >= later.revision else None


ContinuityTest = Callable[[BaseSnapshot, Sidecar], bool]
"""Says whether the log of a base continues a later snapshot."""


def continues_by_metadata(log: BaseSnapshot, later: Sidecar) -> bool:
    """True if the end of the shipped log continues the snapshot, judged without a key or a download.

    Raises StoreTrouble and LaterSegment.
    """
    return log.end is not None and lineage.continues_its_log(log.copy_at(log.end), copy_from_sidecar(later.name, later))


def find_bases(
    store: Store,
    cluster: str,
    until: str,
    name: str = "",
    *,
    followed: bool = False,
    listed: catalogue.Catalogue | None = None,
    continues: ContinuityTest = continues_by_metadata,
    known: Forks = NO_FORKS,
) -> list[BaseSnapshot]:
    """Return the bases to try for a moment, newest first; only the one with that ``name``, if given.

    A deletion may be in any log. A base is dated before its copy begins, and by another clock than its Leases, so a
    time just after it may still be in the previous log. ``followed`` leaves out snapshots without a log.
    Without a moment and a name, the writes are left out that the store's forks or the ``known`` ones have given up.
    Raises StoreTrouble, and Refused if no snapshot is old enough.
    """
    now = datetime.now(UTC)
    listed = listed or _read_catalogue(store, now, until, name)
    _require_a_signed_base(store, listed, cluster, until, name)
    latest = _parse_until_time(until)
    forks = NO_FORKS if until or name else read_forks(store, listed, known)
    listed = read_past_given_up(store, listed, forks, now)
    all_bases = _list_bases(store, listed, find_usable(store, listed, None, now, cluster), latest)
    all_bases = _leave_out_given_up(all_bases, forks)
    if followed and not (all_bases := [base for base in all_bases if base.segments]):
        raise Refused(f"no snapshot in {store.url} has a shipped log", reference="followed-log-missing")
    old_enough = [base for base in all_bases if _is_requested(base.sidecar, name, until)]
    if name and not old_enough:
        raise Refused(f"{store.url} no longer has an intact {name}", reference="snapshot-unavailable")
    unsigned = None if name else _find_unsigned_for_moment(store, listed, all_bases[0], old_enough, until)
    if not old_enough:
        if unsigned and all_bases[-1].sidecar.taken_at != latest:
            raise unsigned
        return [_take_oldest_at_its_date(all_bases, until)]
    if not name:
        require_no_gap(
            store, listed, old_enough[0].sidecar, _latest_base_time(until, all_bases[: all_bases.index(old_enough[0])])
        )
    if until.startswith(BEFORE_DELETE):  # every base may be tried, so none is downloaded to choose
        return [replace(base, unsigned=unsigned) for base in _skip_covered_bases(old_enough, continues_by_metadata)]
    bases = _take_bases_to_try(_skip_covered_bases(old_enough, continues), until)
    if until or name:
        hint = _describe_next_log(all_bases, until)
        begun_at_moment = None if name else _find_begun_at(all_bases, latest)
        return [replace(base, next_log_hint=hint, begun_at_moment=begun_at_moment, unsigned=unsigned) for base in bases]
    return [replace(base, late=late_arrivals.find_late_snapshots(listed, base.sidecar)) for base in bases]


def _require_a_signed_base(store: Store, listed: catalogue.Catalogue, cluster: str, until: str, name: str) -> None:
    """Raise Unsigned if only unsigned snapshots fit the request. The error offers the same moment."""
    items = [item for item in snapshots_of_cluster(listed.items, cluster) or () if name in ("", item.name)]
    unsigned = signatures.list_unsigned(items)
    if not unsigned or any(item.is_good for item in items):
        return
    raise _unsigned_error(store, unsigned[0].name, until, name)


def _find_unsigned_for_moment(
    store: Store, listed: catalogue.Catalogue, newest: BaseSnapshot, old_enough: Sequence[BaseSnapshot], until: str
) -> signatures.Unsigned | None:
    """Return the refusal for an unsigned snapshot that is closer before the moment than any signed one, or None."""
    for sidecar in signatures.list_unsigned_rivals(listed, newest.sidecar) if until else ():
        is_closer = not old_enough or sidecar.sort_key > old_enough[0].sidecar.sort_key
        if until.startswith(BEFORE_DELETE) or (is_closer and _is_before(sidecar, until)):
            return _unsigned_error(store, sidecar.name, until)
    return None


def _unsigned_error(store: Store, file: str, until: str, base: str = "") -> signatures.Unsigned:
    """Return the refusal of an unsigned file. Its way out restores the same moment."""
    source = f"{store.url}?latest"
    if until:
        source += f"&name={base}" if base else ""
        source += f"&until={quote(until, safe=':/')}"
    return signatures.Unsigned(store, file, unsigned_source=source)


def _list_bases(
    store: Store, listed: catalogue.Catalogue, usable: Sequence[Sidecar], latest: datetime | None
) -> list[BaseSnapshot]:
    """Return each snapshot with its log, and with the later files that cannot be used."""
    names = sorted(all_names_of(listed.items, usable[0].cluster))
    disk_warnings = warnings_about_missing_disks(store)
    bases = []
    for sidecar in usable:
        unread = [item for alias in names for item in listed.from_later_release(alias, sidecar.taken_at)]
        faulty = [item for alias in names for item in listed.faulty(alias, sidecar.taken_at, latest)]
        bases.append(BaseSnapshot(store, sidecar, listed.segments(sidecar.name), unread, faulty, disk_warnings))
    return bases


def _leave_out_given_up(newest_first: Sequence[BaseSnapshot], forks: Forks) -> list[BaseSnapshot]:
    """Return the bases that no fork has given up, with logs that stop at the forks. Raises AllGivenUp."""
    bases = [base.stop_at_fork(forks) for base in newest_first]
    copies = [base.describe_given_up(forks) for base in bases if base.cut]
    given_up = [copy for copy in copies if copy.withheld]
    present = [base for base in bases if not base.is_given_up]
    if not present:
        raise AllGivenUp(bases[0].store.url, given_up)
    warnings = (*warn_of_given_up(given_up, present[0].sidecar.taken_at.timestamp()), *warn_of_unused_records(forks))
    return [replace(base, warnings=(*base.warnings, *warnings)) for base in present] if warnings else present


def _take_oldest_at_its_date(newest_first: Sequence[BaseSnapshot], until: str) -> BaseSnapshot:
    """Return the oldest base if ``until`` is exactly its date, and otherwise raise Refused.

    `snapshot list` prints that date as the earliest moment that can be restored.
    """
    oldest = newest_first[-1]
    if oldest.sidecar.taken_at == _parse_until_time(until):
        return replace(oldest, trusts_date=True)
    too_early = f"until={until} is before the oldest base in {oldest.store.url}, from {oldest.sidecar.at}"
    message = _describe_next_log(newest_first, until) or too_early
    raise Refused(f"{message}; the store has nothing from before that moment", reference="moment-outside-window")


def _find_begun_at(bases: Sequence[BaseSnapshot], time: datetime | None) -> BaseSnapshot | None:
    """Return the base without a shipped log that was begun exactly at this time, or None.

    `snapshot list` prints the date of such a snapshot as the latest moment that can be restored.
    """
    found = (base for base in bases if base.sidecar.taken_at == time and not base.segments)
    return next((replace(base, trusts_date=True) for base in found), None)


def _describe_next_log(newest_first: Sequence[BaseSnapshot], until: str) -> str:
    """Return "" unless ``until`` is a time just before a log begins."""
    time = _parse_until_time(until)
    for base in reversed(newest_first):
        if time and base.segments and timedelta() <= base.sidecar.taken_at - time < catalogue.CLOCK_TOLERANCE:
            first = rfc3339(int((base.sidecar.taken_at + FIRST_MOMENT_DELAY).timestamp()))
            return f"until={until} is before the first moment of the log of {base.sidecar.name}, which is {first}"
    return ""


def as_last_resort(base: BaseSnapshot, until: str) -> BaseSnapshot | None:
    """Return the base to try once more if none has had a time: a fast clock's Lease may have hidden its log's start."""
    time = _parse_until_time(until)
    with contextlib.suppress(StoreTrouble, segment.LaterSegment):
        if time and base.end and base.sidecar.taken_at < time and time.timestamp() <= base.end.at:
            return replace(base, trusts_date=True)
    return None


def warn_of_late_snapshots(base: BaseSnapshot, is_not_newer: ContinuityTest) -> Iterator[ChoiceWarning]:
    """Yield a warning if a snapshot that came into the store after a base may be newer than the base with its log."""
    compared = base.late[: late_arrivals.MAX_COMPARED]
    unproven = [sidecar for sidecar in base.late if sidecar not in compared or not is_not_newer(base, sidecar)]
    copies = [copy_from_sidecar(f"{base.store.url}/{sidecar.name}", sidecar) for sidecar in unproven]
    return late_arrivals.warn_of_late_copies(copies, base.sidecar.name)


def _is_requested(sidecar: Sidecar, name: str, until: str) -> bool:
    return sidecar.name == name if name else _is_before(sidecar, until)


def _take_bases_to_try(newest_first: Iterator[BaseSnapshot], until: str) -> list[BaseSnapshot]:
    """Take the newest base, and older ones as long as the time is just after the last one that was taken."""
    tries = [next(newest_first)]
    if until and not until.isdecimal():
        while parse_time(until) - tries[-1].sidecar.taken_at < catalogue.CLOCK_TOLERANCE and (
            older := next(newest_first, None)
        ):
            tries.append(older)
    return tries


def find_bases_of_any_tool(
    store: Store,
    cluster: str,
    until: str,
    name: str = "",
    *,
    needs_bundle: bool = False,
    wanted: WantedCluster | None = None,
    continues: ContinuityTest = continues_by_metadata,
    known: Forks = NO_FORKS,
) -> Iterator[BaseSnapshot]:
    """Return the bases to try, as :func:`find_bases` does, but include the backups of other tools."""
    with store.cached_listing():
        files = StoreFiles.from_store(store, wanted)
        listed = _read_catalogue(store, datetime.now(UTC), until, name)
        return choose_bases(
            files, listed, cluster, until, name, needs_bundle=needs_bundle, continues=continues, known=known
        )


def _read_catalogue(store: Store, now: datetime, until: str, name: str) -> catalogue.Catalogue:
    """Read as much of the store's catalogue as is needed to find the name or the moment.

    File names show where a time is. A revision or a deletion needs the whole catalogue.
    """
    if is_name(name):
        return catalogue.read_newest(store, now, time_in_name(name))
    if until and not _parse_until_time(until):
        return catalogue.read(store, now)
    return catalogue.read_newest(store, now, _parse_until_time(until))


def choose_bases(
    shelf: StoreFiles,
    listed: catalogue.Catalogue,
    cluster: str,
    until: str = "",
    name: str = "",
    *,
    needs_bundle: bool = False,
    continues: ContinuityTest = continues_by_metadata,
    known: Forks = NO_FORKS,
) -> Iterator[BaseSnapshot]:
    """Return what a plan would restore from a store that has been listed. Raises whatever would block that restore.

    A run, `snapshot list`, `snapshot verify`, drills and the metrics all get their answer here. Other tools' backups
    are downloaded to compare them, so a caller that cannot afford that passes a ``shelf`` without them.
    """
    store = shelf.store
    now = datetime.now(UTC)
    if not (until or name):
        shelf = replace(shelf, forks=read_forks(store, listed, known))
        listed = replace(read_past_given_up(store, listed, shelf.forks, now), fork_records=())  # they are read now
    if name and not is_name(name):
        signatures.require_signed(store, name, None)
    if not listed.items:
        if until and (file := _find_unsigned_file_before(shelf, until)):
            raise _unsigned_error(store, file, until)
        signatures.require_no_newer_foreign_file(shelf, until=_parse_until_time(until))
    if not is_name(name) and (name or only_others_count(shelf, listed)):
        named = tuple(backup for backup in shelf.backups if name in ("", backup.entry.name))
        return _find_foreign_bases(replace(shelf, backups=named), until, listed)
    if until and shelf.backups and not (name or needs_bundle):
        return _find_own_then_foreign_bases(shelf, cluster, until, listed, continues)
    try:
        own_bases = find_bases(store, cluster, until, name, listed=listed, continues=continues, known=shelf.forks)
    except Refused as error:
        if error.reference == "moment-outside-window" and (file := _find_unsigned_file_before(shelf, until)):
            raise _unsigned_error(store, file, until) from error
        raise
    except AllGivenUp as error:
        newest = find_usable(store, listed, None, now, cluster)[0]
        return iter(
            [_base_of_foreign_backup(*choose_instead_of_given_up(None if needs_bundle else shelf, newest, error))]
        )
    if until or name:
        return iter(own_bases)
    (base,) = own_bases
    try:
        end = base.end
    except segment.LaterSegment:  # the restore from that log names the format
        return iter(own_bases)
    _require_no_newer_unsigned(base, listed, shelf)
    _require_signed_end(base)
    signatures.require_confirmed(
        store, shelf.forks, lambda forks: find_bases(store, cluster, "", listed=listed, known=forks)[0].pinned_url
    )
    usable = find_usable(store, listed, None, now, cluster)
    good = [one for one in usable if one == base.sidecar or not judge_by_forks(store, one, shelf.forks).withheld]
    choice = rank_with_own(shelf, good, base.copy_at(end) if end else None, needs_bundle=needs_bundle)
    if best := choice.chosen:
        about_forks = (warning for warning in base.warnings if warning.id in FORK_WARNINGS)
        choice = replace(choice, store_warnings=(*about_forks, *choice.store_warnings))
        return iter([_base_of_foreign_backup(best, choice)])
    warnings = choice.warnings()
    return iter([replace(base, warnings=(*base.warnings, *warnings)) if warnings else base])


def _require_no_newer_unsigned(base: BaseSnapshot, listed: catalogue.Catalogue, files: StoreFiles) -> None:
    """Raise Unsigned if a file without the required signature may have later data than a base with its log.

    A snapshot that somebody has saved without the key stops counting once the signed log has passed it.
    """
    store = base.store
    if not store.signed_by:
        return
    signed = base.copy_at(base.end) if base.end else copy_from_sidecar(base.sidecar.name, base.sidecar)
    revision = signed.revision or 0
    unsigned = signatures.list_unsigned_rivals(listed, base.sidecar)
    rivals = [BaseSnapshot(store, sidecar, listed.segments(sidecar.name)) for sidecar in unsigned]
    for rival in rivals:
        taken = (rival.sidecar.taken_at - catalogue.CLOCK_TOLERANCE).timestamp()  # a log is dated by another clock
        is_passed = base.end_reaching(rival.sidecar) and taken <= signed.last_write
        if rival.sidecar.sort_key > base.sidecar.sort_key and not is_passed:
            raise signatures.Unsigned(store, rival.sidecar.name, base.pinned_url, rival.pinned_url)
    followed = next((rival for rival in rivals if rival.segments), None)
    if followed and followed.end and followed.end.revision > revision and followed.end.at > signed.last_write:
        raise signatures.Unsigned(store, followed.sidecar.name, base.pinned_url, followed.pinned_url)
    signatures.require_no_newer_foreign_file(files, signed.last_write, base.pinned_url)


def _find_unsigned_file_before(shelf: StoreFiles, until: str) -> str:
    """Return the name of another tool's backup that may have the moment, if the store requires a signature; or ""."""
    time = _parse_until_time(until)
    return next((backup.entry.name for backup in shelf.unsigned if not time or backup.taken <= time), "")


def _require_signed_end(base: BaseSnapshot) -> None:
    """Raise Unsigned if a signed log goes on with segments that are not signed. Only the last one shows that early.

    A fork is no excuse: its record is unsigned too, and a forged end would hide the signed writes after the fork.
    """
    store = base.store
    if not (store.signed_by and base.segments):
        return
    with contextlib.suppress(Unsealable):  # the restore from that log says what is damaged
        if not segment.read(store, base.segments[-1]).is_signed(sshsig.public_keys(store.signed_by)):
            signed_part, _ = base.cut_at_fault()
            raise signatures.Unsigned(store, base.segments[-1], signed_part.pinned_url, base.pinned_url)


def _find_own_then_foreign_bases(
    shelf: StoreFiles, cluster: str, until: str, listed: catalogue.Catalogue, continues: ContinuityTest
) -> Iterator[BaseSnapshot]:
    """Yield runbook's own bases, and then the backups of other tools.

    If no snapshot of runbook is old enough, the other backups are tried first. A snapshot that was saved after an
    accident must not hide a cron job's backup from before the accident.
    """
    oldest = find_usable(shelf.store, listed, None, datetime.now(UTC), cluster)[-1]
    others = _find_foreign_bases(shelf, until, None, partial(describe_other_cluster, oldest))
    if not _is_before(oldest, until):
        with contextlib.suppress(StoreTrouble):
            yield from others
            return
    yield from find_bases(shelf.store, cluster, until, listed=listed, continues=continues)
    with contextlib.suppress(StoreTrouble):
        yield from others


def _find_foreign_bases(
    shelf: StoreFiles,
    until: str,
    listed: catalogue.Catalogue | None,
    objection: Callable[[Content], str] = lambda _: "",
) -> Iterator[BaseSnapshot]:
    """Yield the backups of other tools as bases, best first, and read each only when it is needed.

    Only the first attempt raises StoreTrouble. After that, the caller has a better error to report.
    """
    revision = int(until) if until.isdecimal() else None
    for number in range(_MAX_BACKUPS_TRIED):
        try:
            best, chosen = choose_foreign_backup(
                shelf, _parse_until_time(until), revision, listed, objection, is_base=bool(until)
            )
        except StoreTrouble:
            if number:
                return
            raise
        yield _base_of_foreign_backup(best, chosen)
        shelf = replace(shelf, backups=tuple(backup for backup in shelf.backups if backup != best.backup))


def _base_of_foreign_backup(best: ReadBackup, chosen: StoreChoice) -> BaseSnapshot:
    entry, facts = best.backup.entry, best.usable_snapshot.facts
    taken = rfc3339(best.copy.last_write or int(best.backup.taken.timestamp()))
    sidecar = Sidecar(entry.name, "", taken, facts.sha256, facts.size, StoredFile(entry.size, ""), facts.revision)
    return BaseSnapshot(best.backup.store, sidecar, (), warnings=chosen.warnings())


def _latest_base_time(until: str, too_new: Sequence[BaseSnapshot]) -> datetime | None:
    """Return the time after which no snapshot can be a base for the moment; None if any can."""
    if until.isdecimal():
        return too_new[-1].sidecar.taken_at if too_new else None
    return _parse_until_time(until)


def _parse_until_time(until: str) -> datetime | None:
    is_no_time = not until or until.isdecimal() or until.startswith(BEFORE_DELETE)
    return None if is_no_time else parse_time(until)


def _is_before(sidecar: Sidecar, until: str) -> bool:
    if until.isdecimal():
        return sidecar.revision <= int(until)
    return not until or until.startswith(BEFORE_DELETE) or sidecar.taken_at < parse_time(until)


def _skip_covered_bases(newest_first: Sequence[BaseSnapshot], continues: ContinuityTest) -> Iterator[BaseSnapshot]:
    """Leave out each snapshot that the log of an older base continues. Each name has a log of its own."""
    followed: dict[str, BaseSnapshot] = {}
    rivals = []
    for base in reversed(newest_first):
        if base.segments:
            followed[base.sidecar.cluster] = base
        rivals.append([older for older in followed.values() if older is not base])
    proven: set[str] = set()  # such a log also hides the snapshots between its base and the one that it continues
    for base, older_bases in zip(newest_first, reversed(rivals), strict=True):
        with contextlib.suppress(segment.LaterSegment):  # that log may go further: the restore from it names the format
            further = [(older, end) for older in older_bases if (end := _find_end_beyond(older, base))]
            for older, _ in further:
                if older.sidecar.name in proven or continues(older, base.sidecar):
                    proven.add(older.sidecar.name)
                    break
            else:
                warnings = [one for older, end in further for one in warn_of_skipped_log(older, end, base.sidecar)]
                yield replace(base, warnings=(*base.warnings, *warnings)) if warnings else base


def _find_end_beyond(older: BaseSnapshot, base: BaseSnapshot) -> segment.Header | None:
    end = older.end_reaching(base.sidecar)
    return end if end and (base.end is None or base.end.revision < end.revision) else None


def warn_of_skipped_log(log: BaseSnapshot, end: segment.Header, chosen: Sidecar) -> Iterator[ChoiceWarning]:
    """Yield a warning about a log that has reached the chosen snapshot's revision, unless a restore has given it up."""
    timing = judge_timing(log.copy_at(end), copy_from_sidecar(chosen.name, chosen))
    if timing is Timing.GIVEN_UP:
        return
    saw = f"passing over the shipped log of {log.sidecar.name}, which ends at {rfc3339(end.at)} "
    saw += f"(revision {end.revision}): nothing proves that it continues {chosen.name} (revision {chosen.revision}), "
    saw += "so the log may be damaged, or the cluster may have been restored between them"
    warning_id = "newer-copy" if timing is Timing.NEWER else in_store.OLDER_HISTORY
    yield ChoiceWarning(warning_id, saw, f"to use that log instead, restore from {log.url_until(end)}")


def describe_unread(unread: Sequence[catalogue.CatalogueItem]) -> str:
    """Describe the snapshots of a later release, newest first, that are newer than the selected one."""
    return f"{plural(len(unread), 'newer snapshot')} cannot be used: {unread[0].name} is {unread[0].why}"


def warning_about_faulty(faulty: Sequence[catalogue.CatalogueItem]) -> ChoiceWarning:
    """Return the warning about faulty snapshots, newest first, that are newer than the selected data."""
    newest = faulty[0]
    saw = f"passing over {plural(len(faulty), 'newer snapshot')}: {newest.name} ({newest.why or 'not verified'})"
    return ChoiceWarning("newer-faulty", saw, "look at `runbook snapshot list`: newer data may still be usable")


@dataclass
class StoredLog:
    """The log of a base, and the keys for it. After :meth:`build`, ``end`` is its time in seconds since 1970."""

    base: BaseSnapshot
    identities: Sequence[Any]
    is_newest: bool = False
    """Whether no later base comes before the wanted moment, so that the members' logs may continue this one."""
    end: int = 0
    fault: str = ""
    """What is wrong with the first bad segment."""
    has_later_format: bool = False
    """The log continues with a segment of a later release."""
    _clock: list[tuple[int, int]] = field(default_factory=list, init=False)
    _unsigned_segment: str = field(default="", init=False)

    def build(self, snapshot: IO[bytes], recovery: Recovery, out: IO[bytes]) -> RecoveryReport:
        """Apply the log to the verified ``snapshot`` of the base. Raises Refused, StoreTrouble and OSError.

        The part before a bad segment can be restored, but only by asking for a moment in that part.
        """
        with self.open_entries(snapshot) as entries:
            return self.apply(snapshot, entries, recovery, out)

    @contextlib.contextmanager
    def open_entries(self, snapshot: IO[bytes]) -> Iterator[Entries]:
        """Yield the intact entries after the snapshot, and set ``fault``. Raises as :meth:`build` does."""
        with contextlib.closing(Entries()) as entries:
            try:
                self.fault = self.load(open_database(snapshot).applied(), entries)
            except NotBolt as error:
                raise Refused(f"{self.base.sidecar.name} {error}", reference="snapshot-invalid") from error
            yield entries

    def apply(self, snapshot: IO[bytes], entries: Entries, recovery: Recovery, out: IO[bytes]) -> RecoveryReport:
        """Do as :meth:`build`, with the entries of :meth:`open_entries`."""
        report, fault = RecoveryReport(complete=False), self.fault
        until = recovery.until or (str(self.base.cut.revision) if self.base.cut else "")
        wanted = Recovery(
            base=self.base.sidecar.name, until=until, rounds_up=recovery.rounds_up, decrypt=recovery.decrypt
        )
        self._add_notes(report, fault, until)
        shipped = ShippedTimes(tuple(self._clock), self.base.trusts_date)
        try:
            rebuild(snapshot, LogToApply(entries, entries.last, shipped=shipped), wanted, out, report)
        except Refused as error:
            if fault and error.reference in BASE_TOO_NEW:
                raise self._refusal(f"{fault}; {error.message}", recovery.until) from error
            raise
        if fault and not until:
            message = f"{fault}; the intact part ends at until={report.revision} ({rfc3339(self.end)})"
            raise self._refusal(message, recovery.until)
        return report

    def _refusal(self, message: str, until: str) -> Refused | signatures.Unsigned:
        if self._unsigned_segment and until:
            return _unsigned_error(self.base.store, self._unsigned_segment, until, self.base.sidecar.name)
        if self.has_later_format:
            return Refused(message, reference="later-release")
        return Refused(message, reference="followed-log-broken")

    def load(self, index: int, entries: Entries, up_to: float = math.inf) -> str:
        """Add the entries after ``index``. Return what is wrong with the first bad segment, or "".

        The segment that has the entry ``up_to`` is the last one that is read.
        """
        sidecar = self.base.sidecar
        self.end, good_segments = int(sidecar.taken_at.timestamp()), 0
        self._clock = [(sidecar.revision, self.end)]
        try:
            for next_segment in self.base.read_segments():
                data = list(next_segment.entries(self.identities))
                if next_segment.header.last != index + len(data):
                    raise Unsealable("does not continue the log")
                for number, entry in enumerate(data, index + 1):
                    entries.add(records.RaftEntry(number, 0, records.NORMAL, entry))
                index, self.end, good_segments = next_segment.header.last, next_segment.header.at, good_segments + 1
                self._clock.append((next_segment.header.revision, self.end))
                if index >= up_to:
                    break
        except Unsealable as error:
            self.has_later_format = isinstance(error, segment.LaterSegment)
            name = segment_name(sidecar.name, good_segments)
            self._unsigned_segment = name if isinstance(error, _UnsignedSegment) else ""
            return f"{self.base.store.url}/{name} {error}"
        return ""

    def load_without_snapshot(self, entries: Entries, up_to: float = math.inf) -> str:
        """Do as :meth:`load`, from where the first segment begins. Raises Unsealable if that segment is bad."""
        first = segment.read(self.base.store, segment_name(self.base.sidecar.name, 0))
        return self.load(first.header.last - len(list(first.entries(self.identities))), entries, up_to)

    def _ends_before(self, snapshot: catalogue.CatalogueItem) -> bool:
        taken = time_in_name(snapshot.name)
        return bool(taken and taken.timestamp() > self.end)

    def _add_notes(self, report: RecoveryReport, fault: str, until: str) -> None:
        name, end = self.base.sidecar.name, rfc3339(self.end)
        if self.base.segments:
            saw = f"applies the shipped log to {name}; the log has the writes up to {end}"
            if cut := self.base.cut:
                saw += f", but those after revision {cut.revision} were given up by {cut.fork}"
            report.add_note("followed", saw, end=end, segments=len(self.base.segments))
        else:
            saw = f"{name} has no shipped log, so the data ends at {end}"
            report.add_note(
                "not-followed", saw, "if a member's disk is left, member://freshest has newer data", end=end
            )
        if self.base.unread:
            report.add_note(LATER_RELEASE, describe_unread(self.base.unread), formats.UPGRADE)
        faulty = [item for item in self.base.faulty if self._ends_before(item)]
        if faulty and (not until or until.startswith(BEFORE_DELETE)):  # a time or a revision is in this log, or refused
            warning = warning_about_faulty(faulty)
            report.add_note(warning.id, warning.saw, warning.do)
        if fault:
            do = formats.UPGRADE if self.has_later_format else "find out who changed the store"
            report.add_note("broken", f"{fault}; later changes are unknown", do)

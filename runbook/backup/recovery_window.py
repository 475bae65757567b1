"""Can we restore from a store, and to when? The answer needs no private key, and decrypts nothing."""

import bisect
import functools
import itertools
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta

from runbook.backup import restorable
from runbook.backup.arguments import StoreArgument
from runbook.backup.suspicion import profile_of
from runbook.base.errors import Refused
from runbook.base.text import utc
from runbook.hosts.programs.identity import SetupStage
from runbook.plan.fork import Fork, Forks
from runbook.snapshots.members.followed import segment
from runbook.snapshots.members.followed.read_back import FEW_SEGMENTS, ReadBack
from runbook.snapshots.members.followed.restoring import FIRST_MOMENT_DELAY, BaseSnapshot
from runbook.snapshots.sources.copies.given_up import GIVEN_UP, AllGivenUp
from runbook.snapshots.sources.copies.in_store import StoreFiles
from runbook.snapshots.sources.selection import only_others_count
from runbook.snapshots.sources.signatures import Unsigned
from runbook.snapshots.stores.base import Store, StoreTrouble
from runbook.snapshots.stores.catalogue import CLOCK_TOLERANCE, Catalogue
from runbook.snapshots.stores.cluster_names import all_names_of
from runbook.snapshots.stores.sealing import Unsealable
from runbook.snapshots.stores.sidecar import Sidecar, segment_name


@dataclass(frozen=True)
class Period:
    """The time from ``start`` to ``end``."""

    start: datetime
    end: datetime


@dataclass(frozen=True)
class RecoveryWindow:
    """``period`` goes from the oldest to the newest data that can be restored. Without one, ``obstacle`` says why."""

    period: Period | None = None
    obstacle: str = ""
    unsigned_advice: str = ""
    """If the ``obstacle`` is a missing signature: the sources that a restore can still take."""
    source: str = ""
    """The file that has the newest data, or whose log has it."""
    snapshot: Sidecar | None = None
    """The snapshot of runbook that ``?latest`` begins with, unless another tool's file is newer."""
    logged: Sequence[Period] = ()
    """The periods in which any moment can be restored, oldest first."""
    log_fault: str = ""
    """Why ``?latest`` is refused, although the ``period`` can be restored by asking for a moment."""
    has_later_format: bool = False
    """The ``log_fault`` is no damage: a later release has written the rest of the log."""
    unchanged_since: datetime | None = None
    """Since when all backups have had one revision. A cluster that works renews its Leases every few seconds."""
    changed_after: datetime | None = None
    """With ``unchanged_since``: the earliest time that the last write can have; None if the store shows none."""
    doubts: Sequence[str] = ()
    """Why the newest data may be older, or less, than the store suggests."""
    admits_other_tools: bool = False
    """``?latest`` would take another tool's file, if that is newer."""
    is_unchecked: bool = False
    """The answer rests on files that were not read: the ``source``, or, without a ``period``, any that may be good."""
    forks: Sequence[Fork] = ()
    """The restores and rollbacks that the store has on record, oldest first."""

    @property
    def cluster_uid(self) -> str:
        """The UID of the cluster of runbook's own snapshot; "" if it is unknown."""
        return self.snapshot.identity.uid if self.snapshot and self.snapshot.identity else ""

    @property
    def is_foreign(self) -> bool:
        """Whether another tool's file has the newest data."""
        return bool(self.source) and not (self.snapshot and self.snapshot.name == self.source)

    @property
    def is_frozen(self) -> bool:
        """Whether the backups have had one revision for longer than a working cluster has."""
        return bool(self.period and self.unchanged_since and self.period.end - self.unchanged_since > CLOCK_TOLERANCE)

    @property
    def gaps(self) -> list[Period]:
        """The periods since the first log began that no log has, without the interruptions of restores."""
        gaps = []
        for period in self.unlogged:
            forks = self.list_forks_in(period)
            if not forks:
                gaps.append(period)
            elif period.end - forks[-1].time > CLOCK_TOLERANCE:  # log shipping did not go on after the restore
                gaps.append(Period(forks[-1].time, period.end))
        return gaps

    def list_forks_in(self, unlogged: Period) -> list[Fork]:
        """Return the forks that explain a period without a log. They are dated by another machine's clock."""
        return [fork for fork in self.forks if self._find_nearest_unlogged(fork.time) == unlogged]

    def _find_nearest_unlogged(self, time: datetime) -> Period | None:
        def measure_distance(period: Period) -> timedelta:
            return max(period.start - time, time - period.end, timedelta())

        near = [period for period in self.unlogged if measure_distance(period) <= CLOCK_TOLERANCE]
        return min(near, key=measure_distance, default=None)

    @property
    def unlogged(self) -> list[Period]:
        """The periods since the first log began that no log has."""
        if not (self.period and self.logged):
            return []
        gaps = [Period(earlier.end, later.start) for earlier, later in itertools.pairwise(self.logged)]
        if self.period.end - self.logged[-1].end > CLOCK_TOLERANCE:  # a new snapshot may be just ahead of a live log
            gaps.append(Period(self.logged[-1].end, self.period.end))
        return gaps


def find_own_window(
    argument: StoreArgument, contents: Catalogue, files: StoreFiles, forks: Forks, now: datetime
) -> RecoveryWindow:
    """Choose among runbook's own snapshots and logs, as ``?latest`` does. Raises StoreTrouble."""
    if only_others_count(files, contents):
        return RecoveryWindow(obstacle="the store has no usable backup", admits_other_tools=True)
    window = _choose_own_data(argument, contents, files, forks, now)
    is_restricted = bool(argument.store.signed_by or argument.needs_bundle)
    forks_of_cluster = [fork for fork in forks.recorded if fork.may_be_of(window.cluster_uid)]
    return replace(window, admits_other_tools=bool(window.cluster_uid) and not is_restricted, forks=forks_of_cluster)


def _choose_own_data(
    argument: StoreArgument, contents: Catalogue, files: StoreFiles, forks: Forks, now: datetime
) -> RecoveryWindow:
    if not (contents.items or files.unsigned):
        return RecoveryWindow(obstacle="the store has no snapshot that runbook has saved")
    read_back = ReadBack(argument.store, argument.store.signed_by, FEW_SEGMENTS)
    try:
        point = restorable.choose_latest(files, contents, argument.cluster, read_back, forks)
    except Unsigned as error:
        return RecoveryWindow(obstacle=error.what, unsigned_advice=error.do)
    except AllGivenUp as error:
        return RecoveryWindow(obstacle=str(error))
    except StoreTrouble as error:
        if error.is_transient:
            raise
        return RecoveryWindow(obstacle=str(error), is_unchecked=True)
    except (Refused, Unsealable) as error:
        return RecoveryWindow(obstacle=f"the newest log cannot be read: {error}", is_unchecked=True)
    base = point.base
    cluster_names = all_names_of(contents.items, base.sidecar.cluster)
    if argument.backup and base.sidecar.cluster not in all_names_of(contents.items, argument.cluster):
        return RecoveryWindow(obstacle=f"the store has no snapshot of {argument.cluster}")
    if point.is_base_damaged:
        return RecoveryWindow(obstacle=point.fault)
    good = [item.sidecar for item in contents.items if item.is_good and item.sidecar]
    good = [sidecar for sidecar in good if sidecar.cluster in cluster_names]
    return _measure_window(point, good, contents, now)


def _measure_window(
    point: restorable.LatestChoice, good: Sequence[Sidecar], contents: Catalogue, now: datetime
) -> RecoveryWindow:
    base = point.base
    window = RecoveryWindow(source=base.sidecar.name, snapshot=base.sidecar, log_fault=point.fault)
    if point.fault:
        end, has_later_format = _find_intact_end(base)
        window = replace(window, has_later_format=has_later_format)
    elif point.at:
        end = datetime.fromtimestamp(point.at, UTC)
    else:
        obstacle = f"{base.sidecar.name} was taken from a member that had no leader, so its data may be of any age"
        return replace(window, obstacle=obstacle)
    if end > now + CLOCK_TOLERANCE:
        window = replace(
            window,
            doubts=[f"the log is dated {utc(end)}, which is in the future, so the date shown is that of its snapshot"],
        )
        end = base.sidecar.taken_at
    window = replace(window, doubts=[*window.doubts, *_doubt_base(base)])
    # A log that was given up can still be restored by asking for a moment, so it is shown whole.
    has_given_up = any(warning.id == GIVEN_UP for warning in base.warnings)
    logs = list(_measure_other_logs(base, good, contents, now if has_given_up else end))
    if base.segments:
        logs.append(Period(base.sidecar.taken_at, end))
    start = min(end, *(sidecar.taken_at for sidecar in good))
    window = replace(window, period=Period(start, end), logged=_begin_after_bases(_join(logs)))
    if point.fault:
        return window
    changed_after, first_seen = _date_last_write(point, good, contents)
    return replace(window, unchanged_since=first_seen, changed_after=changed_after) if first_seen < end else window


def _doubt_base(base: BaseSnapshot) -> Iterator[str]:
    sidecar = base.sidecar
    if sidecar.leaderless and not base.segments:
        yield (
            f"{sidecar.name} was taken from a member that had no leader, so the date shown is that of an earlier "
            "snapshot"
        )
    is_pushed = not sidecar.cluster_id
    if is_pushed and sidecar.kinds and not sidecar.kinds.get("leases"):
        yield (
            f"{sidecar.name} contains no Leases, so its date is the modification time of the file that was pushed. "
            "Copying a file resets that time, so the data may be older"
        )
    if profile_of(sidecar).stage is SetupStage.EMPTY:  # a store's first snapshot is never suspect
        yield f"{sidecar.name} is a snapshot of an empty cluster"


def _find_intact_end(base: BaseSnapshot) -> tuple[datetime, bool]:
    """Return the time up to which a faulty log can be restored, and whether a later release has written the rest."""
    intact, fault = base.cut_at_fault()
    return _time_of(intact.end) if intact.end else base.sidecar.taken_at, isinstance(fault, segment.LaterSegment)


def _measure_other_logs(
    chosen: BaseSnapshot, good: Sequence[Sidecar], contents: Catalogue, latest: datetime
) -> Iterator[Period]:
    """Yield what the other logs have, up to their first missing segment. Of each, one segment is read."""
    for sidecar in good:
        if (sidecar.name == chosen.sidecar.name and not chosen.cut) or sidecar.taken_at > latest:
            continue
        stored = contents.segments(sidecar.name)
        unbroken = [name for number, name in enumerate(stored) if name == segment_name(sidecar.name, number)]
        if end := _read_newest_header(chosen.store, unbroken):
            yield Period(sidecar.taken_at, min(_time_of(end), latest))


def _read_newest_header(store: Store, segments: Sequence[str]) -> segment.Header | None:
    """Return None if this program cannot get it, so that such a log shows as a gap."""
    try:
        return segment.newest_header(store, segments)
    except segment.LaterSegment:
        return None
    except StoreTrouble as error:
        if not error.concerns_one_file:
            raise
        return None


def _join(periods: Sequence[Period]) -> list[Period]:
    joined: list[Period] = []
    for period in sorted(periods, key=lambda period: period.start):
        if joined and period.start <= joined[-1].end:
            joined[-1] = Period(joined[-1].start, max(joined[-1].end, period.end))
        elif period.start < period.end:
            joined.append(period)
    return joined


def _begin_after_bases(periods: Sequence[Period]) -> list[Period]:
    """Return the periods, each starting a moment after the date of its first base.

    ``until=`` with a base's own date needs an older log, which a period's first base does not have.
    """
    return [Period(period.start + FIRST_MOMENT_DELAY, period.end) for period in periods]


def _date_last_write(
    point: restorable.LatestChoice, good: Sequence[Sidecar], contents: Catalogue
) -> tuple[datetime | None, datetime]:
    """Return the earliest time that the last write can have, if any is known, and when the store first had it."""
    base = point.base
    if point.revision > base.sidecar.revision:
        arrival = _find_arrival_in_log(base, point.revision) or base.sidecar.taken_at
        return arrival, arrival
    changed_after, first_seen = _date_by_snapshots(base.sidecar, good)
    if not base.segments and _are_copies_of_one_save([sidecar for sidecar in good if sidecar.taken_at >= first_seen]):
        changed_after = first_seen
    earlier_bases = [
        sidecar
        for sidecar in good
        if sidecar.name in contents.logs and sidecar.taken_at < first_seen and base.sidecar.overtakes(sidecar)
    ]
    if not earlier_bases:
        return changed_after, first_seen
    previous = max(earlier_bases, key=lambda sidecar: sidecar.sort_key)
    log = BaseSnapshot(base.store, previous, contents.segments(previous.name))
    logged_at = _find_arrival_in_log(log, point.revision)
    return (logged_at, logged_at) if logged_at and logged_at < first_seen else (changed_after, first_seen)


def _date_by_snapshots(chosen: Sidecar, newest_first: Sequence[Sidecar]) -> tuple[datetime | None, datetime]:
    """Return the earliest time that the last write can have, or None, and the time when the store first had that write.

    Unlike :func:`_date_last_write`, this uses no logs. The search ends at the first other revision, because after a
    restore an old revision may come again by chance.
    """
    first_seen = chosen.taken_at
    for sidecar in newest_first:
        if sidecar.sort_key >= chosen.sort_key:
            continue
        if not sidecar.has_same_revision(chosen):
            return sidecar.taken_at if sidecar.revision < chosen.revision else None, first_seen
        first_seen = sidecar.taken_at
    return None, first_seen


def _are_copies_of_one_save(sidecars: Sequence[Sidecar]) -> bool:
    """True if these are one saved snapshot and pushed copies of it.

    A pushed copy is not a second look at the cluster, so it does not show that the cluster is frozen.
    """
    saved = [sidecar for sidecar in sidecars if sidecar.cluster_id]
    return len(saved) == 1 < len(sidecars) and all(sidecar.sha256 == saved[0].sha256 for sidecar in sidecars)


def _find_arrival_in_log(log: BaseSnapshot, revision: int) -> datetime | None:
    """Return when a log reached the revision with which it ends; None if it ends with another."""

    @functools.cache
    def read_header(number: int) -> segment.Header | None:
        return _read_newest_header(log.store, [log.segments[number]])

    def has_revision(number: int) -> bool:
        header = read_header(number)
        return header is not None and header.revision == revision

    first = len(log.segments) - 1
    if not has_revision(first):
        return None
    if first and has_revision(first - 1):  # only the log of a frozen cluster needs a search
        first = bisect.bisect_left(range(first - 1), True, key=has_revision)
    header = read_header(first)
    return _time_of(header) if header else None


def _time_of(header: segment.Header) -> datetime:
    return datetime.fromtimestamp(header.at, UTC)

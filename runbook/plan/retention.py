"""The one retention policy, for ``save``, ``follow`` and ``prune``: pure data in, pure data out.

The invariant: what the plan promises, and the store could restore before pruning, it can restore afterwards.

1. The newest ``last`` snapshots stay, and the newest one of each of the newest ``hourly`` hours that have any; likewise
   by day, ISO week and month, all in UTC. Bases take no place in ``last``, and suspect snapshots none in any tier. They
   stay for as long as they would if they did.
2. A log stays whole, with its base, until its end is older than ``follow.keep``.
3. The newest data stays, however old: the newest verified snapshot, a log that goes beyond it, and the newest bundle.
   A restore may pass over that data, because it is unsigned or was given up. So this rule holds again among the
   snapshots that each of the restore's filters admits.
4. What cannot be judged stays: a snapshot with a problem, or with an unknown or future time.
5. Under a hold, everything stays.

How full the store is plays no part.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, fields
from datetime import UTC, datetime, timedelta
from itertools import islice

ACTIVE_LOG_PERIOD = timedelta(days=1)
"""The newest log stays at least so long after its end: a follower may continue it."""


@dataclass(frozen=True)
class RetentionCounts:
    """How many snapshots each tier keeps. A tier of 0 keeps none."""

    last: int = 0
    hourly: int = 0
    daily: int = 0
    weekly: int = 0
    monthly: int = 0

    def __post_init__(self) -> None:
        """Raise ValueError for a negative number, or if every tier is 0."""
        numbers = {tier.name: getattr(self, tier.name) for tier in fields(self)}
        negative_tiers = [name for name, number in numbers.items() if number < 0]
        if negative_tiers:
            raise ValueError(f"{', '.join(negative_tiers)}: the number of snapshots cannot be negative")
        if not any(numbers.values()):
            raise ValueError("every tier is 0: only the newest verified snapshot would be kept")


@dataclass(frozen=True)
class DatedSnapshot:
    """A snapshot as described by its sidecar. ``taken_at`` has a time zone; None if the time is unknown."""

    name: str
    taken_at: datetime | None
    verified: bool = False
    suspect: bool = False
    revision: int = 0
    problem: str = ""
    """Why a person must decide about it."""
    is_base: bool = False
    log_end: datetime | None = None
    """When its log last grew; None if it has none."""
    has_bundle: bool = False
    has_complete_bundle: bool = False
    history: str = ""
    """Revisions can be compared if this is the same, and not empty."""


Filters = Mapping[str, Callable[[DatedSnapshot], bool]]
"""The tests by which a restore chooses, by words such as "that the plan trusts". Few snapshots are put to them."""


@dataclass(frozen=True)
class RetentionDecision:
    """A snapshot without ``keep_reasons`` goes. ``kept_logs`` names the bases whose logs stay."""

    keep_reasons: Mapping[str, Sequence[str]]
    kept_logs: frozenset[str]


def decide_retention(
    snapshots: Sequence[DatedSnapshot],
    keep: RetentionCounts,
    log_keep: timedelta,
    now: datetime,
    *,
    held: bool = False,
    filters: Filters = frozendict(),
) -> RetentionDecision:
    """Apply the policy to all snapshots of one cluster."""
    keep_reasons = {snapshot.name: [snapshot.problem] for snapshot in snapshots if snapshot.problem}
    keep_reasons |= find_keep_reasons([snapshot for snapshot in snapshots if not snapshot.problem], keep, now)
    newest_first = [snapshot for _, snapshot in _sort_newest_first(snapshots, now)]
    sound_snapshots = [
        snapshot for snapshot in newest_first if snapshot.verified and not (snapshot.problem or snapshot.suspect)
    ]

    kept_logs = _find_newest_logs(newest_first, sound_snapshots, now)
    for admits in filters.values():
        bases = (snapshot for snapshot in sound_snapshots if snapshot.log_end)
        admitted = [*islice(filter(admits, sound_snapshots), 1), *islice(filter(admits, bases), 1)]
        kept_logs |= _find_newest_logs(admitted, admitted, now)
    for snapshot in snapshots:
        if snapshot.log_end and (held or now - snapshot.log_end <= log_keep):
            kept_logs.add(snapshot.name)
    for name in kept_logs:
        keep_reasons[name].append("base of the shipped log")

    for reason, candidates in _find_irreplaceable(sound_snapshots, filters):
        if (best := next(candidates, None)) and not keep_reasons[best.name]:
            keep_reasons[best.name].append(reason)
    if held:
        keep_reasons = {name: snapshot_reasons or ["hold"] for name, snapshot_reasons in keep_reasons.items()}
    return RetentionDecision(keep_reasons, frozenset(kept_logs))


def _find_newest_logs(
    newest_first: Sequence[DatedSnapshot], sound_snapshots: Sequence[DatedSnapshot], now: datetime
) -> set[str]:
    """Return the names of the base snapshots whose logs are still written, or have the newest data.

    After the loss of a cluster, its log stays the newest data for however long the outage lasts.
    """
    last_snapshot_time = sound_snapshots[0].taken_at if sound_snapshots else None
    sound_names = {snapshot.name for snapshot in sound_snapshots}
    names = set()
    for base in newest_first:
        if not base.log_end:
            continue
        if now - base.log_end < ACTIVE_LOG_PERIOD or not last_snapshot_time or last_snapshot_time <= base.log_end:
            names.add(base.name)
        if base.name in sound_names:  # the log of a damaged base replaces no older one
            break
    return names


def _find_irreplaceable(
    sound_snapshots: Sequence[DatedSnapshot], filters: Filters
) -> Iterator[tuple[str, Iterator[DatedSnapshot]]]:
    """Yield each reason with its candidates, the best first. A clock that was behind makes new data look old."""
    comparable = [
        snapshot for snapshot in sound_snapshots if snapshot.history and snapshot.history == sound_snapshots[0].history
    ]
    with_bundle = [snapshot for snapshot in sound_snapshots if snapshot.has_bundle]
    with_complete_bundle = [snapshot for snapshot in sound_snapshots if snapshot.has_complete_bundle]
    yield "has the highest revision", iter(sorted(comparable, key=lambda snapshot: -snapshot.revision))
    yield "has the newest bundle", iter(with_bundle)
    yield "has the newest complete bundle", iter(with_complete_bundle)
    for reason, admits in filters.items():
        yield f"newest {reason}", filter(admits, sound_snapshots)
        yield f"has the newest complete bundle {reason}", filter(admits, with_complete_bundle)


_TIERS: Mapping[str, Callable[[datetime], object]] = {
    "hourly": lambda moment: (moment.date(), moment.hour),
    "daily": lambda moment: moment.date(),
    "weekly": lambda moment: (moment.isocalendar().year, moment.isocalendar().week),
    "monthly": lambda moment: (moment.year, moment.month),
}


def find_keep_reasons(snapshots: Sequence[DatedSnapshot], keep: RetentionCounts, now: datetime) -> dict[str, list[str]]:
    """Return the reasons that ``keep`` alone gives for each snapshot, by name, in the given order."""
    among_all = _apply_tiers(snapshots, keep, now)
    among_unsuspected = _apply_tiers([snapshot for snapshot in snapshots if not snapshot.suspect], keep, now)
    keep_reasons = {}
    for name, reasons in among_all.items():
        if name in among_unsuspected:
            keep_reasons[name] = among_unsuspected[name]
        else:
            keep_reasons[name] = ["suspect", *reasons] if reasons else []
    return keep_reasons


def _sort_newest_first(snapshots: Sequence[DatedSnapshot], now: datetime) -> list[tuple[datetime, DatedSnapshot]]:
    """Return the snapshots of a known age with their times in UTC, the newest first."""
    dated = [
        (snapshot.taken_at.astimezone(UTC), snapshot)
        for snapshot in snapshots
        if snapshot.taken_at is not None and snapshot.taken_at <= now
    ]
    return sorted(dated, key=lambda pair: (pair[0], pair[1].revision, pair[1].name), reverse=True)


def _apply_tiers(snapshots: Sequence[DatedSnapshot], keep: RetentionCounts, now: datetime) -> dict[str, list[str]]:
    keep_reasons: dict[str, list[str]] = {snapshot.name: [] for snapshot in snapshots}
    dated = _sort_newest_first(snapshots, now)
    newest_first = [snapshot for _, snapshot in dated]
    for snapshot in snapshots:
        if snapshot.taken_at is None:
            keep_reasons[snapshot.name].append("unknown date")
        elif snapshot.taken_at > now:
            keep_reasons[snapshot.name].append("date in the future")
    verified = (snapshot for snapshot in newest_first if snapshot.verified)
    _keep_first(keep_reasons, verified, 1, "newest verified snapshot")
    not_bases = (snapshot for snapshot in newest_first if not snapshot.is_base)
    _keep_first(keep_reasons, not_bases, keep.last, "last")
    recent_bases = (snapshot for snapshot in newest_first[: keep.last] if snapshot.is_base)
    _keep_first(keep_reasons, recent_bases, keep.last, "last")
    for tier, bucket in _TIERS.items():
        _keep_one_per_bucket(keep_reasons, dated, getattr(keep, tier), bucket, tier)
    return keep_reasons


def _keep_first(
    keep_reasons: dict[str, list[str]], newest_first: Iterable[DatedSnapshot], count: int, reason: str
) -> None:
    for _, snapshot in zip(range(count), newest_first, strict=False):
        keep_reasons[snapshot.name].append(reason)


def _keep_one_per_bucket(
    keep_reasons: dict[str, list[str]],
    newest_first: Iterable[tuple[datetime, DatedSnapshot]],
    count: int,
    bucket_of: Callable[[datetime], object],
    tier: str,
) -> None:
    """Keep the newest snapshot of each of the newest buckets that have any."""
    filled_buckets: set[object] = set()
    for taken_at, snapshot in newest_first:
        current_bucket = bucket_of(taken_at)
        if current_bucket in filled_buckets:
            continue
        if len(filled_buckets) == count:
            return
        filled_buckets.add(current_bucket)
        keep_reasons[snapshot.name].append(tier)

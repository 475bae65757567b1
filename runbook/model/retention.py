"""The one retention policy, for ``save``, ``follow`` and ``prune``: pure data in, pure data out.

The invariant: what the plan promises, and the store could restore before pruning, it can restore afterwards.

1. The newest ``last`` snapshots stay, and the newest one of each of the newest ``hourly`` hours that have any; likewise
   by day, ISO week and month, all in UTC. Bases take no place in ``last``, and suspect snapshots none in any tier. They
   stay for as long as they would if they did.
2. A log stays whole, with its base, until its end is older than ``follow.keep``.
3. The newest data stays, however old: the newest verified snapshot, a log that goes beyond it, and the newest bundle.
4. What cannot be judged stays: a snapshot with a problem, or with an unknown or future time.
5. Under a hold, everything stays.

How full the store is plays no part.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, fields
from datetime import UTC, datetime, timedelta

ACTIVE = timedelta(days=1)
"""The newest log stays at least so long after its end: a follower may continue it."""


@dataclass(frozen=True)
class Keep:
    """How many snapshots each tier keeps. A tier of 0 keeps none."""

    last: int = 0
    hourly: int = 0
    daily: int = 0
    weekly: int = 0
    monthly: int = 0

    def __post_init__(self) -> None:
        """Raise ValueError for a negative number, or if every tier is 0."""
        numbers = {f.name: getattr(self, f.name) for f in fields(self)}
        wrong = [name for name, number in numbers.items() if number < 0]
        if wrong:
            raise ValueError(f"{', '.join(wrong)}: the number of snapshots cannot be negative")
        if not any(numbers.values()):
            raise ValueError("every tier is 0: only the newest verified snapshot would be kept")


@dataclass(frozen=True)
class Taken:
    """A snapshot as described by its sidecar. ``at`` has a time zone; None if the time is unknown."""

    name: str
    at: datetime | None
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


@dataclass(frozen=True)
class Decision:
    """``why`` has the reasons to keep each snapshot; without one it goes. ``logs`` names the bases whose logs stay."""

    why: Mapping[str, Sequence[str]]
    logs: frozenset[str]


def decide(taken: Sequence[Taken], keep: Keep, log_keep: timedelta, now: datetime, *, held: bool = False) -> Decision:
    """Apply the policy to all snapshots of one cluster."""
    why = {snapshot.name: [snapshot.problem] for snapshot in taken if snapshot.problem}
    why |= reasons([snapshot for snapshot in taken if not snapshot.problem], keep, now)
    newest_first = [snapshot for _, snapshot in _dated(taken, now)]
    good = [snapshot for snapshot in newest_first if snapshot.verified and not (snapshot.problem or snapshot.suspect)]

    logs = _newest_logs(newest_first, good, now)
    for snapshot in taken:
        if snapshot.log_end and (held or now - snapshot.log_end <= log_keep):
            logs.add(snapshot.name)
    for name in logs:
        why[name].append("base of the shipped log")

    for reason, candidates in _irreplaceable(good).items():
        if candidates and not why[candidates[0].name]:
            why[candidates[0].name].append(reason)
    if held:
        why = {name: kept_for or ["hold"] for name, kept_for in why.items()}
    return Decision(why, frozenset(logs))


def _newest_logs(newest_first: Sequence[Taken], good: Sequence[Taken], now: datetime) -> set[str]:
    """After the loss of a cluster, its log stays the newest data for however long the outage lasts."""
    last_snapshot = good[0].at if good else None
    names = set()
    for base in newest_first:
        if not base.log_end:
            continue
        if now - base.log_end < ACTIVE or not last_snapshot or last_snapshot <= base.log_end:
            names.add(base.name)
        if base in good:  # the log of a damaged base replaces no older one
            break
    return names


def _irreplaceable(good: Sequence[Taken]) -> dict[str, list[Taken]]:
    """Return the candidates for each reason, the best first. A clock that was behind makes new data look old."""
    comparable = [snapshot for snapshot in good if snapshot.history and snapshot.history == good[0].history]
    return {
        "has the highest revision": sorted(comparable, key=lambda snapshot: -snapshot.revision),
        "has the newest bundle": [snapshot for snapshot in good if snapshot.has_bundle],
        "has the newest complete bundle": [snapshot for snapshot in good if snapshot.has_complete_bundle],
    }


_TIERS: Mapping[str, Callable[[datetime], object]] = {
    "hourly": lambda at: (at.date(), at.hour),
    "daily": lambda at: at.date(),
    "weekly": lambda at: tuple(at.isocalendar())[:2],
    "monthly": lambda at: (at.year, at.month),
}


def reasons(taken: Sequence[Taken], keep: Keep, now: datetime) -> dict[str, list[str]]:
    """Return the reasons that ``keep`` alone gives for each snapshot, by name, in the given order."""
    among_all = _reasons(taken, keep, now)
    among_good = _reasons([t for t in taken if not t.suspect], keep, now)
    return {t.name: among_good.get(t.name, ["suspect", *among_all[t.name]] if among_all[t.name] else []) for t in taken}


def _dated(taken: Sequence[Taken], now: datetime) -> list[tuple[datetime, Taken]]:
    """Return the snapshots of a known age with their times in UTC, the newest first."""
    dated = [(t.at.astimezone(UTC), t) for t in taken if t.at is not None and t.at <= now]
    return sorted(dated, key=lambda pair: (pair[0], pair[1].revision, pair[1].name), reverse=True)


def _reasons(taken: Sequence[Taken], keep: Keep, now: datetime) -> dict[str, list[str]]:
    why: dict[str, list[str]] = {t.name: [] for t in taken}
    dated = _dated(taken, now)
    newest = [t for _, t in dated]
    for t in taken:
        if t.at is None:
            why[t.name].append("unknown date")
        elif t.at > now:
            why[t.name].append("date in the future")
    _first(why, (t for t in newest if t.verified), 1, "newest verified snapshot")
    _first(why, (t for t in newest if not t.is_base), keep.last, "last")
    _first(why, (t for t in newest[: keep.last] if t.is_base), keep.last, "last")
    for tier, bucket in _TIERS.items():
        _by_bucket(why, dated, getattr(keep, tier), bucket, tier)
    return why


def _first(why: dict[str, list[str]], newest: Iterable[Taken], count: int, reason: str) -> None:
    for _, t in zip(range(count), newest, strict=False):
        why[t.name].append(reason)


def _by_bucket(
    why: dict[str, list[str]],
    newest: Iterable[tuple[datetime, Taken]],
    count: int,
    bucket: Callable[[datetime], object],
    tier: str,
) -> None:
    """Keep the newest snapshot of each of the newest buckets that have any."""
    seen: set[object] = set()
    for at, t in newest:
        this = bucket(at)
        if this in seen:
            continue
        if len(seen) == count:
            return
        seen.add(this)
        why[t.name].append(tier)

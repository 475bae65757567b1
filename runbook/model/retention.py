"""Decide which snapshots to keep and which to delete: pure data in, pure data out.

The newest ``last`` snapshots are kept, and the newest one of each of the newest ``hourly`` hours that have any;
likewise by day, ISO week and month, all in UTC. The newest verified snapshot is always kept, because a restore starts
from one. Snapshots with an unknown or future time are kept too: a clock was wrong, so their age is unknown.

Suspect snapshots take no place from the others. They stay for as long as they would if they were not suspect.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, fields
from datetime import UTC, datetime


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


_TIERS: Mapping[str, Callable[[datetime], object]] = {
    "hourly": lambda at: (at.date(), at.hour),
    "daily": lambda at: at.date(),
    "weekly": lambda at: tuple(at.isocalendar())[:2],
    "monthly": lambda at: (at.year, at.month),
}


def reasons(taken: Sequence[Taken], keep: Keep, now: datetime) -> dict[str, list[str]]:
    """Return the reasons to keep each snapshot, by name, in the given order. Without a reason it may be deleted."""
    among_all = _reasons(taken, keep, now)
    among_good = _reasons([t for t in taken if not t.suspect], keep, now)
    return {t.name: among_good.get(t.name, ["suspect", *among_all[t.name]] if among_all[t.name] else []) for t in taken}


def _reasons(taken: Sequence[Taken], keep: Keep, now: datetime) -> dict[str, list[str]]:
    why: dict[str, list[str]] = {t.name: [] for t in taken}
    dated = [(t.at.astimezone(UTC), t) for t in taken if t.at is not None and t.at <= now]
    dated.sort(key=lambda pair: (pair[0], pair[1].revision, pair[1].name), reverse=True)
    newest = [t for _, t in dated]
    for t in taken:
        if t.at is None:
            why[t.name].append("unknown date")
        elif t.at > now:
            why[t.name].append("date in the future")
    _first(why, (t for t in newest if t.verified), 1, "newest verified snapshot")
    _first(why, newest, keep.last, "last")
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

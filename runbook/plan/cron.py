"""Cron schedules of five fields (minute, hour, day, month, weekday), read exactly as the CronJob controller does.

The reference is github.com/robfig/cron/v3, which the controller uses. Sunday is 0 and never 7, and a range cannot wrap
around the end of the week. If both day and weekday are given, matching either is enough. All times are UTC.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import date
from functools import lru_cache
from itertools import pairwise
from typing import NamedTuple

from runbook.base.text import plural

_MONTHS = ("jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec")
WEEKDAYS = ("sun", "mon", "tue", "wed", "thu", "fri", "sat")
_MACROS: Mapping[str, str] = {
    "@yearly": "0 0 1 1 *",
    "@annually": "0 0 1 1 *",
    "@monthly": "0 0 1 * *",
    "@weekly": "0 0 * * 0",
    "@daily": "0 0 * * *",
    "@midnight": "0 0 * * *",
    "@hourly": "0 * * * *",
}
_CALENDAR_CYCLE_YEARS = 400
"""Years after which the calendar repeats, including weekdays and leap years."""
_MINUTES_PER_DAY = 24 * 60


@dataclass(frozen=True)
class _Field:
    """One field: its name, its bounds, and names for its numbers, starting with ``low``."""

    name: str
    low: int
    high: int
    words: tuple[str, ...] = ()


_FIELDS = (
    _Field("minute", 0, 59),
    _Field("hour", 0, 23),
    _Field("day of the month", 1, 31),
    _Field("month", 1, 12, _MONTHS),
    _Field("day of the week", 0, 6, WEEKDAYS),
)
_ITEM = re.compile(r"(?P<first>[*?]|[0-9a-z]+)(-(?P<last>[0-9a-z]+))?(/(?P<step>[0-9]+))?")


class _FieldValues(NamedTuple):
    numbers: tuple[int, ...]
    has_wildcard: bool
    """The field contains a ``*``; ``*/2`` does not count."""


class _GapRange(NamedTuple):
    shortest_minutes: int
    longest_minutes: int


@dataclass(frozen=True)
class Cron:
    """The matching numbers of each field, sorted. ``any_day`` and ``any_weekday``: that field contains a ``*``."""

    minutes: tuple[int, ...]
    hours: tuple[int, ...]
    days: tuple[int, ...]
    months: tuple[int, ...]
    weekdays: tuple[int, ...]
    any_day: bool
    any_weekday: bool

    @property
    def matches_day_or_weekday(self) -> bool:
        """True if a matching day *or* weekday is enough. Otherwise both must match, and one of them always does."""
        return not (self.any_day or self.any_weekday)

    @property
    def firing_minutes(self) -> list[int]:
        """The firing times on a matching day, in minutes from midnight."""
        return [hour * 60 + minute for hour in self.hours for minute in self.minutes]

    @property
    def is_daily(self) -> bool:
        """True if it fires every day."""
        either_is_full = len(self.days) == 31 or len(self.weekdays) == 7
        both_are_full = len(self.days) == 31 and len(self.weekdays) == 7
        return len(self.months) == 12 and (either_is_full if self.matches_day_or_weekday else both_are_full)

    def firing_days(self, first_year: int, last_year: int) -> Iterator[int]:
        """Yield the days on which it fires, as ordinals of ``date``, for the years ``first_year`` to ``last_year``."""
        for year in range(first_year, last_year + 1):
            for month in self.months:
                month_start = date(year, month, 1).toordinal()
                next_month_start = date(year + month // 12, month % 12 + 1, 1).toordinal()
                for ordinal in range(month_start, next_month_start):
                    day_matches = ordinal - month_start + 1 in self.days
                    weekday_matches = ordinal % 7 in self.weekdays
                    if self.matches_day_or_weekday:
                        fires = day_matches or weekday_matches
                    else:
                        fires = day_matches and weekday_matches
                    if fires:
                        yield ordinal


def parse_cron(text: str) -> Cron:
    """Parse a schedule. Raises ValueError with a message that continues a sentence after the value."""
    if not text.isascii() or not text.isprintable():
        raise ValueError("contains an invalid character")
    normalized = text.strip().lower()
    if normalized.startswith("@"):
        expansion = _MACROS.get(normalized)
        raise ValueError(f"is a macro; write {expansion}" if expansion else "starts with @; write five fields")
    if "=" in normalized:
        raise ValueError("contains a time zone; remove it: all times are UTC")
    words = normalized.split()
    if len(words) != len(_FIELDS):
        raise ValueError(f"has {plural(len(words), 'field')} instead of 5: minute hour day month weekday")
    minutes, hours, days, months, weekdays = map(_parse_field, words, _FIELDS, strict=True)
    schedule = Cron(
        minutes=minutes.numbers,
        hours=hours.numbers,
        days=days.numbers,
        months=months.numbers,
        weekdays=weekdays.numbers,
        any_day=days.has_wildcard,
        any_weekday=weekdays.has_wildcard,
    )
    if next(schedule.firing_days(2000, 2000), None) is None:  # a leap year: no other has more days
        raise ValueError("never runs: none of these months has that day")
    return schedule


def check_cron(text: str) -> str | None:
    """Return the fault in a CronJob's schedule, or None if it is valid."""
    try:
        parse_cron(text)
    except ValueError as error:
        return str(error)
    return None


def longest_gap(text: str) -> float:
    """Return the longest time between two consecutive firings, in seconds. In UTC no hour is skipped.

    Raises ValueError as :func:`parse_cron` does.
    """
    return _gap_range(parse_cron(text)).longest_minutes * 60.0


def shortest_gap(text: str) -> float:
    """Return the shortest time between two firings, in seconds. Raises ValueError as :func:`parse_cron` does."""
    return _gap_range(parse_cron(text)).shortest_minutes * 60.0


def _parse_field(word: str, field: _Field) -> _FieldValues:
    numbers: set[int] = set()
    has_wildcard = False
    for item in word.split(","):
        match = _ITEM.fullmatch(item)
        if match is None or (match["first"] in "*?" and match["last"] is not None):
            raise ValueError(f"has the {field.name} {item!r}; allowed: *, N or N-N, each also with /N")
        step = int(match["step"] or 1)
        if step == 0:
            raise ValueError(f"has the {field.name} {item!r} with a step of 0")
        if match["first"] in "*?":
            low = field.low
            high = field.high
            has_wildcard |= step == 1
        else:
            low = _parse_number(match["first"], field)
            if match["last"]:
                high = _parse_number(match["last"], field)
            elif match["step"]:
                high = field.high
            else:
                high = low
        if low > high:
            raise ValueError(f"has the {field.name} {item!r} that starts after its end")
        numbers.update(range(low, high + 1, step))
    return _FieldValues(tuple(sorted(numbers)), has_wildcard)


def _parse_number(text: str, field: _Field) -> int:
    if text in field.words:
        return field.words.index(text) + field.low
    if not text.isdigit():
        names_hint = f", {field.words[0]} to {field.words[-1]}" if field.words else ""
        raise ValueError(f"has the {field.name} {text!r}; allowed: {field.low} to {field.high}{names_hint}")
    number = int(text[:9])
    if not field.low <= number <= field.high:
        sunday_hint = "; Sunday is 0" if field.words == WEEKDAYS and number == 7 else ""
        raise ValueError(f"has the {field.name} {number}; allowed: {field.low} to {field.high}{sunday_hint}")
    return number


@lru_cache(maxsize=64)
def _gap_range(schedule: Cron) -> _GapRange:
    """Return the shortest and the longest time between two firings, in minutes, over a whole cycle of the calendar."""
    times = schedule.firing_minutes
    gaps_within_day = [later - earlier for earlier, later in pairwise(times)]
    over_night = times[0] - times[-1]
    if schedule.is_daily:
        gaps_between_days: Sequence[int] = (_MINUTES_PER_DAY,)
    else:
        days = list(schedule.firing_days(2000, 2000 + _CALENDAR_CYCLE_YEARS))
        gaps_between_days = [(later - earlier) * _MINUTES_PER_DAY for earlier, later in pairwise(days)]
    gaps = [*gaps_within_day, min(gaps_between_days) + over_night, max(gaps_between_days) + over_night]
    return _GapRange(min(gaps), max(gaps))

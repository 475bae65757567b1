"""Tell whether a CronJob is idle: its schedule names no time since its last run, so a restore cannot repeat a run.

Kubernetes parses a schedule with ``ParseStandard`` of robfig/cron. Its ``mostRecentScheduleTime`` counts from
``lastScheduleTime``, or else from the CronJob's creation.
"""

import itertools
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import date, datetime, timedelta
from zoneinfo import ZoneInfo

from runbook.snapshots.etcd_files.objects.cleaning import field_at
from runbook.snapshots.etcd_files.objects.decoding import Json

_UNTIL_THE_OUTAGE = timedelta(minutes=30)
"""The old cluster may still start a run after the question was asked."""
_DESCRIPTORS = {
    "@yearly": "0 0 1 1 *",
    "@annually": "0 0 1 1 *",
    "@monthly": "0 0 1 * *",
    "@weekly": "0 0 * * 0",
    "@daily": "0 0 * * *",
    "@midnight": "0 0 * * *",
    "@hourly": "0 * * * *",
}
_MONTHS = ("jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec")
_WEEKDAYS = ("sun", "mon", "tue", "wed", "thu", "fri", "sat")
_NUMBERS_BY_NAME = {name: number for number, name in (*enumerate(_MONTHS, 1), *enumerate(_WEEKDAYS))}
_ANY = ("*", "?")


def is_idle(cron_job: Json, now: datetime) -> bool:
    """Return True if the CronJob is not due. Return False also if its schedule is not understood.

    Without ``timeZone``, the controller's own zone counts. That is UTC in kubeadm's static pod, and the time of the
    last run must confirm it.
    """
    last_run = field_at(cron_job, ("status", "lastScheduleTime"))
    try:
        schedule = _Schedule.parse(str(field_at(cron_job, ("spec", "schedule"))))
        zone = ZoneInfo(str(field_at(cron_job, ("spec", "timeZone")) or "UTC"))
        since = datetime.fromisoformat(str(last_run or field_at(cron_job, ("metadata", "creationTimestamp"))))
        since = since.astimezone(zone)
    except ValueError, LookupError, OSError, OverflowError:
        return False
    until = (now + _UNTIL_THE_OUTAGE).astimezone(zone)
    if last_run and since not in schedule.list_times(since.date(), since.date(), zone):
        return False
    return not any(since < time <= until for time in schedule.list_times(since.date(), until.date(), zone))


@dataclass(frozen=True)
class _Schedule:
    minutes: set[int]
    hours: set[int]
    days: set[int]
    months: set[int]
    weekdays: set[int]
    needs_both_days: bool
    """If both the day of the month and the weekday are restricted, either one is enough."""

    @classmethod
    def parse(cls, text: str) -> _Schedule:
        """Raises ValueError."""
        minute, hour, day, month, weekday = _DESCRIPTORS.get(text, text).lower().split()
        return cls(
            minutes=_parse_field(minute, 0, 59),
            hours=_parse_field(hour, 0, 23),
            days=_parse_field(day, 1, 31),
            months=_parse_field(month, 1, 12),
            weekdays=_parse_field(weekday, 0, 6),
            needs_both_days=day in _ANY or weekday in _ANY,
        )

    def list_times(self, first: date, last: date, zone: ZoneInfo) -> Iterator[datetime]:
        for day in map(date.fromordinal, range(first.toordinal(), last.toordinal() + 1)):
            matches = (day.day in self.days, day.isoweekday() % 7 in self.weekdays)
            if day.month in self.months and (all(matches) if self.needs_both_days else any(matches)):
                for hour, minute in itertools.product(self.hours, self.minutes):
                    yield datetime(day.year, day.month, day.day, hour, minute, tzinfo=zone)


def _parse_field(text: str, lowest: int, highest: int) -> set[int]:
    """Return the values of a field such as ``1,10-20/5``. Raises ValueError."""
    values: set[int] = set()
    for part in text.split(","):
        span, _, step = part.partition("/")
        first, _, last = span.partition("-")
        if first in _ANY:
            start, end = lowest, highest
        elif last:
            start, end = _parse_number(first), _parse_number(last)
        else:
            start = _parse_number(first)
            end = highest if step else start
        if not lowest <= start <= end <= highest or int(step or 1) < 1:
            raise ValueError(f"{part} is out of range")
        values.update(range(start, end + 1, int(step or 1)))
    return values


def _parse_number(word: str) -> int:
    return _NUMBERS_BY_NAME[word] if word in _NUMBERS_BY_NAME else int(word)

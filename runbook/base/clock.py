"""Clocks: one that tests can replace, and a time of day that ignores changes to the system clock."""

import time
from datetime import UTC, datetime, timedelta
from typing import Protocol


class Clock(Protocol):
    """A clock that tests can replace."""

    def monotonic(self) -> float:
        """Return seconds that never go back."""

    def sleep(self, seconds: float) -> None:
        """Wait."""


class RealClock:
    """The system's clock."""

    def monotonic(self) -> float:
        """Return seconds that never go back."""
        return time.monotonic()

    def sleep(self, seconds: float) -> None:
        """Wait."""
        time.sleep(seconds)


def uptime() -> float:
    """Return the seconds since boot, which ignore clock changes and keep counting while a laptop sleeps."""
    return time.clock_gettime(getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC))


class SteadyTime:
    """The time of day at creation, advanced by uptime.

    Durations computed from these times stay correct even if a time server sets this machine's clock during an outage.
    """

    def __init__(self, began: datetime | None = None) -> None:
        self._began = began or datetime.now(UTC)
        self._uptime = uptime()

    def now(self) -> datetime:
        """Return the current time in UTC."""
        return self._began + timedelta(seconds=uptime() - self._uptime)


def seconds_between(start: datetime, end: datetime) -> float:
    """Return the seconds from ``start`` to ``end``; 0 if the clock was set back in between."""
    return max(0.0, (end - start).total_seconds())

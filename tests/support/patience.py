"""Time limits of tests, in the seconds of an ordinary machine that does nothing else.

The machines that run these tests differ by a factor of five, and other tests run beside. What must not take long is
compared with how long a fixed piece of work takes in the same moment.
"""

from __future__ import annotations

import functools
import time

WORK, ORDINARY = 300_000, 0.012
"""Counting so far takes an idle machine of 2024 so many seconds."""
PATIENT = ("--dial-timeout=30s", "--command-timeout=30s")
"""For an etcdctl that must succeed: its own 2 and 5 s are too short for an election on a busy machine."""


def scale_seconds(seconds: float) -> float:
    """What so many seconds are on this machine now; never fewer."""
    return seconds * _slowness(int(time.monotonic() / 5))


@functools.lru_cache(maxsize=1)
def _slowness(_: int) -> float:
    began, total = time.monotonic(), 0
    for number in range(WORK):
        total += number
    return max(1.0, (time.monotonic() - began) / ORDINARY)

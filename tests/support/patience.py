"""Time limits of tests, in the seconds of an ordinary machine that does nothing else.

The machines that run these tests differ by a factor of five, and other tests run beside. What must not take long is
compared with how long a fixed piece of work takes in the same moment.
"""

import functools
import time
from collections.abc import Callable

from runbook.lab.errors import LabError

WORK, ORDINARY = 300_000, 0.012
"""Counting so far takes an idle machine of 2024 so many seconds."""
PATIENT = ("--dial-timeout=30s", "--command-timeout=30s")
"""For an etcdctl that must succeed: its own 2 and 5 s are too short for an election on a busy machine."""


def scale_seconds(seconds: float) -> float:
    """What so many seconds are on this machine now; never fewer."""
    return seconds * _slowness(int(time.monotonic() / 5))


def eventually(what: str, holds: Callable[[], object], within: float = 90.0, every: float = 0.1) -> None:
    """Wait until it holds, for so many seconds of an ordinary machine; fail, saying what, where it does not.

    A command that fails on a host means "not yet": what is waited for may not answer before then.
    """
    within = scale_seconds(within)
    limit = time.monotonic() + within
    while True:
        failure = ""
        try:
            if holds():
                return
        except LabError as error:
            failure = f" ({error})"
        assert time.monotonic() < limit, f"after {within:g} s still not: {what}{failure}"
        time.sleep(every)


@functools.lru_cache(maxsize=1)
def _slowness(_: int) -> float:
    began, total = time.monotonic(), 0
    for number in range(WORK):
        total += number
    return max(1.0, (time.monotonic() - began) / ORDINARY)

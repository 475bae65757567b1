"""Who waits for a store that says nothing is told so, seldom, and only of what the store keeps waiting."""

from __future__ import annotations

import contextlib
import threading
from types import SimpleNamespace

import pytest

from runbook.base.background import Feed, await_result, read_ahead, run_in_thread
from runbook.stores import stall_warning
from runbook.stores.base import NotThere, StoreTrouble
from runbook.stores.stall_warning import Silence
from tests.support.golden import golden

URL = "s3://bucket/prod"


class Clock:
    """Seconds that pass only when they are told to."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.now = 1000.0
        monkeypatch.setattr(stall_warning, "time", SimpleNamespace(monotonic=lambda: self.now))

    def passes(self, still: Silence, seconds: int) -> None:
        for _ in range(seconds):
            self.now += 1
            still.report_if_long()


def failed(clock: Clock, still: Silence, nothing: str, most: float, seconds: int, error: StoreTrouble) -> None:
    """So long a wait, which then ends with that error."""
    with contextlib.suppress(StoreTrouble), still.waiting(nothing, most):
        clock.passes(still, seconds)
        raise error


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> Clock:
    return Clock(monkeypatch)


def test_a_word_after_fifteen_seconds_and_then_ever_more_seldom(clock: Clock) -> None:
    told: list[str] = []
    still = Silence(URL, told.append)
    with still.waiting("not confirmed any data", 240):
        clock.passes(still, 14)
        assert told == []
        clock.passes(still, 236)
    assert len(told) == 5
    golden(*told)


def test_progress_resets_the_silence_and_time_spent_elsewhere_is_not_counted(clock: Clock) -> None:
    told: list[str] = []
    still = Silence(URL, told.append)
    for _ in range(10):
        with still.waiting("not confirmed any data", 240):
            clock.passes(still, 14)
        clock.now += 100  # for the next piece, which a host is slow to give
    failed(clock, still, "not answered", 30, 14, NotThere("no such file", ""))  # which is an answer
    with still.waiting("not answered", 30):
        clock.passes(still, 14)
    assert told == []


def test_a_failure_that_is_tried_again_is_the_same_silence(clock: Clock) -> None:
    told: list[str] = []
    still = Silence(URL, told.append)
    silent = StoreTrouble("it does not answer", "")
    failed(clock, still, "sent nothing", 180, 14, silent)
    failed(clock, still, "not answered", 120, 2, silent)
    golden(*told)
    clock.now += 60  # much later, something else is asked
    with still.waiting("not answered", 120):
        clock.passes(still, 14)
    assert len(told) == 1


@pytest.mark.slow
def test_each_kind_of_wait_calls_its_callback_while_it_lasts() -> None:
    looks = threading.Semaphore(0)

    def two_looks() -> bytes:
        assert all(looks.acquire(timeout=60) for _ in range(2))
        return b"at last"

    assert await_result(run_in_thread(two_looks), looks.release) == b"at last"

    looks, feed = threading.Semaphore(0), Feed(1)
    taker = run_in_thread(two_looks)
    assert feed.put(b"taken", taker, pytest.fail)
    assert not feed.put(b"not taken", taker, looks.release)
    assert taker.result() == b"at last"

    looks = threading.Semaphore(0)
    assert list(read_ahead((two_looks() for _ in range(1)), 2, looks.release)) == [b"at last"]

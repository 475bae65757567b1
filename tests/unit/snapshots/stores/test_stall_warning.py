"""When a backup store does not respond, the user gets a warning, at growing intervals.

Only the time spent waiting for the store counts. In `silence.waiting(symptom, timeout)`, the symptom is the wording for
the warning, and the timeout is the number of seconds after which runbook would give up.
"""

import contextlib
import threading
from types import SimpleNamespace

import pytest

from runbook.base.background import Feed, await_result, read_ahead, run_in_thread
from runbook.snapshots.stores import stall_warning
from runbook.snapshots.stores.base import NotThere, StoreTrouble
from runbook.snapshots.stores.stall_warning import Silence
from tests.support.golden import golden

URL = "s3://bucket/prod"


class Clock:
    """A fake clock that advances only when the test says so."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.now = 1000.0
        monkeypatch.setattr(stall_warning, "time", SimpleNamespace(monotonic=lambda: self.now))

    def advance(self, silence: Silence, seconds: int) -> None:
        """Advance second by second, and let the silence warn after each second."""
        for _ in range(seconds):
            self.now += 1
            silence.report_if_long()


def wait_and_fail(
    clock: Clock, silence: Silence, symptom: str, timeout: float, seconds: int, error: StoreTrouble
) -> None:
    """Wait for the store for ``seconds``, and end the wait with ``error``."""
    with contextlib.suppress(StoreTrouble), silence.waiting(symptom, timeout):
        clock.advance(silence, seconds)
        raise error


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> Clock:
    return Clock(monkeypatch)


def test_a_word_after_fifteen_seconds_and_then_ever_more_seldom(clock: Clock) -> None:
    """The warnings come after 15, 30, 60, 120 and 240 seconds."""
    warnings: list[str] = []
    silence = Silence(URL, warnings.append)
    with silence.waiting("not confirmed any data", 240):
        clock.advance(silence, 14)
        assert warnings == []
        clock.advance(silence, 236)
    assert len(warnings) == 5
    golden(*warnings)


def test_progress_resets_the_silence_and_time_spent_elsewhere_is_not_counted(clock: Clock) -> None:
    warnings: list[str] = []
    silence = Silence(URL, warnings.append)
    for _ in range(10):
        with silence.waiting("not confirmed any data", 240):
            clock.advance(silence, 14)
        clock.now += 100  # spent waiting for a host, not for the store
    wait_and_fail(clock, silence, "not answered", 30, 14, NotThere("no such file", ""))  # this error is an answer
    with silence.waiting("not answered", 30):
        clock.advance(silence, 14)
    assert warnings == []


def test_a_failure_that_is_tried_again_is_the_same_silence(clock: Clock) -> None:
    """14 seconds and a retry of 2 seconds add up, so they pass the threshold of 15 seconds."""
    warnings: list[str] = []
    silence = Silence(URL, warnings.append)
    no_answer = StoreTrouble("it does not answer", "")
    wait_and_fail(clock, silence, "sent nothing", 180, 14, no_answer)
    wait_and_fail(clock, silence, "not answered", 120, 2, no_answer)
    golden(*warnings)
    clock.now += 60  # a request after a pause begins a new silence
    with silence.waiting("not answered", 120):
        clock.advance(silence, 14)
    assert len(warnings) == 1


@pytest.mark.slow
def test_each_kind_of_wait_calls_its_callback_while_it_lasts() -> None:
    """The warning is printed from this callback, so a wait that never called it would never warn."""
    callbacks = threading.Semaphore(0)

    def slow_work() -> bytes:
        """Block until the waiting side has called its callback twice."""
        assert all(callbacks.acquire(timeout=60) for _ in range(2))
        return b"at last"

    # Waiting for the result of a thread.
    assert await_result(run_in_thread(slow_work), callbacks.release) == b"at last"

    # Waiting for room in a queue of one item. The receiver never reads, so only the second `put` waits.
    callbacks, feed = threading.Semaphore(0), Feed(1)
    receiver = run_in_thread(slow_work)
    assert feed.put(b"taken", receiver, pytest.fail)
    assert not feed.put(b"not taken", receiver, callbacks.release)
    assert receiver.result() == b"at last"

    callbacks = threading.Semaphore(0)
    # Waiting for the next piece of a stream.
    assert list(read_ahead((slow_work() for _ in range(1)), 2, callbacks.release)) == [b"at last"]

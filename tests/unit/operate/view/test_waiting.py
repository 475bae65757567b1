"""Who waits for a snapshot that comes over from a host is told how far it is, on standard error."""

import io
import os
import re
import threading
import time
from collections.abc import Callable
from pathlib import Path

import pytest

from runbook.base.waits import WAITS
from runbook.operate.view.progress import waiting
from runbook.plan.finding import Finding
from tests.support.driver.fake import FakeDriver
from tests.support.fake.tty import FakeTty
from tests.support.patching import everywhere
from tests.support.patience import scale_seconds
from tests.support.waits import set_waits


@pytest.fixture
def quick(monkeypatch: pytest.MonkeyPatch) -> pytest.MonkeyPatch:
    """Time runs faster; a snapshot is under way."""
    set_waits(monkeypatch, first_notice=0.05, next_notice=0.2, redrawn_notice=0.02)
    everywhere(monkeypatch, "runbook.snapshots.stores.copying.progress.describe_current", lambda: LINE)
    return monkeypatch


LINE = "reading the snapshot on m1: 120 of 500 MiB"


def said(stream: io.StringIO, times: int) -> str:
    """What is written until the line has come so often."""
    with waiting.printing_notices(stream):
        while stream.getvalue().count(LINE) < times:
            time.sleep(0.01)
    return stream.getvalue()


@pytest.mark.slow
def test_without_a_terminal_the_notice_is_repeated_only_seldom(quick: pytest.MonkeyPatch) -> None:
    began = time.monotonic()
    text = said(io.StringIO(), 3)
    assert set(text.splitlines()) == {LINE}
    assert len(text.splitlines()) <= 1 + (time.monotonic() - began) / WAITS.next_notice


@pytest.mark.slow
def test_on_a_terminal_the_notice_is_one_line_that_is_erased_at_the_end(quick: pytest.MonkeyPatch) -> None:
    quick.setenv("TERM", "xterm")
    quick.delenv("NO_COLOR", raising=False)
    text = said(FakeTty(), 2)
    assert text.startswith(f"{waiting.CLEAR}{LINE}{waiting.CLEAR}")
    assert text.endswith(waiting.CLEAR)
    assert "\n" not in text
    quick.setenv("NO_COLOR", "1")
    assert waiting.CLEAR not in said(FakeTty(), 1)


def test_no_notice_is_shown_for_a_short_wait_or_without_progress_to_report(quick: pytest.MonkeyPatch) -> None:
    set_waits(quick, first_notice=3600.0)
    assert said(io.StringIO(), 0) == ""
    set_waits(quick, first_notice=0.01)
    looks = threading.Semaphore(0)
    everywhere(quick, "runbook.snapshots.stores.copying.progress.describe_current", lambda: looks.release() or "")
    with waiting.printing_notices(stream := io.StringIO()):
        assert all(looks.acquire(timeout=60) for _ in range(2))
    assert stream.getvalue() == ""


def test_a_stream_that_is_gone_stops_nothing(quick: pytest.MonkeyPatch) -> None:
    tried, failures = threading.Event(), []

    class Gone(io.StringIO):
        def write(self, text):
            tried.set()
            raise BrokenPipeError

    quick.setattr(threading, "excepthook", failures.append)
    others = set(threading.enumerate())
    with waiting.printing_notices(Gone()):
        started = set(threading.enumerate()) - others
        assert tried.wait(scale_seconds(30))
    for thread in started:
        thread.join()
    assert failures == []


@pytest.mark.slow
@pytest.mark.parametrize("output", ["text", "json"])
def test_a_checked_preview_prints_its_progress_only_on_standard_error(
    quick: pytest.MonkeyPatch, tmp_path: Path, output: str
) -> None:
    responder, looks = FakeDriver(tmp_path, quick), threading.Semaphore(0)
    everywhere(quick, "runbook.snapshots.stores.copying.progress.describe_current", lambda: looks.release() or LINE)

    def slowly(*_: object, tell: Callable[[str], None]) -> list[Finding]:
        tell("asking m1: all else")
        assert all(looks.acquire(timeout=60) for _ in range(2))  # the second look comes after the line
        return []

    everywhere(quick, "runbook.restore.checks.runner.inspect", slowly)
    typed = responder.runbook("preview", str(responder.plan_path), "--check", "--output", output)
    assert LINE in typed.stderr.splitlines()
    assert "asking" not in typed.stderr, "a stage is shown only while nothing else is"
    assert "asking" not in typed.stdout.partition("SCRIPTS")[0].partition('"scripts"')[0]
    assert "reading" not in typed.stdout.partition("SCRIPTS")[0].partition('"scripts"')[0]


def test_a_wait_is_named_in_a_pipe_while_it_lasts(quick: pytest.MonkeyPatch) -> None:
    everywhere(quick, "runbook.snapshots.stores.copying.progress.describe_current", lambda: "")
    reading, writing = os.pipe()
    with open(reading) as pipe, open(writing, "w") as stream, waiting.showing_activity(stream, "waiting for m2"):
        assert re.fullmatch(r"waiting for m2, \d+ s\n", pipe.readline())

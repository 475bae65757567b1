"""A reader that does not read, or a view that blocks or fails, never makes the run wait."""

import errno
import fcntl
import io
import json
import os
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from runbook.base import debug_log
from runbook.base.waits import WAITS
from runbook.cli.output import make_listener
from runbook.engine.runs.journal import Journal, Line, read
from runbook.operate.replay import replay
from runbook.operate.view.progress import json_lines, listener, relay
from runbook.operate.view.progress.listener import RunStart
from runbook.operate.view.progress.relay import DropQueue, Relay
from tests.support import launcher
from tests.support.examples import examples
from tests.support.fake.sessions import PROCEDURE, RUN, plan
from tests.support.waits import set_waits

pytestmark = pytest.mark.slow


class Gate:
    """Takes entries, but waits at the gate before each."""

    def __init__(self) -> None:
        self.open = threading.Event()
        self.took: list[Any] = []

    def take(self, entry: Any) -> None:
        self.open.wait()
        self.took.append(entry)


def until(holds: Any, within: float = 60.0) -> None:
    end = time.monotonic() + within
    while not holds():
        assert time.monotonic() < end
        time.sleep(0.005)


# The queue.


def test_order_is_kept_and_nothing_is_lost() -> None:
    took: list[int] = []
    missed: list[int] = []
    queue: DropQueue[int] = DropQueue("t", took.append, missed.append)
    for number in range(3000):
        queue.put(number)
    assert queue.drain()
    assert took == list(range(3000))
    assert missed == []


def test_a_full_queue_drops_and_counts_its_oldest_entries() -> None:
    gate, missed = Gate(), []
    queue: DropQueue[int] = DropQueue("t", gate.take, lambda n: missed.append((len(gate.took), n)), entries=10)
    queue.put(0)
    until(lambda: queue._busy)
    for number in range(1, 101):
        queue.put(number)
    assert queue.dropped == 90
    gate.open.set()
    assert queue.drain()
    assert gate.took == [0, *range(91, 101)]
    assert missed == [(1, 90)], "told once, in the place of what is missing"


def test_the_queue_is_also_bounded_by_bytes(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(relay, "MAX_BYTES", 1000)
    gate = Gate()
    queue: DropQueue[str] = DropQueue("t", gate.take, lambda _: None)
    queue.put("first")
    until(lambda: queue._busy)
    for number in range(20):
        queue.put(f"{number}", 400)
    queue.put("large", 5000)
    gate.open.set()
    assert queue.drain()
    assert gate.took == ["first", "large"]
    assert queue.dropped == 20


def test_entries_that_do_not_count_are_dropped_silently() -> None:
    gate, missed = Gate(), list[int]()
    queue: DropQueue[int] = DropQueue("t", gate.take, missed.append, entries=2)
    queue.put(0)
    until(lambda: queue._busy)
    for number in range(1, 9):
        queue.put(number, counts=False)
    gate.open.set()
    assert queue.drain()
    assert missed == []
    assert gate.took == [0, 7, 8]


def test_an_exception_in_the_consumer_does_not_stop_the_queue() -> None:
    took: list[int] = []

    def take(number: int) -> None:
        if number % 2:
            raise RuntimeError
        took.append(number)

    queue: DropQueue[int] = DropQueue("t", take, lambda _: None)
    for number in range(10):
        queue.put(number)
    assert queue.drain()
    assert took == [0, 2, 4, 6, 8]


def test_draining_waits_only_as_long_as_the_consumer_makes_progress(monkeypatch: pytest.MonkeyPatch) -> None:
    """The clock moves on only while the end is waited for; the slow reader takes an entry in each tenth of a second."""
    now, turns, took = [1000.0], threading.Semaphore(0), []

    def sleep(_: float) -> None:
        now[0] += 0.1
        if len(took) < 12:
            turns.release()
            until(lambda: slow.last_read_at == now[0] and (len(took) < 12 or not slow._busy))

    set_waits(monkeypatch, idle_reader=0.4)
    monkeypatch.setattr(relay, "time", SimpleNamespace(monotonic=lambda: now[0], sleep=sleep))
    slow: DropQueue[int] = DropQueue("t", lambda n: turns.acquire() and took.append(n), lambda _: None)
    for number in range(12):
        slow.put(number)
    assert slow.drain(), "it takes three times the patience, and moves all the time"
    gate = Gate()
    stuck: DropQueue[int] = DropQueue("t", gate.take, lambda _: None)
    stuck.put(1)
    began = now[0]
    assert not stuck.drain()
    assert 0.35 < now[0] - began < 0.55
    began = now[0]
    assert not stuck.drain(), "who was waited for already is given little more time"
    assert now[0] - began < 0.35
    gate.open.set()


@settings(max_examples=examples(60), deadline=None)
@given(st.lists(st.tuples(st.integers(0, 3), st.booleans()), max_size=60), st.integers(1, 8))
def test_every_entry_is_delivered_in_order_or_counted_as_dropped(script: list[tuple[int, bool]], most: int) -> None:
    took: list[int] = []
    missed: list[int] = []
    queue: DropQueue[int] = DropQueue("t", took.append, missed.append, entries=most)
    number = 0
    for count, pause in script:
        for _ in range(count):
            queue.put(number)
            number += 1
        if pause:
            queue.drain()
    assert queue.drain()
    assert took == sorted(set(took))
    assert sum(missed) == queue.dropped
    assert len(took) + queue.dropped == number
    assert not number or took[-1] == number - 1, "the newest is never dropped"


# The journal with views that block.


class Stuck(json_lines.JsonView):
    """A view that never returns from its first line."""

    def __init__(self) -> None:
        super().__init__(io.StringIO())
        self.wait = threading.Event()

    def __call__(self, line: Line) -> None:
        self.wait.wait()

    def answered(self, *_: Any) -> None:
        self.wait.wait()


def test_a_view_that_blocks_never_blocks_the_journal(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    count = 300
    monkeypatch.setattr(DropQueue.__init__, "__defaults__", (count // 3,))  # the queue overflows
    book, view = Journal(tmp_path / "journal.jsonl"), Stuck()
    book.listener = view_relay = Relay(view)
    set_waits(monkeypatch, idle_reader=0.1)
    for number in range(count):
        book.append("end", {"code": number}, host="m1")
    assert len(read(book.path)[0]) == count
    view_relay.stop(None, replay([]))
    view.wait.set()
    book.close()


def test_a_view_gets_every_line_in_order(tmp_path: Path) -> None:
    out = io.StringIO()
    book, view = Journal(tmp_path / "journal.jsonl"), Relay(make_listener("json", io.StringIO(), out))
    book.append("run", {"run": RUN})
    view.start(RunStart(plan(1), PROCEDURE, RUN, book.lines))
    book.listener = view
    for number in range(500):
        book.append("end", {"code": number}, host="m1")
    view.stop(None, replay([]))
    events = [json.loads(text) for text in out.getvalue().splitlines()][1:]
    assert [e["event"] for e in events] == ["start", *["end"] * 500, "result"]
    assert [e["code"] for e in events[1:-1]] == list(range(500))
    book.close()


def test_a_view_gets_the_journal_lines_as_they_were_when_it_started(tmp_path: Path) -> None:
    """The list of lines grows while the view's thread has not begun yet."""
    seen: list[int] = []

    class View(json_lines.JsonView):
        def start(self, start: RunStart) -> None:
            time.sleep(0.1)
            seen.append(len(start.earlier_lines))

    book = Journal(tmp_path / "journal.jsonl")
    view = Relay(View(io.StringIO()))
    book.append("run")
    view.start(RunStart(plan(1), PROCEDURE, RUN, book.lines))
    book.append("end")
    view.stop(None, replay([]))
    assert seen == [1]
    book.close()


# Full pipes.


@pytest.fixture
def full() -> Iterator[tuple[int, io.TextIOWrapper]]:
    """A pipe of 4 KiB: the end to read, and the other as a stream."""
    reader, writer = os.pipe()
    fcntl.fcntl(writer, fcntl.F_SETPIPE_SZ, 4096)
    raw = io.FileIO(writer, "w")
    yield reader, io.TextIOWrapper(raw, write_through=True)  # as python -u does
    os.close(reader)


def read_all(reader: int, enough: str) -> str:
    text = ""
    while enough not in text:
        text += os.read(reader, 4096).decode()
    return text


def test_a_reader_that_comes_back_is_told_what_it_missed(
    full: tuple[int, io.TextIOWrapper], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(DropQueue.__init__, "__defaults__", (50,))
    reader, stream = full
    view = make_listener("json", io.StringIO(), stream)
    view.start(RunStart(plan(1), PROCEDURE, RUN))
    head = read_all(reader, '"start"')
    for number in range(1000):
        view({"seq": number, "at": "2026-04-09T14:00:00.000000Z", "epoch": 1, "event": "end", "code": number})
    threading.Timer(0.2, view.stop, (None, replay([]))).start()
    time.sleep(0.3)
    events = [json.loads(text) for text in (head + read_all(reader, '"result"')).splitlines()][2:]
    kinds = [e["event"] for e in events]
    assert "dropped" in kinds
    assert kinds[-2:] == ["end", "result"]
    due = 0
    for event in events[:-1]:  # each gap is told in its place, with its length
        assert event["message"] if event["event"] == "dropped" else event["code"] == due
        due += event.get("lines", 1)
    assert due == 1000


def test_the_plain_view_reports_dropped_lines(
    full: tuple[int, io.TextIOWrapper], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(DropQueue.__init__, "__defaults__", (20,))
    reader, stream = full
    view = make_listener("text", stream, io.StringIO())
    view.start(RunStart(plan(1), PROCEDURE, RUN))
    for number in range(500):
        view({"seq": 1, "at": "2026-04-09T14:00:00.000000Z", "epoch": 1, "event": "x", "text": f"say {number}"})
    threading.Timer(0.2, view.stop, (None, replay([]))).start()
    time.sleep(0.3)
    text = read_all(reader, "ended: ")
    assert any(listener.describe_dropped(count) in text for count in range(1, 500))
    assert "say 499" in text


def test_a_named_pipe_is_refused_as_the_debug_log(tmp_path: Path) -> None:
    """A named pipe in its place would block the run at its first line, or even when it is opened."""
    os.mkfifo(tmp_path / "debug.log")
    with pytest.raises(OSError, match=r"debug\.log"):
        debug_log.open_log(tmp_path / "debug.log")
    keep = os.open(tmp_path / "debug.log", os.O_RDONLY | os.O_NONBLOCK)
    with pytest.raises(OSError, match=f"Errno {errno.EINVAL}"):
        debug_log.open_log(tmp_path / "debug.log")
    os.close(keep)
    debug_log.close_log()


# Whole processes.

PROGRAM = """
import sys, time, threading, signal
from runbook.base import process as streams; from runbook.operate.view.progress import waiting
streams.prepare_streams()
how = sys.argv[1]
if how != "patient":
    streams.limit_output_wait()
if how == "told":
    threading.Thread(target=lambda: [print("x" * 500, file=sys.stderr) for _ in range(100)], daemon=True).start()
    time.sleep(0.3)
    open(sys.argv[2], "w").close()
    try:
        while True:
            time.sleep(0.1)
    except KeyboardInterrupt:
        print("interrupted", file=sys.stderr)
        streams.exit_now(130)
open(sys.argv[2], "w").close()
try:
    for _ in range(100):
        print("y" * 500)
        print("z" * 500, file=sys.stderr)
except KeyboardInterrupt:
    print("interrupted", file=sys.stderr)
    streams.exit_now(130)
streams.exit_now(0)
"""


def stuffed(tmp_path: Path, how: str) -> tuple[subprocess.Popen[bytes], list[int]]:
    """The program with both outputs full; the ends that nobody reads."""
    ends = [os.pipe() for _ in range(2)]
    for _, writer in ends:
        fcntl.fcntl(writer, fcntl.F_SETPIPE_SZ, 4096)
        os.write(writer, b"." * 4096)
    argv = [sys.executable, "-c", PROGRAM, how, str(tmp_path / "ready")]
    process = subprocess.Popen(argv, stdout=ends[0][1], stderr=ends[1][1])
    for _, writer in ends:
        os.close(writer)
    until((tmp_path / "ready").exists)
    return process, [reader for reader, _ in ends]


def test_a_hurried_process_ends_though_nobody_reads(tmp_path: Path) -> None:
    process, readers = stuffed(tmp_path, "hurried")
    assert process.wait(WAITS.last_words - 5) == 0, "it has not waited as for a final error"
    for reader in readers:
        assert set(os.read(reader, 8192)) == {ord(".")}
        os.close(reader)


@pytest.mark.parametrize("how", ["patient", "told"])
def test_ctrl_c_is_heard_with_both_outputs_full(tmp_path: Path, how: str) -> None:
    process, readers = stuffed(tmp_path, how)
    time.sleep(0.3)
    assert process.poll() is None
    process.send_signal(signal.SIGINT)
    if how == "patient":  # it waits to say so, as any program does, until a second Ctrl-C or a reader
        time.sleep(0.3)
        for reader in readers:
            os.read(reader, 8192)
    assert process.wait(20) in (130, -2)
    for reader in readers:
        os.close(reader)


def test_a_pager_that_reads_late_loses_nothing(tmp_path: Path) -> None:
    """Of a command that works on no run the result waits for its reader, as with any program."""
    process, readers = stuffed(tmp_path, "patient")
    time.sleep(1.5)
    taken = dict.fromkeys(readers, b"")

    def take(reader: int) -> None:
        while piece := os.read(reader, 4096):
            taken[reader] += piece

    threads = [threading.Thread(target=take, args=(reader,)) for reader in readers]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join(20)
    assert process.wait(20) == 0
    assert taken[readers[0]].count(b"y") == 50_000
    assert taken[readers[1]].count(b"z") == 50_000
    for reader in readers:
        os.close(reader)


def test_a_final_error_waits_for_a_while_and_keeps_its_code(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    reader, writer = os.pipe()
    fcntl.fcntl(writer, fcntl.F_SETPIPE_SZ, 4096)
    os.write(writer, b"." * 4096)
    set_waits(monkeypatch, last_words=0.5)
    env = {**os.environ, "RUNBOOK_STATE_DIR": str(tmp_path)}
    process = subprocess.Popen(launcher.command("status", "nothing"), stderr=writer, env=env)
    os.close(writer)
    assert process.wait(25) == 2, "sooner than by default, so the launcher has passed the wait on"
    os.close(reader)

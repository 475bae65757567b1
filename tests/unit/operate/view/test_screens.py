"""The live view in an emulated terminal, at four sizes: nothing is cut off, and no message is lost."""

import itertools
import os
import re
import signal
import subprocess
import sys
import termios
import time
from pathlib import Path

import pytest
from rich.text import Text

from runbook.operate.view.progress.activity import SAFE
from runbook.operate.view.progress.live import LiveView
from tests.support import screens
from tests.support.fake.sessions import RUN
from tests.support.patience import scale_seconds

pytestmark = pytest.mark.slow

EVERY = [(name, size) for name in screens.SCENES for size in screens.SIZES]
IDS = [f"{name}-{width}x{height}" for name, (width, height) in EVERY]


@pytest.mark.parametrize("name", screens.SCENES)
def test_the_screens_are_as_recorded(name: str) -> None:
    file = screens.SCREENS / f"{name}.txt"
    assert screens.page(name) == file.read_text(encoding="utf-8"), "see python -m tests.support.screens"


def test_no_recorded_screen_is_left_over() -> None:
    assert {file.stem for file in screens.SCREENS.iterdir()} == set(screens.SCENES)


STARTS = ("OUTAGE ", "preparing, ", "rolling back, ", "m3 catches up, ", "ended: ")


def clock(lines: list[str]) -> str:
    """The part of the drawing above the table."""
    heading = next(i for i, line in enumerate(lines) if RUN in line and line.endswith("time"))
    first = max(i for i, line in enumerate(lines[:heading]) if line.startswith(STARTS))
    assert heading - first <= 3
    return " ".join(line.strip() for line in lines[first:heading])


@pytest.mark.sampled
@pytest.mark.parametrize(("name", "size"), EVERY, ids=IDS)
def test_clock_and_current_step_are_there_at_any_size(name: str, size: tuple[int, int]) -> None:
    lines, scrolled = screens.draw_named_scene(name, *size)
    assert "…" not in clock(lines)
    assert clock(lines).startswith("ended") or any("▶" in line or "·" in line for line in lines)
    assert "..." not in [line.strip() for line in lines], "rich has cut the drawing"
    assert sum(f"{RUN}: " in line for line in [*scrolled, *lines]) == 1, "the first message is not lost"


@pytest.mark.parametrize("size", screens.SIZES)
def test_the_outage_clock_comes_first_and_names_the_wait(size: tuple[int, int]) -> None:
    assert re.match(r"OUTAGE [\w. ]+ · \D+ m2, m3: etcd ", clock(screens.draw_named_scene("outage", *size)[0]))
    silent = clock(screens.draw_named_scene("unreachable", *size)[0])
    assert re.search(rf"· m3 .*\(22 s\).* 60 s.*{SAFE}$", silent)


def test_every_message_is_in_the_scrollback_once() -> None:
    lines, scrolled = screens.draw_named_scene("complete", 100, 14)
    said = [line for line in [*scrolled, *lines] if line.startswith("+")]
    numbers = [int(line.partition("[")[2][:2]) for line in said if "/15]" in line]
    assert numbers == sorted(numbers)
    assert set(range(1, 16)) == set(numbers)
    assert sum("OUTAGE BEGINS" in line for line in said) == 1
    assert sum("OUTAGE ENDS" in line for line in said) == 1


def test_no_message_is_lost_while_another_thread_draws(monkeypatch: pytest.MonkeyPatch) -> None:
    def messages(lines: list[str]) -> list[str]:
        return [line for line in lines if line.startswith(("+", "         "))]

    lines, scrolled = screens.draw_named_scene("undoing", 80, 24)
    quiet = messages([*scrolled, *lines])
    monkeypatch.setattr(screens, "PER_SECOND", 1000.0)
    heights = itertools.cycle([0, 3, 1, 2])  # of the drawing: wrong ones would erase messages, or leave old lines
    monkeypatch.setattr(LiveView, "_below", lambda *_: [Text("below")] * next(heights))
    lines, scrolled = screens.draw_scene(screens.SCENES["undoing"](), 80, 24)
    assert messages([*scrolled, *lines]) == quiet


# Keys.

PROGRAM = """
import os, sys, time
os.open(os.ttyname(0), os.O_RDWR)  # makes it this session's terminal
from runbook.base import process
from runbook.operate.view.progress.keys import KeyReader
keys = KeyReader(lambda key: print(f"<{key}>", flush=True))
print("reads", keys.start(), flush=True)
while not os.path.exists(sys.argv[1]):
    time.sleep(0.02)
if sys.argv[2] == "stop":
    keys.stop()
process.exit_now(0)
"""


def shown_by(master: int, wanted: str) -> str:
    """What the terminal shows, until the text is there."""
    text = ""
    until = time.monotonic() + scale_seconds(20)
    while wanted not in text:
        assert time.monotonic() < until, text
        text += os.read(master, 4096).decode()
    return text


@pytest.mark.parametrize("how", ["stop", "leave"])
def test_keys_are_heard_and_not_echoed_and_the_terminal_is_given_back(how: str, tmp_path: Path) -> None:
    master, slave = os.openpty()
    argv = [sys.executable, "-c", PROGRAM, str(tmp_path / "go"), how]
    process = subprocess.Popen(argv, stdin=slave, stdout=slave, stderr=slave, start_new_session=True)
    try:
        shown_by(master, "reads True")
        for _ in range(3000):
            if not termios.tcgetattr(slave)[3] & termios.ECHO:
                break
            time.sleep(0.02)
        os.write(master, b"a?")
        assert shown_by(master, "<?>").split() == ["<a>", "<?>"]
        (tmp_path / "go").touch()
        assert process.wait(scale_seconds(20)) == 0
        modes = termios.tcgetattr(slave)[3]
        assert modes & termios.ECHO
        assert modes & termios.ICANON
    finally:
        process.kill()
        process.wait()
        os.close(master)
        os.close(slave)


def test_ctrl_c_still_interrupts() -> None:
    master, slave = os.openpty()
    argv = [sys.executable, "-c", PROGRAM, "/never", "stop"]
    process = subprocess.Popen(argv, stdin=slave, stdout=slave, stderr=slave, start_new_session=True)
    try:
        shown_by(master, "reads True")
        os.write(master, b"\x03")
        assert process.wait(scale_seconds(10)) in (1, 130, -signal.SIGINT)
    finally:
        process.kill()
        process.wait()
        os.close(master)
        os.close(slave)

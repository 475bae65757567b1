"""The live view on a terminal: the outage clock and the reason for a wait, then the steps with a mark per host.

Messages are printed above the drawing, so they stay in the terminal's scrollback.
"""

import contextlib
import textwrap
import threading
from collections.abc import Iterator
from typing import TextIO

from rich.console import Console, Group, RenderableType
from rich.live import Live as RichLive
from rich.text import Text

from runbook.base.clock import SteadyTime, seconds_between
from runbook.base.errors import RunbookError
from runbook.base.layout import Screen
from runbook.base.terminal import ASKING, VIEW_PAUSERS, WARNERS
from runbook.base.text import duration, printable, utc, visible
from runbook.engine.runs.journal import Line
from runbook.engine.runs.run_history import RunHistory
from runbook.operate.advice.outage import describe_controller_stop
from runbook.operate.registry import extension_of
from runbook.operate.view.progress.activity import describe_activity, describe_phase, explain_interruption
from runbook.operate.view.progress.keys import KeyReader
from runbook.operate.view.progress.listener import RunStart, describe_dropped, describe_ending, format_timer
from runbook.operate.view.progress.rows import StepRow
from runbook.operate.view.progress.table import build_table, fold_steps
from runbook.operate.view.progress.tracker import Tracker
from runbook.plan.step import Command, Result

PER_SECOND = 8
MAX_CLOCK_LINES = 3
"""Maximum number of lines for the clock and the reason for a wait."""
MESSAGE_LINES = 4
"""Number of lines above the drawing that are left for the messages, if the steps can be folded that far."""
MIN_STEP_LINES = 4
"""Minimum number of lines for the steps, with the heading."""
HINT = "?: what Ctrl-C would do now"
MESSAGE_STYLES = {"✗": "bold red", "?": "bold magenta", "!": "yellow", "▼": "bold red", "▲": "bold green"}
"""Styles of messages, by their first character."""


class LiveView:
    """The live listener. Text from hosts is shown as plain text, without control characters or markup."""

    def __init__(self, stream: TextIO, console: Console | None = None, terminal: int | None = None) -> None:
        """Set up a view that draws on ``stream``.

        ``terminal`` is the file descriptor from which keys are read, or None if no keys are to be read.
        """
        self.console = console or Console(file=stream)
        self.tracker: Tracker | None = None
        self.run = ""
        self.ending_text = ""
        self.time = SteadyTime()
        self.began = self.time.now()
        self.keys = None if terminal is None else KeyReader(self.pressed, terminal)
        self.reads_keys = False
        """True if keys are read."""
        self.shows_help = False
        """True while the effect of Ctrl-C is shown."""
        self._mutex = threading.RLock()
        """For the board."""
        self._drawing = threading.RLock()
        """For the terminal: rich loses lines if two threads print at once. Never taken while ``_mutex`` is held."""
        self._stopped = threading.Event()
        self._live: RichLive | None = None

    def start(self, start: RunStart) -> None:
        """Start drawing, at most eight times a second."""
        quiet = extension_of(start.plan).has_brief_progress
        self.tracker = Tracker(start.plan, start.procedure, start.earlier_lines, start.inputs, brief=True, quiet=quiet)
        self.run = start.run
        self.began = self.time.now()
        with contextlib.suppress(Exception):
            self.reads_keys = bool(self.keys and self.keys.start())
        with contextlib.suppress(Exception):
            self._start_drawing()
            WARNERS.append(self._say)
            VIEW_PAUSERS.append(self._paused)
            threading.Thread(target=self._refresh, name="live", daemon=True).start()
        if not quiet:
            self._say(f"{start.run}: {'this command started' if start.earlier_lines else 'started'} {utc(self.began)}")

    def _start_drawing(self) -> None:
        self._live = RichLive(
            console=self.console,
            get_renderable=self.view,
            auto_refresh=False,
            transient=bool(self.tracker and self.tracker.quiet),
            redirect_stdout=False,
            redirect_stderr=False,
        )
        self._live.start()

    @contextlib.contextmanager
    def _paused(self) -> Iterator[None]:
        """Print nothing meanwhile. Then begin a new drawing, because the old one would erase what stands below it."""
        with self._drawing:
            with contextlib.suppress(Exception):
                if self._live:
                    self._live.stop()
            try:
                yield
            finally:
                with contextlib.suppress(Exception):
                    self._start_drawing()

    def __call__(self, line: Line) -> None:
        """Add the line to the board, and print its messages above the drawing."""
        with contextlib.suppress(Exception):
            with self._mutex:
                messages = self.tracker.take(line) if self.tracker else []
            for sentence in messages:
                self._say(sentence)

    def answered(self, host: str, command: Command, result: Result) -> None:
        """Add the answer to the board, as the reason for a wait."""
        with self._mutex, contextlib.suppress(Exception):
            if self.tracker:
                self.tracker.answered(host, command, result)

    def missed(self, count: int) -> None:
        """Print the number of dropped lines."""
        self._say(describe_dropped(count))

    def last_read_at(self) -> float:
        """Return 0, for unknown: the drawing has a separate thread."""
        return 0.0

    def pressed(self, key: str) -> None:
        """Show what Ctrl-C would do now, or hide it again."""
        with self._mutex:
            self.shows_help = key == "?" and not self.shows_help

    def stop(self, error: RunbookError | None, history: RunHistory) -> None:
        """Stop drawing. The last view stays on the screen, unless the tracker is quiet."""
        with self._mutex:
            self.ending_text = describe_ending(error, history, seconds_between(self.began, self.time.now()))
            self.shows_help = False
            self.reads_keys = False
        with contextlib.suppress(Exception):
            if self.keys:
                self.keys.stop()
        self._stopped.set()
        with self._drawing, contextlib.suppress(Exception):
            if self._live:
                self._live.stop()
                WARNERS.remove(self._say)
                VIEW_PAUSERS.remove(self._paused)

    def redraw(self) -> None:
        """Draw the current view at once."""
        with self._drawing, contextlib.suppress(Exception):
            if self._live and not self._stopped.is_set():
                self._live.refresh()

    def _refresh(self) -> None:
        while not self._stopped.wait(1 / PER_SECOND):
            if not ASKING.is_set():
                self.redraw()

    def view(self) -> RenderableType:
        """Return the current view. Never raises."""
        try:
            with self._mutex:
                return self._view(self.tracker) if self.tracker else Text("")
        except Exception as error:
            return Text(f"this display failed ({type(error).__name__}); the run continues")

    def _view(self, tracker: Tracker) -> RenderableType:
        width, height = self.console.size
        is_api_down = not self.ending_text and tracker.history.in_outage and not tracker.history.is_outdated
        clock = _wrap(self._format_clock(tracker), width, MAX_CLOCK_LINES, style="bold red" if is_api_down else "bold")
        below = self._below(tracker, width, height - len(clock) - MIN_STEP_LINES - 1)
        if tracker.command == "finish" or tracker.is_starting:  # the steps would be those of an earlier command
            return Group(*clock, *below)
        room = height - len(clock) - len(below) - 1  # one line for the heading
        room_for_steps = max(MIN_STEP_LINES - 1, room - min(MESSAGE_LINES, room // 3))
        rows = fold_steps(list(tracker.rows.values()), room_for_steps, over=bool(self.ending_text))
        return Group(*clock, build_table(rows, self.run, tracker.hosts, width, self._format_step_time), *below)

    def _format_clock(self, tracker: Tracker) -> str:
        """Return the first line: the outage, or what the command does, and the reason for a wait."""
        if self.ending_text:
            return f"ended: {self.ending_text}"
        history = tracker.history
        now = self.time.now()
        elapsed = duration(round(seconds_between(self.began, now)))
        parts = [f"{describe_phase(tracker)}, {elapsed}"]
        if history.in_outage:
            known = ", as far as this machine knows" if history.is_outdated else ""
            what = describe_phase(tracker)
            until = history.known_until if history.superseded_at else now
            parts = [f"OUTAGE {duration(round(seconds_between(history.outages[-1].start, until)))}{known}"]
            if what != "restoring":
                parts.append(what)
            if history.controller_stops[-1].start < history.outages[-1].start:  # else one clock counts for both
                parts.append(describe_controller_stop(history, now))
        elif history.outages:
            in_all = " in all" if len(history.outages) > 1 else ""
            parts.append(f"the API was down for {duration(history.outage_seconds(now))}{in_all}")
            parts.append(describe_controller_stop(history, now))
        if doing := printable(describe_activity(tracker, now)):
            parts.append(doing)
        return " · ".join(parts)

    def _below(self, tracker: Tracker, width: int, room: int) -> list[Text]:
        """Return the effect of Ctrl-C, or a hint at the key that shows it."""
        if not self.shows_help:
            return [Text(HINT, style="dim", no_wrap=True, overflow="ellipsis")] if self.reads_keys and room > 8 else []
        screen = Screen(width)
        lines = explain_interruption(tracker.history, self.run, screen)
        return [Text(visible(line), style="cyan", overflow="fold") for line in screen.shorten(lines, room, "…")]

    def _format_step_time(self, row: StepRow) -> str:
        if row.began is None:
            return ""
        return duration(seconds_between(row.began, row.ended or self.time.now()))

    def _say(self, text: str) -> None:
        """Print a message above the drawing."""
        prefix = f"+{format_timer(seconds_between(self.began, self.time.now()))} "
        style = next((style for sign, style in MESSAGE_STYLES.items() if text.lstrip().startswith(sign)), "")
        with self._drawing, contextlib.suppress(Exception):
            for line in Screen(self.console.size.width).wrap(prefix + text, rest=" " * (len(prefix) + 2)):
                self.console.print(Text(line, style=style), soft_wrap=True)


def _wrap(text: str, width: int, max_lines: int, style: str = "") -> list[Text]:
    """Break a text between words, into at most so many lines."""
    wrapped = textwrap.wrap(text, max(20, width), max_lines=max(1, max_lines), placeholder=" …")
    return [Text(line, style=style, no_wrap=True, overflow="ellipsis") for line in wrapped]

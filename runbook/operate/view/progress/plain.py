"""Progress as lines of text, for output that cannot be redrawn."""

import contextlib
import threading
from collections.abc import Iterator
from datetime import datetime
from typing import TextIO

from runbook.base.clock import SteadyTime, seconds_between
from runbook.base.errors import RunbookError
from runbook.base.layout import Screen
from runbook.base.terminal import VIEW_PAUSERS
from runbook.base.text import duration, listed, printable, utc
from runbook.engine.runs.entries import CheckResult, EngineStart, StepChange, entry_of
from runbook.engine.runs.journal import Line
from runbook.engine.runs.run_history import RunHistory
from runbook.operate.registry import extension_of
from runbook.operate.view.progress.activity import (
    describe_activity,
    describe_silent_hosts,
    find_answering_hosts,
    find_silent_hosts,
)
from runbook.operate.view.progress.listener import (
    LONG_SILENCE,
    RunStart,
    describe_dropped,
    describe_ending,
    format_timer,
)
from runbook.operate.view.progress.relay import NonBlockingStream, drain
from runbook.operate.view.progress.sentences import describe_findings
from runbook.operate.view.progress.tracker import Tracker
from runbook.plan.events import Event
from runbook.plan.finding import Finding
from runbook.plan.states import FINISHED
from runbook.plan.step import Command, Result

POLL_SECONDS = 0.2
"""Seconds between two looks at the connections."""


class PlainView:
    """One line for each notable event: the time since the start, the outage clock, step, host, message."""

    def __init__(
        self, stream: TextIO | NonBlockingStream, patience: float = LONG_SILENCE, *, may_be_brief: bool = False
    ) -> None:
        """``may_be_brief``: the stream is a terminal, so nobody keeps it as a log."""
        self.stream = stream
        self.may_be_brief = may_be_brief
        self._is_quiet = False
        self.patience = patience
        self.tracker: Tracker | None = None
        self.time = SteadyTime()
        self.began = self.time.now()
        self.last_printed_at = self.began
        self._is_accepted_by_hosts = True
        """True once the hosts have accepted this engine; until then, another machine may have taken the run over."""
        self._silent_hosts: frozenset[str] = frozenset()
        """Hosts that were reported because they do not answer."""
        self._held_lines: list[str] | None = None
        """The lines about a new run's first checks, until their result: a refusal prints only the warnings."""
        self._warnings: list[Finding] = []
        self._mutex = threading.RLock()
        self._stopped = threading.Event()

    def start(self, start: RunStart) -> None:
        """Print the heading. From now on, print a message during long waits."""
        self._is_quiet = self.may_be_brief and extension_of(start.plan).has_brief_progress
        self.tracker = Tracker(
            start.plan, start.procedure, start.earlier_lines, start.inputs, brief=True, quiet=self._is_quiet
        )
        self._is_accepted_by_hosts = not start.earlier_lines
        self.began = self.time.now()
        self.last_printed_at = self.began
        began = f"{'this command started' if start.earlier_lines else 'started'} {utc(self.began)}"
        if not self._is_quiet:
            self._say(f"{start.run}: {len(self.tracker.rows)} steps, hosts {', '.join(self.tracker.hosts)}; {began}")
        VIEW_PAUSERS.append(self._paused)
        if self.patience:
            threading.Thread(target=self._watch, name="progress", daemon=True).start()

    @contextlib.contextmanager
    def _paused(self) -> Iterator[None]:
        with self._mutex:
            drain(self.stream)
            yield

    def __call__(self, line: Line) -> None:
        """Print the messages for this line."""
        with self._mutex, contextlib.suppress(Exception):
            entry = entry_of(line)
            self._is_accepted_by_hosts |= entry.event in (Event.BEGIN, Event.END, Event.STEP)
            if isinstance(entry, EngineStart) and entry.command == "run":
                self._held_lines = []
            elif isinstance(entry, StepChange) and entry.to in FINISHED:
                self._print_held_lines()
            if self.tracker and not isinstance(entry, CheckResult) and self._held_lines is not None:
                self._warnings += [finding for finding in self.tracker.pending_findings if finding.severity == "warns"]
            sentences = self.tracker.take(line) if self.tracker else []
            for sentence in sentences:
                if self._held_lines is None:
                    self._say(sentence)
                else:
                    self._held_lines.append(sentence)

    def _print_held_lines(self) -> None:
        held = self._held_lines or []
        self._held_lines = None
        for sentence in held:
            self._say(sentence)

    def answered(self, host: str, command: Command, result: Result) -> None:
        """Keep the answer for the next message about a long wait."""
        with self._mutex, contextlib.suppress(Exception):
            if self.tracker:
                self.tracker.answered(host, command, result)

    def missed(self, count: int) -> None:
        """Print the number of dropped lines."""
        with self._mutex:
            self._print_held_lines()
            self._say(describe_dropped(count))

    def last_read_at(self) -> float:
        """When the reader last took a line."""
        return self.stream.last_read_at if isinstance(self.stream, NonBlockingStream) else 0.0

    def stop(self, error: RunbookError | None, history: RunHistory) -> None:
        """Print the last line. Return when all lines are written, or the reader has stopped reading."""
        self._stopped.set()
        with contextlib.suppress(ValueError):  # it may never have started
            VIEW_PAUSERS.remove(self._paused)
        with self._mutex:
            if self._held_lines is None or not (error and history.was_refused):
                self._print_held_lines()
                if not self._is_quiet:
                    self._say(f"ended: {describe_ending(error, history, seconds_between(self.began, self.time.now()))}")
            elif self._warnings:
                for warning in describe_findings(self._warnings, brief=True):
                    self._say(printable(warning))
        drain(self.stream)

    def tick(self, now: datetime) -> None:
        """Print the reason for the wait after a long silence."""
        with self._mutex, contextlib.suppress(Exception):
            if self.tracker is None or seconds_between(self.last_printed_at, now) < self.patience:
                return
            row = self.tracker.current() or self.tracker.upcoming()
            doing = printable(describe_activity(self.tracker, now))
            if row is None or not doing:
                return
            if self._is_quiet and row.began and seconds_between(row.began, now) < self.patience:
                return  # the silence is that of earlier steps, which were quick
            since = duration(round(seconds_between(row.began, now))) if row.began else "not started"
            self._say(f"{self.tracker.label(row)} … {since}, {doing}")

    def report_connections(self, now: datetime) -> None:
        """Print which hosts have just stopped answering, and which of them answer again."""
        with self._mutex, contextlib.suppress(Exception):
            if self.tracker is None:
                return
            hosts = find_silent_hosts(self.tracker, now)
            if new := {host: seconds for host, seconds in hosts.items() if host not in self._silent_hosts}:
                self._say(f"  ? {printable(describe_silent_hosts(self.tracker, new))}")
            if reconnected := find_answering_hosts(self._silent_hosts):
                self._say(f"  {printable(listed(reconnected))}: the connection works again")
            self._silent_hosts = frozenset(hosts)

    def _watch(self) -> None:
        while not self._stopped.wait(min(self.patience, POLL_SECONDS)):
            self.report_connections(self.time.now())
            self.tick(self.time.now())

    def _say(self, text: str) -> None:
        now = self.time.now()
        history = self.tracker.history if self.tracker else None
        outage_clock = ""
        if history and self._is_accepted_by_hosts and not history.is_outdated:
            if history.in_outage:
                outage_clock = f" [API down {format_timer(seconds_between(history.outages[-1].start, now))}]"
            elif history.are_controllers_stopped:
                outage_clock = (
                    f" [no controllers {format_timer(seconds_between(history.controller_stops[-1].start, now))}]"
                )
        self.last_printed_at = now
        with contextlib.suppress(OSError, ValueError):
            lines = Screen.current().wrap(
                text, f"+{format_timer(seconds_between(self.began, now))}{outage_clock} ", " " * 9
            )
            self.stream.write("".join(f"{line}\n" for line in lines))
            self.stream.flush()

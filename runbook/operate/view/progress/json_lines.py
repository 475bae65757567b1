"""Progress as JSON lines, for programs."""

import contextlib
import json
import threading
from collections.abc import Callable, Mapping
from typing import Any, TextIO

from runbook.base import formats
from runbook.base.errors import RunbookError
from runbook.engine.runs.journal import Line, now
from runbook.engine.runs.run_history import RunHistory
from runbook.engine.runs.signing import INTEGRITY_FIELDS
from runbook.operate.view.progress.listener import RunStart, make_dropped_event
from runbook.operate.view.progress.relay import NonBlockingStream, drain
from runbook.operate.view.progress.tracker import Tracker
from runbook.plan.plan import Plan
from runbook.plan.step import Command, Result

ResultFields = Callable[[RunHistory, "Plan | None"], dict[str, Any]]
"""Returns further fields of the ``result``."""


class JsonView:
    """Print each event of the journal as one JSON line, with a message for people; the last line is the ``result``."""

    def __init__(self, stream: TextIO | NonBlockingStream, summary: ResultFields | None = None) -> None:
        self.stream = stream
        self.summary = summary
        self.run = ""
        self._mutex = threading.Lock()
        self._tracker: Tracker | None = None

    def start(self, start: RunStart) -> None:
        """Print the plan, the hosts and the steps."""
        self.run = start.run
        self._tracker = Tracker(start.plan, start.procedure, start.earlier_lines, start.inputs)
        self._write(formats.first_event())
        steps = [{"id": step.id(), "title": step.title(), "phase": str(step.phase)} for step in start.procedure.steps]
        hosts = [node.name for node in start.plan.nodes] + [worker.name for worker in start.plan.workers]
        message = f"{start.run}: {len(steps)} steps on {', '.join(hosts)}"
        head = {"at": now(), "event": "start", "plan": start.plan.name, "hosts": hosts, "steps": steps}
        self._write({**head, "message": message})

    def __call__(self, line: Line) -> None:
        """Print the journal's line without its checksums and signature."""
        with contextlib.suppress(Exception):
            event = {key: value for key, value in line.items() if key not in INTEGRITY_FIELDS}
            self._write({**event, "message": self._message(line)})

    def _message(self, line: Line) -> str:
        """Return the sentences of the plain view, or the event's name, step and host if there are none."""
        sentences = [sentence.strip() for sentence in self._tracker.take(line)] if self._tracker else []
        return "; ".join(sentences) or " ".join(str(line[key]) for key in ("event", "step", "host") if line.get(key))

    def answered(self, host: str, command: Command, result: Result) -> None:
        """Ignore answers: they are not events."""

    def stop(self, error: RunbookError | None, history: RunHistory) -> None:
        """Print the result: state and exit code, and after a failure the facts, their meaning and the next commands."""
        failure: dict[str, Any] = error.document() if error else {"exit_code": 0, "error": None}
        further_fields: dict[str, Any] = {}
        with contextlib.suppress(Exception):  # the result is printed in any case
            if self.summary and self._tracker:
                further_fields = self.summary(history, self._tracker.plan)
        self._write(
            {
                "at": now(),
                "event": "result",
                "state": history.status,
                "step": history.current_step,
                "outage_seconds": history.outage_seconds(),
                "controllers_stopped_seconds": history.controllers_stopped_seconds(),
                "paused": history.pause.document() if history.pause else None,
                "closed": history.closed,
                "message": error.message if error else history.display_status,
                **further_fields,
                **failure,
            }
        )

        drain(self.stream)

    def missed(self, count: int) -> None:
        """Print an event for the dropped lines."""
        self._write(make_dropped_event(count))

    def last_read_at(self) -> float:
        """Return when the reader last took an event."""
        return self.stream.last_read_at if isinstance(self.stream, NonBlockingStream) else 0.0

    def _write(self, line: dict[str, Any]) -> None:
        self._print({**line, "run": self.run})

    def _print(self, line: Mapping[str, Any]) -> None:
        with self._mutex, contextlib.suppress(OSError, ValueError):
            self.stream.write(json.dumps(line, default=str) + "\n")
            self.stream.flush()

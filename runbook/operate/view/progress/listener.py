"""Listeners for the journal's lines, which show a run's progress to people and programs."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Protocol

from runbook.base.text import duration, plural
from runbook.engine.runs.journal import now
from runbook.engine.runs.run_history import RunHistory
from runbook.operate.advice.outage import describe_outage
from runbook.plan.run_status import RunStatus

if TYPE_CHECKING:
    from runbook.base.errors import RunbookError
    from runbook.engine.runs.journal import Line
    from runbook.plan.plan import Plan
    from runbook.plan.procedure import Procedure
    from runbook.plan.step import Action, Command, Result, RunInputs
    from runbook.plan.transport import CommandRecorder, FileChunk, RunHosts


LONG_SILENCE = 10.0
"""Seconds of silence after which ``PlainView`` prints the reason for the wait."""


@dataclass(frozen=True)
class RunStart:
    """The run that a listener shows. ``earlier_lines`` are those of the run's earlier engines."""

    plan: Plan
    procedure: Procedure
    run: str
    earlier_lines: Sequence[Line] = ()
    inputs: RunInputs | None = None


class ProgressView(Protocol):
    """A listener. It never raises: a broken view must not stop a run."""

    def start(self, start: RunStart) -> None:
        """Begin to show a run. This is called before the first line."""

    def __call__(self, line: Line) -> None:
        """Show one line of the journal.

        This is called after each line has been fsynced, from several threads, one at a time.
        """

    def answered(self, host: str, command: Command, result: Result) -> None:
        """Take a host's answer to a question, which shows the reason for a wait."""

    def missed(self, count: int) -> None:
        """Note that ``count`` lines were dropped because this view was too slow.

        This is called before the next line.
        """

    def last_read_at(self) -> float:
        """Return when this view's reader last took something (``time.monotonic``); 0 if unknown."""

    def stop(self, error: RunbookError | None, history: RunHistory) -> None:
        """End the view after the last line. The error's text is printed by the caller, and not by this view."""


def make_dropped_event(count: int) -> dict[str, Any]:
    """Return the event that replaces dropped lines."""
    return {"at": now(), "event": "dropped", "lines": count, "message": describe_dropped(count)}


def describe_dropped(count: int) -> str:
    """Return the message about dropped lines."""
    return f"dropped {plural(count, 'line')} here, because nothing read this output in time; the journal has all events"


def describe_ending(error: RunbookError | None, history: RunHistory, seconds: float) -> str:
    """Return the outcome of the run in one line. The result that follows a success has the outage."""
    if error and history.outages:
        remark = f"; {describe_outage(history)}"
    elif history.was_refused:
        remark = "; nothing was changed"
    else:
        remark = ""
    failed = f" with exit code {error.code}" if error and not history.was_refused else ""  # a second prompt may follow
    outcome = history.display_status
    if failed and history.status == RunStatus.COMPLETE:
        outcome = "the run is complete, but this command failed"
    return f"{outcome}{failed} after {duration(seconds)}{remark}"


class WatchedHosts:
    """Hosts that also pass their answers to a view, which can then show the reason for a wait."""

    def __init__(self, hosts: RunHosts, hear: Callable[[str, Command, Result], None]) -> None:
        self.hosts = hosts
        self.on_answer = hear

    def ask(self, asks: Mapping[str, Sequence[Command]]) -> dict[str, tuple[Result, ...]]:
        """Run read-only commands on the hosts, pass each result to ``on_answer``, and return the results.

        See :meth:`runbook.plan.transport.Hosts.ask`.
        """
        answers = self.hosts.ask(asks)
        for host, results in answers.items():
            for command, result in zip(asks[host], results, strict=False):
                self.on_answer(host, command, result)
        return answers

    def act(self, actions: Mapping[str, Sequence[Action]], key: str, recorder: CommandRecorder) -> dict[str, Result]:
        """Carry out each host's actions; see :meth:`runbook.plan.transport.Hosts.act`."""
        return self.hosts.act(actions, key, recorder)

    def wait_idle_and_claim(self, hosts: Sequence[str], wait: float) -> dict[str, Result]:
        """Wait until the hosts are idle, and claim them.

        See :meth:`runbook.plan.transport.Hosts.wait_idle_and_claim`.
        """
        return self.hosts.wait_idle_and_claim(hosts, wait)

    def write_copies(self, copies: Mapping[str, Sequence[FileChunk]]) -> dict[str, Result]:
        """Write pieces of files into each host's run directory.

        See :meth:`runbook.plan.transport.RunHosts.write_copies`.
        """
        return self.hosts.write_copies(copies)

    def fetch(self, hosts: Sequence[str], name: str) -> dict[str, bytes | None]:
        """Read a file from each host's run directory; see :meth:`runbook.plan.transport.RunHosts.fetch`."""
        return self.hosts.fetch(hosts, name)

    def close(self) -> None:
        """Close all connections."""
        self.hosts.close()


def format_timer(seconds: float) -> str:
    """Format the time since the start, as in front of each message: ``00:42``, ``1:02:03``."""
    whole_seconds = max(0, int(seconds))
    hours = f"{whole_seconds // 3600}:" if whole_seconds >= 3600 else ""
    return f"{hours}{whole_seconds % 3600 // 60:02}:{whole_seconds % 60:02}"

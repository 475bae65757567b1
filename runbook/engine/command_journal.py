"""Journal each command before it starts, and after it ends."""

from collections.abc import Mapping
from dataclasses import dataclass

from runbook.engine.runs.journal import Journal
from runbook.plan.events import Event
from runbook.plan.states import answer_for_failure, describe_host_cause, output_for_journal
from runbook.plan.step import Action, Command, Result, format_for_journal


@dataclass(frozen=True)
class JournalRecorder:
    """Implements :class:`runbook.plan.transport.CommandRecorder` for one step."""

    journal: Journal
    step_id: str
    idle_hosts: set[str]
    """The executor's own set. A host leaves it if the end of a command is unknown."""
    generation_field: Mapping[str, int]
    unjournalled_hosts: frozenset[str]

    def record_start(self, host: str, key: str, action: Action) -> None:
        """Journal the action's start. If that fails, the action does not start."""
        self._append(Event.BEGIN, {"key": key, "action": format_for_journal(action), **self.generation_field}, host)

    def record_end(self, host: str, key: str, action: Action, result: Result) -> None:
        """Journal the exit code and the end of the output, if there was any; after a failure always."""
        if result.unknown:  # also after an optional action, which does not end the sequence: it may still run
            self.idle_hosts.discard(host)
        fields: dict[str, object] = {"key": key, "code": result.code}
        output = output_for_journal(result)
        if output or not result.ok:
            fields["said"] = output
        if not result.ok:
            cause = answer_for_failure(result).reason_text
            if cause != output and (output or describe_host_cause(result)):
                fields["cause"] = cause
            if isinstance(action, Command) and action.optional:
                fields["optional"] = True
        self._append(Event.END, {**fields, **self.generation_field}, host)

    def record_lost_connection(self, host: str, key: str, why: str) -> None:
        """Journal that the host does not answer and is being reconnected; for the progress display."""
        self._append(Event.LOST, {"key": key, "said": why}, host)

    def _append(self, event: Event, fields: Mapping[str, object], host: str) -> None:
        if host not in self.unjournalled_hosts:
            self.journal.append(event, fields, step=self.step_id, host=host)

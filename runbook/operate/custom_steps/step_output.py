"""Bring the output of a custom step's commands into their files on this machine."""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from functools import partial

from runbook.engine.runs.step_logs import StepLogs
from runbook.hosts.programs.commands import path_in_run_dir
from runbook.plan.step import Action, Command, Result, Target
from runbook.plan.step_output import GAP, KEPT_BYTES
from runbook.plan.transport import CommandRecorder, Hosts


@dataclass(frozen=True)
class OutputRecorder:
    """A :class:`runbook.plan.transport.CommandRecorder` that writes a command's file before the journal's line."""

    recorder: CommandRecorder
    logs: StepLogs

    def record_start(self, host: str, key: str, action: Action) -> None:
        """Pass the start of a command on to the wrapped recorder."""
        self.recorder.record_start(host, key, action)

    def record_end(self, host: str, key: str, action: Action, result: Result) -> None:
        """Keep the output. Without an exit code, the text is not the command's, and the file stays as it is."""
        if not result.unknown:
            result = replace(result, err=self.logs.write(host, key, result.err))
        self.recorder.record_end(host, key, action, result)

    def record_lost_connection(self, host: str, key: str, why: str) -> None:
        """Pass the loss of a connection on to the wrapped recorder."""
        self.recorder.record_lost_connection(host, key, why)


def with_live_output(action: Action, logs: StepLogs, host: str, key: str) -> Command:
    """Return the command so that its file follows its output while it runs."""
    if not isinstance(action, Command):
        raise TypeError("a custom step uploads nothing")
    return replace(action, on_output=partial(logs.write, host, key))


def fetch_outputs(hosts: Hosts, logs: StepLogs, targets: Mapping[str, Target], keys: Mapping[str, list[str]]) -> None:
    """Fetch the output of the commands with these keys, by host, whose end no engine has seen."""
    questions = {host: [_read_output(targets[host], key) for key in keys[host]] for host in keys}
    for host, results in hosts.ask(questions).items():
        for key, result in zip(keys[host], results, strict=True):
            if result.ok and result.out:
                logs.write(host, key, result.out)


def _read_output(target: Target, key: str) -> Command:
    path = path_in_run_dir(target, f"commands/{key}.err")
    argv = ("head", "-c", str(2 * KEPT_BYTES + len(GAP)), "--", path)
    return Command(argv, target.plan.timeouts.command, changes=False)

"""Hosts whose commands run in a shell on this machine."""

import subprocess
from collections.abc import Callable, Mapping, Sequence

from runbook.plan.step import Action, Command, Result
from runbook.plan.transport import CommandRecorder


class LocalHosts:
    """Hosts that are directories: the commands run here; ``meddle`` may change an answer."""

    def __init__(self, meddle: Callable[[str, Command, Result], Result] = lambda host, ask, result: result) -> None:
        self.meddle = meddle
        self.asked: list[Command] = []
        self.rounds = 0

    def ask(self, asks: Mapping[str, Sequence[Command]]) -> dict[str, tuple[Result, ...]]:
        self.rounds += 1
        return {host: tuple(self._one(host, command) for command in commands) for host, commands in asks.items()}

    def _one(self, host: str, command: Command) -> Result:
        assert not command.changes
        self.asked.append(command)
        done = subprocess.run(command.unmasked_argv(), capture_output=True, text=True, check=False)
        return self.meddle(host, command, Result(done.returncode, done.stdout, done.stderr))

    def act(self, actions: Mapping[str, Sequence[Action]], key: str, recorder: CommandRecorder) -> dict[str, Result]:
        raise AssertionError("it is read-only")

    def wait_idle_and_claim(self, hosts: Sequence[str], wait: float) -> dict[str, Result]:
        raise AssertionError("it is read-only")

    def close(self) -> None:
        """There is nothing to close."""

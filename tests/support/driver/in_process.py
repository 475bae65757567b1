"""Run a command in the test's own process, where the test can replace the hosts and the clock."""

from collections.abc import Mapping
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from click.testing import CliRunner

from runbook.base import typed_command
from runbook.cli.main import cli
from runbook.cli.syntax import find_verb
from tests.support.driver.base import Driver, TypedCommand


def invoke(*args: str | Path, env: Mapping[str, str] | None = None) -> TypedCommand:
    """Run ``runbook ARGS``, with these additional variables."""
    done = CliRunner().invoke(cli, list(map(str, args)), prog_name="runbook", env=env)
    return TypedCommand(args, done.exit_code, done.stdout, done.stderr, done.output)


def pretend_typed(*args: str | Path) -> None:
    """Say which command was typed, for a test that calls the code below the command line."""
    typed_command.record(typed_command.TypedCommand(tuple(map(str, args)), partial(find_verb, cli)))


@dataclass
class InProcessDriver(Driver):
    """For commands that need no host, or whose hosts the test replaces itself."""

    home: Path

    def execute(self, *args: str | Path) -> TypedCommand:
        return invoke(*args, env={"RUNBOOK_STATE_DIR": str(self.home / "state"), "NO_COLOR": "1"})

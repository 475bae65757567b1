"""What `undelete` and `revert` share: their options, and the file of the plan that they write and run."""

from collections.abc import Sequence
from datetime import UTC, datetime
from pathlib import Path

import click

from runbook.base.errors import NextStep, NotFound, RepeatCommand, format_closing
from runbook.base.pasting import format_command
from runbook.cli.login_options import with_host_options
from runbook.cli.result import show
from runbook.engine.runs.directory import state_dir
from runbook.plan.repairs import Undelete
from runbook.triage.plan_writing import output_file

_FILE = click.Path(path_type=Path)
PLAN = click.option(
    "--plan", type=_FILE, metavar="FILE", help="Take the hosts, logins, backups and keys from this restore plan."
)
HOSTS = with_host_options(
    (
        "A control plane whose API server works. With external etcd, also name the host of an etcd member. "
        "Default: the hosts of --plan."
    ),
    required=False,
    command_timeout=True,
)
ENCRYPTION_CONFIG = click.option(
    "--encryption-config",
    type=_FILE,
    help="An EncryptionConfiguration with old keys, if the host no longer has the key that encrypted the objects.",
)
OUT = click.option("-o", "out", type=_FILE, help="Write the plan to this file, and do not run it.")
FORCE = click.option("--force", is_flag=True, help="With -o: overwrite an existing file.")


def suggest_nearest_name(error: NotFound, entries: Sequence[Undelete]) -> NextStep | None:
    """Return the command with the name that the user may have meant; None if there is none."""
    targets = [entry.target for entry in entries]
    if not (error.nearest and error.wanted in targets):
        return None
    names = [error.nearest[0] if target == error.wanted else target for target in targets]
    return RepeatCommand.changing({"NAMES": names, "--namespace": None}, "if you meant this name")


def choose_plan_path(verb: str) -> Path:
    """Return a free name in the state directory, for a plan that is run at once."""
    directory = state_dir() / "plans"
    directory.mkdir(mode=0o700, exist_ok=True)
    file = directory / f"{verb}-{datetime.now(UTC):%Y%m%dt%H%M%S}z.yaml"
    return output_file.find_free_name(file) if file.exists() else file


def show_written_plan(file: Path, note: str, output: str) -> None:
    """Print the result of ``-o``. ``note`` is for the command that runs the plan."""
    run_step = NextStep(format_command(t"runbook run {file}"), note)
    document = {"plan": str(file), "next": [run_step.command], "next_notes": [note]}
    show(document, "\n".join([f"Wrote {file}. Nothing was changed.", *format_closing("", "", (run_step,))]), output)

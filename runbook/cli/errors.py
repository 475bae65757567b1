"""From an error to the message on standard error, the JSON, and the exit code."""

import contextlib
import itertools
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any, NoReturn

import click

from runbook.base import formats, full_disk, process
from runbook.base.errors import Interrupted, NextStep, RepeatCommand, RunbookError, UsageError
from runbook.base.layout import Screen
from runbook.base.pasting import format_command
from runbook.base.redaction import redact
from runbook.base.suggestions import may_contradict
from runbook.base.text import as_json, visible
from runbook.base.waits import WAITS
from runbook.cli.colour import colourise
lazy from runbook.engine.runs import crash_log


def internal_error(error: BaseException) -> RunbookError:
    """Return the error for a bug outside a run, in the format of all other errors. Keep a report about it."""
    crash_report = crash_log.write_report(error)
    details = f"; details are in {crash_report}" if crash_report else ""
    return RunbookError(
        f"internal error: {type(error).__name__}: {redact(str(error))}{details}",
        reference="internal-error",
        facts="this command started no step of a run",
        meaning="the journal of each run shows what earlier commands did",
        next=(NextStep("runbook runs", "lists all runs and their states"), "runbook status"),
    )


def full_disk_error(error: OSError) -> UsageError:
    """Return the error for a write on this machine that has found no space, outside the steps of a run."""
    message, look = full_disk.describe(error)
    return UsageError(
        message,
        reference="local-disk-full",
        facts="this command started no step of a run",
        meaning="runbook needs space on this machine for its journals, plans and downloads",
        next=(look, RepeatCommand.unchanged("once the disk has free space")),
    )


def unwritable_output_error(error: process.OutputLost) -> UsageError:
    """Return the error for output that could not be written."""
    return UsageError(
        f"the output could not be written: {error.strerror}",
        reference="output-unwritable",
        facts="the command ended here; everything before this output is done",
        meaning="the printed text is incomplete",
        next=(NextStep("df -h", "find a place with room for the output, then repeat the command"),),
    )


def interrupted_error(command: str | None) -> Interrupted:
    """Return the error for Ctrl-C outside a run: no step was started. Labs and snapshots have separate texts."""
    if command == "lab":
        return Interrupted(
            "interrupted",
            reference="interrupted",
            facts="the lab may be incomplete",
            next=("runbook lab status", "runbook lab down"),
        )
    if command == "snapshot":
        return Interrupted(
            "interrupted",
            reference="interrupted",
            facts="no partial file was left, and no host was changed",
            meaning="stored snapshots are unchanged, except for the changes reported above",
            next=(RepeatCommand.unchanged("starts again"),),
        )
    return Interrupted(
        "interrupted",
        reference="interrupted",
        facts="nothing was changed",
        meaning="no step was started",
        next=("runbook runs",),
    )


STREAMING_COMMANDS = ("run", "resume", "rollback", "finish", "drill")
"""Commands whose JSON output is a stream of events."""
NO_ARGS_HELP_ERROR: Any = getattr(click.exceptions, "NoArgsIsHelpError", ())
"""What click 8.2 and newer raise for a group of commands without a command: the help text."""


def exit_with_usage(error: click.UsageError, argv: Sequence[str]) -> NoReturn:
    """Print click's message about a wrong command line, with the usage of the command, and exit."""
    if isinstance(error, NO_ARGS_HELP_ERROR):
        raise error
    if isinstance(error, click.NoSuchOption) and error.possibilities:
        # click would answer --keep-writes with --discard-writes.
        safe_names = [name for name in error.possibilities if not may_contradict(error.option_name, name)]
        error = click.NoSuchOption(error.option_name, possibilities=safe_names, ctx=error.ctx)
    command_path = error.ctx.command_path if error.ctx else "runbook"
    usage_error = UsageError(
        error.format_message(),
        reference="wrong-usage",
        facts="nothing was changed",
        meaning="no step was started",
        next=(f"{command_path} --help",),
    )
    error.show()
    click.echo(f"{'Reference:':15}{usage_error.reference}", err=True)
    _print_json_and_exit(usage_error, argv)


def exit_with_error(error: RunbookError, argv: Sequence[str]) -> NoReturn:
    """Print the message without control characters, because it may contain text from hosts, and exit."""
    process.limit_output_wait(WAITS.last_words)
    files = dict.fromkeys(problem.file for problem in getattr(error, "problems", ()))
    if files:  # one line per problem, like a compiler's: it begins with the file's name
        error.facts = "nothing was changed, and no host was contacted"
        correct_plan = ("a plan with errors is not used", tuple(dict.fromkeys(map(_next_step_for_plan, files))))
        error.meaning, error.next = getattr(error, "advice", None) or correct_plan
    screen = Screen.current()
    label = "" if files or error.reference == "paused" else "Error: "  # a pause is what the plan asks for
    click.echo(colourise(visible(error.text(screen, label)), sys.stderr), err=True)
    _print_json_and_exit(error, argv)


def _print_json_and_exit(error: RunbookError, argv: Sequence[str]) -> NoReturn:
    """Print the error for programs, if they are to read the output, and exit. The exit code is never lost.

    ``argv`` are the arguments as typed: after a usage error there are no parsed ones.
    """
    wants_json = "--output=json" in argv or ("--output", "json") in itertools.pairwise(argv)
    if wants_json and not error.is_reported:
        with contextlib.suppress(OSError):
            if _needs_format_line(argv):
                click.echo(as_json(formats.first_event()))
            click.echo(as_json({"event": "result", "message": error.message, **error.document()}))
    sys.exit(error.code)


def _needs_format_line(argv: Sequence[str]) -> bool:
    context = click.get_current_context(silent=True)
    stream_has_begun = context and context.meta.get("streaming")
    prints_document = "--dry-run" in argv or (argv[0] == "drill" and argv[1] in ("schedule", "fetch-apiserver"))
    return argv[0] in STREAMING_COMMANDS and not (stream_has_begun or prints_document)


def _next_step_for_plan(file: str) -> NextStep:
    """Return the next command for a plan file with errors. If the file is missing, list the nearest directory."""
    path = Path(file).absolute()
    if path.exists():
        return NextStep(format_command(t"runbook validate {file}"), "after correcting the plan")
    nearest_directory = next(parent for parent in path.parents if parent.is_dir())
    return NextStep(format_command(t"ls -l {nearest_directory}"), "find the right path of the plan")

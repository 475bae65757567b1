"""From an error to the message on standard error, the JSON, and the exit code."""

from __future__ import annotations

import contextlib
import itertools
import shlex
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any, NoReturn

import click

from runbook.base import formats, process
from runbook.base.errors import Interrupted, NextStep, RunbookError, UsageError
from runbook.base.layout import Screen
from runbook.base.redaction import redact
from runbook.base.text import as_json, visible
from runbook.base.waits import WAITS
from runbook.cli.colour import coloured


def unexpected(error: BaseException) -> RunbookError:
    """Return the error for a bug outside a run, in the format of all other errors. Keep a report about it."""
    from runbook.runs import crash_log

    kept = crash_log.keep(error)
    where = f"; details are in {kept}" if kept else ""
    return RunbookError(
        f"internal error: {type(error).__name__}: {redact(str(error))}{where}",
        reference="internal-error",
        true="this command started no step of a run",
        means="the journal of each run shows what earlier commands did",
        next=(NextStep("runbook runs", "lists all runs and their states"), "runbook status"),
    )


def unwritable(error: process.OutputLost) -> UsageError:
    """Return the error for output that could not be written."""
    return UsageError(
        f"the output could not be written: {error.strerror}",
        reference="output-unwritable",
        true="the command ended here; everything before this output is done",
        means="the printed text is incomplete",
        next=(NextStep("df -h", "find a place with room for the output, then repeat the command"),),
    )


def interrupted(command: str | None, words: Sequence[str]) -> Interrupted:
    """Return the error for Ctrl-C outside a run: no step was started. Labs and snapshots have separate texts."""
    if command == "lab":
        return Interrupted(
            "interrupted",
            reference="interrupted",
            true="the lab may be incomplete",
            next=("runbook lab status", "runbook lab down"),
        )
    if command == "snapshot":
        return Interrupted(
            "interrupted",
            reference="interrupted",
            true="no partial file was left, and no host was changed",
            means="stored snapshots are unchanged, except for the changes reported above",
            next=(NextStep(shlex.join(["runbook", *words]), "starts again"),),
        )
    return Interrupted(
        "interrupted",
        reference="interrupted",
        true="nothing was changed",
        means="no step was started",
        next=("runbook runs",),
    )


STREAMS = ("run", "resume", "rollback", "finish", "drill")
"""Commands whose JSON output is a stream of events."""
HELP: Any = getattr(click.exceptions, "NoArgsIsHelpError", ())
"""What click 8.2 and newer raise for a group of commands without a command: the help text."""


def misused(error: click.UsageError, words: Sequence[str]) -> NoReturn:
    """Print click's message about a wrong command line, with the usage of the command, and exit."""
    if isinstance(error, HELP):
        raise error
    path = error.ctx.command_path if error.ctx else "runbook"
    found = UsageError(
        error.format_message(),
        reference="wrong-usage",
        true="nothing was changed",
        means="no step was started",
        next=(f"{path} --help",),
    )
    error.show()
    click.echo(f"{'Reference:':15}{found.reference}", err=True)
    _end(found, words)


def fail(error: RunbookError, words: Sequence[str]) -> NoReturn:
    """Print the message without control characters, because it may contain text from hosts, and exit."""
    process.hurry(WAITS.last_words)
    files = dict.fromkeys(problem.file for problem in getattr(error, "problems", ()))
    if files:  # one line per problem, like a compiler's: it begins with the file's name
        error.true, error.means = "nothing was changed, and no host was contacted", "a plan with errors is not used"
        error.next = tuple(dict.fromkeys(map(_after_fixing, files)))
    screen = Screen.current()
    label = "" if files or error.reference == "paused" else "Error: "  # a pause is what the plan asks for
    click.echo(coloured(visible(error.text(screen, label)), sys.stderr), err=True)
    _end(error, words)


def _end(error: RunbookError, words: Sequence[str]) -> NoReturn:
    """Print the error for programs, if they are to read the output, and exit. The exit code is never lost.

    ``words`` are the arguments as typed: after a usage error there are no parsed ones.
    """
    wanted = "--output=json" in words or ("--output", "json") in itertools.pairwise(words)
    if wanted and not error.told:
        with contextlib.suppress(OSError):
            if _needs_format_line(words):
                click.echo(as_json(formats.first_event()))
            click.echo(as_json({"event": "result", "message": error.message, **error.document()}))
    sys.exit(error.code)


def _needs_format_line(words: Sequence[str]) -> bool:
    context = click.get_current_context(silent=True)
    begun = context and context.meta.get("streaming")
    document = "--dry-run" in words or (words[0] == "drill" and words[1] in ("schedule", "fetch-apiserver"))
    return words[0] in STREAMS and not (begun or document)


def _after_fixing(file: str) -> NextStep:
    """Return the next command for a plan file with errors. If the file is missing, list the nearest directory."""
    path = Path(file).absolute()
    if path.exists():
        return NextStep(f"runbook validate {shlex.quote(file)}", "after correcting the plan")
    there = next(parent for parent in path.parents if parent.is_dir())
    return NextStep(f"ls -l {shlex.quote(str(there))}", "find the right path of the plan")

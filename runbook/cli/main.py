"""The command line: all commands, and their start and end.

Standard output carries the result, standard error the progress and the errors.
"""

import contextlib
import gc
import inspect
import sys
from collections.abc import Iterator
from functools import partial
from typing import Any, ClassVar, NoReturn

import click

from runbook import __version__
from runbook.base import full_disk, invocation, manual_pages, process, state_directory, terminal, typed_command
from runbook.base.errors import Interrupted, RunbookError
from runbook.cli.errors import (
    exit_with_error,
    exit_with_usage,
    full_disk_error,
    internal_error,
    interrupted_error,
    unwritable_output_error,
)
from runbook.cli.lazy_group import LazyGroup
from runbook.cli.syntax import find_verb
lazy from runbook.operate.view.progress import waiting
lazy from runbook.snapshots.stores.copying import shared_copy


@contextlib.contextmanager
def _exit_on_ctrl_c() -> Iterator[None]:
    """Exit with 130 if Ctrl-C arrives while help or an error is printed. click would exit with 1, the code of a bug."""
    try:
        yield
    except KeyboardInterrupt:
        sys.exit(Interrupted.code)


def _write_paragraph(formatter: click.HelpFormatter, text: str) -> None:
    formatter.write_paragraph()
    with formatter.indentation():
        formatter.write_text(text)


class _RootGroup(LazyGroup):
    """Turn errors into a message on standard error and the documented exit codes."""

    sections: ClassVar = {
        "The cluster is down, or data is lost": ("triage", "history"),
        "Write and check a plan": ("init", "validate", "preview"),
        "Repair or restore": ("revert", "undelete", "run", "status", "serve", "resume", "rollback", "adopt"),
        "After": ("report", "finish", "runs", "diagnose"),
        "Snapshots": ("snapshot",),
        "Practice": ("demo", "drill", "evidence", "fleet", "lab"),
        "For programs": ("schema", "completion"),
    }
    suggestions: ClassVar = {
        "restore": "run",
        "repair": "triage",
        "apply": "run",
        "plan": "preview",
        "check": "preview",
        "dry-run": "preview",
        "dryrun": "preview",
        "logs": "report",
        **dict.fromkeys(("undo", "abort", "cancel", "reset", "stop"), "rollback"),
        **dict.fromkeys(("continue", "retry", "unpause", "proceed"), "resume"),
        **dict.fromkeys(("recover", "rescue", "restart"), "triage"),
        **dict.fromkeys(("close", "cleanup"), "finish"),
        "start": "run",
        "takeover": "adopt",
        "list": "runs",
        "backup": "snapshot save",
        "version": "--version",
    }

    def format_help(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Begin with the commands. Of the help text, only the first paragraph stands above them."""
        summary, *details = inspect.cleandoc(self.help or "").split("\n\n")
        self.format_usage(ctx, formatter)
        _write_paragraph(formatter, summary)
        self.format_commands(ctx, formatter)
        click.Command.format_options(self, ctx, formatter)
        for paragraph in details:
            _write_paragraph(formatter, paragraph)
        self.format_epilog(ctx, formatter)

    def format_epilog(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        super().format_epilog(ctx, formatter)
        page = manual_pages.find_page("on-call.md") or "docs/on-call.md in runbook's repository"
        formatter.write(f"\n  On call? What to type when the cluster is down:\n  {page}\n")  # a path is never wrapped

    @_exit_on_ctrl_c()
    def make_context(
        self, info_name: str | None, args: list[str], parent: click.Context | None = None, **extra: Any
    ) -> click.Context:
        argv = tuple(args)  # the parser empties the list
        typed_command.record(typed_command.TypedCommand(argv, partial(find_verb, self)))
        try:
            ctx = super().make_context(info_name, args, parent, **extra)
        except click.UsageError as error:
            exit_with_usage(error, argv)
        except process.OutputLost as error:  # --help and --version print here
            exit_with_error(unwritable_output_error(error), argv)
        ctx.meta["words"] = argv
        return ctx

    @_exit_on_ctrl_c()
    def invoke(self, ctx: click.Context) -> Any:
        argv = ctx.meta["words"]
        try:
            return super().invoke(ctx)
        except RunbookError as error:
            exit_with_error(error, argv)
        except KeyboardInterrupt:
            exit_with_error(interrupted_error(ctx.invoked_subcommand), argv)
        except click.UsageError as error:
            exit_with_usage(error, argv)
        except click.ClickException, click.exceptions.Exit, click.Abort:
            raise
        except process.OutputLost as error:
            exit_with_error(unwritable_output_error(error), argv)
        except Exception as error:
            exit_with_error(full_disk_error(error) if full_disk.is_full_disk(error) else internal_error(error), argv)


@click.group(
    cls=_RootGroup,
    context_settings={"help_option_names": ["-h", "--help"]},
    epilog="Example: runbook triage --host root@cp1 --host root@cp2 --host root@cp3",
)
@click.version_option(__version__, prog_name="runbook")
def cli() -> None:
    """Repair or restore etcd on self-managed Kubernetes control planes. You can preview, resume and roll back a run.

    \b
    Exit codes:
      0    The command has succeeded.
      1    runbook has a bug.
      2    The command or the plan is wrong, or you have not confirmed.
      3    A check has failed. No host was changed.
      4    The run has halted. Resume it or roll it back.
      5    The run is in progress (only `status --exit-code`).
      6    Another run has locked a host.
      7    The run is done, but it is not verified.
      8    A store or another dependency did not answer (only `drill`,
           `fleet` and `snapshot follow`).
      9    There is a fault (only `triage --exit-code`).
      10   There are risks, but no fault (only `triage --exit-code`).
      130  The command was interrupted.

    Environment variables: RUNBOOK_STATE_DIR (the directory where runs are stored), RUNBOOK_PLAN (your team's restore
    plan), RUNBOOK_AGE_IDENTITY (the key file that decrypts snapshots), NO_COLOR and TMPDIR.
    """  # noqa: D301 # click keeps the lines of a paragraph that begins with a backspace
    _remove_expired_copies()


def _remove_expired_copies() -> None:
    """Remove the kept copies whose time is over. Nothing here stops a command."""
    state_directory.remove_expired_deletions()
    with contextlib.suppress(OSError, RuntimeError):  # an account may have no home
        state_directory.remove_abandoned_copies(state_directory.state_path())
        if (state_directory.state_path() / state_directory.COPIES).exists():
            shared_copy.remove_expired()


def _print_warning(text: str) -> None:
    waiting.say(sys.stderr, text)


def main() -> NoReturn:
    """Run the command line. Exit without the interpreter's cleanup, which would wait for a stalled reader."""
    gc.set_threshold(20_000)  # the default would search the modules for cycles again and again while they are imported
    process.prepare_streams()
    invocation.record()
    terminal.WARNERS.append(_print_warning)
    try:
        cli(prog_name="runbook")
    except SystemExit as system_exit:
        process.exit_now(system_exit.code)
    raise AssertionError("click always exits")

"""Restore or repair a cluster from its plan."""

import os
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import click

from runbook.base import process, typed_command
from runbook.base.layout import Screen
from runbook.base.process import interrupt_on_signals
from runbook.base.text import visible
from runbook.cli.confirm import build_confirmer
from runbook.cli.log_options import with_log_options
from runbook.cli.options import IGNORE_CHECK, OUTPUT, PAUSE_AT, PLAN, SKIP_STEP, SNAPSHOT, WITHOUT, YES
from runbook.cli.output import listener_for, show_result_without_run, show_run_result
from runbook.cli.preview import show_preview
from runbook.operate.custom_steps.step_options import NO_OPTIONS, StepOptions
from runbook.operate.outcome import NoRunNeeded
from runbook.operate.planning import approval
from runbook.operate.planning.prepare import PreparedRun, prepare_run
from runbook.operate.registry import extension_of
from runbook.operate.run import start_run
from runbook.operate.selection import later_refusal
from runbook.operate.view.preview.custom_steps import format_announcement
from runbook.plan.file import load as planfile
from runbook.plan.file.builder import naming_timeout_option
from runbook.plan.plan import Plan, RepairPlan
from runbook.plan.time_limit import COMMAND_TIMEOUT_OPTION_OR_KEY


class _RunCommand(click.Command):
    """A wrong option refuses the run too, such as a `--snapshot` from a variable that is not set."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        words = list(args)
        try:
            return super().parse_args(ctx, args)
        except click.UsageError:
            for word in filter(os.path.isfile, words):
                later_refusal.note_refusal(Path(word))
            raise


@click.command(cls=_RunCommand, epilog="Example: runbook run plan.yaml")
@PLAN
@YES
@SNAPSHOT
@WITHOUT
@IGNORE_CHECK
@click.option(
    "--approve",
    metavar="DIGEST",
    help="Run without asking, but only if the run still matches this digest from `runbook preview`.",
)
@click.option(
    "--dry-run", is_flag=True, help="Run all checks, but change nothing. This is the same as `runbook preview --check`."
)
@PAUSE_AT
@SKIP_STEP
@OUTPUT
@with_log_options
def run(
    plan: Path,
    yes: bool,
    approve: str | None,
    dry_run: bool,
    snapshot: str,
    pause_at: tuple[str, ...],
    skip: tuple[str, ...],
    without: tuple[str, ...],
    ignored_checks: tuple[str, ...],
    output: str,
) -> None:
    """Carry out a plan: restore a cluster, or repair its members.

    runbook checks all hosts, shows what you would lose, and asks you to confirm before it changes anything. It stops no
    service until every host is prepared. The old data stays on the hosts until you type `runbook finish`.
    """
    if dry_run:
        ignored_note = " It does not compare the digest of --approve." if approve is not None else ""
        click.echo(f"This dry run is `runbook preview --check`.{ignored_note}", err=True)
        show_preview(
            plan, without, output, check=True, snapshot=snapshot, ignored_checks=ignored_checks, skipped_steps=skip
        )
        return
    process.outlive_terminal()
    options = StepOptions(pause_at, skip)
    with interrupt_on_signals():  # also cancels the download of a snapshot before the run starts
        run_plan(plan, yes, approve, without, output, snapshot=snapshot, options=options, ignored_checks=ignored_checks)


def run_plan(
    plan: Path,
    yes: bool,
    approve: str | None,
    without: tuple[str, ...],
    output: str,
    snapshot: str = "",
    options: StepOptions = NO_OPTIONS,
    ignored_checks: tuple[str, ...] = (),
    *,
    objects: bytes = b"",
) -> None:
    """Load the plan, ask, and carry it out.

    ``objects`` are what `revert` or `undelete` has found for the plan. Those commands take ``--command-timeout``.
    """
    with later_refusal.noting_refusal(plan):
        loaded_plan, warnings = planfile.load_with_warnings(plan, repairs=True, snapshot=snapshot)
        if objects:
            loaded_plan = naming_timeout_option(loaded_plan, COMMAND_TIMEOUT_OPTION_OR_KEY)
        for warning in warnings:
            click.echo(visible("\n".join(Screen.current().wrap(str(warning)))), err=True)
        options.require_usable(loaded_plan, has_approved_digest=approve is not None)
        unattended = yes and approve is None
        prepared = prepare_run(loaded_plan, without, unattended=unattended, ignored_checks=ignored_checks)
        if approve is not None:
            prepared = approval.require_approved_steps(prepared, approve)
        prepared = replace(prepared, step_options=options)
        if objects and isinstance(prepared.plan, RepairPlan):
            prepared = replace(prepared, completed_plan=replace(prepared.plan, deleted_objects=objects))
        consent = None if yes or approve is not None else _build_question(loaded_plan, prepared)
        outcome = start_run(prepared, lambda: listener_for(output), consent, yes=yes)
    if isinstance(outcome, NoRunNeeded):
        show_result_without_run(outcome.explanation, output)
    else:
        show_run_result(outcome, output)


def _build_question(plan: Plan, prepared: PreparedRun) -> Callable[[str], None]:
    options = prepared.step_options
    can_approve = typed_command.current().takes("--approve") and not options.skip
    approve_note = "DIGEST: from the preview; runs exactly the commands that it shows" if can_approve else ""
    # Deleted objects are saved even if nobody can be asked: etcd may have dropped them by the next attempt.
    require_terminal_now = not extension_of(plan).reads_source_first
    ask = build_confirmer(False, approve_note, plan.name, require_terminal_now=require_terminal_now)
    return _with_preamble(format_announcement(plan, options.pause_at, options.skip, Screen.current()), ask)


def _with_preamble(preamble: str, ask: Callable[[str], None]) -> Callable[[str], None]:
    """Return a function that asks its first question after these lines."""
    preambles = iter([visible(preamble)])
    return lambda question: ask(next(preambles, "") + question)

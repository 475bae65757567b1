"""Restore or repair a cluster from its plan."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import click

from runbook.base import process
from runbook.base.process import polite_end
from runbook.base.text import visible
from runbook.cli.confirm import confirm
from runbook.cli.log_options import logged
from runbook.cli.options import OUTPUT, PLAN, SKIP_STEP, SNAPSHOT, WITHOUT, YES
from runbook.cli.output import ended, listener_for, without_a_run
from runbook.cli.preview import show_preview
from runbook.model.own_step import POINTS
from runbook.operate import approval
from runbook.operate.prepare import prepare
from runbook.operate.run import Needless, start
from runbook.operate.step_options import NO_OPTIONS, StepOptions
from runbook.planfile import load as planfile
from runbook.undelete import sight
from runbook.view.preview.own_steps import announcement


@click.command(epilog="Example: runbook run plan.yaml")
@PLAN
@YES
@SNAPSHOT
@WITHOUT
@click.option("--approve", metavar="DIGEST", help="Run only if this is the digest that `preview` printed.")
@click.option("--dry-run", is_flag=True, help="Change nothing: the same as `runbook preview --check`.")
@click.option(
    "--pause-at",
    multiple=True,
    type=click.Choice(POINTS),
    metavar="POINT",
    help="Halt at before-outage, before-controllers or after-verify, until you resume. Repeatable.",
)
@SKIP_STEP
@OUTPUT
@logged
def run(
    plan: Path,
    yes: bool,
    approve: str | None,
    dry_run: bool,
    snapshot: str,
    pause_at: tuple[str, ...],
    skip: tuple[str, ...],
    without: tuple[str, ...],
    output: str,
) -> None:
    """Carry out a plan: restore a cluster, or repair its members.

    Checks all hosts, shows what you would lose, and asks you before anything is changed. Nothing is stopped before
    every host is prepared. The old data is kept until `runbook finish`.
    """
    if dry_run:
        unused = " It does not compare the digest of --approve." if approve is not None else ""
        unused += " It ignores --pause-at and --skip-step: add them again for the run." if pause_at or skip else ""
        click.echo(f"This dry run is `runbook preview --check`.{unused}", err=True)
        show_preview(plan, without, output, check=True, snapshot=snapshot)
        return
    process.outlive_terminal()
    options = StepOptions(pause_at, skip)
    with polite_end(), options.kept_in_advice():  # also cancels the download of a snapshot before the run starts
        run_plan(plan, yes, approve, without, output, snapshot=snapshot, options=options)


def run_plan(
    plan: Path,
    yes: bool,
    approve: str | None,
    without: tuple[str, ...],
    output: str,
    again: str = "",
    snapshot: str = "",
    options: StepOptions = NO_OPTIONS,
) -> None:
    """Load the plan, ask, and carry it out. ``again`` is the command that was typed, if that is not `run`."""
    loaded, warnings = planfile.load_with_warnings(plan, repairs=True, snapshot=snapshot)
    for warning in warnings:
        click.echo(visible(str(warning)), err=True)
    options.require_usable(loaded, approved=approve is not None)
    restore = prepare(loaded, without, agreed=yes and approve is None)
    if approve is not None:
        restore = approval.require_steps(restore, approve)
    restore = replace(restore, step_options=options)
    consent = None
    if not yes and approve is None:
        only = "" if again or options.skip else "DIGEST: from the preview; runs exactly the commands that it shows"
        # Deleted objects are saved even if nobody can be asked: etcd may have dropped them by the next attempt.
        at_once = not sight.entries(loaded)
        consent = confirm(False, again or f"runbook run {restore.typed}", only, loaded.name, at_once=at_once)
        consent = _after(announcement(loaded, options.pause_at, options.skip), consent)
    # A stream of events describes one run, and a second question starts another.
    outcome = start(restore, lambda: listener_for(output), consent, ask_again=output != "json", yes=yes)
    if isinstance(outcome, Needless):
        without_a_run(outcome.said, output)
    else:
        ended(outcome, "", output)


def _after(lines: str, ask: Callable[[str], None]) -> Callable[[str], None]:
    """Return a function that asks its question after these lines."""
    return lambda question: ask(visible(lines) + question)

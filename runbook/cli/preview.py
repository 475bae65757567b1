"""Show a plan's steps, or do a dry run."""

import os
import sys
from dataclasses import asdict, replace
from pathlib import Path

import click

from runbook.base.layout import Screen
from runbook.base.text import as_json, visible
from runbook.cli.colour import colourise
from runbook.cli.log_options import with_log_options
from runbook.cli.options import IGNORE_CHECK, OUTPUT, PLAN, SNAPSHOT, WITHOUT
from runbook.operate.consent.plan_stakes import stakes_of_plan
from runbook.operate.planning import approval, preflight
from runbook.operate.planning.digest import with_digest
from runbook.operate.planning.prepare import prepare_preview
from runbook.operate.view.preview import checked, estimate, summary, text
from runbook.operate.view.preview import document as preview_view
from runbook.plan.file import load as planfile


@click.command(epilog="Example: runbook preview --check plan.yaml")
@PLAN
@click.option("--commands", is_flag=True, help="Show every command for each host.")
@click.option("--scripts", is_flag=True, help="Show every command and every script, including the read-only ones.")
@click.option(
    "--check",
    is_flag=True,
    help="Do a dry run: also connect to the hosts and run all checks. The checks change nothing.",
)
@click.option(
    "--explain", is_flag=True, help="With --check: also show the checks that passed, and how each step is undone."
)
@SNAPSHOT
@WITHOUT
@IGNORE_CHECK
@OUTPUT
@with_log_options
def preview(
    plan: Path,
    commands: bool,
    scripts: bool,
    check: bool,
    explain: bool,
    snapshot: str,
    without: tuple[str, ...],
    ignored_checks: tuple[str, ...],
    output: str,
) -> None:
    """Show every step of a plan, the hosts on which it runs, and how it is undone. Nothing is changed.

    With --check, this is the dry run: runbook also logs in to the hosts and runs all checks.

    The last line is a digest, which is a checksum of everything that the run would do. `runbook run --approve DIGEST`
    runs the plan only if the digest still matches. If the source is on a node or in a store, use the digest that
    --check prints, because only that digest covers the content of the source.
    """
    if explain and not check:
        raise click.UsageError("--explain shows the checks that passed, so it needs --check.")
    show_preview(
        plan,
        without,
        output,
        commands=commands,
        scripts=scripts,
        check=check,
        explain=explain,
        snapshot=snapshot,
        ignored_checks=ignored_checks,
    )


def show_preview(
    plan: Path,
    without: tuple[str, ...],
    output: str,
    *,
    check: bool,
    commands: bool = False,
    scripts: bool = False,
    explain: bool = False,
    snapshot: str = "",
    ignored_checks: tuple[str, ...] = (),
    skipped_steps: tuple[str, ...] = (),
) -> None:
    """Load the plan, and print its preview. Raises the error of a check that blocks."""
    loaded_plan, warnings = planfile.load_with_warnings(plan, repairs=True, snapshot=snapshot)
    for warning in warnings:
        click.echo(visible("\n".join(Screen.current().wrap(str(warning)))), err=True)
    prepared = prepare_preview(loaded_plan, without, check=check, ignored_checks=ignored_checks)
    inputs = replace(prepared.inputs, skipped_steps=skipped_steps)
    verdict = preflight.fetch_and_run_checks(loaded_plan, inputs) if check else None
    if verdict:
        checked_run = approval.with_content_digest(prepared, verdict.plan, verdict.snapshot_sha256)
        if not loaded_plan.repair:
            stakes = stakes_of_plan(loaded_plan, inputs, verdict.findings)
            checked_run = approval.with_cluster_digest(checked_run, stakes)
        inputs = checked_run.inputs
    previewed = with_digest(loaded_plan, inputs, prepared.procedure)
    earlier_timing = estimate.find_earlier_timings(loaded_plan)
    snapshot_bytes = estimate.snapshot_bytes(verdict.findings if verdict else ())
    if output == "json":
        document = preview_view.document(previewed) | (verdict.document() if verdict else {})
        document["estimate"] = None
        if earlier_timing:
            prepare_seconds = earlier_timing.seconds_for(snapshot_bytes)
            document["estimate"] = {"prepare_seconds": prepare_seconds, "measured": asdict(earlier_timing)}
        click.echo(as_json(document, 2))
    elif commands or scripts:
        full_text = text.render(previewed, note=prepared.snapshot_note, checked=verdict, appendix=scripts)
        _print_with_pager(full_text)
    elif verdict and not explain:
        duration_text = estimate.describe_estimate(earlier_timing, snapshot_bytes) if earlier_timing else ""
        click.echo(colourise(checked.render(previewed, verdict, duration_text), sys.stdout))
    else:
        duration_text = estimate.describe_estimate(earlier_timing, snapshot_bytes)
        summary_text = summary.render(previewed, note=prepared.snapshot_note, checked=verdict, estimate=duration_text)
        click.echo(colourise(summary_text, sys.stdout))
    if verdict and verdict.error:
        verdict.error.is_reported = output == "json"
        raise verdict.error


def _print_with_pager(text: str) -> None:
    """Print hundreds of lines: on a terminal through `$PAGER`, without clearing the screen afterwards."""
    if sys.stdout.isatty():
        os.environ.setdefault("LESS", "FRX")
        click.echo_via_pager(text)
    else:
        click.echo(text)

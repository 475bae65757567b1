"""Return to the data from before the restore."""

from __future__ import annotations

import sys

import click

from runbook.base import process
from runbook.cli.confirm import build_confirmer
from runbook.cli.log_options import with_log_options
from runbook.cli.options import ACCEPT_MANIFEST, APPROVE_LOCAL, IGNORE_CHECK, OUTPUT, RUN, WITHOUT, YES
from runbook.cli.output import listener_for, show_run_result
from runbook.model.generation import OLD_DATA, RESTORED_DATA, GenerationOptions
from runbook.operate import rollback as use_case
from runbook.operate.adopt import own_run
from runbook.operate.consent.prompt import Consent


@click.command(epilog="Example: runbook rollback --discard-writes")
@RUN
@click.option(
    "--discard-writes", is_flag=True, help="Discard new writes. Required once a restored API server was started."
)
@click.option("--to-restored", is_flag=True, help="After a rollback: return to the restored data.")
@click.option(
    "--keep-uncertain/--drop-uncertain",
    "keep_uncertain",
    default=None,
    help="Keep or drop writes that may not have been acknowledged. Needed only if most old logs are unreadable.",
)
@click.option(
    "--above",
    type=click.IntRange(1, 2**62),
    metavar="REVISION",
    help="A revision above all that clients have seen. Needed only if the hosts cannot report one.",
)
@click.option("--accept-older", is_flag=True, help="Allow old data that is older than the restored snapshot.")
@click.option("--from", "source", metavar="NODE", help="Take the data of this node, even if another has newer data.")
@click.option("--give-up", is_flag=True, help="End a repair half-way, although a step without an undo has run.")
@APPROVE_LOCAL
@WITHOUT
@IGNORE_CHECK
@ACCEPT_MANIFEST
@YES
@OUTPUT
@with_log_options
def rollback(
    run: str | None,
    discard_writes: bool,
    to_restored: bool,
    keep_uncertain: bool | None,
    above: int | None,
    accept_older: bool,
    source: str | None,
    give_up: bool,
    approve_local: str,
    without: tuple[str, ...],
    accepting: tuple[str, ...],
    yes: bool,
    ignored_checks: tuple[str, ...],
    output: str,
) -> None:
    """Undo a restore or a repair. A restore returns to the old data, from any point until `finish` has begun.

    Once a restored API server was started, clients may have written new data. Then --discard-writes is required, and
    you are asked first. A repair is undone only until it has removed or promoted a member, or compacted.
    """
    selected_run = own_run.select_run(run, "rollback", without)
    data_options = GenerationOptions(keep_uncertain, above or 0, accept_older, source or "")
    rollback_options = use_case.RollbackOptions(
        RESTORED_DATA if to_restored else OLD_DATA,
        discard_writes,
        without,
        accepting,
        data_options,
        give_up,
        approve_local,
        ignored_checks,
    )
    # Without a terminal, --discard-writes itself is the consent.
    ask_to_confirm = (
        None
        if yes or not sys.stdin.isatty()
        else build_confirmer(False, rollback_options.format_command(selected_run.id))
    )
    process.outlive_terminal()
    outcome = use_case.rollback(selected_run, rollback_options, listener_for(output), Consent(ask_to_confirm, yes))
    show_run_result(outcome, output)

"""Return to the data from before the restore."""

import sys

import click

from runbook.base import process, typed_command
from runbook.cli.confirm import build_confirmer
from runbook.cli.log_options import with_log_options
from runbook.cli.options import ACCEPT_MANIFEST, APPROVE_LOCAL, IGNORE_CHECK, OUTPUT, RUN, WITHOUT, YES
from runbook.cli.output import listener_for, show_run_result
from runbook.operate import rollback as use_case
from runbook.operate.adopt import own_run
from runbook.operate.consent.prompt import Consent
from runbook.plan.generation import OLD_DATA, RESTORED_DATA, GenerationOptions


@click.command(epilog="Example: runbook rollback --discard-writes")
@RUN
@click.option(
    "--discard-writes",
    is_flag=True,
    help="Discard the writes since the restore. Required once an API server has started on the restored data.",
)
@click.option("--to-restored", is_flag=True, help="Undo an earlier rollback, and return to the restored data.")
@click.option(
    "--keep-uncertain/--drop-uncertain",
    "keep_uncertain",
    default=None,
    help=(
        "Keep or drop the last writes in the old data, which etcd may never have confirmed. Needed only if the "
        "write-ahead logs of most members are unreadable."
    ),
)
@click.option(
    "--above",
    type=click.IntRange(1, 2**62),
    metavar="REVISION",
    help=(
        "A revision that is higher than any that a client has seen. Needed only if runbook cannot read the "
        "current revision from the hosts."
    ),
)
@click.option(
    "--accept-older",
    is_flag=True,
    help="Put the old data back even if it is empty, or older than the restored snapshot.",
)
@click.option(
    "--from", "source", metavar="NODE", help="Use the old data of this node, even if another node has newer data."
)
@click.option(
    "--give-up", is_flag=True, help="End a repair that can be neither completed nor undone, and leave it half done."
)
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
    """Undo a restore or a repair.

    Rolling back a restore puts the old data back. You can do that at any point until `runbook finish` has begun. Once
    an API server has started on the restored data, clients may have written new data, which a rollback discards. You
    must then add --discard-writes, and runbook asks you to confirm.

    A repair cannot be rolled back once it has removed a member, promoted a member, or compacted etcd.
    """
    selected_run = own_run.select_run(run, "rollback", without)
    typed_command.name_run(selected_run.id)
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
    ask_to_confirm = None if yes or not sys.stdin.isatty() else build_confirmer(False)
    process.outlive_terminal()
    outcome = use_case.rollback(selected_run, rollback_options, listener_for(output), Consent(ask_to_confirm, yes))
    show_run_result(outcome, output)

"""Delete snapshots that a plan does not keep."""

from __future__ import annotations

import click

from runbook.backup.pruning import prune as prune_store
from runbook.cli.confirm import build_confirmer
from runbook.cli.log_options import with_log_options
from runbook.cli.options import BACKUP_PLAN, OUTPUT, YES
from runbook.cli.snapshot.output import print_notice, resolve_store, show


@click.command(epilog="Example: runbook snapshot prune backup.yaml --dry-run")
@BACKUP_PLAN
@click.option("--dry-run", is_flag=True, help="Only show what would be deleted.")
@YES
@OUTPUT
@with_log_options
def prune(plan: str, dry_run: bool, yes: bool, output: str) -> None:
    """Delete the snapshots and logs that spec.keep and spec.follow.keep do not keep.

    Never deletes the newest verified snapshot, or files that runbook did not write, or anything under a hold.
    """
    location = resolve_store(plan)
    document, text = prune_store(
        location, dry_run=dry_run, confirm=build_confirmer(yes, location.command_line("prune")), tell=print_notice
    )
    show(document, text, output)

"""Delete snapshots that a plan does not keep."""

from __future__ import annotations

import click

from runbook.backup.pruning import prune as work
from runbook.cli.confirm import confirm
from runbook.cli.log_options import logged
from runbook.cli.options import BACKUP_PLAN, OUTPUT, YES
from runbook.cli.snapshot.output import show, store_of, tell


@click.command(epilog="Example: runbook snapshot prune backup.yaml --dry-run")
@BACKUP_PLAN
@click.option("--dry-run", is_flag=True, help="Only show what would be deleted.")
@YES
@OUTPUT
@logged
def prune(plan: str, dry_run: bool, yes: bool, output: str) -> None:
    """Delete the snapshots and logs that spec.keep and spec.follow.keep do not keep.

    Never deletes the newest verified snapshot, or files that runbook did not write, or anything under a hold.
    """
    at = store_of(plan)
    document, text = work(at, dry_run=dry_run, confirm=confirm(yes, at.typed("prune")), tell=tell)
    show(document, text, output)

"""Delete old snapshots from a store."""

import click

from runbook.backup.pruning import prune as prune_store
from runbook.cli.confirm import build_confirmer
from runbook.cli.log_options import with_log_options
from runbook.cli.options import BACKUP_PLAN, OUTPUT, YES
from runbook.cli.result import show
from runbook.cli.snapshot.output import print_notice, resolve_store


@click.command(epilog="Example: runbook snapshot prune backup.yaml --dry-run")
@BACKUP_PLAN
@click.option("--dry-run", is_flag=True, help="Only show what would be deleted.")
@YES
@OUTPUT
@with_log_options
def prune(plan: str, dry_run: bool, yes: bool, output: str) -> None:
    """Delete the snapshots and shipped logs that are no longer needed, according to spec.keep and spec.follow.keep.

    runbook never deletes the newest verified snapshot, or a file that it did not write. It deletes nothing while the
    store has a hold, which is a marker that says that the members have different data.
    """
    location = resolve_store(plan)
    document, text = prune_store(location, dry_run=dry_run, confirm=build_confirmer(yes), tell=print_notice)
    show(document, text, output)

"""List the snapshots in a store."""

from __future__ import annotations

from datetime import UTC, datetime

import click

from runbook.backup.listing import listed
from runbook.cli.log_options import logged
from runbook.cli.options import ENDPOINT, OUTPUT, REGION, STORE
from runbook.cli.snapshot.output import show, store_of, tell


@click.command("list", epilog="Example: runbook snapshot list backup.yaml")
@STORE
@ENDPOINT
@REGION
@OUTPUT
@logged
def list_(where: str, endpoint: str, region: str, output: str) -> None:
    """List the snapshots in a store. The newest good one comes first, and + marks intact and verified ones."""
    document, text, warnings = listed(store_of(where, endpoint, region), datetime.now(UTC))
    show(document | {"warnings": warnings}, text, output)
    for warning in warnings if output == "text" else ():
        tell(f"warning: {warning}")

"""List the snapshots in a store."""

from __future__ import annotations

from datetime import UTC, datetime

import click

from runbook.backup.listing import list_store
from runbook.cli.log_options import with_log_options
from runbook.cli.options import ENDPOINT, OUTPUT, REGION, STORE
from runbook.cli.snapshot.output import print_notice, resolve_store, show


@click.command("list", epilog="Example: runbook snapshot list backup.yaml")
@STORE
@ENDPOINT
@REGION
@OUTPUT
@with_log_options
def list_(plan_or_url: str, endpoint: str, region: str, output: str) -> None:
    """List the snapshots in a store. The newest good one comes first, and + marks intact and verified ones."""
    document, text, warnings = list_store(resolve_store(plan_or_url, endpoint, region), datetime.now(UTC))
    show(document | {"warnings": warnings}, text, output)
    if output != "text":
        return
    for warning in warnings:
        print_notice(f"warning: {warning}")

"""Check the snapshots without restoring them."""

from typing import Any

import click

from runbook.cli.fleet.options import INDEX, INVENTORY, JOBS, PAGE_OUTPUT, SELECTOR, run_and_show


@click.command(epilog="Example: runbook fleet verify fleet.yaml --jobs 4")
@INVENTORY
@INDEX
@JOBS
@SELECTOR
@PAGE_OUTPUT
def verify(**options: Any) -> None:
    """Download each cluster's snapshot and check it. This command needs no etcd, and writes nothing to any store.

    Exit codes: 0 all clusters passed · 3 a backup is bad · 7 a target was missed · 8 a store or a program was not
    available. If several clusters fail, the command ends with the lowest of their codes.
    """
    run_and_show("verify", **options)

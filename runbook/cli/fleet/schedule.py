"""Print a CronJob that drills all clusters."""

from pathlib import Path

import click

from runbook.cli.fleet.options import INVENTORY, load_inventory
from runbook.cli.options import OUTPUT
from runbook.cli.result import show
from runbook.drill.fleet.schedule import render


@click.command(epilog="Example: runbook fleet schedule fleet.yaml | kubectl apply --server-side -f -")
@INVENTORY
@click.option("--verify", is_flag=True, help="Schedule `fleet verify` instead of `fleet drill`.")
@OUTPUT
def schedule(inventory: Path, verify: bool, output: str) -> None:
    """Print a CronJob that runs one pod for each cluster, with its NetworkPolicy and ServiceAccount.

    This command does not connect to any cluster.
    """
    text = render(load_inventory(inventory), "verify" if verify else "drill")
    show({"kind": "kubernetes", "text": text}, text.rstrip("\n"), output)

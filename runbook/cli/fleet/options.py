"""Options and arguments that several of these verbs have."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

import click

from runbook.cli.snapshot.output import tell
from runbook.fleet.pool import selected
from runbook.model.fleet_plan import Inventory
from runbook.planfile.load import load_fleet

INVENTORY = click.argument("inventory", type=click.Path(path_type=Path))
INDEX = click.option("--index", type=int, metavar="N", help="Only the cluster at this position, counted from 0.")
JOBS = click.option("--jobs", type=click.IntRange(min=1), metavar="K", help="Clusters at the same time. Default: 1.")
SELECTOR = click.option(
    "--selector", "-l", multiple=True, metavar="KEY=VALUE", help="Only clusters with this label. Can be repeated."
)
PAGE = click.option(
    "--output", type=click.Choice(["text", "json", "html"]), default="text", show_default=True, help="Output format."
)


def inventory_of(file: Path, selector: Sequence[str] = (), index: int | None = None) -> Inventory:
    """Load the selected clusters of an inventory, and print its warnings. Raises UsageError."""
    inventory, warnings = load_fleet(file)
    for warning in warnings:
        tell(str(warning))
    return selected(inventory, selector, index)

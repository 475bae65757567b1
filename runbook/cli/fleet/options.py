"""What these verbs share: their options, and how they run the clusters and print the result."""

from collections.abc import Sequence
from pathlib import Path

import click

from runbook.base.errors import RepeatCommand, RunbookError
from runbook.cli.error_advice import add_advice
from runbook.cli.result import show
from runbook.cli.snapshot.output import print_notice
from runbook.drill.fleet import pages, pool
from runbook.drill.fleet.pool import select_clusters
from runbook.drill.record import Json
from runbook.plan.file.load import load_fleet
from runbook.plan.fleet_plan import Inventory

INVENTORY = click.argument("inventory", type=click.Path(path_type=Path))
INDEX = click.option(
    "--index",
    type=int,
    metavar="N",
    help="Use only the cluster at this position in the inventory. The first cluster has the position 0.",
)
JOBS = click.option(
    "--jobs", type=click.IntRange(min=1), metavar="K", help="How many clusters to work on at the same time. Default: 1."
)
SELECTOR = click.option(
    "--selector",
    "-l",
    multiple=True,
    metavar="KEY=VALUE",
    help="Use only the clusters with this label. Can be repeated.",
)
PAGE_OUTPUT = click.option(
    "--output", type=click.Choice(["text", "json", "html"]), default="text", show_default=True, help="Output format."
)


def load_inventory(file: Path, selector: Sequence[str] = (), index: int | None = None) -> Inventory:
    """Load the selected clusters of an inventory, and print its warnings. Raises UsageError."""
    inventory, warnings = load_fleet(file)
    for warning in warnings:
        print_notice(str(warning))
    return select_clusters(inventory, selector, index)


def run_and_show(
    verb: str, inventory: Path, index: int | None, jobs: int | None, selector: Sequence[str], output: str
) -> None:
    """Drill or verify the selected clusters. Raises the most serious error after printing all results."""
    if index is not None and (jobs or selector):
        raise click.UsageError("--index names one cluster, so it cannot be used with --jobs or --selector")
    fleet = load_inventory(inventory, selector, index)
    results = pool.run(fleet, verb, jobs or 1, print_notice)
    if error := pool.worst_failure(results):
        first_failure = next(result for result in results if result["exit_code"] == error.code)
        retry_command = RepeatCommand.changing(
            {"--index": str(first_failure["index"]), "--jobs": None, "--selector": None}
        )
        add_advice(error, retry_command, f"repeats {first_failure['cluster']}")
    show_page({"fleet": fleet.name, "clusters": results}, pages.results_page(fleet.name, verb, results), output, error)


def show_page(document: Json, page: pages.Page, output: str, error: RunbookError | None) -> None:
    """Print the result, then raise the error if there is one."""
    exit_fields = error.document() if error else {"exit_code": 0}
    show({**document, **exit_fields}, page.html() if output == "html" else page.text(), output)
    if error:
        error.is_reported = True
        raise error

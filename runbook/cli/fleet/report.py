"""Show which clusters are proven restorable."""

from __future__ import annotations

from pathlib import Path

import click

from runbook.base.errors import Refused, command
from runbook.cli.explained import explain
from runbook.cli.fleet.options import PAGE, SELECTOR, inventory_of, show_page
from runbook.cli.options import ENDPOINT, REGION, SIGNERS, age
from runbook.drill.plan import store_of
from runbook.fleet import pages
from runbook.fleet.report import report as read
from runbook.model.fleet_plan import FleetSchedule
from runbook.model.plan import StoreLocation


@click.command(epilog="Example: runbook fleet report s3://backups/evidence --allowed-signers signers --output html")
@click.argument("where", metavar="STORE|INVENTORY")
@SIGNERS()
@click.option(
    "--max-age", callback=age, metavar="TIME", help="An older drill is overdue. Default: the inventory's, or 48h."
)
@click.option("--exit-code", is_flag=True, help="Exit with 3 unless every cluster is proven.")
@SELECTOR
@ENDPOINT
@REGION
@PAGE
def report(
    where: str,
    allowed_signers: bytes | None,
    max_age: float | None,
    exit_code: bool,
    selector: tuple[str, ...],
    endpoint: str,
    region: str,
    output: str,
) -> None:
    """Show each cluster's last proven drill, its RPO and RTO, their trend, and what is overdue.

    Without --allowed-signers, nothing is proven. With an inventory, clusters without any evidence are listed too.
    """
    inventory = None if "://" in where or Path(where).is_dir() else inventory_of(Path(where), selector)
    if selector and not inventory:
        raise click.UsageError("--selector needs the labels of an inventory; give the inventory instead of the store")
    place = inventory.evidence if inventory else StoreLocation(store_of(where))
    place = StoreLocation(place.url, endpoint or place.endpoint, region or place.region)
    schedule = inventory.schedule if inventory else FleetSchedule()
    document = read(place, inventory, allowed_signers, max_age or schedule.overdue)
    page, error = pages.of_report(document), None
    if exit_code and not page.good:
        error = Refused(page.title, reference="fleet-not-proven")
        access = {"--endpoint": place.endpoint, "--region": place.region}
        explain(error, command(["runbook", "evidence", "list", place.url], access), "lists every drill")
    show_page(document, page, output, error)

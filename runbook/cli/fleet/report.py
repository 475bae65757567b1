"""Show which clusters are proven restorable."""

from dataclasses import replace
from pathlib import Path

import click

from runbook.base.errors import Refused
from runbook.base.pasting import format_command
from runbook.cli.error_advice import add_advice
from runbook.cli.fleet.options import PAGE_OUTPUT, SELECTOR, load_inventory, show_page
from runbook.cli.options import ENDPOINT, REGION, SIGNERS, parse_age_option
from runbook.drill.fleet import pages
from runbook.drill.fleet.report import make_report as build_report
from runbook.drill.plan import store_url_of
from runbook.plan.fleet_plan import FleetSchedule
from runbook.plan.plan import StoreLocation


@click.command(epilog="Example: runbook fleet report s3://backups/evidence --allowed-signers signers --output html")
@click.argument("where", metavar="STORE|INVENTORY")
@SIGNERS()
@click.option(
    "--max-age",
    callback=parse_age_option,
    metavar="TIME",
    help=(
        "A cluster is overdue if its last drill is older than this. Default: the inventory's "
        "spec.schedule.overdue, or else 48h."
    ),
)
@click.option("--exit-code", is_flag=True, help="Exit with code 3 unless every cluster has a recent proven drill.")
@SELECTOR
@ENDPOINT
@REGION
@PAGE_OUTPUT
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
    """Show each cluster's last proven drill, its RPO and RTO, their trend, and which clusters are overdue.

    A drill counts as proven only if it passed and its signature is verified, which needs --allowed-signers. If you give
    an inventory, the report also lists the clusters that have no evidence.
    """
    inventory = None if "://" in where or Path(where).is_dir() else load_inventory(Path(where), selector)
    if selector and not inventory:
        raise click.UsageError("--selector needs the labels of an inventory; give the inventory instead of the store")
    store = inventory.evidence if inventory else StoreLocation(store_url_of(where))
    store = replace(store, endpoint=endpoint or store.endpoint, region=region or store.region)
    schedule = inventory.schedule if inventory else FleetSchedule()
    document = build_report(store, inventory, allowed_signers, max_age or schedule.overdue)
    page = pages.report_page(document)
    error = None
    if exit_code and not page.good:
        error = Refused(page.title, reference="fleet-not-proven")
        store_options = {"--endpoint": store.endpoint_option, "--region": store.region}
        add_advice(error, format_command(t"runbook evidence list {store.url} {store_options}"), "lists every drill")
    show_page(document, page, output, error)

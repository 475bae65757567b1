"""Show what a store can restore."""

from datetime import UTC, datetime
from functools import partial

import click

from runbook.backup.arguments import open_listed_store
from runbook.backup.listing import list_store
from runbook.backup.window_rows import find_refusal
from runbook.base.layout import Screen
from runbook.cli.log_options import with_log_options
from runbook.cli.options import ENDPOINT, OUTPUT, REGION, STORE, parse_age_option
from runbook.cli.result import show
from runbook.cli.snapshot.output import print_notice
from runbook.drill.evidence.last_drill import find_last_drill


@click.command("list", epilog="Example: runbook snapshot list backup.yaml --max-age 7h")
@STORE
@click.option(
    "--max-age",
    callback=parse_age_option,
    metavar="DURATION",
    help=(
        "Exit with code 3 if the newest data that can be restored is older than this, if there is no such data, "
        "if the last drill failed, or if scheduled drills have not passed for two intervals."
    ),
)
@click.option("--all", "wants_all", is_flag=True, help="Also read and show the older snapshots of a large store.")
@ENDPOINT
@REGION
@OUTPUT
@with_log_options
def list_(plan_or_url: str, max_age: float | None, wants_all: bool, endpoint: str, region: str, output: str) -> None:
    """Show the points in time that a store can restore, and list its snapshots. You need no decryption key.

    PLAN is a backup plan or a restore plan. The newest good snapshot comes first. A + marks a verified snapshot.
    """
    now = datetime.now(UTC)
    argument = open_listed_store(plan_or_url, print_notice, endpoint, region)
    is_inventory = output == "json" and not max_age  # programs rely on getting every snapshot
    find_drill = partial(find_last_drill, with_schedule=bool(max_age))
    listing = list_store(argument, now, find_drill, read_all=wants_all or is_inventory, max_age=max_age)
    refusal = find_refusal(listing.window, listing.last_drill, max_age, argument, now) if max_age else None
    show(listing.document | (refusal.document() if refusal else {}), listing.text, output)
    if output == "text":
        for warning in listing.warnings:
            print_notice("\n".join(Screen.current().wrap(warning, "warning: ")))
    if refusal:
        refusal.is_reported = True
        raise refusal

"""Drill many clusters, and report on them."""

import click

from runbook.cli.error_advice import AdvisingGroup


@click.group(cls=AdvisingGroup, epilog="Example: runbook fleet drill fleet.yaml --jobs 4")
def fleet() -> None:
    """Drill or verify the clusters of an inventory (kind: Fleet), and report which ones are proven restorable."""

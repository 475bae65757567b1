"""Options and arguments that several of these verbs have."""

from __future__ import annotations

from pathlib import Path

import click

OUTPUT = click.option(
    "--output", type=click.Choice(["text", "json"]), default="text", show_default=True, help="Output format."
)
ENDPOINT = click.option(
    "--endpoint", default="", metavar="URL", help="Endpoint of the object store. Default: the provider's."
)
REGION = click.option("--region", default="", help="Region of the bucket.")
IDENTITY = click.option(
    "--identity-file",
    type=click.Path(path_type=Path),
    help="age identity or SSH key that decrypts the snapshot. Default: $RUNBOOK_AGE_IDENTITY.",
)
FROM_PLAN = click.option(
    "--plan",
    type=click.Path(path_type=Path),
    help="Backup plan with the store's settings. Required for host://.",
)
NEW_CLUSTER = click.option(
    "--new-cluster",
    is_flag=True,
    help="The snapshot is meant to be of an empty or another cluster than the store's. Do not mark it as suspect.",
)
YES = click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
PLAN = click.argument("plan")
STORE = click.argument("where", metavar="PLAN|URL")

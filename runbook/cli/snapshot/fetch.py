"""Download a stored snapshot as a plain file."""

from __future__ import annotations

from pathlib import Path

import click

from runbook.backup.fetch import fetch as work
from runbook.cli.log_options import logged
from runbook.cli.options import ENDPOINT, FROM_PLAN, IDENTITY, OUTPUT, REGION
from runbook.cli.snapshot.output import show, snapshot_of, tell


@click.command(epilog="Example: runbook snapshot fetch --plan backup.yaml 's3://backups/prod?latest=verified'")
@click.argument("url", metavar="URL")
@click.option(
    "-o",
    "file",
    type=click.Path(path_type=Path),
    help="The file to write. Default: the snapshot's name, in this directory.",
)
@IDENTITY
@FROM_PLAN
@ENDPOINT
@REGION
@OUTPUT
@logged
def fetch(
    url: str,
    file: Path | None,
    identity_file: Path | None,
    plan: Path | None,
    endpoint: str,
    region: str,
    output: str,
) -> None:
    """Download a snapshot, decrypt it, verify it and write it to a plain file (0600).

    The file has every Secret of the cluster. URL is STORE/NAME or STORE?latest=verified. A damaged snapshot is
    marked in its metadata file.
    """
    path, proof = work(snapshot_of(url, plan, identity_file, endpoint, region), file, tell)
    show(proof.document() | {"file": str(path)}, f"{path}\n{proof.text()}", output)

"""Download a stored snapshot as a plain file."""

from pathlib import Path

import click

from runbook.backup.fetch import fetch as fetch_snapshot
from runbook.cli.log_options import with_log_options
from runbook.cli.options import ENDPOINT, FROM_PLAN, IDENTITY, OUTPUT, REGION
from runbook.cli.result import show
from runbook.cli.snapshot.output import print_notice, resolve_snapshot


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
@with_log_options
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

    URL is STORE/NAME or STORE?latest=verified. Protect the file, because it contains every Secret of the cluster. If
    the snapshot is damaged, runbook records that in the snapshot's metadata file.
    """
    path, proof = fetch_snapshot(resolve_snapshot(url, plan, identity_file, endpoint, region), file, print_notice)
    show(proof.document() | {"file": str(path)}, f"{path}\n{proof.text()}", output)

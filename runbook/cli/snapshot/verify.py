"""Check that a snapshot is intact."""

from pathlib import Path

import click

from runbook.backup.arguments import is_plan_file, resolve_latest_data
from runbook.backup.verify import find_bundle_refusal
from runbook.backup.verify import verify as verify_snapshot
from runbook.base.errors import RunbookError
from runbook.cli.error_advice import add_advice
from runbook.cli.log_options import with_log_options
from runbook.cli.options import ENDPOINT, FROM_PLAN, IDENTITY, OUTPUT, REGION
from runbook.cli.result import show
from runbook.cli.snapshot.output import print_notice, resolve_snapshot
from runbook.snapshots.etcd_files import server_token


@click.command(epilog="Example: runbook snapshot verify /srv/backups/etcd.db")
@click.argument("file_or_url", metavar="FILE|URL|PLAN")
@click.option(
    "--token-file",
    type=click.Path(path_type=Path),
    help=("A file with a server token of k3s or RKE2. runbook checks offline that the token belongs to the snapshot."),
)
@IDENTITY
@FROM_PLAN
@ENDPOINT
@REGION
@OUTPUT
@with_log_options
def verify(
    file_or_url: str,
    token_file: Path | None,
    identity_file: Path | None,
    plan: Path | None,
    endpoint: str,
    region: str,
    output: str,
) -> None:
    """Read a whole snapshot, and check its checksum, database, keys and metadata. Exit code 3 means that it is damaged.

    URL is STORE/NAME or STORE?latest=verified. FILE can also be a compressed file, an archive, or a directory of
    backups. If you give a backup plan, runbook checks the newest data in its store, including the shipped log.

    If the snapshot has a bundle, runbook checks that too. A damaged or missing bundle also gives exit code 3.
    """
    if not is_plan_file(file_or_url):
        source = resolve_snapshot(file_or_url, plan, identity_file, endpoint, region)
    elif plan:
        raise click.UsageError("give one plan: either as the argument, or as --plan with a snapshot's URL")
    else:
        source = resolve_latest_data(file_or_url, identity_file, endpoint, region, print_notice)
    try:
        proof = verify_snapshot(source, print_notice, server_token.read(token_file) if token_file else None)
    except RunbookError as error:
        if not error.facts and not error.next:
            add_advice(error, "runbook snapshot verify --help")
        raise
    for warning in proof.warnings:
        print_notice(f"warning: {warning}")
    refusal = find_bundle_refusal(proof, source)
    show(proof.document() | (refusal.document() if refusal else {}), proof.text(), output)
    if refusal:
        refusal.is_reported = True
        raise refusal

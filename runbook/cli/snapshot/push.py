"""Verify a snapshot file and store it."""

import json
from dataclasses import replace
from pathlib import Path
from typing import Any

import click

from runbook.backup.arguments import StoreArgument
from runbook.backup.origin import read_origin
from runbook.backup.plain_snapshots import Destination
from runbook.backup.push import push as push_snapshot
from runbook.base.errors import Refused, UsageError
from runbook.base.pasting import format_word
from runbook.base.text import size
from runbook.cli.log_options import with_log_options
from runbook.cli.options import ALLOW_UNENCRYPTED, ENDPOINT, NEW_CLUSTER, OUTPUT, REGION, STORE
from runbook.cli.result import show
from runbook.cli.snapshot.output import describe_encryption, describe_suspicion, print_notice, resolve_store
from runbook.plan.file.value_formats import check_plan_name


@click.command(epilog="Example: runbook snapshot push etcd.db backup.yaml")
@click.argument("file", type=click.Path(path_type=Path))
@STORE
@click.option("--name", "cluster", default="", help="Name of the cluster. Required with a URL.")
@click.option(
    "--recipient",
    "recipients",
    multiple=True,
    help="With a URL: encrypt the snapshot with this public key. Can be repeated.",
)
@click.option("--member", default="", metavar="NAME", help="The member that the snapshot is from.")
@click.option("--etcd", default="", metavar="VERSION", help="The etcd version of that member.")
@click.option(
    "--pki",
    type=click.Path(path_type=Path),
    metavar="DIR",
    help="PKI directory of the cluster, to record the fingerprints of its CAs.",
)
@NEW_CLUSTER
@ALLOW_UNENCRYPTED
@click.option(
    "--fail-if-suspect",
    is_flag=True,
    envvar="RUNBOOK_FAIL_IF_SUSPECT",
    help=(
        "Exit with code 3 if the stored snapshot is suspect. With --member, also do so if its data had stopped "
        "changing. RUNBOOK_FAIL_IF_SUSPECT=1 has the same effect."
    ),
)
@ENDPOINT
@REGION
@OUTPUT
@with_log_options
def push(
    file: Path,
    plan_or_url: str,
    cluster: str,
    recipients: tuple[str, ...],
    member: str,
    etcd: str,
    pki: Path | None,
    new_cluster: bool,
    allow_unencrypted: bool,
    fail_if_suspect: bool,
    endpoint: str,
    region: str,
    output: str,
) -> None:
    """Verify a snapshot file on this machine, and upload it to a store.

    If the snapshot is of an empty cluster, or of a different cluster than the earlier snapshots in the store, it is
    marked as suspect. ?latest never selects a suspect snapshot.
    """
    provenance = read_origin(member, etcd, pki, print_notice)
    location = resolve_store(plan_or_url, endpoint, region)
    _require_name_or_plan(location, cluster, recipients)
    if location.backup:
        destination = Destination.from_plan(location.backup)
    else:
        destination = Destination(location.location, cluster, recipients)
    if allow_unencrypted:
        destination = replace(destination, allow_unencrypted=True)
    pushed = push_snapshot(file, location, destination, provenance, print_notice, new_cluster=new_cluster)
    sidecar = pushed.sidecar
    if destination.is_plain_unasked and not pushed.shortfall:
        print_notice(
            "warning: the snapshot is not encrypted: anyone who can read the store can read every Secret of the "
            "cluster. To encrypt snapshots, use --recipient KEY, or spec.encrypt.recipients in the backup plan"
        )
    for warning in pushed.warnings:
        print_notice(f"warning: {warning}")
    if sidecar.suspect and fail_if_suspect:
        raise Refused(
            f"{location.store.url}/{sidecar.name} is suspect",
            reference="snapshot-suspect",
            facts="the snapshot is stored, and ?latest ignores it",
            meaning="the cluster may have lost its data",
            next=(location.list_command(),),
        )
    # A file that is pushed late looks like frozen data. A job that names the member pushes what it has just saved.
    if pushed.is_stale and fail_if_suspect and member:
        raise Refused(
            f"{location.store.url}/{sidecar.name} has no write after {sidecar.at}",
            reference="snapshot-stale",
            facts="the snapshot is stored under that date, so ?latest still prefers any newer snapshot",
            meaning="the cluster's later writes may not be in any backup",
            next=(location.list_command(),),
        )
    text = (
        f"{location.store.url}/{sidecar.name}\nrevision {sidecar.revision}, {size(sidecar.size)}, "
        f"stored {size(sidecar.stored.size)}"
    )
    document = json.loads(sidecar.to_json()) | {"store": location.store.url, "warnings": pushed.warnings}
    if output != "json" or not pushed.shortfall:  # in JSON, the error is the only document
        show(document, text + describe_encryption(sidecar) + describe_suspicion(sidecar), output)
    if pushed.shortfall:
        raise pushed.shortfall


def _require_name_or_plan(location: StoreArgument, cluster: str, recipients: tuple[str, ...]) -> None:
    """Raise UsageError if an option repeats the plan, or if a URL is given without a valid name."""
    error_fields: dict[str, Any] = {"facts": "nothing was changed", "next": ("runbook snapshot push --help",)}
    if location.backup and (cluster or recipients):
        raise UsageError(
            "--name and --recipient are only for a URL: a plan has its own name and recipients",
            reference="options-exclude-each-other",
            meaning="use either the plan or these options",
            **error_fields,
        )
    if location.backup is None and (fault := check_plan_name(cluster)):
        meaning = "--name is the cluster's name: the snapshot's name begins with it, and prune selects by it"
        message = f"--name {format_word(cluster)} {fault}" if cluster else "--name is missing"
        raise UsageError(message, reference="cluster-name-needed", meaning=meaning, **error_fields)

"""What these verbs print, and which store they mean."""

from datetime import UTC, datetime
from pathlib import Path

import click

from runbook.backup import arguments
from runbook.backup.arguments import SnapshotRequest, StoreArgument
from runbook.base.text import plural, visible
from runbook.hosts.programs.identity import describe_mismatch
from runbook.plan.recovery_url import with_absolute_times
from runbook.snapshots.stores.sidecar import Sidecar


def print_notice(text: str) -> None:
    """Print a message on standard error."""
    click.echo(visible(text), err=True)


def resolve_snapshot(
    url: str, plan: Path | None, identity_file: Path | None, endpoint: str, region: str
) -> SnapshotRequest:
    """Return the snapshot named on the command line."""
    return arguments.resolve_snapshot_argument(
        with_absolute_times(url, datetime.now(UTC)), plan, identity_file, endpoint, region, print_notice
    )


def resolve_store(plan_or_url: str, endpoint: str = "", region: str = "") -> StoreArgument:
    """Return the store, named by a plan or by a URL."""
    return arguments.open_store_argument(plan_or_url, print_notice, endpoint, region)


def describe_encryption(sidecar: Sidecar) -> str:
    """Return the number of keys that the snapshot is encrypted to, as text."""
    recipient_count = len(sidecar.stored.recipients)
    return f", encrypted to {plural(recipient_count, 'recipient')}" if recipient_count else ", not encrypted"


def describe_suspicion(sidecar: Sidecar) -> str:
    """Return a last line for the result if the snapshot is suspect."""
    if not sidecar.suspect:
        return ""
    return f"\nSUSPECT: this is a snapshot of {describe_mismatch(sidecar.suspect)}; a restore with ?latest ignores it"

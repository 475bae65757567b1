"""Take a snapshot from a member and store it."""

import json
import sys
from dataclasses import replace

import click

from runbook.backup.arguments import advise_listing, load_plan_argument, translate_errors
from runbook.backup.save import save as save_snapshot
from runbook.base.errors import RepeatCommand
from runbook.base.text import size
from runbook.cli.log_options import with_log_options
from runbook.cli.options import ALLOW_UNENCRYPTED, BACKUP_PLAN, NEW_CLUSTER, OUTPUT
from runbook.cli.result import show
from runbook.cli.snapshot.output import describe_encryption, describe_suspicion, print_notice
from runbook.operate.view.progress import waiting


@click.command(epilog="Example: runbook snapshot save backup.yaml")
@BACKUP_PLAN
@NEW_CLUSTER
@ALLOW_UNENCRYPTED
@OUTPUT
@with_log_options
def save(plan: str, new_cluster: bool, allow_unencrypted: bool, output: str) -> None:
    """Take a snapshot from a healthy member, verify, compress, encrypt and store it, then prune old ones.

    Nothing is changed on any host, and no copy of the snapshot stays there. If another `save` is already running, the
    command ends with exit code 6.

    If the snapshot is of an empty cluster, or of a different cluster than the earlier snapshots in the store, it is
    marked as suspect. ?latest never selects a suspect snapshot.
    """
    backup = load_plan_argument(plan, "save", print_notice)
    if allow_unencrypted:
        backup = replace(backup, allow_unencrypted=True)
    with (
        translate_errors(
            [advise_listing(plan), RepeatCommand.unchanged()],
            "the previous snapshot is still the newest",
        ),
        waiting.printing_notices(sys.stderr),
    ):
        saved = save_snapshot(backup, print_notice, new_cluster=new_cluster)
    for warning in saved.warnings:
        print_notice(f"warning: {warning}")
    sidecar = saved.sidecar
    document = json.loads(sidecar.to_json()) | {
        "store": backup.store.url,
        "seconds": round(saved.seconds, 1),
        "pruned": list(saved.pruned),
        "warnings": list(saved.warnings),
    }
    lines = [
        f"{backup.store.url}/{sidecar.name}",
        f"revision {sidecar.revision}, {size(sidecar.size)}, stored {size(sidecar.stored.size)}"
        f"{describe_encryption(sidecar)}; taken from {sidecar.member}, verified; {saved.seconds:.1f} s",
        f"sha256 {sidecar.sha256}",
    ]
    if sidecar.bundle:
        lines.append(f"bundle {sidecar.bundle.name}")
    show(document, "\n".join(lines) + describe_suspicion(sidecar), output)

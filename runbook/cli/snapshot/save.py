"""Take a snapshot from a member and store it."""

from __future__ import annotations

import json
import sys

import click

from runbook.backup.arguments import plan_of, translate_errors, typed
from runbook.backup.save import save as work
from runbook.base.text import size
from runbook.cli.log_options import logged
from runbook.cli.options import BACKUP_PLAN, NEW_CLUSTER, OUTPUT
from runbook.cli.snapshot.output import sealed, show, suspicion, tell
from runbook.view.progress import waiting


@click.command(epilog="Example: runbook snapshot save backup.yaml")
@BACKUP_PLAN
@NEW_CLUSTER
@OUTPUT
@logged
def save(plan: str, new_cluster: bool, output: str) -> None:
    """Take a snapshot from a healthy member, verify, compress, encrypt and store it, then prune old ones.

    Nothing is changed on any host, and no copy stays there. A second `save` at the same time ends with exit code 6.
    A snapshot of an empty or foreign cluster is stored as suspect, and never becomes ?latest.
    """
    backup = plan_of(plan, "save", tell)
    with (
        translate_errors([typed("list", plan), typed("save", plan)], "the previous snapshot is still the newest"),
        waiting.notices(sys.stderr),
    ):
        saved = work(backup, tell, new_cluster=new_cluster)
    for text in saved.warnings:
        tell(f"warning: {text}")
    made = saved.sidecar
    document = json.loads(made.json()) | {
        "store": backup.store.url,
        "seconds": round(saved.seconds, 1),
        "pruned": list(saved.pruned),
        "warnings": list(saved.warnings),
    }
    text = (
        f"{backup.store.url}/{made.name}\nrevision {made.revision}, {size(made.size)}, stored {size(made.stored.size)}"
        f"{sealed(made)}; taken from {made.member}, verified; {saved.seconds:.1f} s\nsha256 {made.sha256}"
    )
    text += f"\nbundle {made.bundle.name}" if made.bundle else ""
    show(document, text + suspicion(made), output)

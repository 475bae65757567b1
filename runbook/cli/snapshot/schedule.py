"""Print a CronJob or a timer for a backup plan."""

from __future__ import annotations

import shlex
from pathlib import Path

import click

from runbook.backup.arguments import backup_of
from runbook.backup.schedule.render import Kind, render
from runbook.base.errors import UsageError
from runbook.base.text import as_json
from runbook.cli.installed import program_for_a_service
from runbook.cli.snapshot.options import OUTPUT, PLAN
from runbook.cli.snapshot.output import tell
from runbook.model.snapshot_url import OBJECTS

SHARED = (
    "warning: the job saves and prunes with the same credentials. Anyone who steals them from the cluster can "
    "write any snapshot and delete all. Turn on the bucket's object lock, or do not allow these credentials to "
    "delete, and run `runbook snapshot prune` on another machine with other credentials; see docs/security.md, "
    '"What write access is worth"'
)


@click.command(epilog="Example: runbook snapshot schedule backup.yaml | kubectl apply -f -")
@PLAN
@click.option("--systemd", is_flag=True, help="Print a timer and a service for a machine outside the cluster.")
@click.option(
    "--only", type=click.Choice(["cronjob", "rules"]), help="Print only the CronJob, or only the PrometheusRule."
)
@click.option("--etcd-image", default="", metavar="IMAGE", help="Image of the cluster's etcd. Default: the plan's.")
@OUTPUT
def schedule(plan: str, systemd: bool, only: str | None, etcd_image: str, output: str) -> None:
    """Print a CronJob with alerts for a backup plan, or a systemd timer. Connects to nothing."""
    if systemd and only:
        raise UsageError(
            "--systemd and --only cannot be used together",
            reference="options-exclude-each-other",
            true="nothing was changed",
            means="--only selects one of the Kubernetes objects, and --systemd prints none",
            next=(f"runbook snapshot schedule {shlex.quote(plan)} --systemd",),
        )
    kind: Kind = "systemd" if systemd else "cronjob" if only == "cronjob" else "rules" if only else "kubernetes"
    program = program_for_a_service(Path(plan), warn=systemd)
    backup = backup_of(Path(plan), tell)
    text = render(backup, kind, etcd_image, program)
    if only != "rules" and backup.store.url.partition("://")[0] in OBJECTS:
        tell(SHARED)
    if output == "json":
        click.echo(as_json({"kind": kind, "text": text}, 2))
    else:
        click.echo(text, nl=not text.endswith("\n"))

"""Print a CronJob or a timer for a drill plan."""

from pathlib import Path

import click

from runbook.backup.schedule import installed_units
from runbook.cli.executable import find_service_executable
from runbook.cli.options import OUTPUT, PLAN
from runbook.cli.result import show
from runbook.cli.snapshot.output import print_notice
from runbook.drill.schedule import render
from runbook.plan.file.load import load_drill


@click.command(epilog="Example: runbook drill schedule drill.yaml | kubectl apply -f -")
@PLAN
@click.option("--systemd", is_flag=True, help="Print a timer and a service.")
@click.option("--only", type=click.Choice(["cronjob", "rules"]), help="Print only the CronJob, or only the alerts.")
@OUTPUT
def schedule(plan: Path, systemd: bool, only: str | None, output: str) -> None:
    """Print a CronJob and alerts for a drill plan, or a systemd timer. This command does not connect to any host.

    If the plan sets spec.metrics, the alerts that `--only rules` prints also work for the systemd timer.
    """
    if systemd and only:
        raise click.UsageError("--systemd and --only cannot be used together")
    drill, warnings = load_drill(plan)
    for warning in warnings:
        print_notice(str(warning))
    if systemd:
        installed_units.require_no_other_plan(plan, [f"etcd-drill-{drill.name}.service"])
    if systemd and not drill.metrics:
        print_notice("warning: the plan has no spec.metrics, so no alert can tell you when this timer's drills fail")
    kind = "systemd" if systemd else only or "kubernetes"
    text = render(drill, kind, find_service_executable(plan, warn=systemd and not drill.includes_level("cluster")))
    show({"kind": kind, "text": text}, text.rstrip("\n"), output)

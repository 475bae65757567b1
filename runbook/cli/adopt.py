"""Take over a run from another machine."""

from __future__ import annotations

from pathlib import Path

import click

from runbook.cli.log_options import with_log_options
from runbook.cli.login_options import with_host_options
from runbook.cli.options import OUTPUT
from runbook.cli.result import show
from runbook.guidance.plan_handle import load_handle
from runbook.model.login_options import LoginOptions
from runbook.model.plan import Paths
from runbook.operate.adopt.command import adopt as adopt_run
from runbook.operate.adopt.command import adopt_by_plan


@click.command(epilog="Example: runbook adopt plan.yaml")
@click.argument("plan", required=False, type=click.Path(path_type=Path))
@with_host_options("Instead of a plan: a host of the run (repeatable).", required=False)
@click.option(
    "--workspace", default="/var/lib/etcd-runbook", show_default=True, help="Directory of the runs on the hosts."
)
@click.option("--run", "run_id", default="", help="Which run, if the hosts have several.")
@OUTPUT
@with_log_options
def adopt(
    plan: Path | None,
    hosts: tuple[str, ...],
    login_options: LoginOptions,
    workspace: str,
    run_id: str,
    output: str,
) -> None:
    """Take over a run from another machine, with the copies of plan and journal on its hosts.

    PLAN gives the hosts and logins. If it has the run's local commands, they need no approval, and start beside it.
    Without a plan, one host is enough to find the run. The login options apply to this run from now on.
    No service is changed, but the other machine is locked out; `runbook status PLAN` only looks.
    """
    if plan and (hosts or workspace != Paths().workspace):
        raise click.UsageError(f"{plan} gives the hosts and their workspace: name either a plan or those, not both")
    if plan:
        document, text = adopt_by_plan(load_handle(plan), login_options, run_id)
    elif hosts:
        document, text = adopt_run(hosts, login_options, workspace, run_id)
    else:
        raise click.UsageError("name the run's PLAN, or a host with --host, --local, --inventory or --kubeconfig")
    show(document, text, output)

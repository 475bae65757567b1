"""Take over a run from another machine."""

from pathlib import Path

import click

from runbook.cli.log_options import with_log_options
from runbook.cli.login_options import with_host_options
from runbook.cli.options import OUTPUT
from runbook.cli.result import show
from runbook.operate.adopt.command import adopt as adopt_run
from runbook.operate.adopt.command import adopt_by_plan
from runbook.operate.selection.plan_handle import load_handle
from runbook.plan.login_options import LoginOptions
from runbook.plan.plan import Paths


@click.command(epilog="Example: runbook adopt plan.yaml")
@click.argument("plan", required=False, type=click.Path(path_type=Path))
@with_host_options("A host of the run, if you give no plan. Can be repeated.", required=False)
@click.option(
    "--workspace",
    default="/var/lib/etcd-runbook",
    show_default=True,
    help="The directory in which the hosts keep the files of runs.",
)
@click.option("--run", "run_id", default="", help="The ID of the run to take over, if the hosts have several runs.")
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
    """Take over a run from another machine, using the copies of the plan and the journal that are on the hosts.

    runbook takes the hosts and logins from PLAN. If PLAN contains the same local commands as the run, they need no
    approval, and run in PLAN's directory. Without a plan, one --host is enough to find the run. The run keeps using the
    login options that you give here.

    No service is changed, but the other machine can no longer continue the run. If you only want to see the state of
    the run, type `runbook status PLAN`.
    """
    if plan and (hosts or workspace != Paths().workspace):
        raise click.UsageError(
            f"{plan} already names the hosts and their workspace; give either a plan or these options, but not both"
        )
    if plan:
        document, text = adopt_by_plan(load_handle(plan), login_options, run_id)
    elif hosts:
        document, text = adopt_run(hosts, login_options, workspace, run_id)
    else:
        raise click.UsageError("name the run's PLAN, or a host with --host, --local, --inventory or --kubeconfig")
    show(document, text, output)

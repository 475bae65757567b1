"""Copy kube-apiserver from a host."""

from pathlib import Path

import click

from runbook.cli.log_options import with_log_options
from runbook.cli.login_options import pick_one_host, with_host_options
from runbook.cli.options import OUTPUT
from runbook.cli.result import show
from runbook.drill import fetching
from runbook.drill.programs import cached_apiserver
from runbook.hosts.host_argument import parse_targets
from runbook.plan.login_options import LoginOptions
from runbook.triage.plan_writing.init import parse_login


@click.command("fetch-apiserver", epilog="Example: runbook drill fetch-apiserver --host root@10.0.1.10")
@with_host_options("A host with a running API server.")
@click.option(
    "-o",
    "out",
    type=click.Path(path_type=Path),
    help="Write the program to this file. Default: the place where drills look for it.",
)
@OUTPUT
@with_log_options
def fetch_apiserver(hosts: tuple[str, ...], login_options: LoginOptions, out: Path | None, output: str) -> None:
    """Copy the cluster's own kube-apiserver out of its running container. Nothing is changed on the host.

    Later drills will run this program, so fetch it only from a host that you trust. The host must have the same CPU
    architecture as this machine.
    """
    (target,) = parse_targets([pick_one_host(hosts)], parse_login(login_options))
    out = out or cached_apiserver()
    fetching.fetch_apiserver(target, out)
    show({"file": str(out)}, f"{out}: copied from {target.name}", output)

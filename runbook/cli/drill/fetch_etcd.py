"""Copy etcd and its tools from a host."""

from pathlib import Path

import click

from runbook.cli.log_options import with_log_options
from runbook.cli.login_options import pick_one_host, with_host_options
from runbook.cli.options import OUTPUT
from runbook.cli.result import show
from runbook.drill import fetching
from runbook.hosts.host_argument import parse_targets
from runbook.plan.login_options import LoginOptions
from runbook.triage.plan_writing.init import parse_login


@click.command("fetch-etcd", epilog="Example: runbook drill fetch-etcd --host root@10.0.1.10")
@with_host_options("A control-plane host.", etcd_first=True)
@click.option(
    "-o",
    "out",
    type=click.Path(path_type=Path),
    help="Write the programs into this directory. Default: the place where drills look for them.",
)
@OUTPUT
@with_log_options
def fetch_etcd(hosts: tuple[str, ...], login_options: LoginOptions, out: Path | None, output: str) -> None:
    """Copy the cluster's own etcd, etcdctl and etcdutl out of its image. Nothing is changed on the host.

    Later drills will run these programs, so fetch them only from a host that you trust. The host must have the same CPU
    architecture as this machine.
    """
    (target,) = parse_targets([pick_one_host(hosts)], parse_login(login_options))
    directory, version = fetching.fetch_etcd(target, out)
    show({"directory": str(directory), "version": version}, f"{directory}: etcd {version} from {target.name}", output)

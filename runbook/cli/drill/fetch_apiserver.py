"""Copy kube-apiserver from a host."""

from __future__ import annotations

from pathlib import Path

import click

from runbook.cli.log_options import logged
from runbook.cli.options import OUTPUT
from runbook.cli.snapshot.output import show
from runbook.discovery.init import login
from runbook.drill.fetch_apiserver import fetch
from runbook.drill.programs import cached_apiserver
from runbook.hosts.host_argument import targets_of


@click.command("fetch-apiserver", epilog="Example: runbook drill fetch-apiserver --host root@10.0.1.10")
@click.option("--host", required=True, metavar="[USER@]HOST[:PORT]", help="A host with a running API server.")
@click.option("--identity-file", type=click.Path(path_type=Path), help="SSH key.")
@click.option("--known-hosts-file", type=click.Path(path_type=Path), help="Known host keys.")
@click.option("--jump", default="", metavar="[USER@]HOST[:PORT]", help="Jump host.")
@click.option("-o", "out", type=click.Path(path_type=Path), help="Write this file. Default: where drills look for it.")
@OUTPUT
@logged
def fetch_apiserver(
    host: str, identity_file: Path | None, known_hosts_file: Path | None, jump: str, out: Path | None, output: str
) -> None:
    """Copy the cluster's own kube-apiserver out of its running container. Nothing is changed on the host.

    Later drills run this program, so fetch it only from a host that you trust, with this machine's architecture.
    """
    (target,) = targets_of([host], login(identity_file, known_hosts_file, jump))
    out = out or cached_apiserver()
    fetch(target, out)
    show({"file": str(out)}, f"{out}: copied from {target.name}", output)

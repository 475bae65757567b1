"""Work on the lab's hosts without runbook, under either supervisor. Each function waits for its effect."""

from collections.abc import Sequence
from functools import partial
from pathlib import Path

from runbook.base.shell import load
from runbook.lab import Lab
from runbook.lab.layout import Host
from tests.lab.conftest import CONTROL_PLANE, SSHD_LISTENS
from tests.support.patience import eventually, scale_seconds

SCRIPT = load(__file__, "hands")
ETCD, API_SERVER = "etcd", "kube-apiserver"
CLIENTS_OF_ETCD = ("kube-scheduler", "kube-controller-manager", API_SERVER)


def run_on_host(lab: Lab, host: Host, *words: str, given: bytes | None = None) -> None:
    lab.exec(host.name, ["sh", "-c", SCRIPT, "hands", *words], given, scale_seconds(120), check=True)


def holds(lab: Lab, host: Host, *words: str) -> bool:
    return lab.exec(host.name, ["sh", "-c", SCRIPT, "hands", *words], timeout=scale_seconds(60)).returncode == 0


def powered_hosts(lab: Lab) -> list[Host]:
    return [host for host in lab.hosts if lab.host_pid(host.name)]


def start(lab: Lab, hosts: Sequence[Host], services: Sequence[str] = CONTROL_PLANE) -> None:
    """Put the manifests back, or take away what holds the units and start them."""
    for host in hosts:
        run_on_host(lab, host, "start", *services)
    _await(lab, hosts, "wanted-run", *services)


def stop(lab: Lab, hosts: Sequence[Host], services: Sequence[str]) -> None:
    """The reverse of `start`. A pod ends gracefully, and a unit is killed."""
    for host in hosts:
        run_on_host(lab, host, "stop", *services)
    _await(lab, hosts, "none-runs", *services)


def rewrite(lab: Lab, host: Host, service: str) -> None:
    """As configuration management does: write the service's file with a harmless change, and restart it."""
    find_process = partial(lab.exec, host.name, ["pgrep", "-x", service])
    earlier = find_process().stdout
    run_on_host(lab, host, "rewrite", service)
    if holds(lab, host, "is-wanted", service):
        eventually(f"a new {service} runs", lambda: find_process().stdout not in ("", earlier), every=0.3)


def restore(lab: Lab, host: Host, snapshot: Path) -> None:
    """Give a stopped member the snapshot's data, as a cluster of its own."""
    run_on_host(lab, host, "restore", host.url(2380), given=snapshot.read_bytes())


def boot(lab: Lab, hosts: Sequence[Host]) -> None:
    for host in hosts:
        lab.boot(host.name)
    for host in hosts:
        eventually(f"{host.name} takes logins", partial(lab.exec, host.name, ["sh", "-c", SSHD_LISTENS], check=True))
    _await(lab, hosts, "wanted-run", ETCD, API_SERVER)


def api_servers_that_can_serve(lab: Lab) -> list[Host]:
    """Judged by what the supervisors are told to run. A stacked API server needs its own host's member."""
    members = [host for host in powered_hosts(lab) if holds(lab, host, "is-wanted", ETCD)]
    if len(members) <= len(lab.nodes) // 2:
        return []
    with_etcd = [host for host in powered_hosts(lab) if host in members or not host.etcd]
    return [host for host in with_etcd if holds(lab, host, "is-wanted", API_SERVER)]


def _await(lab: Lab, hosts: Sequence[Host], *words: str) -> None:
    for host in hosts:
        eventually(f"{' '.join(words)} on {host.name}", partial(holds, lab, host, *words), every=0.3)

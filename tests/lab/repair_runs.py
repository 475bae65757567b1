"""Run repair plans on a lab, and ask etcd what has become of it."""

import contextlib
import json
import os
import threading
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import yaml

from runbook.lab.fill import connect_etcd
from tests.lab.faults.triage.damage import do
from tests.support.driver.lab import LabDriver
from tests.support.driver.witness import NAMESPACE, takes_writes

MANIFESTS = "/etc/kubernetes/manifests"
LEFT = f"find /var/lib/etcd {MANIFESTS} /var/lib -maxdepth 1 -name '.lab-*' -o -name '*-runbook*' -o -name '.*.yaml*'"
"""A command that lists the files that a run has left on a host."""
SSH_CLIENT = os.environ.get("RUNBOOK_TEST_SSH") or "auto"
"""The release gate gives each sweep of kills another one."""


def plan(responder: LabDriver, *repair: dict[str, Any], nodes: str = "", **spec: Any) -> Path:
    """Write a plan as a person would. ``nodes`` has the names, if not all."""
    lab = responder.lab
    hosts = [lab.host(name) for name in nodes.split()] or lab.nodes
    spec |= {
        "repair": list(repair),
        "nodes": [{"name": h.name, "host": h.ip, "peerURLs": [h.url(2380)]} for h in hosts],
        "ssh": {"identityFile": str(lab.identity), "knownHostsFile": str(lab.known_hosts), "connectTimeout": "5s"},
    }
    if SSH_CLIENT != "auto":
        spec["ssh"]["transport"] = SSH_CLIENT
    if wal := lab.spec.get("wal_dir"):
        spec["paths"] = {"walDir": wal}
    file = responder.home / f"repair-{len(list(responder.home.glob('repair-*.yaml')))}.yaml"
    whole = {"apiVersion": "runbook/v1", "kind": "EtcdRepair", "metadata": {"name": "lab"}, "spec": spec}
    file.write_text(yaml.safe_dump(whole))
    return file


def members(responder: LabDriver, host: str = "m1") -> dict[str, dict[str, Any]]:
    """Etcd's member list, by name; a member that has never started has the name ""."""
    listed = json.loads(responder.etcdctl(host, "member", "list", "-w", "json"))["members"]
    return {member.get("name", ""): member for member in listed}


def on(responder: LabDriver, host: str, script: str) -> str:
    """Run a shell script on a host of the lab, and return its output. Fails if the script fails."""
    return responder.lab.exec(host, ["sh", "-c", script], check=True).stdout


def restore_alone(responder: LabDriver, host: str) -> None:
    """Restore a member by hand, as a cluster of its own."""
    responder.etcdctl(host, "snapshot", "save", "/root/own.db")
    do(responder, f"stop {host}", f"wipe {host}")
    url = responder.lab.host(host).url(2380)
    alone = f"--name={host} --initial-cluster={host}={url} --initial-advertise-peer-urls={url}"
    restore = f"etcdutl snapshot restore /root/own.db {alone} --data-dir=/root/new"
    on(responder, host, f"{restore} && mv /root/new/member /var/lib/etcd && rmdir /root/new")
    do(responder, f"start {host}")
    takes_writes(responder, host)


def finish(responder: LabDriver) -> None:
    responder.runbook("finish", "--yes")
    assert [on(responder, node.name, LEFT) for node in responder.lab.nodes] == ["", "", ""]


def furnished(responder: LabDriver) -> LabDriver:
    """Write what `LabDriver.assert_whole` looks for."""
    responder.put(NAMESPACE, json.dumps({"metadata": {"name": "payments"}}))
    responder.put("era", "kept")
    return responder


@dataclass
class Writes:
    """The keys that etcd has acknowledged, and the number of writes that it has not."""

    acknowledged: list[str] = field(default_factory=list)
    failed: int = 0

    def missing(self, responder: LabDriver, host: str) -> set[str]:
        return set(self.acknowledged) - set(
            responder.etcdctl(host, "get", "--prefix", "--keys-only", "writer/").split()
        )


@contextlib.contextmanager
def writing(responder: LabDriver, host: str) -> Iterator[Writes]:
    """Write five keys a second through one member."""
    log, stop = Writes(), threading.Event()

    def write() -> None:
        while not stop.wait(0.2):
            key = f"writer/{responder.home.name}/{len(log.acknowledged) + log.failed}"
            try:
                with contextlib.closing(connect_etcd(responder.lab, responder.lab.host(host), 10)) as etcd:
                    etcd.put(key.encode(), b"x")
                log.acknowledged.append(key)
            except OSError:
                log.failed += 1

    thread = threading.Thread(target=responder.lab.in_operator, args=(write,), daemon=True)
    thread.start()
    try:
        yield log
    finally:
        stop.set()
        thread.join()

"""Bring a new lab to where the responder types the operation's command."""

from collections.abc import Sequence
from typing import Any

import yaml

from runbook.lab.layout import Host
from tests.lab.meddler import hands
from tests.lab.meddler.cases import InvocationMode, Operation
from tests.lab.meddler.record import OLD_ERA, SNAPSHOT_ERA
from tests.lab.meddler.scene import Scene
from tests.support.patience import scale_seconds

TIMEOUTS = {"stop": 20, "quorum": 30, "apiServer": 40, "nodesReady": 40}
"""Seconds. A meddler makes a run wait for some of them to end."""


def prepare(scene: Scene) -> list[str]:
    """Return the command."""
    lab, plan = scene.lab, str(scene.plan)
    for host in lab.hosts:
        hands.run_on_host(lab, host, "keep-originals")
    scene.client.put("era", SNAPSHOT_ERA, lab.api_hosts)
    lab.snapshot(scene.snapshot)
    scene.client.put("era", OLD_ERA, lab.api_hosts)
    if scene.case.operation is Operation.RESTORE_ALONE:
        _leave_only_a_broken_first_member(scene)
        _write_restore(scene, lab.nodes[:1])
        return ["run", plan]
    scene.write(lab.api_hosts, is_accepted=True)
    if scene.case.operation is Operation.REPAIR:
        _write_plan(scene, "EtcdRepair", lab.nodes, repair=[{"replace": "m3"}])
        return ["run", plan]
    _write_restore(scene, lab.nodes)
    if scene.case.operation is Operation.RESTORE_WITHOUT:
        lab.crash("m3")
        scene.write(lab.api_hosts, is_accepted=True)  # it also waits for a new leader
        return ["run", plan, "--without=m3"]
    if scene.case.operation is Operation.LATE_ROLLBACK:
        restored = scene.type(scene.responder, ["run", plan], InvocationMode.YES)
        assert restored.code == 0, restored.shown[-2000:]
        scene.write(lab.api_hosts, is_accepted=True)
        return ["rollback", plan, "--discard-writes"]
    return ["run", plan]


def _leave_only_a_broken_first_member(scene: Scene) -> None:
    lab = scene.lab
    first, *others = lab.nodes
    for host in others:
        lab.crash(host.name)
    hands.stop(lab, [first], [hands.ETCD])
    hands.run_on_host(lab, first, "damage-database")
    hands.run_on_host(lab, first, "start", hands.ETCD)


def _write_restore(scene: Scene, nodes: Sequence[Host]) -> None:
    _write_plan(scene, "EtcdRestore", nodes, snapshot={"from": f"file://{scene.snapshot}"})


def _write_plan(scene: Scene, kind: str, nodes: Sequence[Host], **spec: Any) -> None:
    lab = scene.lab
    spec["nodes"] = [{"name": host.name, "host": host.ip, "peerURLs": [host.url(2380)]} for host in nodes]
    spec["ssh"] = {"user": "root", "identityFile": str(lab.identity), "knownHostsFile": str(lab.known_hosts)}
    spec["timeouts"] = {name: f"{scale_seconds(seconds):.0f}s" for name, seconds in TIMEOUTS.items()}
    if scene.case.layout == "units":
        spec["etcd"] = {"runsAs": "systemd", "unit": "etcd.service"}
        spec["controlPlane"] = {"runsAs": "systemd"}
    if scene.case.layout == "external":
        spec["controlPlane"] = {"hosts": [{"name": host.name, "host": host.ip} for host in lab.api_hosts]}
    document = {"apiVersion": "runbook/v1", "kind": kind, "metadata": {"name": "prod"}, "spec": spec}
    scene.plan.write_text(yaml.safe_dump(document, sort_keys=False))

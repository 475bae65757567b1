"""A cluster of production size, and one after a power cut.

``REAL_PODS`` and ``REAL_NODES`` set the size. The pods are never scheduled, and the Nodes have no machines.
"""

import base64
import contextlib
import json
import os
import re
import secrets
import subprocess
import time
import zlib
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

import pytest
import yaml

from runbook.lab import Lab
from runbook.lab.guest.jsonhttp import Client
from runbook.lab.health import api_context
from tests.cluster.real import members, workloads
from tests.cluster.real.api import Json, namespace, pod_spec, secret, unique
from tests.cluster.real.judge import NOTES, eventually, new_pods, servers_not_ready
from tests.cluster.real.power_cut import cut_power
from tests.support import production_data, slow_line
from tests.support.driver.real import RealDriver
from tests.support.ssh_bytes import SshBytes

pytestmark = pytest.mark.real
PODS, NODES = int(os.environ.get("REAL_PODS", "20000")), int(os.environ.get("REAL_NODES", "500"))
WRITERS = 8
MB = 1_000_000


def unscheduled_pod(number: int) -> Json:
    """It has about 8 KB of JSON."""
    spec = pod_spec()
    variables = [{"name": f"SETTING_{at}", "value": secrets.token_hex(12)} for at in range(25)]
    containers = [{**spec["containers"][0], "name": name, "env": variables} for name in ("main", "sidecar")]
    spec |= {"schedulerName": "none", "containers": containers}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": f"pod-{number}"}, "spec": spec}


def node_without_machine(number: int) -> Json:
    """It has no room for pods, no label for kube-proxy, and an address to which the lab has no route."""
    images = [{"names": [f"registry.invalid/app-{at}@sha256:{secrets.token_hex(32)}"]} for at in range(50)]
    address = {"type": "InternalIP", "address": f"10.0.{100 + number // 250}.{1 + number % 250}"}
    return {
        "apiVersion": "v1",
        "kind": "Node",
        "metadata": {"name": f"gone-{number}"},
        "spec": {"podCIDR": "10.244.255.0/24"},  # the cluster has only 256 such ranges to give away
        "status": {"addresses": [address], "images": images},
    }


def lease(number: int) -> Json:
    spec = {"holderIdentity": f"gone-{number}", "leaseDurationSeconds": 40}
    return {
        "apiVersion": "coordination.k8s.io/v1",
        "kind": "Lease",
        "metadata": {"name": f"gone-{number}"},
        "spec": spec,
    }


def create(lab: Lab, path: str, make: Callable[[int], Json], count: int) -> None:
    """A refusal is tried again: the server may be busy, or the namespace's account not there yet."""

    def write(first: int) -> None:
        with contextlib.closing(Client(f"https://{lab.nodes[0].ip}:6443", api_context(lab), 60)) as client:
            for number in range(first, count, WRITERS):
                for _ in range(30):
                    try:
                        code, answer = client.request("POST", path, make(number))
                    except OSError as error:
                        code, answer = 0, error
                    if code in (201, 409):
                        break
                    time.sleep(2)
                assert code in (201, 409), answer

    with ThreadPoolExecutor(WRITERS) as pool:
        list(pool.map(lambda first: lab.in_operator(lambda: write(first)), range(WRITERS)))


def stored(lab: Lab, prefix: str) -> set[int]:
    """How many keys with this prefix the members have."""
    first, end = (base64.b64encode(key.encode()).decode() for key in (prefix, f"{prefix}~"))
    wanted = {"key": first, "range_end": end, "count_only": True}
    return {int(members.ask(lab, host, "kv/range", wanted).get("count", 0)) for host in lab.nodes}


def assert_works(responder: RealDriver, era: str) -> None:
    """The usual judge would list all pods in one request."""
    eventually("each API server answers", lambda: servers_not_ready(responder.lab), 180)
    assert responder.era() == era
    assert stored(responder.lab, "/registry/pods/large/") == {PODS}
    assert stored(responder.lab, "/registry/minions/gone-") == {NODES}
    new_pods(responder.lab, responder.api, 180)


def measured(responder: RealDriver, what: str, *args: str | Path) -> tuple[int, int]:
    """Type a command, which must end with 0. Return the bytes that it has moved, and its peak of memory."""
    begun, memory, said = time.monotonic(), 0, None
    with SshBytes(responder.lab) as moved, responder.popen(*args) as process:
        while said is None:
            peak = Path(f"/proc/{process.pid}/status").read_text().partition("VmHWM:")[2].split()
            memory = int(peak[0]) * 1024 if peak else memory
            with contextlib.suppress(subprocess.TimeoutExpired):
                said = process.communicate(timeout=0.5)
    print("$ runbook", *args, f"# exit {process.returncode}\n", *(text[-20_000:] for text in reversed(said)))
    responder.figures[what] = time.monotonic() - begun
    NOTES.append(f"{what}: {moved.total / MB:.1f} MB moved, {memory / MB:.0f} MB of memory")
    assert process.returncode == 0
    return moved.total, memory


def repair_plan(responder: RealDriver, repair: Json) -> Path:
    plan, path = yaml.safe_load(responder.plan.read_text()), responder.home / "repair.yaml"
    spec = {key: value for key, value in plan["spec"].items() if key in ("nodes", "ssh", "paths")}
    path.write_text(json.dumps({**plan, "kind": "EtcdRepair", "spec": {**spec, "repair": [repair]}}))
    return path


def test_power_cut(responder: RealDriver) -> None:
    """All hosts boot with damaged data, so no kubelet stops a pod. The restore works without their help."""
    early, late = responder.snapshot_between_writers()
    responder.init()
    cut_power(responder.lab)
    with responder.outage("run"):
        responder.runbook("run", responder.plan, "--yes")
    assert (early.lost(), late.stored()) == (set(), {})
    responder.judge("run")
    responder.runbook("finish", "--yes")


def test_power_cut_without_a_host(responder: RealDriver) -> None:
    """One host stays off after the power cut. Its silence is an answer, so no guard is left without one."""
    early, late = responder.snapshot_between_writers()
    responder.init()
    cut_power(responder.lab)
    gone = responder.lab.nodes[-1]
    responder.lab.crash(gone.name)
    with responder.outage("run"):
        done = responder.runbook("run", responder.plan, "--yes", "--without", gone.name)
    assert "it is unknown whether" not in done.stdout + done.stderr
    assert "have not passed" not in done.stdout + done.stderr
    responder.lab.boot(gone.name)
    with responder.outage("resume"):
        responder.runbook("resume")
    assert (early.lost(), late.stored()) == (set(), {})
    responder.judge("resume")
    responder.runbook("finish", "--yes")


def compact(lab: Lab) -> None:
    revision = members.status(lab, lab.nodes[0]).revision
    members.ask(lab, lab.nodes[0], "kv/compaction", {"revision": revision, "physical": True})


def test_compacted_meanwhile(responder: RealDriver) -> None:
    """Etcd compacts during the first copy of an undelete, and then after the question of a point in time."""
    lab, api, shop = responder.lab, responder.api, unique("shop")
    packed = production_data.gzipped(lab, production_data.fill(lab, 40))
    api.apply(*workloads.within(shop, secret("till", "x")))
    till = partial(api.kubectl, "get", "-n", shop, "secret/till", "-o", "jsonpath={.data}")
    before = till()
    workloads.delete_namespace(api, shop)
    with slow_line.slow_line(lab), ThreadPoolExecutor() as pool:
        began = slow_line.bytes_moved(lab)
        running = pool.submit(responder.runbook, "undelete", f"namespace/{shop}", *responder.hosts(), "--yes")
        while not running.done() and slow_line.bytes_moved(lab) < began + packed / 4:
            time.sleep(0.1)
        compact(lab)
        assert "has just compacted" not in running.result().stderr, "all members confirmed the copy before it began"
    assert till() == before
    responder.runbook("finish", "--yes")

    workloads.delete_namespace(api, shop)
    plan = responder.plan_from_triage("point-in-time")
    responder.summary(plan)
    compact(lab)
    written = yaml.safe_load(plan.read_text())
    refusal = responder.runbook("run", plan, "--yes", code=3).stderr
    (written["spec"]["snapshot"]["from"],) = re.findall(r"member://freshest\?until=\d+", refusal)
    plan.write_text(json.dumps(written))
    responder.kill_at(("run", plan, "--yes"), lambda line: line.get("step") == "SaveManifests")
    responder.runbook("resume", "--yes")
    assert till() == before
    new_pods(lab, api)
    responder.runbook("finish", "--yes")
    assert not (responder.home / "state/copies").exists()
    for host in lab.nodes:  # the next scenario needs a small cluster
        lab.crash(host.name)


def test_production_size(responder: RealDriver, request: pytest.FixtureRequest) -> None:
    """Triage, a restore, its rollback and a repair end with 0. The next scenario needs a new cluster."""
    lab = responder.lab
    for host in lab.nodes:
        request.addfinalizer(partial(lab.crash, host.name))
    responder.api.apply(namespace("large"))
    create(lab, "/api/v1/nodes", node_without_machine, NODES)
    create(lab, "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases", lease, NODES)
    create(lab, "/api/v1/namespaces/large/pods", unscheduled_pod, PODS)
    responder.take_snapshot()
    floor = len(lab.nodes) * len(zlib.compress(responder.snapshot.read_bytes(), 1))
    NOTES.append(
        f"{PODS} pods, {NODES} Nodes: {responder.snapshot.stat().st_size / MB:.0f} MB; floor {floor / MB:.1f} MB"
    )

    seen = {"triage": measured(responder, "triage", "triage", *responder.hosts(), "-o", responder.home / "plans")}
    responder.runbook("init", *responder.hosts(), "--snapshot", responder.snapshot, "-o", responder.plan)
    with responder.outage("restore"):
        seen["restore"] = measured(responder, "restore", "run", responder.plan, "--yes")
    assert_works(responder, "kept")
    seen["rollback"] = measured(responder, "rollback", "rollback", "--discard-writes")
    assert_works(responder, "lost")
    responder.runbook("finish", "--yes")
    members.kill(lab, lab.nodes[1], members.RUIN_DATABASE)
    seen["repair"] = measured(
        responder, "repair", "run", repair_plan(responder, {"replace": lab.nodes[1].name}), "--yes"
    )
    assert_works(responder, "lost")
    responder.runbook("finish", "--yes")
    assert seen["triage"][0] <= 5 * MB + 0.01 * responder.snapshot.stat().st_size
    assert seen["restore"][0] <= 5 * MB + 1.2 * floor
    assert max(memory for _, memory in seen.values()) <= 300 * MB

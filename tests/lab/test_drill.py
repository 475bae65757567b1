"""Drills at the levels api and cluster, on a snapshot that a real kube-apiserver has written."""

from __future__ import annotations

import base64
import contextlib
import hashlib
import json
import os
import select
import socket
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest
import yaml

from runbook.drill import level_api, programs
from runbook.drill.api_objects import DEFINITIONS
from runbook.drill.record import Json
from runbook.lab import Lab, toolchain
from runbook.lab.guest.jsonhttp import Client
from tests.lab.conftest import eventually
from tests.lab.kit import Desk
from tests.support.drills import Drills, source
from tests.unit.drill.conftest import drills as drills

pytestmark = pytest.mark.lab
VALUE = "c3dvcmRmaXNo"


@dataclass
class Cluster:
    """``webhook`` listens at the address of the cluster's conversion webhook."""

    snapshot: bytes
    keys: Path
    webhook: socket.socket


def encryption(file: Path) -> Path:
    key = {"name": "one", "secret": base64.b64encode(os.urandom(32)).decode()}
    resources = [{"resources": ["secrets"], "providers": [{"aescbc": {"keys": [key]}}]}]
    head = {"apiVersion": "apiserver.config.k8s.io/v1", "kind": "EncryptionConfiguration"}
    file.write_text(yaml.safe_dump({**head, "resources": resources}))
    return file


def definition(port: int) -> Json:
    schema = {"openAPIV3Schema": {"type": "object"}}
    webhook = {"conversionReviewVersions": ["v1"], "clientConfig": {"url": f"https://127.0.0.1:{port}"}}
    spec = {
        "group": "example.org",
        "scope": "Cluster",
        "names": {"plural": "widgets", "kind": "Widget"},
        "versions": [{"name": v, "served": True, "storage": v == "v2", "schema": schema} for v in ("v1", "v2")],
        "conversion": {"strategy": "Webhook", "webhook": webhook},
    }
    return {"metadata": {"name": "widgets.example.org"}, "spec": spec}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    if not programs.cached_apiserver().exists():
        pytest.skip("needs a real kube-apiserver: make kube-apiserver")
    keys = encryption(tmp_path_factory.mktemp("keys") / "encryption.yaml")
    with socket.create_server(("127.0.0.1", 0)) as webhook:
        with source(programs.series_of(toolchain.ensure().etcd_version())) as etcd:
            etcd.etcdctl("del", "--prefix", "/")
            url = level_api.start(etcd.box, etcd.tls, programs.cached_apiserver(), etcd.url, keys, locked=False)
            objects = [
                ("/api/v1/namespaces/kube-system/secrets", {"metadata": {"name": "known"}, "data": {"word": VALUE}}),
                ("/api/v1/nodes", {"metadata": {"name": "cp1"}}),
                (DEFINITIONS, definition(webhook.getsockname()[1])),
            ]
            for name in ("kube-scheduler", "kube-controller-manager"):
                objects += [
                    ("/apis/coordination.k8s.io/v1/namespaces/kube-system/leases", {"metadata": {"name": name}})
                ]
            with contextlib.closing(Client(url, etcd.tls, 60)) as client:
                assert {client.request("POST", path, body)[0] for path, body in objects} == {201}
                eventually("served", lambda: client.request("GET", "/apis/example.org/v2/widgets")[0] == 200)
            old = {"apiVersion": "example.org/v1", "kind": "Widget", "metadata": {"name": "old"}}
            etcd.etcdctl("put", "/registry/example.org/widgets/old", json.dumps(old))
            taken = etcd.snapshot()
        yield Cluster(taken, keys, webhook)


def test_the_api_reads_all_and_calls_no_webhook(drills: Drills, cluster: Cluster) -> None:
    drills.put_taken(cluster.snapshot)
    kubectl = toolchain.ensure().programs["kubectl"]
    checks = [{"name": "value", "run": f"{kubectl} -n kube-system get secret known -o json | grep {VALUE}"}]
    verify = {"secrets": ["kube-system/known"], "rbac": ["ClusterRole/cluster-admin"], "checks": checks}
    result = drills.run(level="api", verify={**verify, "encryptionConfig": str(cluster.keys)})["drill"]
    named = {"kinds", "can-i", "secret/kube-system/known", "ClusterRole/cluster-admin", "check/value"}
    assert named <= set(result["passedTests"])
    (warning,) = (check for check in result["checks"] if check["verdict"] == "warned")
    assert warning["saw"].endswith(": widgets.example.org")
    assert select.select([cluster.webhook], [], [], 0)[0] == []
    assert not any(VALUE in file.read_text() for file in drills.shelf.path.glob("*.drill.*"))


@pytest.mark.long
def test_without_the_egress_block_the_webhook_would_be_called(
    drills: Drills, cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The control for the test above. Without keys, Secrets are reported as not read."""
    monkeypatch.setitem(level_api.EGRESS, "egressSelections", [])
    drills.put_taken(cluster.snapshot)
    result = drills.run(code=3, level="api", verify={"secrets": ["kube-system/known"]})["drill"]
    assert result["failedTests"] == ["kinds"], "only a blocked webhook excuses a kind"
    assert {"encrypted", "secret/kube-system/known"} <= set(result["warnedTests"])
    assert select.select([cluster.webhook], [], [], 0)[0]
    while select.select([cluster.webhook], [], [], 0)[0]:
        cluster.webhook.accept()[0].close()


@pytest.mark.long
def test_a_wrong_key_a_missing_role_and_a_failing_check(drills: Drills, cluster: Cluster) -> None:
    drills.put_taken(cluster.snapshot)
    wrong = str(encryption(drills.home / "wrong.yaml"))
    verify = {"encryptionConfig": wrong, "rbac": ["clusterrole/gone"], "checks": [{"name": "no", "run": "exit 1"}]}
    result = drills.run(code=3, level="api", verify=verify)["drill"]
    assert result["failedTests"] == ["kinds", "clusterrole/gone", "check/no"]


@pytest.mark.long
def test_the_procedure_is_killed_and_resumed_on_a_lab(
    drills: Drills, cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("runbook.drill.level_cluster.LARGE_SNAPSHOT_BYTES", 0)  # the lab also gets another quota
    drills.put_taken(cluster.snapshot)
    result = drills.run(level="cluster", nodes=3, verify={"encryptionConfig": str(cluster.keys)})["drill"]
    assert {"hash", "kinds", "procedure", "member/m1", "member/m2", "member/m3"} <= set(result["passedTests"])
    assert 0 < result["run"]["steps"]["SwapData"] < result["run"]["outage_seconds"] < result["rto_seconds"]
    print(result["phases"], result["run"])


@pytest.mark.long
def test_a_killed_drill_leaves_no_lab(drills: Drills, cluster: Cluster) -> None:
    argv = [sys.executable, "-m", "runbook", "drill", str(drills.put_taken(cluster.snapshot)), "--level=cluster"]
    with subprocess.Popen(argv) as process:
        eventually("the lab is up", lambda: list(drills.scratch.glob("*/plan.yaml")))
        lab = Lab(next(drills.scratch.iterdir()).name)
        assert lab.is_up
        process.kill()
    eventually(
        "nothing is left", lambda: not (lab.dir.exists() or list(drills.scratch.iterdir()) or drills.processes())
    )


def test_the_api_server_is_copied_from_its_container(desk: Desk) -> None:
    """The program of the lab's stand-in is its interpreter."""
    lab, out = desk.lab, desk.home / "kube-apiserver"
    login = (
        "--host",
        lab.nodes[0].ip,
        "--identity-file",
        str(lab.identity),
        "--known-hosts-file",
        str(lab.known_hosts),
    )
    desk.runbook("drill", "fetch-apiserver", *login, "-o", out)
    theirs = 'sha256sum "$(dirname "$(grep -lx kube-apiserver /proc/[0-9]*/comm)")/exe"'
    assert hashlib.sha256(out.read_bytes()).hexdigest() in lab.exec("m1", ["sh", "-c", theirs]).stdout
    assert os.access(out, os.X_OK)

"""Drills at the levels api and cluster, on a snapshot that a real kube-apiserver has written."""

import hashlib
import os
import select
import subprocess
import sys

import pytest

from runbook.drill import level_api
from runbook.lab import Lab, toolchain
from tests.support import drill_cluster
from tests.support.drill_cluster import VALUE, Cluster, encryption
from tests.support.drills import Drills
from tests.support.driver.lab import LabDriver
from tests.support.patience import eventually
from tests.unit.drill.conftest import drills as drills

cluster = drill_cluster.cluster

pytestmark = pytest.mark.lab


@pytest.mark.gate("labs")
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


def test_the_api_server_is_copied_from_its_container(responder: LabDriver) -> None:
    """The program of the lab's stand-in is its interpreter."""
    lab, out = responder.lab, responder.home / "kube-apiserver"
    login = (
        "--host",
        lab.nodes[0].ip,
        "--identity-file",
        str(lab.identity),
        "--known-hosts-file",
        str(lab.known_hosts),
    )
    responder.runbook("drill", "fetch-apiserver", *login, "-o", out)
    theirs = 'sha256sum "$(dirname "$(grep -lx kube-apiserver /proc/[0-9]*/comm)")/exe"'
    assert hashlib.sha256(out.read_bytes()).hexdigest() in lab.exec("m1", ["sh", "-c", theirs]).stdout
    assert os.access(out, os.X_OK)

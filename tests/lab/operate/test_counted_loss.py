"""What a run says that it has lost, compared with what etcd has acknowledged."""

import json
from collections.abc import Callable
from pathlib import Path

import pytest

from runbook.engine.runs.journal import Line
from runbook.lab import Lab
from runbook.lab.handle import WAL_DIR
from tests.lab.large_databases import enlarged
from tests.support.driver.lab import LabDriver
from tests.support.lab_recovery import kill_etcd

pytestmark = pytest.mark.lab
PRECIOUS, ACCOUNT = "/registry/secrets/default/precious", "/registry/serviceaccounts/default/revoked"
KEY = "/etc/kubernetes/pki/etcd/peer.key"


def api_servers_are_stopped(line: Line) -> bool:
    return (line.get("step"), line.get("to")) == ("StopApiServers", "DONE")


def stop_begins(line: Line) -> bool:
    return (line.get("step"), line.get("to")) == ("StopApiServers", "ACTING")


def etcd_is_stopped(line: Line) -> bool:
    return line.get("step") == "StopEtcd" and line.get("to") in ("DONE", "SKIPPED")


def keep_down(lab: Lab) -> None:
    kill_etcd(lab, "m1", f"mv {KEY} /root; systemctl start kubelet")


def test_a_write_in_the_last_moment_halts_the_run_and_the_next_run_has_it(
    fresh_lab: Callable[..., Lab], tmp_path: Path
) -> None:
    responder = LabDriver(lab := enlarged(fresh_lab(nodes=1)), tmp_path)
    keep_down(lab)
    run = ("run", responder.write_plan(snapshot={"from": "member://freshest"}), "--yes")

    def repair_key() -> None:
        lab.exec("m1", ["mv", "/root/peer.key", KEY], check=True)

    def comes_and_goes() -> None:
        repair_key()
        start = "systemctl restart kubelet; until ss -Hltn | grep -q :2379; do sleep 0.1; done"
        lab.exec("m1", ["sh", "-ec", start], check=True, timeout=120)
        responder.etcdctl("m1", "--command-timeout=60s", "put", PRECIOUS, "{}")
        keep_down(lab)

    halted = responder.during(run, stop_begins, comes_and_goes, code=4)
    assert "secrets/default/precious" in halted.stderr
    again = json.loads(responder.runbook("resume", "--output=json", code=4).stdout.splitlines()[-1])
    assert again["reference"] == "newer-writes"
    responder.runbook(*again["next"][0].split()[1:])
    responder.during(run, etcd_is_stopped, repair_key)
    assert responder.get("m1", PRECIOUS) == "{}"
    assert [responder.status()["lost"][key] for key in ("created", "changed", "at_least")] == [0, 0, False]


@pytest.mark.parametrize("strategy", ["swap", "new-directory"])
def test_the_count_has_the_writes_after_the_checks(
    fresh_lab: Callable[..., Lab], tmp_path: Path, strategy: str
) -> None:
    wal = WAL_DIR if strategy == "swap" else ""
    responder = LabDriver(enlarged(fresh_lab(nodes=1, **({"wal_dir": wal} if wal else {}))), tmp_path)
    responder.put(ACCOUNT, "{}")
    responder.lab.snapshot(responder.snapshot)
    responder.put("/registry/configmaps/default/early", "{}")

    def write() -> None:
        responder.put(PRECIOUS, "{}")
        responder.etcdctl("m1", "del", ACCOUNT)

    plan = responder.write_plan(restore={"strategy": strategy}, **({"paths": {"walDir": wal}} if wal else {}))
    said = responder.during(("run", plan, "--yes"), api_servers_are_stopped, write).stdout
    status = responder.status()
    assert (status["lost"]["created"], status["lost"]["deleted"], status["lost"]["at_least"]) == (2, 1, False)
    assert "serviceaccounts/default/revoked" in status["follow_up"][0]["why"]
    assert status["lost"]["list"] in said
    assert (responder.get("m1", PRECIOUS), responder.get("m1", ACCOUNT)) == ("", "{}")

    said = responder.runbook("rollback", "--discard-writes").stdout
    (discarded,) = {word for word in said.split() if word.startswith("/") and word.endswith("discarded.db")}
    responder.lab.exec("m1", ["test", "-s", discarded], check=True)


def test_the_writes_to_a_wiped_nodes_empty_cluster_are_counted(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    responder = LabDriver(lab := enlarged(fresh_lab(nodes=3)), tmp_path)
    responder.put("era", "kept")
    kill_etcd(lab, "m3")
    for host in ("m2", "m1"):
        kill_etcd(lab, host, "rm -rf /var/lib/etcd/member")
    for host in ("m1", "m2", "m3"):
        lab.exec(host, ["systemctl", "start", "kubelet"], check=True)
    revisions = []

    def write() -> None:
        responder.etcdctl("m1", "--command-timeout=60s", "put", PRECIOUS, "{}")
        revisions.append(responder.revision("m1"))

    run = ("run", responder.write_plan(snapshot={"from": "member://freshest"}), "--yes")
    said = responder.during(run, api_servers_are_stopped, write)
    (beside,) = responder.status()["lost"]["beside"]
    assert beside["hosts"] == ["m1"]
    assert beside["writes"] >= revisions[0] - 1
    assert "secrets/default/precious" in Path(responder.status()["lost"]["list"]).read_text()
    assert "bumpRevision" not in said.stderr
    assert responder.get("m1", "era") == "kept"


def test_an_empty_cluster_that_has_overtaken_the_snapshot_does_not_count_as_the_old_one(
    fresh_lab: Callable[..., Lab], tmp_path: Path
) -> None:
    responder = LabDriver(lab := enlarged(fresh_lab(nodes=1)), tmp_path)
    responder.put(PRECIOUS, "{}")
    revision = responder.take_snapshot()
    kill_etcd(lab, "m1", "rm -rf /var/lib/etcd/member")
    lab.exec("m1", ["systemctl", "start", "kubelet"], check=True)
    lab.wait_healthy(60)
    while responder.revision("m1") <= revision:
        responder.put("/registry/configmaps/default/noise", "{}")
    said = responder.runbook("run", responder.write_plan(), "--yes")
    lost = responder.status()["lost"]
    assert ([one["hosts"] for one in lost["beside"]], lost["deleted"], lost["access"]["names"]) == ([["m1"]], None, [])
    assert "all changes since" in " ".join(said.stdout.split())
    assert responder.get("m1", PRECIOUS) == "{}"

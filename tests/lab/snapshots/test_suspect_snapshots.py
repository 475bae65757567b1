"""The only control plane loses its data, and the scheduled backup runs before anybody notices."""

import json
from collections.abc import Callable
from pathlib import Path

import pytest

from runbook.backup import metrics
from runbook.hosts.programs.identity import EMPTY, KUBEADM_CONFIG
from runbook.lab import Lab
from tests.support.driver.lab import LabDriver
from tests.support.lab_follower import _put
from tests.support.lab_recovery import kill_etcd
from tests.support.patience import eventually

pytestmark = [pytest.mark.lab, pytest.mark.long]


def test_backups_of_an_empty_cluster_hide_nothing(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    responder = LabDriver(lab := fresh_lab(nodes=1), tmp_path)
    responder.store.mkdir()
    keep = {"last": 1, "hourly": 0, "daily": 0, "weekly": 0, "monthly": 0}
    responder.write_backup(keep=keep, metrics=str(tmp_path))
    responder.put("era", "kept")
    good = responder.saved()
    before = metrics.read(metrics.file(tmp_path, "test"))
    assert good["identity"]["uid"]

    kill_etcd(lab, "m1", "rm -rf /var/lib/etcd/member")
    lab.exec("m1", ["systemctl", "start", "kubelet"], check=True)
    eventually("etcd serves again", lambda: _put(responder, "m1"))
    suspects = [responder.saved(), responder.saved()]
    after = metrics.read(metrics.file(tmp_path, "test"))
    assert all(one["suspect"] and one["warnings"] for one in suspects)
    assert [one["name"] for one in responder.listed()["snapshots"]] == [good["name"], suspects[1]["name"]]
    assert (after["suspect"], after["last_success_timestamp_seconds"]) == (1, before["last_success_timestamp_seconds"])
    refused = responder.runbook("snapshot", "follow", responder.backup, "--once", "--output=json", code=3)
    assert json.loads(refused.stdout)["reference"] == "follow-other-history"

    plan = responder.write_plan(
        snapshot={"from": f"file://{responder.store}?latest=verified", "identityFile": str(responder.identity)}
    )
    responder.runbook("run", plan, "--yes")
    found = {line["check"]: line["data"] for line in responder.lines() if line.get("check") and line.get("data")}
    assert (found["RestoreNeeded"]["state"], found["SnapshotChoice"]["id"]) == (EMPTY, "newer-suspect")

    assert responder.etcdctl("m1", "del", f"/registry{KUBEADM_CONFIG}").strip() == "1"
    restored = responder.saved()
    assert restored["cluster_id"] != good["cluster_id"]
    assert (restored["suspect"], responder.listed()["newest"]) == ("", restored["name"])
    assert metrics.read(metrics.file(tmp_path, "test"))["suspect"] == 0

"""`runbook snapshot follow` over SSH, and restores from its store, as a responder types them."""

import json
from collections.abc import Callable
from pathlib import Path

import pytest

from runbook.lab import Lab
from tests.support.driver.lab import LabDriver
from tests.support.driver.witness import BUMP
from tests.support.lab_follower import _put, await_shipped, metric, running_follower
from tests.support.lab_recovery import kill_etcd, notes
from tests.support.lab_stores import Shipper, store_settings
from tests.support.patience import eventually

pytestmark = [pytest.mark.lab, pytest.mark.long]


def test_the_followed_log_restores_the_cluster_after_all_disks_are_lost(
    fresh_lab: Callable[..., Lab], tmp_path: Path
) -> None:
    responder = LabDriver(lab := fresh_lab(nodes=3), tmp_path)
    responder.store.mkdir()
    responder.write_backup(follow={"every": "1s"}, metrics=str(tmp_path))
    before, once = responder.tree(), ("snapshot", "follow", responder.backup, "--once", "--output=json")
    base = json.loads(responder.runbook(*once).stdout)["base"]
    with running_follower(responder):
        responder.put("era", "first")
        await_shipped(responder, "m1")
        away = responder.store.rename(tmp_path / "away")
        responder.put("era", "second")
        eventually("the lag shows", lambda: metric(responder, "lag_revisions") and metric(responder, "lag_seconds") > 2)
        away.rename(responder.store)
        await_shipped(responder, "m1")
    assert responder.tree() == before
    responder.put("era", "third")
    with running_follower(responder) as process:
        assert process.stderr
        said = process.stderr.readline().split()
        followed, other, _ = sorted(("m1", "m2", "m3"), key=lambda host: host not in said)
        lab.crash(followed)
        eventually("a leader takes writes", lambda: _put(responder, other))
        await_shipped(responder, other)
        process.terminate()
        assert process.wait(60) == 130
    lab.boot(followed)
    lab.wait_healthy(120)
    for host in lab.nodes:
        kill_etcd(lab, host.name, "rm -rf /var/lib/etcd/member")
    assert json.loads(responder.runbook(*once, code=8).stdout)["reference"] == "follow-unavailable"
    for host in lab.nodes:
        lab.exec(host.name, ["systemctl", "start", "kubelet"], check=True)

    plan = responder.write_plan(
        snapshot={"from": f"file://{responder.store}?latest", "identityFile": str(responder.identity)}
    )
    responder.kill_at(("run", plan, "--yes"), lambda line: line.get("step") == "CheckEverything")
    responder.runbook("resume")
    responder.assert_restored(BUMP)
    assert responder.lines()[0]["recovered"]["base"] == base
    assert json.loads(responder.runbook(*once).stdout)["revision"] > BUMP
    listed = responder.listed()
    assert ([bool(one["fingerprints"]) for one in listed["snapshots"]], listed["foreign"]) == ([True, True], [])


@pytest.mark.parametrize("strategy", ["swap", "new-directory"])
def test_the_follower_survives_a_restore(fresh_lab: Callable[..., Lab], tmp_path: Path, strategy: str) -> None:
    responder = LabDriver(fresh_lab(nodes=1), tmp_path)
    responder.store.mkdir()
    responder.write_backup(follow={"every": "1s"}, metrics=str(tmp_path))
    snapshot = {"from": f"file://{responder.store}?latest", "identityFile": str(responder.identity)}
    with running_follower(responder) as process:
        responder.put("era", "kept")
        await_shipped(responder, "m1")
        responder.runbook("run", responder.write_plan(snapshot=snapshot, restore={"strategy": strategy}), "--yes")
        responder.put("era", "after the restore")
        await_shipped(responder, "m1")
        assert (process.poll(), metric(responder, "revision") > BUMP) == (None, True)
    assert [(one["suspect"], one["segments"] > 0) for one in responder.listed()["snapshots"]] == [("", True)] * 2


def test_a_store_without_a_log_uses_the_hosts_log(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    responder = LabDriver(fresh_lab(nodes=1), tmp_path)
    responder.store.mkdir()
    responder.write_backup()
    older = responder.saved()["name"]
    responder.put("era", "kept")
    source = f"file://{responder.store}?until={responder.revision('m1')}"
    responder.put("after", "the moment")
    responder.save()
    responder.runbook(
        "run", responder.write_plan(snapshot={"from": source, "identityFile": str(responder.identity)}), "--yes"
    )
    responder.assert_restored(BUMP)
    assert (responder.lines()[0]["recovered"]["base"], "log" in notes(responder)) == (older, True)


def test_a_followed_log_in_a_bucket_is_restored(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    responder = Shipper(fresh_lab(nodes=1), tmp_path)
    with store_settings("s3", responder) as store:
        once = ("snapshot", "follow", responder.write_backup(store=store), "--once")
        responder.runbook(*once)
        responder.put("era", "kept")
        responder.runbook(*once)
        responder.put("after", "the last segment")
        snapshot = {"from": f"{store.pop('url')}?latest", "store": store, "identityFile": str(responder.identity)}
        responder.runbook("run", responder.write_plan(snapshot=snapshot), "--yes")
    responder.assert_restored(BUMP)
    assert notes(responder)["followed"]["segments"] == 2

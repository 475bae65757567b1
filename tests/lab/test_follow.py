"""`runbook snapshot follow` over SSH, and restores from its store, as a responder types them."""

from __future__ import annotations

import json
from collections.abc import Callable
from pathlib import Path

import pytest

from runbook.lab import Lab
from tests.lab.conftest import eventually
from tests.lab.kit import BUMP
from tests.support.lab_backups import Keeper
from tests.support.lab_follower import _put, following, metric, shipped
from tests.support.lab_recovery import kill_etcd, notes
from tests.support.lab_stores import Shipper, place

pytestmark = [pytest.mark.lab, pytest.mark.long]


def test_all_disks_are_lost(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    desk = Keeper(lab := fresh_lab(nodes=3), tmp_path)
    desk.store.mkdir()
    desk.write_backup(follow={"every": "1s"}, metrics=str(tmp_path))
    before, once = desk.tree(), ("snapshot", "follow", desk.backup, "--once", "--output=json")
    base = json.loads(desk.runbook(*once).stdout)["base"]
    with following(desk):
        desk.put("era", "first")
        shipped(desk, "m1")
        away = desk.store.rename(tmp_path / "away")
        desk.put("era", "second")
        eventually("the lag shows", lambda: metric(desk, "lag_revisions") and metric(desk, "lag_seconds") > 2)
        away.rename(desk.store)
        shipped(desk, "m1")
    assert desk.tree() == before
    desk.put("era", "third")
    with following(desk) as process:
        assert process.stderr
        said = process.stderr.readline().split()
        followed, other, _ = sorted(("m1", "m2", "m3"), key=lambda host: host not in said)
        lab.crash(followed)
        eventually("a leader takes writes", lambda: _put(desk, other))
        shipped(desk, other)
        process.terminate()
        assert process.wait(60) == 130
    lab.boot(followed)
    lab.wait_healthy(120)
    for host in lab.nodes:
        kill_etcd(lab, host.name, "rm -rf /var/lib/etcd/member")
    assert json.loads(desk.runbook(*once, code=8).stdout)["reference"] == "follow-unavailable"
    for host in lab.nodes:
        lab.exec(host.name, ["systemctl", "start", "kubelet"], check=True)

    plan = desk.write_plan(snapshot={"from": f"file://{desk.store}?latest", "identityFile": str(desk.identity)})
    desk.kill_at(("run", plan, "--yes"), lambda line: line.get("step") == "CheckEverything")
    desk.runbook("resume")
    desk.assert_restored(BUMP)
    assert desk.lines()[0]["recovered"]["base"] == base
    assert json.loads(desk.runbook(*once).stdout)["revision"] > BUMP
    listed = desk.listed()
    assert ([bool(one["fingerprints"]) for one in listed["snapshots"]], listed["foreign"]) == ([True, True], [])


@pytest.mark.parametrize("strategy", ["swap", "new-directory"])
def test_the_follower_survives_a_restore(fresh_lab: Callable[..., Lab], tmp_path: Path, strategy: str) -> None:
    desk = Keeper(fresh_lab(nodes=1), tmp_path)
    desk.store.mkdir()
    desk.write_backup(follow={"every": "1s"}, metrics=str(tmp_path))
    snapshot = {"from": f"file://{desk.store}?latest", "identityFile": str(desk.identity)}
    with following(desk) as process:
        desk.put("era", "kept")
        shipped(desk, "m1")
        desk.runbook("run", desk.write_plan(snapshot=snapshot, restore={"strategy": strategy}), "--yes")
        desk.put("era", "after the restore")
        shipped(desk, "m1")
        assert (process.poll(), metric(desk, "revision") > BUMP) == (None, True)
    assert [(one["suspect"], one["segments"] > 0) for one in desk.listed()["snapshots"]] == [("", True)] * 2


def test_a_store_without_a_log_uses_the_hosts_log(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    desk = Keeper(fresh_lab(nodes=1), tmp_path)
    desk.store.mkdir()
    desk.write_backup()
    older = desk.saved()["name"]
    desk.put("era", "kept")
    source = f"file://{desk.store}?until={desk.revision('m1')}"
    desk.put("after", "the moment")
    desk.save()
    desk.runbook("run", desk.write_plan(snapshot={"from": source, "identityFile": str(desk.identity)}), "--yes")
    desk.assert_restored(BUMP)
    assert (desk.lines()[0]["recovered"]["base"], "log" in notes(desk)) == (older, True)


def test_a_log_in_a_bucket(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    desk = Shipper(fresh_lab(nodes=1), tmp_path)
    with place("s3", desk) as store:
        once = ("snapshot", "follow", desk.write_backup(store=store), "--once")
        desk.runbook(*once)
        desk.put("era", "kept")
        desk.runbook(*once)
        desk.put("after", "the last segment")
        snapshot = {"from": f"{store.pop('url')}?latest", "store": store, "identityFile": str(desk.identity)}
        desk.runbook("run", desk.write_plan(snapshot=snapshot), "--yes")
    desk.assert_restored(BUMP)
    assert notes(desk)["followed"]["segments"] == 2

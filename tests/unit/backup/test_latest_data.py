"""``drill`` and ``snapshot verify`` take a backup plan, which means the data that ``?latest`` restores."""

from datetime import UTC, datetime, timedelta

import pytest

from tests.support.drills import Drills
from tests.support.following import FollowedStore
from tests.support.members import cluster
from tests.support.patience import eventually

pytestmark = pytest.mark.slow
KEY = "/registry/configmaps/shop/a"


@pytest.fixture
def site(tmp_path, monkeypatch):
    monkeypatch.delenv("RUNBOOK_AGE_IDENTITY", raising=False)
    with cluster() as members:
        members[0].put(KEY)
        eventually("etcd knows its version", members[0].has_cluster_version)
        yield FollowedStore(tmp_path, members)


def test_a_backup_plan_means_what_latest_restores_and_a_bare_store_its_newest_snapshot(site, monkeypatch):
    drills = Drills(site.home, monkeypatch)
    follower = site.follow()
    shipped = site.members[0].put(KEY, "shipped")
    follower.run_round()
    plan = site.backup(drill={"identityFile": str(site.home / "age")}).file
    key = ("--identity-file", site.home / "age")
    assert drills.run(plan)["drill"]["snapshot"]["revision"] == shipped
    assert drills.json("snapshot", "verify", plan)["log"]["revision"] == shipped
    assert drills.json("snapshot", "list", plan)["last_drill"]["result"] != "FAILED"

    site.files(".log")[0].write_text("rot")
    assert drills.json("snapshot", "verify", plan, code=3)["reference"] == "followed-log-broken"
    assert drills.run(plan, code=3)["reference"] == "followed-log-broken"
    for store in (site.shelf.path, site.shelf.url, f"{site.shelf.url}/"):  # as in 0.7.0
        assert (site.shelf.path / drills.run(store, *key)["drill"]["snapshot"]["name"]).is_file()

    soon = datetime.now(UTC) + timedelta(seconds=1)
    newer = site.members[0].put(KEY, "after log shipping has stopped")
    taken = site.shelf.put(site.members[0].snapshot().read_bytes(), hours=0, now=soon, revision=newer)
    site.keys = {"identityFile": str(site.home / "age")}
    assert site.build()["revision"] == newer
    for words in ([plan], [f"{site.shelf.url}?latest"]):
        assert drills.run(*words)["drill"]["snapshot"]["revision"] == newer
    assert drills.json("snapshot", "verify", plan)["name"] == taken.name


def test_the_environment_overrides_the_plans_key_and_a_store_on_a_node_is_refused(site, monkeypatch):
    drills = Drills(site.home, monkeypatch)
    site.follow()
    plan = site.backup(drill={"identityFile": str(site.home / "on the backup machine")}).file
    monkeypatch.setenv("RUNBOOK_AGE_IDENTITY", str(site.home / "age"))
    assert drills.json("snapshot", "verify", plan)["verified"]
    assert drills.run(plan)["drill"]["cluster"] == "prod"
    on_a_node = site.backup(store={"url": "host://m1/srv/backups"}).file
    assert "store-url-invalid" in drills.type("drill", on_a_node, "--output=json", code=2)

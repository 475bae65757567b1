"""A release is killed in each repair that came with 0.4.0, and today's program ends its run, also from its copies."""

import pytest

from tests.integration.compat.incidents import BEFORE_THE_DELETION, FORMER, INCIDENTS, NEW_ADDRESS, lose_the_shop
from tests.integration.compat.release_driver import ReleaseDriver
from tests.integration.compat.releases import WITH_ACCEPTED_REVISION, WITH_FACTS
from tests.lab.repair_runs import LEFT, MANIFESTS, members
from tests.support.driver.witness import takes_writes
from tests.support.killed_release import FILES, assert_whole, certificate, kill_after
from tests.support.lab_shop import assert_back, compact, get

pytestmark = [
    pytest.mark.lab,
    pytest.mark.parametrize("release", WITH_FACTS, ids=str),
    pytest.mark.gate("compat", most=1),
]
HALF_WAY = {
    "undelete": "CreateBase-1",
    "reissue": "ReissueCertificates-1",
    "revert": "StopForRevert-1",
    "readdress": "WriteAddress-1",
    "fence": "Fence-1",
}


def assert_reissued(at):
    certificate(at, "m1")
    at.sh("m1", "cd /etc/kubernetes/pki; openssl verify -CAfile ca.crt apiserver-kubelet-client.crt")


def assert_moved(at):
    assert members(at)["m1"]["peerURLs"] == [f"https://{NEW_ADDRESS}:2380"]


def assert_rejoined(at):
    assert_whole(at)
    assert members(at, "m3") == members(at, "m1")


REPAIRED = {
    "undelete": assert_back,
    "reissue": assert_reissued,
    "revert": lambda at: at.sh("m1", f"diff -r {FORMER} {MANIFESTS}"),
    "readdress": assert_moved,
    "fence": assert_rejoined,
}


def finish(at):
    at.runbook("finish", "--yes")
    assert {at.sh(node.name, LEFT) for node in at.lab.nodes} == {""}


def finish_restore(at, release):
    """A restore leaves the record of its fork. Without the accepted revision, `finish` also keeps the old data."""
    (run,) = (at.home / "state/runs").iterdir()
    at.runbook("finish", "--yes")
    if release not in WITH_ACCEPTED_REVISION:
        at.runbook("finish", run.name, "--discard-kept", "--yes")
    left = at.sh("m1", f"find /var/lib -path '*{run.name}*'").split()
    assert set(left) <= {f"/var/lib/etcd-runbook/forks/{run.name}.json"}


@pytest.mark.parametrize("name", INCIDENTS)
def test_a_repair_is_rolled_back_and_a_second_one_is_resumed(release, name, fresh_lab, tmp_path):
    at = ReleaseDriver(fresh_lab(nodes=INCIDENTS[name].nodes), tmp_path)
    plan = INCIDENTS[name].happen(at)
    before = [at.sh(node.name, FILES) for node in at.lab.nodes]
    kill_after(at, release, plan, HALF_WAY[name])
    at.runbook("rollback", "--output", "json")
    finish(at)
    assert [at.sh(node.name, FILES) for node in at.lab.nodes] == before
    if name == "undelete":
        assert not get(at, "namespace/shop")
    if name != "readdress":  # that member is down again
        takes_writes(at, at.lab.nodes[-1].name)

    kill_after(at, release, plan, HALF_WAY[name])
    at.runbook("resume", "--output", "json")
    at.lab.wait_healthy(180)
    at.assert_old(at.least)
    REPAIRED[name](at)
    finish(at)


@pytest.mark.parametrize("kept", ["objects", "moment"])
def test_after_a_compaction_a_run_is_resumed_from_the_releases_copy(release, kept, fresh_lab, tmp_path):
    at = ReleaseDriver(fresh_lab(nodes=1), tmp_path)
    if kept == "objects":
        plan = INCIDENTS["undelete"].happen(at)
    else:
        lose_the_shop(at)
        plan = at.write_plan(snapshot=BEFORE_THE_DELETION)
    kill_after(at, release, plan, "LockHosts")
    compact(at)
    at.runbook("resume", "--output", "json")
    assert get(at, "secret/db")["data"] == {"password": "c2VjcmV0"}
    if kept == "objects":
        finish(at)
    else:
        finish_restore(at, release)
    assert [*tmp_path.glob("state/copies/*"), *tmp_path.glob("state/deleted/*")] == []

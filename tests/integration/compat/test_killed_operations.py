"""A release is killed in a repair, on units or on new machines, and today's program ends its run."""

import pytest

from tests.integration.compat.release_driver import ReleaseDriver
from tests.integration.compat.releases import WITH_REPAIRS
from tests.lab.repair_runs import LEFT, finish, members, plan, writing
from tests.support.killed_release import FILES, assert_whole, certificate, kill_after

pytestmark = [
    pytest.mark.lab,
    pytest.mark.parametrize("release", WITH_REPAIRS, ids=str),
    pytest.mark.gate("compat", most=1),
]
RENEWED = ("m1", "m2")


@pytest.mark.parametrize(
    ("step", "laptop"), [("StopClients-1", "kept"), ("SetDataAside-1", "kept"), ("StartLearner-1", "lost")]
)
def test_a_replacement_is_resumed(release, responder, step, laptop):
    at, before = responder, members(responder)
    with writing(at, "m1") as writes:
        kill_after(at, release, plan(at, {"replace": "m3"}), step)
        if laptop == "lost":
            at = at.lose_laptop()
            at.adopt()
        at.runbook("resume", "--output", "json")
    assert_whole(at)
    assert [name for name, member in members(at).items() if member["ID"] != before[name]["ID"]] == ["m3"]
    assert writes.acknowledged
    assert not writes.missing(at, "m3")
    finish(at)


def test_a_replacement_is_rolled_back(release, responder):
    before = members(responder), responder.tree()
    kill_after(responder, release, plan(responder, {"replace": "m3"}), "StopClients-1")
    responder.runbook("rollback")
    assert_whole(responder)
    finish(responder)
    assert (members(responder), responder.tree()) == before


@pytest.mark.parametrize("step", ["RenewCertificates-1", "RestartClients-1"])
@pytest.mark.parametrize("way", ["resume", "rollback"])
def test_a_killed_renewal_is_resumed_or_rolled_back(release, responder, way, step):
    at = responder
    before, tree = {host: certificate(at, host) for host in RENEWED}, at.tree()
    kill_after(at, release, plan(at, *({"renewCertificates": host} for host in RENEWED)), step)
    at.runbook(way, "--output", "json")
    assert_whole(at)
    changed = tuple(host for host in RENEWED if certificate(at, host) != before[host])
    assert changed == (RENEWED if way == "resume" else ())
    finish(at)
    assert at.tree() == tree


@pytest.mark.parametrize("way", ["resume", "rollback"])
def test_a_killed_restore_on_units_is_resumed_or_rolled_back(release, fresh_lab, tmp_path, way):
    at = ReleaseDriver(fresh_lab(units="all"), tmp_path)
    before = [at.sh(node.name, FILES) for node in at.lab.nodes]
    at.init(release, at.snapshot)
    kill_after(at, release, at.plan, "SwapData")
    at.runbook(way, "--output", "json")
    if way == "resume":
        at.restored()
    else:
        at.rolled_back()
    assert [at.sh(node.name, f"{FILES}; {LEFT}") for node in at.lab.nodes] == before


@pytest.fixture
def emptied(release, fresh_lab, tmp_path, monkeypatch):
    """The release has stored a bundle, and written the plan for two empty hosts: one is not the bundle's own."""
    at = ReleaseDriver(fresh_lab(nodes=2), tmp_path)
    monkeypatch.setenv("RUNBOOK_AGE_IDENTITY", str(at.age_key))
    at.init(release, at.lose_machines(release), "--fresh-hosts")
    return at


def test_the_bundle_and_the_plan_of_a_release_build_new_machines(emptied):
    emptied.runbook("run", emptied.plan, "--yes")
    emptied.restored()


@pytest.mark.parametrize("step", ["LockHosts", "WriteFiles", "StartEtcd"])
def test_a_restore_on_new_machines_is_resumed(release, emptied, step):
    kill_after(emptied, release, emptied.plan, step)
    emptied.runbook("resume", "--output", "json")
    emptied.restored()


def test_a_restore_on_new_machines_is_rolled_back(release, emptied):
    at = emptied
    before = [at.sh(node.name, FILES) for node in at.lab.nodes]
    kill_after(at, release, at.plan, "StartEtcd")
    at.runbook("rollback", "--output", "json")
    at.runbook("finish", "--yes")
    assert [at.sh(node.name, f"{FILES}; {LEFT}; crictl ps -q") for node in at.lab.nodes] == before

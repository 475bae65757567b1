"""Competing histories: each plan passes its checks, and the chosen cluster serves throughout."""

import pytest

from tests.lab.faults.triage.damage import do
from tests.lab.large_databases import enlarged
from tests.lab.repair_runs import furnished, plan, restore_alone, writing
from tests.support.driver.lab import LabDriver
from tests.support.driver.witness import takes_writes

pytestmark = pytest.mark.lab
OWN = "configmaps/default/only-on-"


def require_histories(responder: LabDriver, *hosts: str) -> dict[str, dict]:
    """Return the history of each of these hosts, whose plans must pass their checks."""
    found = responder.triage("-o", "plans")
    assert found["recommended"] == "investigate"
    assert len(found["histories"]) == len(hosts)
    by_host = {host: one for one in found["histories"] for host in hosts if host in one["hosts"]}
    for host, one in by_host.items():
        assert [name for name in one["only"]["names"] if name.startswith(OWN)] == [f"{OWN}{host}"]
        assert one["age_seconds"] is not None
        responder.paste(f"runbook preview --check {one['plan']}")
    return by_host


def assert_only(responder: LabDriver, chosen: str) -> None:
    responder.assert_whole()
    for node in responder.lab.nodes:
        keys = responder.etcdctl(node.name, "get", "--prefix", "--keys-only", f"/registry/{OWN}")
        assert keys.split() == [f"/registry/{OWN}{chosen}"]
    assert responder.triage()["recommended"] == "nothing"


@pytest.mark.parametrize(
    ("alone", "chosen", "units"),
    [
        pytest.param("m3", "m2", "etcd", id="the-majority-with-etcd-as-a-unit"),
        pytest.param("m1", "m1", "", id="the-lone-member-with-static-pods"),
    ],
)
def test_either_of_two_serving_clusters_can_be_chosen_without_losing_its_writes(
    alone, chosen, units, fresh_lab, tmp_path
):
    responder = furnished(LabDriver(enlarged(fresh_lab(units=units)), tmp_path))
    restore_alone(responder, alone)
    for host in (alone, "m2"):
        takes_writes(responder, host)
        responder.etcdctl(host, "put", f"/registry/{OWN}{host}", "{}")
    with writing(responder, chosen) as writes:
        found = require_histories(responder, alone, "m2")
        assert [one["id"] for one in found.values()] == ["replace-member"] * 2
        responder.follow(found[chosen])
    assert writes.acknowledged
    assert writes.failed == 0
    assert writes.missing(responder, "m3") == set()
    assert_only(responder, chosen)


@pytest.mark.parametrize("chosen", [pytest.param("m1", id="forced-cluster"), pytest.param("m2", id="stopped-members")])
def test_a_forced_cluster_beside_stopped_members(chosen, fresh_lab, tmp_path):
    responder = furnished(LabDriver(enlarged(fresh_lab()), tmp_path))
    do(responder, "stop m1")
    takes_writes(responder, "m2")
    responder.etcdctl("m2", "put", f"/registry/{OWN}m2", "{}")
    do(responder, "stop m2 m3", "force-new-cluster m1", "start m1")
    takes_writes(responder, "m1")
    responder.etcdctl("m1", "put", f"/registry/{OWN}m1", "{}")
    found = require_histories(responder, "m1", "m2")
    assert found["m2"]["id"] == "survivor"  # that of m1 depends on whether its last commit was on record
    responder.follow(found[chosen])
    assert_only(responder, chosen)


def fork_third_member(responder: LabDriver, key: str) -> None:
    """Put older copies back on m1 and m2, which then pass the revision of m3. Only the stopped m3 has this key."""
    do(responder, "stop m1 m2", "copy-member m1 m2", "start m1 m2")
    takes_writes(responder, "m3")
    responder.etcdctl("m3", "put", key, "{}")
    forked_revision = responder.revision("m3")
    do(responder, "settle m3", "stop m3 m1 m2", "copy-back m1 m2", "start m1 m2")
    takes_writes(responder, "m2")
    responder.etcdctl("m2", "put", f"/registry/{OWN}m2", "{}")
    while responder.revision("m2") < forked_revision + 20:
        takes_writes(responder, "m2")


@pytest.mark.parametrize("chosen", [pytest.param("m2", id="serving-majority"), pytest.param("m3", id="newer-disk")])
def test_a_member_with_a_newer_disk_is_not_replaced_until_a_person_chooses(chosen, fresh_lab, tmp_path):
    responder = furnished(LabDriver(enlarged(fresh_lab()), tmp_path))
    fork_third_member(responder, f"/registry/{OWN}m3")
    by_hand = {"replace": "m3"} if chosen == "m2" else {"remove": "m3"}
    responder.runbook("run", plan(responder, by_hand), "--yes", code=3)
    assert responder.blocker("NewerData", f"{OWN}m3")["host"] == "m3"
    responder.follow(require_histories(responder, "m2", "m3")[chosen])
    assert_only(responder, chosen)


def test_a_fork_without_objects_of_its_own_is_replaced_without_a_question(fresh_lab, tmp_path):
    responder = furnished(LabDriver(enlarged(fresh_lab()), tmp_path))
    fork_third_member(responder, "/registry/leases/default/only-on-m3")
    found = responder.triage("-o", "plans")
    assert found["recommended"] == "replace-member"
    assert found["members"][2]["fault"] == "forked"
    responder.follow(found["ways"]["replace-member"])
    assert_only(responder, "m2")

"""Competing histories: each plan passes its checks, and the chosen cluster serves throughout."""

from __future__ import annotations

import pytest

from tests.faults.triage.damage import do, takes_writes
from tests.faults.triage.kit import Responder
from tests.lab.kit import enlarged
from tests.lab.repairkit import furnished, restore_alone, writing

pytestmark = pytest.mark.lab
OWN = "configmaps/default/only-on-"


def histories(responder: Responder, *hosts: str) -> dict[str, dict]:
    """Return the history of each of these hosts, whose plans must pass their checks."""
    found = responder.triage("-o", "plans")
    assert (found["recommended"], len(found["histories"])) == ("investigate", len(hosts))
    by_host = {host: one for one in found["histories"] for host in hosts if host in one["hosts"]}
    for host, one in by_host.items():
        assert [name for name in one["only"]["names"] if name.startswith(OWN)] == [f"{OWN}{host}"]
        assert one["age_seconds"] is not None
        responder.paste(f"runbook preview --check {one['plan']}")
    return by_host


def assert_only(responder: Responder, chosen: str) -> None:
    responder.assert_whole()
    for node in responder.lab.nodes:
        keys = responder.etcdctl(node.name, "get", "--prefix", "--keys-only", f"/registry/{OWN}")
        assert keys.split() == [f"/registry/{OWN}{chosen}"]
    assert responder.triage()["recommended"] == "nothing"


@pytest.mark.parametrize(("alone", "chosen", "units"), [("m3", "m2", "etcd"), ("m1", "m1", "")])
def test_either_of_two_serving_clusters_can_be_chosen_without_losing_its_writes(
    alone, chosen, units, fresh_lab, tmp_path
):
    responder = furnished(Responder(enlarged(fresh_lab(units=units)), tmp_path))
    restore_alone(responder, alone)
    for host in (alone, "m2"):
        takes_writes(responder, host)
        responder.etcdctl(host, "put", f"/registry/{OWN}{host}", "{}")
    with writing(responder, chosen) as writes:
        found = histories(responder, alone, "m2")
        assert [one["id"] for one in found.values()] == ["replace-member"] * 2
        responder.follow(found[chosen])
    assert (bool(writes.acknowledged), writes.failed, writes.missing(responder, "m3")) == (True, 0, set())
    assert_only(responder, chosen)


@pytest.mark.parametrize("chosen", ["m1", "m2"])
def test_a_forced_cluster_beside_stopped_members(chosen, fresh_lab, tmp_path):
    responder = furnished(Responder(enlarged(fresh_lab()), tmp_path))
    do(responder, "stop m1")
    takes_writes(responder, "m2")
    responder.etcdctl("m2", "put", f"/registry/{OWN}m2", "{}")
    do(responder, "stop m2 m3", "force-new-cluster m1", "start m1")
    takes_writes(responder, "m1")
    responder.etcdctl("m1", "put", f"/registry/{OWN}m1", "{}")
    found = histories(responder, "m1", "m2")
    assert found["m2"]["id"] == "survivor"  # that of m1 depends on whether its last commit was on record
    responder.follow(found[chosen])
    assert_only(responder, chosen)

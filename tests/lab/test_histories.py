"""Competing histories: each plan passes its checks, and the chosen cluster serves throughout."""

from __future__ import annotations

import pytest

from tests.faults.triage.damage import do, takes_writes
from tests.faults.triage.kit import Responder
from tests.lab.kit import enlarged
from tests.lab.repairkit import furnished, restore_alone, writing

pytestmark = pytest.mark.lab
OWN = "configmaps/default/only-on-"


def histories(desk: Responder, *hosts: str) -> dict[str, dict]:
    """Return the history of each of these hosts, whose plans must pass their checks."""
    found = desk.triage("-o", "plans")
    assert (found["recommended"], len(found["histories"])) == ("investigate", len(hosts))
    by_host = {host: one for one in found["histories"] for host in hosts if host in one["hosts"]}
    for host, one in by_host.items():
        assert [name for name in one["only"]["names"] if name.startswith(OWN)] == [f"{OWN}{host}"]
        assert one["age_seconds"] is not None
        desk.paste(f"runbook preview --check {one['plan']}")
    return by_host


def assert_only(desk: Responder, chosen: str) -> None:
    desk.assert_whole()
    for node in desk.lab.nodes:
        keys = desk.etcdctl(node.name, "get", "--prefix", "--keys-only", f"/registry/{OWN}")
        assert keys.split() == [f"/registry/{OWN}{chosen}"]
    assert desk.triage()["recommended"] == "nothing"


@pytest.mark.parametrize(("alone", "chosen", "units"), [("m3", "m2", "etcd"), ("m1", "m1", "")])
def test_two_clusters_serve(alone, chosen, units, fresh_lab, tmp_path):
    desk = furnished(Responder(enlarged(fresh_lab(units=units)), tmp_path))
    restore_alone(desk, alone)
    for host in (alone, "m2"):
        takes_writes(desk, host)
        desk.etcdctl(host, "put", f"/registry/{OWN}{host}", "{}")
    with writing(desk, chosen) as writes:
        found = histories(desk, alone, "m2")
        assert [one["id"] for one in found.values()] == ["replace-member"] * 2
        desk.follow(found[chosen])
    assert (bool(writes.acknowledged), writes.failed, writes.missing(desk, "m3")) == (True, 0, set())
    assert_only(desk, chosen)


@pytest.mark.parametrize("chosen", ["m1", "m2"])
def test_a_forced_cluster_beside_stopped_members(chosen, fresh_lab, tmp_path):
    desk = furnished(Responder(enlarged(fresh_lab()), tmp_path))
    do(desk, "stop m1")
    takes_writes(desk, "m2")
    desk.etcdctl("m2", "put", f"/registry/{OWN}m2", "{}")
    do(desk, "stop m2 m3", "force-new-cluster m1", "start m1")
    takes_writes(desk, "m1")
    desk.etcdctl("m1", "put", f"/registry/{OWN}m1", "{}")
    found = histories(desk, "m1", "m2")
    assert found["m2"]["id"] == "survivor"  # that of m1 depends on whether its last commit was on record
    desk.follow(found[chosen])
    assert_only(desk, chosen)

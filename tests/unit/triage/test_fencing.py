"""An empty cluster stops first, and a fenced host stays stopped."""

from dataclasses import replace

import pytest

from runbook.control_plane.facts.cause import Cure
from runbook.control_plane.facts.records.snapshot import SnapshotCandidate
from runbook.triage.decision import with_fence_first
from tests.unit.triage.sketches import REPAIRS, STATES, changed, cluster, decide, work_of

SNAPSHOT = SnapshotCandidate("file:///s", revision=500)


@pytest.mark.parametrize(
    ("states", "snapshot", "fenced"),
    [
        ("empty wiped expired", SnapshotCandidate(), ["m1", "m2"]),
        ("wiped empty bad-flag", SnapshotCandidate(), ["m2", "m1"]),
        ("empty empty moved", SnapshotCandidate(), ["m1", "m2"]),
        ("empty reset expired", SnapshotCandidate(), ["m1"]),
        ("empty stopped stopped", SnapshotCandidate(), ["m1"]),
        ("empty bad-disk wiped", SNAPSHOT, ["m1", "m3"]),
        ("empty silent silent", SNAPSHOT, []),
        ("empty wiped wiped", SnapshotCandidate(), []),
        ("fenced-empty fenced-empty expired", SnapshotCandidate(), []),
        ("wiped wiped expired", SnapshotCandidate(), []),
    ],
)
def test_the_hosts_that_are_fenced_before_any_other_work(states, snapshot, fenced):
    cluster_facts = cluster(states, snapshot=snapshot)
    ways = decide(cluster_facts)
    assert sorted(way.id for way in ways) == sorted(Cure)
    assert [
        repair.target for repair in work_of(Cure.FENCE, cluster_facts).repairs if ways[0].id is Cure.FENCE
    ] == fenced


def test_a_replacement_that_can_run_needs_no_fence():
    cluster_facts = cluster("empty up up")
    assert [decide(changed(cluster_facts, full=full))[0].id for full in (False, True)] == [Cure.REPLACE, Cure.FENCE]


@pytest.mark.parametrize("state", ["fenced", "fenced-empty"])
@pytest.mark.parametrize("expired", [(), ("peer.crt",)])
def test_no_repair_starts_a_fenced_host_on_its_own_data(state, expired):
    for other in STATES:
        cluster_facts = cluster(f"{state} up {other}")
        cluster_facts = replace(
            cluster_facts, members=(replace(cluster_facts.members[0], expired=expired), *cluster_facts.members[1:])
        )
        for each_way in (
            repair
            for way in decide(cluster_facts)
            if way.open and way.id in REPAIRS
            for repair in work_of(way.id, cluster_facts).repairs
        ):
            starts = each_way.target == "m1" and each_way.concerns_whole_host and each_way.may_start_etcd
            assert not starts, other
            assert "m1" not in each_way.then_start, other


@pytest.mark.parametrize(
    ("states", "stacked", "fenced"),
    [("empty up up", True, []), ("empty up up", False, ["m1"]), ("empty empty up up up", True, ["m1", "m2"])],
)
def test_a_replacement_begins_with_a_fence_unless_it_stops_the_empty_cluster_at_once(states, stacked, fenced):
    repairs = work_of(Cure.REPLACE, cluster(states, stacked=stacked)).repairs
    assert [(at, repair.target) for at, repair in enumerate(repairs) if repair.fences_host] == list(enumerate(fenced))


@pytest.mark.parametrize(("states", "fences"), [("empty wiped wiped", False), ("empty wiped expired", True)])
def test_a_cluster_that_clients_have_filled_is_fenced_only_beside_a_members_data(states, fences):
    cluster_facts = cluster(states, snapshot=SNAPSHOT)
    cluster_facts = replace(
        cluster_facts, members=(replace(cluster_facts.members[0], has_workloads=True), *cluster_facts.members[1:])
    )
    assert (with_fence_first(decide(cluster_facts))[0].id is Cure.FENCE) == fences


def test_an_empty_member_that_never_served_costs_no_api_server():
    cluster_facts = changed(cluster("up up empty", stacked=False), 2, answers=False, revision=1, unit="etcd.service")
    assert [way.id for way in decide(cluster_facts) if way.open] == [Cure.REPLACE]
    assert list(map(str, work_of(Cure.REPLACE, cluster_facts).repairs)) == ["replace m3"]

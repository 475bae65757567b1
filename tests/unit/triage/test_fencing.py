"""An empty cluster stops first, and a fenced host stays stopped."""

from __future__ import annotations

from dataclasses import replace

import pytest

from runbook.survey.cause import Cure
from runbook.survey.facts.snapshot import SnapshotCandidate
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
    c = cluster(states, snapshot=snapshot)
    ways = decide(c)
    assert sorted(way.id for way in ways) == sorted(Cure)
    assert [one.target for one in work_of(Cure.FENCE, c).repairs if ways[0].id is Cure.FENCE] == fenced


def test_a_replacement_that_can_run_needs_no_fence():
    c = cluster("empty up up")
    assert [decide(changed(c, full=full))[0].id for full in (False, True)] == [Cure.REPLACE, Cure.FENCE]


@pytest.mark.parametrize("state", ["fenced", "fenced-empty"])
@pytest.mark.parametrize("expired", [(), ("peer.crt",)])
def test_no_repair_starts_a_fenced_host_on_its_own_data(state, expired):
    for other in STATES:
        c = cluster(f"{state} up {other}")
        c = replace(c, members=(replace(c.members[0], expired=expired), *c.members[1:]))
        for one in (one for way in decide(c) if way.open and way.id in REPAIRS for one in work_of(way.id, c).repairs):
            starts = one.target == "m1" and one.concerns_whole_host and one.may_start_etcd
            assert not starts, other
            assert "m1" not in one.then_start, other


@pytest.mark.parametrize(
    ("states", "stacked", "fenced"),
    [("empty up up", True, []), ("empty up up", False, ["m1"]), ("empty empty up up up", True, ["m1", "m2"])],
)
def test_a_replacement_begins_with_a_fence_unless_it_stops_the_empty_cluster_at_once(states, stacked, fenced):
    repairs = work_of(Cure.REPLACE, cluster(states, stacked=stacked)).repairs
    assert [(at, one.target) for at, one in enumerate(repairs) if one.fences_host] == list(enumerate(fenced))


@pytest.mark.parametrize(("states", "fences"), [("empty wiped wiped", False), ("empty wiped expired", True)])
def test_a_cluster_that_clients_have_filled_is_fenced_only_beside_a_members_data(states, fences):
    c = cluster(states, snapshot=SNAPSHOT)
    c = replace(c, members=(replace(c.members[0], has_workloads=True), *c.members[1:]))
    assert (with_fence_first(decide(c))[0].id is Cure.FENCE) == fences


def test_an_empty_member_that_never_served_costs_no_api_server():
    c = changed(cluster("up up empty", stacked=False), 2, answers=False, revision=1, unit="etcd.service")
    assert [way.id for way in decide(c) if way.open] == [Cure.REPLACE]
    assert list(map(str, work_of(Cure.REPLACE, c).repairs)) == ["replace m3"]

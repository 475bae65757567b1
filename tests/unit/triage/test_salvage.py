"""A salvage is offered where nothing better is left, and never recommended."""

from dataclasses import replace

import pytest

from runbook.control_plane.facts.records.etcd import MemberDataState
from runbook.control_plane.facts.records.snapshot import SnapshotCandidate
from tests.unit.triage.sketches import changed, cluster, decide


@pytest.mark.parametrize(
    ("states", "fault", "facts", "ways"),
    [
        ("wiped", "database-damaged", {}, "investigate snapshot salvage"),
        ("wiped", "database-damaged", {"snapshot": SnapshotCandidate("file:///s")}, "snapshot salvage"),
        ("wiped", "log-damaged", {"survivor": "member://freshest"}, "survivor salvage"),
        ("wiped", "old-log-damaged", {"survivor": "member://freshest"}, "survivor"),
        ("wiped up up", "database-damaged", {}, "replace-member"),
        ("wiped wiped waits", "database-damaged", {}, "survivor"),
    ],
)
def test_salvage_is_offered_only_if_no_better_option_is_left(states, fault, facts, ways):
    cluster_facts = cluster(states)
    cluster_facts = replace(
        cluster_facts,
        members=(
            replace(cluster_facts.members[0], data=MemberDataState.DAMAGED, fault=fault),
            *cluster_facts.members[1:],
        ),
        **facts,
    )
    ways_by_id = {way.id: way for way in decide(cluster_facts) if way.open}
    assert list(ways_by_id) == ways.split()
    assert "salvage" not in ways_by_id or ways_by_id["salvage"].source == "member://m1?salvage=true"


def first_is_damaged(states, **facts):
    return changed(cluster(states, **facts), data=MemberDataState.DAMAGED, fault="database-damaged")


def salvage(cluster_facts):
    return next(way for way in decide(cluster_facts) if way.id == "salvage")


@pytest.mark.parametrize(("states", "is_open"), [("wiped silent silent", False), ("wiped wiped silent", True)])
def test_no_salvage_while_a_majority_may_have_its_data(states, is_open):
    assert salvage(first_is_damaged(states)).open == is_open


@pytest.mark.parametrize(("complete", "is_open"), [(True, False), (False, True)])
def test_no_salvage_if_a_survivor_has_every_write(complete, is_open):
    cluster_facts = first_is_damaged("wiped wiped wiped", survivor="member://freshest", complete=complete)
    assert salvage(changed(cluster_facts, 1, data=MemberDataState.DAMAGED, fault="old-log-damaged")).open == is_open


def test_no_salvage_onto_a_host_where_etcd_cannot_start():
    way = salvage(first_is_damaged("bad-flag"))
    assert not way.open
    assert way.why.startswith("a restored member would fail too")


@pytest.mark.parametrize(
    ("c", "why"),
    [
        (first_is_damaged("wiped"), "all data that triage has found is damaged"),
        (changed(first_is_damaged("wiped wiped silent"), 2, unverified=True), "the data of m3 was not verified"),
    ],
)
def test_the_last_answer_says_whether_only_damaged_data_is_left(c, why):
    first, *_ = decide(c)
    assert first.id == "investigate"
    assert why in first.why

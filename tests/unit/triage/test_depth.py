"""When triage reads large disks, and whom it asks for a hash."""

import json
from dataclasses import replace

import pytest

from runbook.control_plane.facts.records.etcd import MemberDataState
from runbook.plan.plan import Plan
from runbook.plan.step import Result, RunInputs, Target
from runbook.triage import depth, etcd_hashes
from tests.unit.triage.sketches import DELETED, NEEDED, cluster, decide, situation


def unread(states, **facts):
    cluster_facts, large = (
        cluster(states, **facts),
        {"data": MemberDataState.UNKNOWN, "unread": True, "unverified": True, "hash": None},
    )
    return replace(
        cluster_facts,
        members=tuple(
            replace(member, **large) if member.data is MemberDataState.INTACT else member
            for member in cluster_facts.members
        ),
    )


def reads(cluster_facts) -> bool:
    return (
        depth.is_data_in_doubt(situation(cluster_facts))
        or depth.gives_data_up(situation(cluster_facts))
        or depth.starts_last_copy(situation(cluster_facts))
    )


@pytest.mark.parametrize(
    ("states", "facts"),
    [
        *((states, {}) for states in ("up", "up up up", "up up stopped", "up up wiped", "empty up up", "expired")),
        *((states, {}) for states in ("stopped stopped stopped", "up up bad-flag", "waits silent silent")),
        ("up up up", {"deletions": DELETED}),
        ("up up up", {"deletions": NEEDED}),
        ("up up up", {"alarms": ("NOSPACE",)}),
    ],
)
def test_the_same_ways_are_open_without_the_data(states, facts):
    cluster_facts = unread(states, **facts)
    assert not reads(cluster_facts)
    assert [way.id for way in decide(cluster_facts) if way.open] == [
        way.id for way in decide(cluster(states, **facts)) if way.open
    ]


@pytest.mark.parametrize(
    ("states", "facts"),
    [
        *((states, {}) for states in ("wiped wiped waits", "up up corrupt", "up up crashes", "fenced up up")),
        *((states, {}) for states in ("removed up up", "stopped", "stopped stopped", "waits stopped silent")),
        ("stopped", {"voters_at_start": 2}),
        ("stopped stopped stopped", {"deletions": NEEDED}),
        ("up up up", {"alarms": ("CORRUPT",)}),
        ("up up up", {"unconfigured": True}),
        ("up up up", {"dispute": "two histories"}),
    ],
)
def test_doubt_or_a_way_that_gives_data_up_needs_the_disks(states, facts):
    assert reads(unread(states, **facts))


@pytest.mark.parametrize("states", ["stopped", "up up stopped", "stopped stopped stopped"])
def test_a_restart_loses_nothing_only_on_verified_data(states):
    assert decide(cluster(states))[0].loses == "nothing"
    assert unread(states).members[-1].name in decide(unread(states))[0].loses


class Etcds:
    """Each member's kept and fresh hash is a digit, or "-" for none."""

    def __init__(self, kept, fresh, age=300):
        self.kept, self.fresh, self.age, self.scans = kept, fresh, age, []

    def ask(self, asked):
        if scanning := [name for name, (command,) in asked.items() if "hashkv" in command.argv]:
            self.scans.append("+".join(scanning))
        return {name: (self.answer(int(name[1]), bool(scanning)),) for name in asked}

    def answer(self, member, scans):
        if (own := (self.fresh if scans else self.kept)[member - 1]) == "-":
            return Result(1)
        fresh = [{"Endpoint": "e", "HashKV": {"header": {"cluster_id": 1, "member_id": member}, "hash": int(own)}}]
        kept = {"ts": "1970-01-01T01:00:00.000+0100", "hash": int(own), "revision": 9, "compact-revision": -1}
        return Result(0, json.dumps(fresh) if scans else f"{self.age}\n{json.dumps(kept)}")


@pytest.mark.parametrize(
    ("states", "kept", "fresh", "scans", "data", "doubt"),
    [
        ("up up up", "111", "222", "m1 m2 m3", "hashes hashes hashes", False),
        ("up up up", "111", "223", "m1 m2 m3", "hashes hashes corrupt", True),
        ("up up up", "111", "", "", "hashes hashes hashes", False),
        ("up up up", "11-", "222", "m1 m2 m3", "hashes hashes hashes", False),
        ("up up up", "11-", "", "", "hashes hashes unknown", False),
        ("up up up", "---", "", "", "unknown unknown unknown", False),
        ("up up up", "112", "222", "", "hashes hashes corrupt", True),
        ("up up up", "---", "123", "m1 m2 m3", "unknown unknown unknown", True),
        ("up up up", "---", "1-1", "m1 m2", "unknown unknown unknown", True),
        ("up up stopped", "---", "111", "", "unknown unknown unknown", False),
        ("up up stopped", "11-", "111", "", "unknown unknown unknown", False),
        ("up up wiped", "11-", "111", "m1 m2", "hashes hashes missing", False),
        ("up up wiped", "11-", "12-", "m1 m2", "unknown unknown missing", True),
        ("up up wiped", "11-", "", "", "unknown unknown missing", False),
        ("up up", "--", "11", "", "unknown unknown", False),
    ],
)
def test_fresh_hashes_spare_the_quorum_unless_the_repair_takes_them_too(states, kept, fresh, scans, data, doubt):
    cluster_facts, etcds = unread(states), Etcds(kept, fresh)
    plan = Plan("triage", tuple(member.node for member in cluster_facts.members))
    nodes, for_repair = (
        [Target(plan, RunInputs(), node) for node in plan.nodes],
        depth.is_hashed_by_its_repair(situation(cluster_facts)),
    )
    cluster_facts = etcd_hashes.compare_hashes(cluster_facts, etcds, nodes, fresh=bool(fresh), for_repair=for_repair)
    assert (etcds.scans, [member.verified_by or member.data for member in cluster_facts.members]) == (
        scans.split(),
        data.split(),
    )
    assert reads(cluster_facts) == doubt


@pytest.mark.parametrize(
    ("kept", "fresh", "data"),
    [
        ("111", "223", "hashes hashes corrupt"),
        ("111", "", "unknown unknown unknown"),
        ("112", "", "hashes hashes corrupt"),
    ],
)
def test_old_hashes_can_only_show_a_difference(kept, fresh, data):
    cluster_facts, etcds = unread("up up up"), Etcds(kept, fresh, age=86_400)
    plan = Plan("triage", tuple(member.node for member in cluster_facts.members))
    cluster_facts = etcd_hashes.compare_hashes(
        cluster_facts, etcds, [Target(plan, RunInputs(), node) for node in plan.nodes], fresh=bool(fresh)
    )
    assert [member.verified_by or member.data for member in cluster_facts.members] == data.split()


@pytest.mark.parametrize(("kept", "age", "scans"), [("111", 0, 0), ("11-", 0, 3), ("---", 0, 3), ("111", 86_400, 3)])
def test_recent_hashes_of_all_members_spare_a_healthy_cluster_the_fresh_ones(kept, age, scans):
    cluster_facts, etcds = unread("up up up"), Etcds(kept, "222", age=age)
    plan = Plan("triage", tuple(member.node for member in cluster_facts.members))
    nodes = [Target(plan, RunInputs(), node) for node in plan.nodes]
    cluster_facts = etcd_hashes.compare_hashes(
        cluster_facts, etcds, nodes, fresh=True, is_healthy=decide(cluster_facts)[0].id == "nothing"
    )
    assert (len(etcds.scans), [gap.id for gap in cluster_facts.not_checked]) == (
        scans,
        [] if scans else ["recent-writes"],
    )

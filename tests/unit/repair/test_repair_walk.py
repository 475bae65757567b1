"""What the checks say of a repair, from etcd's member list. The rules are those of etcd's strict reconfiguration."""

import pytest

from runbook.hosts.programs.etcd import Member
from runbook.repair.checks.walk import RepairSimulation
from tests.support.repair_plans import plan

OK, WARNS, BLOCKS = [], [False], [True]


@pytest.mark.parametrize(
    ("members", "entries", "nodes", "expected"),
    [
        ("up up up", "replace: m2", 3, OK),
        ("up down up", "replace: m2", 3, OK),
        ("up up up", "replace: m1; replace: m2; replace: m3", 3, OK),
        ("up up down", "replace: m2", 3, BLOCKS),
        ("up up down", "remove: m2", 3, BLOCKS),
        ("up up down", "restart: m3; replace: m2", 3, OK),
        ("up up down", "remove: m3", 3, WARNS),
        ("up up up", "remove: m3; remove: m2", 3, WARNS),
        ("up up down", "remove: '0003'", 2, WARNS),
        ("up up down", "remove: '3'", 3, BLOCKS),
        ("up up up", "remove: m7", 3, BLOCKS),
        ("up up up", "add: m3", 3, BLOCKS),
        ("up up up", "replace: m2", 2, BLOCKS),
        ("up up", "replace: m3", 3, OK),
        ("up", "add: m2; add: m3", 3, OK),
        ("up", "add: m2", 2, WARNS),
        ("up", "add: m2", 3, BLOCKS),
        ("up learner", "add: m3", 3, BLOCKS),
        ("up up learner", "replace: m3", 3, OK),
        ("up up unstarted", "replace: m3", 3, OK),
        ("up up up down down", "replace: m4; replace: m5", 5, BLOCKS),
        ("up up up down down", "remove: m5; replace: m4; add: m5", 5, OK),
        ("down up up", "replace: m3, thenStart: [m1]", 3, WARNS),
    ],
)
def test_a_repair_is_blocked_if_etcd_would_refuse_one_of_its_membership_changes(
    members: str, entries: str, nodes: int, expected: list[bool]
) -> None:
    states = dict(enumerate(members.split(), 1))
    listed = [
        Member(n, f"m{n}" * (state != "unstarted"), (f"https://10.0.1.{n + 9}:2380",), (), state == "learner")
        for n, state in states.items()
    ]
    walk = RepairSimulation(
        plan(entries, nodes), listed, {n for n, state in states.items() if state in ("up", "learner")}
    )
    assert [objection.blocks for objection in walk.find_objections()] == expected

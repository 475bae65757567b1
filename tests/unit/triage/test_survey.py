"""From the hosts' answers to facts: data that was set aside, the member list and hashes."""

import json
from array import array
from dataclasses import replace
from pathlib import Path

import pytest

from runbook.control_plane.facts.cause import Cure
from runbook.control_plane.facts.copies import hashes
from runbook.control_plane.facts.records import HostFacts
from runbook.control_plane.facts.records.etcd import MemberDataState, MemberListEntry
from runbook.control_plane.facts.records.member import MemberState
from runbook.control_plane.facts.records.setup import RegisteredNodes
from runbook.hosts.programs.divergence import RevisionPoint
from runbook.hosts.programs.etcd import HashKV, answering_endpoints
from runbook.hosts.programs.kubernetes import KubeNode
from runbook.plan.plan import Plan
from runbook.plan.step import Result
from runbook.snapshots.members.recovery.fingerprint import Fingerprint
from runbook.triage import membership
from runbook.triage.disk_reading import _with_alarms
from runbook.triage.plan_writing.draft import Draft
from tests.support.local_copies import listing
from tests.unit.triage.sketches import cluster, decide, facts_of

NODE = cluster("up").members[0].node


def test_renamed_and_copied_directories_are_found(tmp_path: Path) -> None:
    wanted = ["etcd/member.bak", "etcd/old/member", "etcd.orig/member", "old-etcd/member", "etcd/.run.old/member"]
    wanted.append(".moved.old/member")
    for place in (*wanted, "etcd/member", "etcd/.run.restored/member"):
        (tmp_path / "var/lib" / place / "snap").mkdir(parents=True)
        (tmp_path / "var/lib" / place / "snap/db").touch()
    assert {hit.path for hit in listing("set_aside", tmp_path).hits_of_kind("data")} == {
        f"/var/lib/{one}" for one in wanted
    }
    assert [hit.path for hit in listing("of_runs", tmp_path).hits] == ["/var/lib/etcd/.run.old", "/var/lib/.moved.old"]


def completed(states: str, *names: str, live: bool = False):
    """The member list has these names: ``-`` never started, and ``+`` marks a learner."""
    roster = tuple(
        MemberListEntry(n, name.strip("-+"), (f"https://cp{n}:2380",), "+" in name) for n, name in enumerate(names, 1)
    )
    cluster_facts = cluster(states, roster=() if live else roster, voters=sum(not member.learner for member in roster))
    plan = Plan("p", tuple(member.node for member in cluster_facts.members))
    return membership.match_member_list(
        cluster_facts, plan, Draft(), [], roster if live else (), facts_of(cluster_facts)
    )


def test_a_voter_that_never_started_has_no_data() -> None:
    cluster_facts = completed("waits", "m1", "-")
    assert [(member.node.host, member.started, member.data) for member in cluster_facts.members[1:]] == [
        ("cp2", False, MemberDataState.MISSING)
    ]
    assert decide(cluster_facts)[0].id is Cure.SURVIVOR


def test_one_disk_of_three_does_not_show_that_a_member_never_started() -> None:
    assert decide(completed("waits", "m1", "m2", "-"))[0].id is Cure.RESTART
    assert all(member.started for member in completed("waits", "m1", "m2", "-").members)


def test_members_without_a_host_and_learners_come_from_the_list() -> None:
    cluster_facts = completed("up up", "m1", "m2", "m3", "-+", live=True)
    assert [(member.id, member.is_silent, member.learner) for member in cluster_facts.members[2:]] == [
        (3, True, False),
        (4, True, True),
    ]
    assert (cluster_facts.voters, cluster_facts.is_viable) == (3, True)


def test_a_reset_host_that_is_no_member_any_more_is_left_alone() -> None:
    assert decide(completed("up up reset", "m1", "m2", live=True))[0].id is Cure.NOTHING


def fingerprints(*histories: str) -> dict[str, Fingerprint]:
    return {
        f"m{n}": Fingerprint(10, 0, 10 + len(history), 7, array("I", map(ord, history)), 0)
        for n, history in enumerate(histories, 1)
    }


@pytest.mark.parametrize(
    ("histories", "corrupt", "disputed"),
    [
        (("abc", "ab", "abcd"), [], False),
        (("abc", "ab", "aXcd"), ["m3"], False),
        (("a", "abc", "abX"), [], True),
        (("aX", "aY", "aZ"), [], True),
        (("ab", "aX"), [], True),
    ],
)
def test_a_member_is_called_corrupt_only_if_a_majority_disagrees_at_the_same_revision(
    histories: tuple, corrupt: list[str], disputed: bool
) -> None:
    cluster_facts = hashes.vote_on_fingerprints(cluster("stopped up up"), fingerprints(*histories))
    assert ([member.name for member in cluster_facts.broken_members], cluster_facts.hashes_disagree) == (
        corrupt,
        disputed,
    )


def test_a_member_that_cannot_be_compared_is_not_intact() -> None:
    prints = fingerprints("", "ab", "ab")
    cluster_facts = hashes.vote_on_fingerprints(
        cluster("stopped up up"), prints | {"m1": replace(prints["m1"], revision=5)}
    )
    assert ([member.data for member in cluster_facts.members], decide(cluster_facts)[0].id) == (
        ["unknown", "intact", "intact"],
        Cure.RESTART,
    )


@pytest.mark.parametrize(("revision", "way"), [(10, Cure.REPLACE), (90, Cure.INVESTIGATE)])
def test_a_member_without_a_login_is_outvoted_only_if_it_is_behind(revision: int, way: Cure) -> None:
    points = {"m1": RevisionPoint(100, 50), "m2": RevisionPoint(100, 50), "m3": RevisionPoint(100, revision)}
    first = decide(hashes.vote_on_statuses(cluster("up up no-ssh"), points))[0]
    assert (first.id, bool(first.losses)) == (way, way is Cure.REPLACE)


def test_hashes_after_different_compactions_are_not_compared() -> None:
    said = [
        HashKV("", 1, n, 900, number, compacted, None) for n, number, compacted in ((1, 5, 80), (2, 5, 80), (3, 6, 70))
    ]
    assert not hashes.vote_on_hashkv(cluster("up up no-ssh"), said, 900).broken_members
    said[2] = replace(said[2], compact_revision=80)
    assert [member.name for member in hashes.vote_on_hashkv(cluster("up up no-ssh"), said, 900).broken_members] == [
        "m3"
    ]


def test_the_hashes_overrule_an_alarm_that_blames_a_member_of_the_majority() -> None:
    assert [
        member.name for member in _with_alarms(cluster("hash-1 hash-1 diverged"), {(1, "CORRUPT")}).broken_members
    ] == ["m3"]


def test_a_host_without_manifests_is_not_dismissed_because_the_nodes_came_late() -> None:
    status = {"header": {"cluster_id": 1, "member_id": 1}, "leader": 1}
    serving = HostFacts(
        NODE, member=MemberState(*answering_endpoints(Result(0, json.dumps([{"Endpoint": "cp1", "Status": status}]))))
    )
    listed = replace(serving, registered=RegisteredNodes((KubeNode("m1", True, "", True, ()),)))
    assert membership.lacks_nodes([serving, HostFacts(NODE)])
    assert not membership.lacks_nodes([listed, HostFacts(NODE)])
    assert not membership.lacks_nodes([HostFacts(NODE), HostFacts(NODE)])


@pytest.mark.parametrize(
    ("states", "broken", "way"),
    [
        ("hash-1 hash-1 wiped", ["m3"], Cure.REPLACE),
        ("hash-1 hash-1 hash-1", [], Cure.ALARM),
        ("hash-1 up up", ["m1", "m2", "m3"], Cure.SNAPSHOT),
    ],
)
def test_an_alarm_without_an_id_does_not_blame_a_majority_with_equal_hashes(states, broken, way) -> None:
    cluster_facts = _with_alarms(cluster(states), {(0, "CORRUPT")})
    assert ([member.name for member in cluster_facts.broken_members], decide(cluster_facts)[0].id) == (broken, way)

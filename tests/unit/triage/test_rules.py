"""Rules that hold for every mix of the members' data and their hosts' faults."""

import itertools
from dataclasses import replace
from pathlib import Path

import pytest

from runbook.control_plane.facts.cause import NEEDS_TO_RUN_ETCD, Cure
from runbook.control_plane.facts.records import HostFacts
from runbook.control_plane.facts.records.client import Route, Routes
from runbook.control_plane.facts.records.kubelet import Daemon, Kubelet
from runbook.control_plane.facts.records.nodes import LeaseState, Nodes, NodeState
from runbook.control_plane.facts.records.snapshot import SnapshotCandidate
from runbook.plan.file.load import load
from runbook.plan.plan import Worker
from runbook.triage import decision
from runbook.triage.decision import RESTORES, WAYS
from runbook.triage.plan_writing.draft import Draft
from runbook.triage.repair_plans import PlanWriter
from runbook.triage.situation import Situation
from runbook.triage.way import Rank
from tests.unit.triage.sketches import NEEDED, REPAIRS, STATES, changed, cluster, decide, facts_of, report, situation

SNAPSHOT = SnapshotCandidate("file:///s", revision=400)
FAULTS = {
    "10.0.0.9": {"lost_addresses": ("10.0.0.9",)},
    "etcd/ca.crt": {"lost_files": ("etcd/ca.crt",)},
    "input/output error": {"last_words": "fatal: input/output error"},
    "is full": {"full": True},
    "etcd.yaml.bak": {"copies": ("/etc/kubernetes/manifests/etcd.yaml.bak",)},
}
"""By what the report must quote."""


def assert_rules_hold(cluster_facts):
    this_situation = situation(cluster_facts)
    first, *others = ways = decision.decide(this_situation)
    assert first.open
    assert first.rank <= Rank.OTHERWISE
    assert sorted(way.id for way in ways) == sorted(WAYS)
    for way in (way for way in others if way.open):
        assert way.why_not
        assert way.loses
        assert way.outage
    assert first.id not in RESTORES or not cluster_facts.is_viable
    if first.id is Cure.NOTHING:
        assert not any(problem.is_fault for problem in this_situation.analysis.problems)
        for member in cluster_facts.members:
            assert member.serves
            assert not member.is_broken
            assert member.is_silent or member.api_ready
    assert decide(replace(cluster_facts, members=cluster_facts.members[::-1]))[0].id is first.id
    for way in (way for way in ways if way.open and way.id in REPAIRS):
        work = WAYS[way.id].plan_work(this_situation)
        assert work.repairs or work.by_hand
        started = {repair.target for repair in work.repairs if repair.may_start_etcd}
        started |= {name for repair in work.repairs for name in repair.then_start}
        assert not [
            problem
            for problem in this_situation.analysis.roots
            if problem.host in started and problem.prevents & NEEDS_TO_RUN_ETCD
        ]


@pytest.mark.slow
@pytest.mark.parametrize("state", STATES)
def test_the_rules_hold_for_each_member_state_beside_the_usual_other_states(state):
    for others in ("", "up up", "up wiped", "stopped stopped", "waits silent", "wiped empty"):
        assert_rules_hold(cluster(f"{state} {others}", snapshot=SNAPSHOT))


@pytest.mark.sampled
@pytest.mark.slow
@pytest.mark.parametrize("third", ["up", "stopped", "wiped"])
def test_the_rules_hold_for_every_pair_of_member_states(third):
    for states in itertools.combinations_with_replacement(STATES, 2):
        assert_rules_hold(cluster(" ".join((*states, third))))


@pytest.mark.slow
@pytest.mark.parametrize("states", ["killed", "killed up up", "wiped up up", "killed wiped wiped"])
def test_both_faults_of_a_host_are_shown_and_nothing_starts_there(states):
    for one, other in itertools.combinations(FAULTS, 2):
        cluster_facts = changed(cluster(states), stopped=("etcd",), **FAULTS[one], **FAULTS[other])
        assert_rules_hold(cluster_facts)
        triage_report = report(cluster_facts)
        assert triage_report.ways[0].id is Cure.INVESTIGATE
        verdict = triage_report.text().rpartition("Verdict:")[2]
        assert one in verdict
        assert other in verdict


def test_no_new_member_on_a_disk_with_errors():
    assert Cure.REPLACE not in [way.id for way in decide(cluster("up up bad-disk")) if way.open]


def test_three_full_disks_are_named_once_in_the_verdict():
    cluster_facts = cluster("up up up")
    triage_report = report(
        replace(cluster_facts, members=tuple(replace(member, full=True) for member in cluster_facts.members))
    )
    assert [one["id"] for one in triage_report.document()["problems"]] == ["disk-full"] * 3
    assert triage_report.text().rpartition("Verdict:")[2].count("is full") == 1


@pytest.mark.parametrize(
    "at", [pytest.param(3, id="the first wiped member"), pytest.param(4, id="the second wiped member")]
)
def test_each_member_that_is_to_be_replaced_must_have_its_address(at):
    assert decide(changed(cluster("up up up wiped wiped"), at, **FAULTS["10.0.0.9"]))[0].id is Cure.INVESTIGATE


@pytest.mark.parametrize(
    "deletions", [pytest.param((), id="no deletion"), pytest.param(NEEDED, id="kube-system is deleted")]
)
@pytest.mark.parametrize("states", ["up up up", "up up wiped", "up up fenced", "up up stopped", "up wiped wiped"])
def test_dead_workers_and_a_dead_load_balancer_block_no_way(states, deletions, tmp_path):
    facts = facts_of(cluster_facts := cluster(states, deletions=deletions))
    route = Route("admin", "/etc/kubernetes/admin.conf", "https://10.0.1.2:6443", error="connection refused")
    nodes = Nodes((NodeState("w1", "w1", ready="Unknown", lease=LeaseState.STALE),), watched=12)
    worker = HostFacts(Worker("w1"), kubelet=Kubelet(Daemon("kubelet", state="activating", failure="exit code 1")))
    hosts = (
        *(replace(host, routes=Routes((route,)), nodes=nodes) for host in facts.hosts),
        worker,
    )
    s, usual = Situation.from_facts(replace(facts, hosts=hosts)), decide(cluster_facts)[0].id
    assert {"endpoint-unreachable", "kubelet-fails"} <= {fault.id for fault in s.faults}
    assert decision.decide(s)[0].id is (Cure.INVESTIGATE if usual is Cure.NOTHING else usual)
    assert WAYS[usual].plan_work(s) == WAYS[usual].plan_work(situation(cluster_facts))
    for one, awaits_node in ((s, False), (situation(cluster_facts), True)) if usual is Cure.REPLACE else ():
        way = PlanWriter(one, Draft(), tmp_path, str).with_plan(decision.decide(one)[0])
        assert load(Path(way.plan), repairs=True).verify.nodes_ready == awaits_node

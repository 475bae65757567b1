"""The repair plans that triage writes."""

import itertools
from datetime import UTC, datetime
from pathlib import Path

import pytest

from runbook.control_plane.facts.cause import Cure
from runbook.control_plane.facts.records.etcd import ClusterFacts, MemberDataState
from runbook.control_plane.facts.records.snapshot import SnapshotCandidate
from runbook.hosts.programs import etcd
from runbook.plan import command_lines, repair_order
from runbook.plan.file import load as planfile
from runbook.plan.plan_digest import plan_digest
from runbook.plan.repairs import Restart, repairs_for_journal, repairs_in_header
from runbook.repair.checks.walk import RepairSimulation
from runbook.repair.sequence import build_procedure
from runbook.repair.steps.base import RepairStep
from runbook.triage import repair_plans
from runbook.triage.plan_writing.draft import Draft
from runbook.triage.report import TriageReport
from runbook.triage.ways.investigate import list_investigation_steps, list_restarts_afterwards
from runbook.triage.ways.restoring import plan_preparation
from tests.unit.triage.sketches import (
    DELETED,
    NEEDED,
    REPAIRS,
    STATES,
    changed,
    cluster,
    decide,
    problem_ids,
    situation,
    work_of,
)


def describe_entries(cluster_facts: ClusterFacts, kind: Cure) -> str:
    return ", ".join(
        " ".join((repair.verb, repair.target, *repair.then_start)) for repair in work_of(kind, cluster_facts).repairs
    )


@pytest.mark.parametrize(
    ("states", "kind", "expected"),
    [
        pytest.param("stopped stopped up", Cure.RESTART, "restart m1, restart m2", id="two stopped members"),
        pytest.param("forced up up", Cure.RESTART, "restart m1", id="a member that forces a new cluster"),
        pytest.param("stopped silent up", Cure.RESTART, "restart m1", id="a restart restores the quorum"),
        pytest.param("stopped silent silent", Cure.RESTART, "", id="too many are silent for a restart"),
        pytest.param("wiped wiped wiped stopped silent", Cure.RESTART, "", id="too many are wiped for a restart"),
        pytest.param(
            "expired expired stopped",
            Cure.RENEW,
            "renewCertificates m1, renewCertificates m2",
            id="expired peer certificates",
        ),
        pytest.param("kubelet-expired up up", Cure.RENEW, "renewCertificates m1", id="an expired kubelet certificate"),
        pytest.param("up up wiped", Cure.REPLACE, "replace m3", id="a wiped member"),
        pytest.param("up up silent", Cure.REPLACE, "remove 3", id="a silent member"),
        pytest.param("reset up up", Cure.REPLACE, "remove 1", id="a host that was reset"),
        pytest.param(
            "up wiped up wiped up",
            Cure.REPLACE,
            "remove m2, remove m4, add m2, add m4",
            id="two wiped members are removed before either is added",
        ),
        pytest.param(
            "up up up wiped silent",
            Cure.REPLACE,
            "remove 5, replace m4",
            id="a silent member is removed before a replacement",
        ),
        pytest.param("up up up unstarted stopped", Cure.REPLACE, "remove 4", id="a member that never started"),
        pytest.param(
            "refused hash-1 diverged", Cure.REPLACE, "replace m3 m1", id="a refused member starts after the replacement"
        ),
    ],
)
def test_each_cluster_state_gets_the_expected_repair_entries(states: str, kind: Cure, expected: str) -> None:
    assert describe_entries(cluster(states), kind) == expected


@pytest.mark.slow
def test_every_plan_is_valid_and_talks_to_a_sound_member() -> None:
    written = set()
    for states in itertools.combinations_with_replacement(STATES, 2):
        cluster_facts = cluster(" ".join((*states, "up")))
        for way in (way for way in decide(cluster_facts) if way.open and way.id in REPAIRS):
            repairs = work_of(way.id, cluster_facts).repairs
            sound = tuple(member.name for member in cluster_facts.healthy_voters)
            if repairs and (case := (tuple(repairs), sound)) not in written:
                written.add(case)
                text = repair_plans.render_plan(repairs, cluster_facts, Draft(), way.why, datetime.now(UTC))
                plan, _ = planfile.read(text.encode(), Path("plan.yaml"), repairs=True)
                assert list(plan.repair) == repairs, states
                assert set(repair_order.witnesses(plan)) <= set(sound), states
    assert len(written) > 20


@pytest.mark.slow
@pytest.mark.parametrize("broken", ["wiped", "diverged", "unstarted"])
def test_etcd_allows_each_written_replacement_whatever_another_member_does(broken) -> None:
    refused, written = [], 0
    for other in STATES:
        cluster_facts = cluster(f"up up up {broken} {other}")
        is_open = any(way.open and way.id is Cure.REPLACE for way in decide(cluster_facts))
        if is_open and (repairs := work_of(Cure.REPLACE, cluster_facts).repairs):
            text = repair_plans.render_plan(repairs, cluster_facts, Draft(), "", datetime.now(UTC))
            plan, _ = planfile.read(text.encode(), Path("plan.yaml"), repairs=True)
            members = [
                etcd.Member(member.id, member.name, member.node.peer_urls, member.node.client_urls, member.learner)
                for member in cluster_facts.members
            ]
            walk = RepairSimulation(plan, members, {member.id for member in cluster_facts.members if member.serves})
            refused += [(other, objection.saw) for objection in walk.find_objections() if objection.blocks]
            written += 1
    assert refused == []
    assert written > 20


def test_kubeadms_configuration_comes_back_before_a_member_is_replaced() -> None:
    ways = [way.id for way in decide(cluster("up up wiped", deletions=NEEDED)) if way.open]
    assert ways[0] == Cure.UNDELETE
    assert Cure.REPLACE not in ways


def test_a_cluster_whose_log_lacks_writes_is_restored_instead_of_grown() -> None:
    ways = [way for way in decide(cluster("up up wiped", log_lacks_writes=True)) if way.open]
    assert [(way.id, way.source) for way in ways] == [(Cure.SURVIVOR, "member://freshest?force=true")]


@pytest.mark.parametrize(
    ("states", "first"),
    [
        pytest.param("up up up", Cure.NOTHING, id="a healthy cluster"),
        pytest.param("up up unstarted", Cure.REPLACE, id="a member is only removed"),
    ],
)
def test_a_log_that_lacks_writes_only_warns_while_no_host_joins(states, first) -> None:
    cluster_facts = cluster(states, log_lacks_writes=True)
    assert decide(cluster_facts)[0].id is first
    assert set(problem_ids(cluster_facts)) - set(problem_ids(cluster(states))) == {"log-lacks-writes"}


def test_the_step_for_programs_approves_the_plan_and_no_file_is_overwritten(tmp_path: Path) -> None:
    cluster_facts = cluster("up up wiped")
    first, second = (
        repair_plans.PlanWriter(situation(cluster_facts), Draft(), tmp_path, lambda _: "abc").with_plan(
            decide(cluster_facts)[0]
        )
        for _ in range(2)
    )
    assert first.plan != second.plan
    assert first.steps[0].command == f"runbook run {first.plan}"
    (way,) = TriageReport(situation(cluster_facts), (first,), ()).document()["ways"]
    assert way["steps"][0]["command"] == f"runbook run {first.plan} --approve abc"


def test_a_plan_that_cannot_be_written_does_not_hide_the_findings(tmp_path: Path) -> None:
    cluster_facts = cluster("up up wiped")
    way = repair_plans.PlanWriter(situation(cluster_facts), Draft(), tmp_path / "missing", str).with_plan(
        decide(cluster_facts)[0]
    )
    assert way.plan == ""
    assert [step.command for step in way.steps] == [""]


def test_clearing_the_alarm_keeps_a_deletion_within_reach() -> None:
    cluster_facts = cluster("up", alarms=("NOSPACE",), deletions=DELETED, compacted=100)
    assert [repair.compact_to for repair in work_of(Cure.ALARM, cluster_facts).repairs] == [499]


@pytest.mark.parametrize(
    ("states", "expected"),
    [
        pytest.param("wiped wiped waits", "", id="the survivor runs"),
        pytest.param("wiped wiped stopped", "m3", id="the survivor is stopped"),
        pytest.param("forced reset stopped silent", "m1 m3", id="a forced member and a stopped one"),
    ],
)
def test_the_engine_prepares_the_hosts_of_a_restore(states: str, expected: str) -> None:
    cluster_facts = cluster(states)
    repairs = plan_preparation(situation(cluster_facts), starts_kubelets=False).repairs
    assert [(repair.verb, repair.target) for repair in repairs] == [
        ("prepareRestore", name) for name in expected.split()
    ]
    if repairs:
        text = repair_plans.render_plan(repairs, cluster_facts, Draft(), "", datetime.now(UTC))
        assert list(planfile.read(text.encode(), Path("plan.yaml"), repairs=True)[0].repair) == repairs


def test_an_investigation_prints_only_commands_that_read() -> None:
    cluster_facts = cluster("up crashes kubelet-loops")
    assert [
        step.command for step in list_investigation_steps(situation(cluster_facts)) if "systemctl" in step.command
    ] == []
    assert list_restarts_afterwards(situation(cluster_facts)) == [Restart("m2")]


@pytest.mark.parametrize(
    "fault",
    [
        pytest.param({"full": True}, id="a full disk"),
        pytest.param({"no_manifest": ("etcd",), "stray": "/root/etcd.yaml"}, id="a misplaced manifest"),
        pytest.param(
            {"forces_new_cluster": True, "dangers": ("--force-new-cluster is set",)}, id="it forces a new cluster"
        ),
    ],
)
def test_no_member_is_stopped_for_one_that_cannot_start(fault) -> None:
    work = work_of(Cure.REPLACE, changed(cluster("refused hash-1 diverged"), **fault))
    assert work.repairs == []
    assert ["on m1" in task for task in work.by_hand] == [True]


def test_a_renewal_starts_nothing_of_an_empty_cluster() -> None:
    cluster_facts = changed(cluster("empty wiped expired"), expired=("peer.crt",), stopped=("kubelet", "etcd"))
    repairs = work_of(Cure.RENEW, cluster_facts).repairs
    text = repair_plans.render_plan(repairs, cluster_facts, Draft(), "they have expired", datetime.now(UTC))
    plan, _ = planfile.read(text.encode(), Path("plan.yaml"), repairs=True)
    for entries_ in (plan.repair, repairs_in_header({"repair": repairs_for_journal(plan.repair)})):
        steps = [step for step in build_procedure(entries_, ["m1", "m2", "m3"]).steps if isinstance(step, RepairStep)]
        assert [type(step).__name__ for step in steps if step.repair.target == "m1"] == [
            "MendBeforeKey",
            "RenewCertificates",
            "RestartOtherPods",
        ]
        assert "RestartClients" in [type(step).__name__ for step in steps if step.repair.target == "m3"]


@pytest.mark.parametrize(
    "stopped", [pytest.param((), id="the kubelet runs"), pytest.param(("kubelet",), id="the kubelet is stopped")]
)
def test_a_wrong_flag_on_a_wiped_host_is_corrected_before_a_restore(stopped) -> None:
    """The manifest is older than the exit, so stopping the kubelet does not hide the fault."""
    cluster_facts = changed(cluster("bad-flag wiped stopped"), data=MemberDataState.MISSING, stopped=("etcd", *stopped))
    assert decide(cluster_facts)[0].id is Cure.INVESTIGATE


def test_the_triage_after_a_repair_keeps_the_snapshot():
    cluster_facts, url = cluster("up up wiped"), "s3://b/p?latest"
    texts = (
        repair_plans.render_plan(
            [Restart("m1")], cluster_facts, Draft(source=SnapshotCandidate(one)), "", datetime.now(UTC)
        )
        for one in (url, "")
    )
    plan, without = (planfile.read(text.encode(), Path("plan.yaml"), repairs=True)[0] for text in texts)
    assert command_lines.triage_command(plan) == f"{command_lines.triage_command(without)} --snapshot '{url}'"
    assert plan_digest(plan) == plan_digest(without)
    assert plan.pinned() == without.pinned()


def test_a_repair_of_an_api_host_has_a_member_even_if_all_are_broken() -> None:
    assert [
        member.name for member in repair_plans._select_plan_members([Restart("a1")], cluster("wiped silent wiped"))
    ] == [
        "m1",
        "m3",
    ]

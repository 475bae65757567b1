"""The repair plans that triage writes."""

from __future__ import annotations

import itertools
from datetime import UTC, datetime
from pathlib import Path

import pytest

from runbook.checks.repair.walk import RepairSimulation
from runbook.cluster import etcd
from runbook.discovery.draft import Draft
from runbook.model import command_lines, repair_order
from runbook.model.plan_digest import plan_digest
from runbook.model.repairs import Restart, repairs_for_journal, repairs_in_header
from runbook.planfile import load as planfile
from runbook.procedures.etcd.repair.base import RepairStep
from runbook.procedures.etcd.repair.sequence import build_procedure
from runbook.survey.cause import Cure
from runbook.survey.facts.etcd import ClusterFacts, MemberDataState
from runbook.survey.facts.snapshot import SnapshotCandidate
from runbook.triage import repair_plans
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
    situation,
    warnings,
    work_of,
)


def entries(c: ClusterFacts, kind: Cure) -> str:
    return ", ".join(" ".join((r.verb, r.target, *r.then_start)) for r in work_of(kind, c).repairs)


@pytest.mark.parametrize(
    ("states", "kind", "expected"),
    [
        ("stopped stopped up", Cure.RESTART, "restart m1, restart m2"),
        ("forced up up", Cure.RESTART, "restart m1"),
        ("stopped silent up", Cure.RESTART, "restart m1"),
        ("stopped silent silent", Cure.RESTART, ""),
        ("wiped wiped wiped stopped silent", Cure.RESTART, ""),
        ("expired expired stopped", Cure.RENEW, "renewCertificates m1, renewCertificates m2"),
        ("kubelet-expired up up", Cure.RENEW, "renewCertificates m1"),
        ("up up wiped", Cure.REPLACE, "replace m3"),
        ("up up silent", Cure.REPLACE, "remove 3"),
        ("reset up up", Cure.REPLACE, "remove 1"),
        ("up wiped up wiped up", Cure.REPLACE, "remove m2, remove m4, add m2, add m4"),
        ("up up up wiped silent", Cure.REPLACE, "remove 5, replace m4"),
        ("up up up unstarted stopped", Cure.REPLACE, "remove 4"),
        ("refused hash-1 diverged", Cure.REPLACE, "replace m3 m1"),
    ],
)
def test_the_entries(states: str, kind: Cure, expected: str) -> None:
    assert entries(cluster(states), kind) == expected


@pytest.mark.slow
def test_every_plan_is_valid_and_talks_to_a_sound_member() -> None:
    written = set()
    for states in itertools.combinations_with_replacement(STATES, 2):
        c = cluster(" ".join((*states, "up")))
        for way in (way for way in decide(c) if way.open and way.id in REPAIRS):
            repairs, sound = work_of(way.id, c).repairs, tuple(m.name for m in c.healthy_voters)
            if repairs and (case := (tuple(repairs), sound)) not in written:
                written.add(case)
                text = repair_plans.render_plan(repairs, c, Draft(), way.why, datetime.now(UTC))
                plan, _ = planfile.read(text.encode(), Path("plan.yaml"), repairs=True)
                assert list(plan.repair) == repairs, states
                assert set(repair_order.witnesses(plan)) <= set(sound), states
    assert len(written) > 20


@pytest.mark.parametrize("broken", ["wiped", "diverged", "unstarted"])
def test_etcd_allows_each_written_replacement_whatever_another_member_does(broken) -> None:
    refused, written = [], 0
    for other in STATES:
        c = cluster(f"up up up {broken} {other}")
        is_open = any(way.open and way.id is Cure.REPLACE for way in decide(c))
        if is_open and (repairs := work_of(Cure.REPLACE, c).repairs):
            text = repair_plans.render_plan(repairs, c, Draft(), "", datetime.now(UTC))
            plan, _ = planfile.read(text.encode(), Path("plan.yaml"), repairs=True)
            members = [etcd.Member(m.id, m.name, m.node.peer_urls, m.node.client_urls, m.learner) for m in c.members]
            walk = RepairSimulation(plan, members, {m.id for m in c.members if m.serves})
            refused += [(other, one.saw) for one in walk.find_objections() if one.blocks]
            written += 1
    assert (refused, written > 20) == ([], True)


def test_kubeadms_configuration_comes_back_before_a_member_is_replaced() -> None:
    ways = [way.id for way in decide(cluster("up up wiped", deletions=NEEDED)) if way.open]
    assert (ways[0], Cure.REPLACE in ways) == (Cure.UNDELETE, False)


def test_a_cluster_whose_log_lacks_writes_is_restored_instead_of_grown() -> None:
    ways = [way for way in decide(cluster("up up wiped", log_lacks_writes=True)) if way.open]
    assert [(way.id, way.source) for way in ways] == [(Cure.SURVIVOR, "member://freshest?force=true")]


@pytest.mark.parametrize(("states", "first"), [("up up up", Cure.NOTHING), ("up up unstarted", Cure.REPLACE)])
def test_such_a_log_only_warns_while_no_host_joins(states, first) -> None:
    c = cluster(states, log_lacks_writes=True)
    assert decide(c)[0].id is first
    assert len(warnings(c)) == len(warnings(cluster(states))) + 1


def test_the_step_for_programs_approves_the_plan_and_no_file_is_overwritten(tmp_path: Path) -> None:
    c = cluster("up up wiped")
    first, second = (
        repair_plans.PlanWriter(situation(c), Draft(), tmp_path, lambda _: "abc").with_plan(decide(c)[0])
        for _ in range(2)
    )
    assert first.plan != second.plan
    assert first.steps[0].command == f"runbook run {first.plan}"
    (way,) = TriageReport(situation(c), (first,), ()).document()["ways"]
    assert way["steps"][0]["command"] == f"runbook run {first.plan} --approve abc"


def test_a_plan_that_cannot_be_written_does_not_hide_the_findings(tmp_path: Path) -> None:
    c = cluster("up up wiped")
    way = repair_plans.PlanWriter(situation(c), Draft(), tmp_path / "missing", str).with_plan(decide(c)[0])
    assert (way.plan, [step.command for step in way.steps]) == ("", [""])


def test_clearing_the_alarm_keeps_a_deletion_within_reach() -> None:
    c = cluster("up", alarms=("NOSPACE",), deletions=DELETED, compacted=100)
    assert [repair.compact_to for repair in work_of(Cure.ALARM, c).repairs] == [499]


@pytest.mark.parametrize(
    ("states", "expected"),
    [("wiped wiped waits", ""), ("wiped wiped stopped", "m3"), ("forced reset stopped silent", "m1 m3")],
)
def test_the_engine_prepares_the_hosts_of_a_restore(states: str, expected: str) -> None:
    c = cluster(states)
    repairs = plan_preparation(situation(c), starts_kubelets=False).repairs
    assert [(one.verb, one.target) for one in repairs] == [("prepareRestore", name) for name in expected.split()]
    if repairs:
        text = repair_plans.render_plan(repairs, c, Draft(), "", datetime.now(UTC))
        assert list(planfile.read(text.encode(), Path("plan.yaml"), repairs=True)[0].repair) == repairs


def test_an_investigation_prints_only_commands_that_read() -> None:
    c = cluster("up crashes kubelet-loops")
    assert [step.command for step in list_investigation_steps(situation(c)) if "systemctl" in step.command] == []
    assert list_restarts_afterwards(situation(c)) == [Restart("m2")]


@pytest.mark.parametrize(
    "fault",
    [
        {"full": True},
        {"no_manifest": ("etcd",), "stray": "/root/etcd.yaml"},
        {"forces_new_cluster": True, "dangers": ("--force-new-cluster is set",)},
    ],
)
def test_no_member_is_stopped_for_one_that_cannot_start(fault) -> None:
    work = work_of(Cure.REPLACE, changed(cluster("refused hash-1 diverged"), **fault))
    assert (work.repairs, ["on m1" in one for one in work.by_hand]) == ([], [True])


def test_a_renewal_starts_nothing_of_an_empty_cluster() -> None:
    c = changed(cluster("empty wiped expired"), expired=("peer.crt",), stopped=("kubelet", "etcd"))
    repairs = work_of(Cure.RENEW, c).repairs
    text = repair_plans.render_plan(repairs, c, Draft(), "they have expired", datetime.now(UTC))
    plan, _ = planfile.read(text.encode(), Path("plan.yaml"), repairs=True)
    for entries_ in (plan.repair, repairs_in_header({"repair": repairs_for_journal(plan.repair)})):
        steps = [step for step in build_procedure(entries_, ["m1", "m2", "m3"]).steps if isinstance(step, RepairStep)]
        assert [type(step).__name__ for step in steps if step.repair.target == "m1"] == [
            "MendBeforeKey",
            "RenewCertificates",
            "RestartOtherPods",
        ]
        assert "RestartClients" in [type(step).__name__ for step in steps if step.repair.target == "m3"]


@pytest.mark.parametrize("stopped", [(), ("kubelet",)])
def test_a_wrong_flag_on_a_wiped_host_is_corrected_before_a_restore(stopped) -> None:
    """The manifest is older than the exit, so stopping the kubelet does not hide the fault."""
    c = changed(cluster("bad-flag wiped stopped"), data=MemberDataState.MISSING, stopped=("etcd", *stopped))
    assert decide(c)[0].id is Cure.INVESTIGATE


def test_the_triage_after_a_repair_keeps_the_snapshot():
    c, url = cluster("up up wiped"), "s3://b/p?latest"
    texts = (
        repair_plans.render_plan([Restart("m1")], c, Draft(source=SnapshotCandidate(one)), "", datetime.now(UTC))
        for one in (url, "")
    )
    plan, without = (planfile.read(text.encode(), Path("plan.yaml"), repairs=True)[0] for text in texts)
    assert command_lines.triage_command(plan) == f"{command_lines.triage_command(without)} --snapshot '{url}'"
    assert (plan_digest(plan), plan.pinned()) == (plan_digest(without), without.pinned())


def test_a_repair_of_an_api_host_has_a_member_even_if_all_are_broken() -> None:
    assert [m.name for m in repair_plans._select_plan_members([Restart("a1")], cluster("wiped silent wiped"))] == [
        "m1",
        "m3",
    ]

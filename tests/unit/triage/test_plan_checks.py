"""Triage runs the checks of its plans, and saved facts give the same answer."""

from dataclasses import replace
from pathlib import Path

import pytest

from runbook.control_plane.facts import saved
from runbook.control_plane.facts.records import Facts, HostFacts
from runbook.control_plane.facts.records.etcd import MemberDataState
from runbook.control_plane.supervisors.static_pods import manifest_files
from runbook.hosts.programs.ports import REACH_SCRIPT
from runbook.plan.finding import Finding, Severity
from runbook.repair.checks.quorum import TRIAGE, Quorum
from runbook.restore.checks.preflight.services_start import ServicesStart
from runbook.triage import plan_checks, run
from tests.support.discovered_hosts import with_edited_manifest
from tests.support.fake.clock import FakeClock
from tests.support.healthy_cluster import DB, PLAN, HealthyHosts, change_answer, fixed_answer, manifests_output
from tests.support.live_triage import BACKUP, PLANS, live  # noqa: F401
from tests.support.triage_reports import check_report
from tests.unit.triage import sketches

pytestmark = pytest.mark.slow
REAL = plan_checks.PlanChecks.find_blockers
NO_ROOM = Finding("DiskSpace", "m1", Severity.BLOCKS, "1 MiB is free", "free some space")


def blockers(monkeypatch, source, size=1, planned=PLAN.nodes, heard=PLAN.nodes, changes=()):
    """Return what the real checks of a restore find on healthy hosts, and the hosts that they have asked."""
    hosts = HealthyHosts(PLAN, changes)
    monkeypatch.setattr(plan_checks, "connect", lambda *_: hosts)
    monkeypatch.setattr(plan_checks, "RealClock", FakeClock)
    nodes = [{"name": node.name, "host": node.host, "peerURLs": list(node.peer_urls)} for node in planned]
    spec = {"snapshot": {"from": source}, "nodes": nodes, "workers": ["w1.internal"]}
    text = f"apiVersion: runbook/v1\nkind: EtcdRestore\nmetadata: {{name: prod}}\nspec: {spec}\n"
    found = plan_checks.PlanChecks(Facts(tuple(map(HostFacts, heard)))).find_blockers(text, Path("plan.yaml"), size)
    return found, {host for asked in hosts.asked for host in asked}


@pytest.mark.parametrize("source", ["member://freshest", "host://m1/etcd.db", "file:///store/?latest", f"file://{DB}"])
def test_no_source_is_fetched_and_no_other_host_is_asked(source, monkeypatch):
    assert blockers(monkeypatch, source, heard=PLAN.nodes[:2]) == ([], {"m1", "m2"})


def test_room_is_judged_by_the_expected_size(monkeypatch):
    finding, _ = blockers(monkeypatch, "member://freshest", 1 << 50)
    assert {(one.id, one.host) for one in finding} == {("disk-space", node.name) for node in PLAN.nodes}


def test_a_control_plane_outside_the_plan_is_to_be_named(monkeypatch):
    finding, _ = blockers(monkeypatch, "member://freshest", planned=PLAN.nodes[:2])
    assert ["--host" in one.do for one in finding if one.id == "control-plane-nodes"] == [True]


def test_a_running_member_outside_the_plan_is_found_without_the_snapshot(monkeypatch):
    listens = change_answer(
        REACH_SCRIPT, lambda _, answer: replace(answer, out=f"{answer.out}0 10.0.1.12 2380\n"), on=""
    )
    finding, _ = blockers(monkeypatch, "member://freshest", planned=PLAN.nodes[:2], changes=[listens])
    assert "peers" in {one.id for one in finding}


def test_a_lost_encryption_configuration_is_found_without_the_snapshot(monkeypatch):
    flag = "- --encryption-provider-config=/etc/kubernetes/pki/keys.yaml\n    - --secure-port"
    files = with_edited_manifest("m2", "kube-apiserver.yaml", ("- --secure-port", flag))
    finding, _ = blockers(
        monkeypatch,
        "host://m1/etcd.db",
        changes=[change_answer(manifest_files.READ_SCRIPT, fixed_answer(manifests_output(files)))],
    )
    assert [(one.id, one.host) for one in finding] == [("encryption", "m2")]


@pytest.fixture
def triage(live, monkeypatch):  # noqa: F811
    """Return a triage in which the first plan gets the given finding."""

    def with_finding(states, finding, damage=None, **more):
        left = [[finding]]
        monkeypatch.setattr(plan_checks.PlanChecks, "find_blockers", REAL)
        monkeypatch.setattr(plan_checks, "connect", lambda *_: HealthyHosts(PLAN))
        monkeypatch.setattr(plan_checks, "inspect", lambda *_, known: left.pop() if left else [])
        facts = sketches.facts_of(sketches.changed(sketches.cluster(states, **more), **damage or {}))
        hosts = (replace(host, place=replace(host.place, host=f"10.0.1.{n}")) for n, host in enumerate(facts.hosts, 10))
        triage_result = live(replace(facts, hosts=tuple(hosts)))
        again = run.replay(saved.read(Path(triage_result.facts_file)), Path(triage_result.facts_file))
        assert [(way.id, way.open, way.blocked_by) for way in again.ways] == [
            (way.id, way.open, way.blocked_by) for way in triage_result.ways
        ]
        check_report(triage_result)
        return triage_result

    return with_finding


@pytest.mark.parametrize(("states", "way"), [("stopped stopped stopped", "restart"), ("waits wiped wiped", "survivor")])
def test_what_blocks_is_work_by_hand(triage, states, way):
    triage_result = triage(states, NO_ROOM, snapshot=BACKUP)
    assert (triage_result.ways[0].id, triage_result.ways[0].plan, (PLANS / f"{way}.yaml").exists()) == (way, "", False)
    assert NO_ROOM.do in triage_result.ways[0].steps[0].note
    assert NO_ROOM.saw in triage_result.text()


@pytest.mark.parametrize(("states", "way"), [("stopped stopped stopped", "restart"), ("waits wiped wiped", "survivor")])
def test_a_plan_that_only_a_prediction_blocks_is_written_and_ignores_nothing(triage, states, way):
    triage_result = triage(states, replace(NO_ROOM, if_ignored="the disk fills up"), snapshot=BACKUP)
    best = triage_result.ways[0]
    assert best.id == way
    assert "ignoreChecks" not in Path(best.plan).read_text()
    assert NO_ROOM.do in best.steps[0].note
    assert "--ignore-check disk-space" in triage_result.text()
    assert not any("--ignore-check" in step.command for step in best.steps)
    assert [blocker["ignorable"] for blocker in triage_result.document()["ways"][0]["blocked_by"]] == [True]


def test_a_check_that_leads_to_triage_closes_the_way_and_promotes_no_restore(triage):
    triage_result = triage("wiped up up", Quorum().blocks("m2", "it is in another cluster", TRIAGE), snapshot=BACKUP)
    assert [way.id for way in triage_result.ways if way.open] == ["investigate", "snapshot"]
    assert "it is in another cluster" in triage_result.text()
    assert TRIAGE not in triage_result.text(explain=True)


def test_an_empty_cluster_is_fenced_while_its_replacement_must_wait(triage):
    assert [way.id for way in triage("empty up up", NO_ROOM).ways[:2]] == ["fence", "replace-member"]


def test_a_healthy_cluster_runs_no_checks(triage):
    assert triage("up up up", NO_ROOM, snapshot=BACKUP, deletions=sketches.DELETED).situation.facts.blockers == ()


def test_older_facts_leave_the_checks_unknown():
    facts = replace(sketches.facts_of(sketches.cluster("stopped up up")), blockers=None)
    made = run.replay(facts, Path(saved.FILE_NAME)).document()
    assert (made["recommended"], [gap["id"] for gap in made["not_checked"]]) == ("restart", ["plan-checks"])


BAD_FLAG = ServicesStart().blocks("m1", "etcd refuses -x", "remove -x")
SPLIT = {"dispute": "two clusters", "histories": (("m1",), ("m2", "m3"))}


@pytest.mark.parametrize(
    ("way_id", "damage", "more"),
    [
        ("survivor", {}, {}),
        ("snapshot", {"data": MemberDataState.MISSING}, {"snapshot": BACKUP, "survivor": ""}),
        ("salvage", {"data": MemberDataState.DAMAGED}, {"survivor": ""}),
    ],
)
def test_a_needed_restore_has_its_plan_although_a_host_looks_unfit(triage, way_id, damage, more):
    triage_result = triage("bad-flag wiped wiped", BAD_FLAG, damage, **more)
    (way,) = (way for way in triage_result.ways if way.plan)
    assert (triage_result.ways[0].id, way.id, way.open) == ("investigate", way_id, True)
    assert [blocker.id for blocker in way.blocked_by] == ["services-start"]
    assert "ignoreChecks" not in Path(way.plan).read_text()
    assert way.plan in triage_result.text(explain=True)
    assert "Or:" in triage_result.text()


def test_a_history_has_its_plan_although_a_host_looks_unfit(triage):
    triage_result = triage("bad-flag waits waits", BAD_FLAG, **SPLIT)
    way = triage_result.histories[0].way
    assert (triage_result.ways[0].id, Path(way.plan).name, len(way.blocked_by)) == ("investigate", "history-m1.yaml", 1)


@pytest.mark.parametrize(
    ("states", "finding"),
    [
        pytest.param("bad-flag bad-flag bad-flag", BAD_FLAG, id="no-restore-is-needed"),
        pytest.param("bad-flag wiped wiped", replace(BAD_FLAG, if_ignored=None), id="a-guard-refuses"),
        pytest.param("bad-flag wiped wiped", replace(BAD_FLAG, severity=Severity.WARNS), id="no-check-would-stop-it"),
    ],
)
def test_an_unfit_host_gets_no_restore_plan_if_none_is_needed_or_a_guard_refuses(triage, states, finding):
    triage_result = triage(states, finding)
    assert [way.id for way in triage_result.ways if way.open] == ["investigate"]
    assert not (PLANS / "survivor.yaml").exists()


def test_a_restore_onto_a_full_disk_stays_recommended_and_has_its_plan(triage):
    best = triage("killed wiped wiped", replace(NO_ROOM, if_ignored="the disk fills up"), {"full": True}).ways[0]
    assert (Path(best.plan).name, [blocker.id for blocker in best.blocked_by]) == ("survivor.yaml", ["disk-space"])

"""The plans that triage writes."""

from dataclasses import replace
from pathlib import Path

import pytest

from runbook.control_plane.facts.cause import Cure
from runbook.control_plane.facts.records.kubelet import RUNTIME
from runbook.control_plane.facts.records.snapshot import SnapshotCandidate
from runbook.plan.file.load import load, read
from runbook.triage.choices import list_choices
from runbook.triage.plan_writing import init
from runbook.triage.plan_writing.draft import Draft
from runbook.triage.repair_plans import PlanWriter
from runbook.triage.restores import with_plan
from tests.support.driver.discovery import ALL, DiscoveryDriver
from tests.unit.triage.sketches import DELETED, changed, cluster, decide, situation


def test_a_plan_shows_that_triage_chose_its_source(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    responder, calls, plan_from = DiscoveryDriver(tmp_path, monkeypatch), [], init.make_plan_from
    monkeypatch.setattr(init, "make_plan_from", lambda *given: calls.append(given) or plan_from(*given))
    assert not read(responder.init(*ALL).stdout.encode(), Path("plan.yaml"))[0].was_compared_with_disks
    (asked, seen, _), lost = calls[0], cluster("wiped wiped wiped", snapshot=SnapshotCandidate("file:///srv/etcd.db"))
    way = with_plan(decide(lost)[0], PlanWriter(situation(lost), Draft(), tmp_path, str), asked, seen)
    assert load(Path(way.plan)).was_compared_with_disks


@pytest.mark.slow
@pytest.mark.parametrize(
    ("states", "starts", "prepared"),
    [("wiped wiped waits", False, False), ("wiped wiped stopped", True, False), ("up up stopped", True, True)],
)
def test_a_restore_starts_stopped_kubelets_but_a_living_cluster_tries_them_first(
    states: str, starts: bool, prepared: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    responder, calls, plan_from = DiscoveryDriver(tmp_path, monkeypatch), [], init.make_plan_from
    monkeypatch.setattr(init, "make_plan_from", lambda *given: calls.append(given) or plan_from(*given))
    responder.init(*ALL)
    cluster_facts = cluster(states, snapshot=SnapshotCandidate("file:///srv/etcd.db"))
    way = next(way for way in decide(cluster_facts) if way.id is Cure.SNAPSHOT)
    way = with_plan(way, PlanWriter(situation(cluster_facts), Draft(), tmp_path, str), *calls[0][:2])
    assert load(tmp_path / "snapshot.yaml").as_restore.start_kubelet == starts
    assert Path(way.plan).name == ("before-snapshot.yaml" if prepared else "snapshot.yaml")


@pytest.mark.slow
@pytest.mark.parametrize("cure", [Cure.SURVIVOR, Cure.SNAPSHOT, Cure.POINT])
@pytest.mark.parametrize("fault", [{"forces_new_cluster": True}, {"stopped": (RUNTIME,)}, {"stray": "/etcd.yaml"}])
def test_a_restore_that_would_be_refused_is_written_by_a_later_step(cure, fault, tmp_path, monkeypatch):
    responder, calls, plan_from = DiscoveryDriver(tmp_path, monkeypatch), [], init.make_plan_from
    monkeypatch.setattr(init, "make_plan_from", lambda *given: calls.append(given) or plan_from(*given))
    responder.init(*ALL)
    cluster_facts = cluster("waits stopped wiped", snapshot=SnapshotCandidate("file:///srv/etcd.db"), deletions=DELETED)
    cluster_facts = changed(cluster_facts, **fault)
    (out := tmp_path / "plans").mkdir()
    way = next(way for way in decide(cluster_facts) if way.id is cure)
    way = with_plan(way, PlanWriter(situation(cluster_facts), Draft(), out, str), *calls[0][:2])
    assert [str(file) for file in out.iterdir()] == [f"{out}/before-{cure}.yaml"]
    assert way.plan == f"{out}/before-{cure}.yaml"
    typed = [step for step in way.steps if step.command]
    assert [step.verb for step in typed] == ["run", "init", "preview", "run"]
    assert {"--start-kubelet", f"{out}/{cure}.yaml"} <= set(typed[-3].command.split())
    assert way.before_extract.startswith("runbook init") == (cure is Cure.POINT)


def test_init_lets_a_restore_start_the_kubelets(tmp_path, monkeypatch):
    text = DiscoveryDriver(tmp_path, monkeypatch).init(*ALL, "--start-kubelet").stdout
    assert read(text.encode(), Path("plan.yaml"))[0].start_kubelet


def test_the_objects_can_be_extracted_before_the_hosts_are_prepared(tmp_path, monkeypatch):
    responder, calls, plan_from = DiscoveryDriver(tmp_path, monkeypatch), [], init.make_plan_from
    monkeypatch.setattr(init, "make_plan_from", lambda *given: calls.append(given) or plan_from(*given))
    responder.init(*ALL)
    cluster_facts = cluster("up up stopped", deletions=DELETED)
    way = next(way for way in decide(cluster_facts) if way.id is Cure.POINT)
    way = with_plan(way, PlanWriter(situation(cluster_facts), Draft(), tmp_path, str), *calls[0][:2])
    assert f"--plan {tmp_path}/point-in-time.yaml -n payments" in way.extract


@pytest.mark.slow
@pytest.mark.parametrize("fault", [{}, {"forces_new_cluster": True}, {"stopped": (RUNTIME,)}, {"stray": "/etcd.yaml"}])
def test_no_plan_of_a_dispute_starts_the_stopped_side(fault, tmp_path, monkeypatch):
    responder, calls, plan_from = DiscoveryDriver(tmp_path, monkeypatch), [], init.make_plan_from
    monkeypatch.setattr(init, "make_plan_from", lambda *given: calls.append(given) or plan_from(*given))
    responder.init(*ALL)
    cluster_facts = cluster("up stopped stopped", dispute="two histories", histories=(("m1",), ("m2", "m3")))
    cluster_facts = replace(
        cluster_facts, members=(*cluster_facts.members[:2], replace(cluster_facts.members[2], **fault))
    )
    for choice in list_choices(situation(cluster_facts)):
        way = with_plan(choice.way, PlanWriter(situation(cluster_facts), Draft(), tmp_path, str), *calls[0][:2])
        assert not list(tmp_path.glob("before-*"))
        if fault:
            assert (way.plan, any(step.command for step in way.steps), "m3" in str(way.steps)) == ("", False, True)
        else:
            assert load(Path(way.plan)).as_restore.start_kubelet


@pytest.mark.parametrize(
    ("taken", "compacted", "source"),
    [
        (600, 0, ""),
        (400, 500, "file:///s.db?until=before-delete:namespace/payments"),
        (100, 500, "file:///s.db"),
        (600, 500, None),
    ],
)
def test_an_undelete_has_the_newest_source_and_an_api_server_that_works(taken, compacted, source, tmp_path):
    snapshot = SnapshotCandidate("file:///s.db", revision=taken)
    cluster_facts = cluster("slow-api up up", deletions=DELETED, snapshot=snapshot, compacted=compacted, logged=300)
    way = next(way for way in decide(cluster_facts) if way.id is Cure.UNDELETE)
    assert way.open == (source is not None)
    if way.open:
        file = Path(PlanWriter(situation(cluster_facts), Draft(), tmp_path, str).with_plan(way).plan)
        (entry,) = read(file.read_bytes(), file, repairs=True)[0].repair
        assert (entry.target, entry.source, entry.via) == ("namespace/payments", source, "m2")

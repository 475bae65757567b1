"""A hazard is visible at the question, is a task afterwards, and is in the JSON and in the report."""

from dataclasses import replace

import pytest

from runbook.base.layout import Screen
from runbook.base.state_directory import state_path
from runbook.hosts.programs import key_listing
from runbook.operate.replay import replay
from runbook.operate.view.report import aftercare, document, html, markdown
from runbook.operate.view.report.data_loss import find_run_loss, predict_loss
from runbook.plan.finding import Finding, Severity
from runbook.plan.plan import Snapshot, Verify
from runbook.snapshots.comparison.changes import Changes
from runbook.snapshots.comparison.hazards import ACCESS_BACK
from runbook.snapshots.comparison.summary import select_counts, summarize
from tests.support.admission_webhooks import NAME, SUSPEND
from tests.support.healthy_cluster import PLAN, RUN_INPUTS, change_answer, findings, fixed_answer
from tests.support.journal_lines import HEADER, line, step
from tests.support.journalled_findings import finding_line
from tests.support.questions import render_question
from tests.support.snapshot_file import keyspace, snapshot

IN_SNAPSHOT = {
    "namespaces/kube-system": b"v",
    "configmaps/kube-system/kubeadm-config": b"kind: ClusterConfiguration\nkubernetesVersion: v1.9.14\n",
    "jobs/shop/payout": b"{}",
    "persistentvolumes/pv-erased": b"v",
    "rolebindings/shop/contractor": b"v",
    "volumeattachments/csi-on-w1": b"v",
}
SERVED_NOW = {
    "namespaces/kube-system": (2, 2),
    "configmaps/kube-system/kubeadm-config": (3, 3),
    "jobs/shop/payout": (4, 20),
    "persistentvolumes/pv-orphan": (21, 21),
    "volumeattachments/csi-on-w2": (22, 22),
    "namespaces/ml": (23, 23),
    "minions/w-new": (24, 24),
}
NAMES = ("payout", "pv-erased", "pv-orphan", "contractor", "csi-on-w1", "w-new", "1.9")


def format_key_listing(objects, *, revision):
    rows = [name.replace("/", f" {created} {changed} ", 1) for name, (created, changed) in objects.items()]
    return "\n".join(["plain", *rows, f"page {revision} 1 end 1 x"])


def serve(objects):
    return change_answer(key_listing.LIST_SCRIPT, fixed_answer(format_key_listing(objects, revision=99)), "m1")


@pytest.fixture(scope="module")
def plan(tmp_path_factory):
    history = [(at, f"/registry/{name}".encode(), value) for at, (name, value) in enumerate(IN_SNAPSHOT.items(), 2)]
    path = tmp_path_factory.mktemp("snapshot") / "s.db"
    path.touch(0o600)
    path.write_bytes(snapshot(keyspace(history)))
    return replace(PLAN, snapshot=Snapshot("s.db", path), verify=Verify())


@pytest.fixture(scope="module")
def found(plan):
    wanted = ("WhatIsLost", "SnapshotContent", "RestoreNeeded")
    return [finding for finding in findings(serve(SERVED_NOW), plan=plan) if finding.check in wanted]


def count_changes(changes):
    summary = summarize(changes)
    return {**select_counts(summary), "named": summary["named"], "why": ""}


def replay_restore(found, *later):
    steps = [step(1, name, to) for name in ("SwapData", "StartApiServers") for to in ("ACTING", "DONE")]
    end = line("state", 3, to="complete", **{"from": "outage"})
    lines = [line("run", 0, **HEADER), *map(finding_line, found), *steps, end, *later]
    return replay([{**entry, "seq": seq} for seq, entry in enumerate(lines)])


def list_rollback_lines(**count):
    generation = {"back_to": "old", "generation": 1, "base": 0, "shared": [], "token": "t"}
    return [
        line("state", 4, to="rolling-back", **generation, **{"from": "complete"}),
        line("discarded", 5, generation=1, **count),
        line("state", 6, to="rolled-back", **{"from": "rolling-back"}),
    ]


def list_task_ids(history):
    return [task["id"] for task in aftercare.list_manual_tasks(history, None)]


@pytest.mark.parametrize("name", [name for name in NAMES if name != "csi-on-w1"] + ["csi-on-w"])
def test_each_hazard_is_visible_at_the_question(plan, found, name):
    lines = render_question(plan, RUN_INPUTS, found, screen=Screen(80, 24)).splitlines()
    assert name in "\n".join(lines[-22:])


@pytest.mark.parametrize("name", NAMES)
def test_each_hazard_is_a_task_of_the_result(found, name):
    tasks = aftercare.list_manual_tasks(replay_restore(found), None)
    assert any(name in task["why"] for task in tasks)


def test_the_dry_run_has_the_keys_of_a_result(found):
    predicted = predict_loss(found, "2030-01-01T00:00:00+00:00").document()
    assert predicted.keys() >= find_run_loss(replay_restore(found)).document().keys() - {"accepted"}
    assert predicted["namespaces"]["shop"] == {"created": 0, "changed": 1, "deleted": 1}


def test_a_dry_run_that_has_counted_nothing_gives_no_figure():
    predicted = predict_loss([], "").document()
    assert predicted["created"] is None
    assert predicted["namespaces"] is None


def test_a_rollback_has_its_own_hazards_in_place_of_those_of_the_restore(found):
    count = count_changes(Changes(deleted=[b"/registry/rolebindings/shop/intern"]))
    history = replay_restore(found, *list_rollback_lines(**count, with_served=True))
    assert list_task_ids(history) == ["access-back"]


def test_an_uncounted_rollback_may_have_brought_any_access_back(found):
    history = replay_restore(found, *list_rollback_lines(why="no data", with_served=True))
    assert list_task_ids(history) == ["access-back"]


@pytest.mark.parametrize("render", [html.render_page, markdown.render_report], ids=["html", "markdown"])
def test_the_report_lists_every_object(found, render, monkeypatch, tmp_path):
    monkeypatch.setenv("RUNBOOK_STATE_DIR", str(tmp_path))
    history = replay_restore(found, line("loss", 4, **count_changes(Changes()), list="/elsewhere/lost.txt"))
    directory = state_path() / "runs" / history.run_id
    directory.mkdir(parents=True)
    (directory / "lost.txt").write_text("".join(f"gone afterwards  pods/shop/work-{n}\n" for n in range(50)))
    assert render(document.gather_contents(history.lines, history)).count("pods/shop/work-") == 50


def test_the_report_reads_no_file_that_only_the_journal_names(found, monkeypatch, tmp_path):
    monkeypatch.setenv("RUNBOOK_STATE_DIR", str(tmp_path / "state"))
    (tmp_path / "private").write_text("private\n")
    history = replay_restore(found, line("loss", 4, **count_changes(Changes()), list=str(tmp_path / "private")))
    assert document.document(history.lines, history)["lost_objects"] == []


def test_the_report_describes_a_hazard_in_words_also_for_an_older_journal(found):
    count = count_changes(Changes(deleted=[b"/registry/rolebindings/shop/intern"]))
    history = replay_restore(found, line("loss", 4, **count, details=["hazard access-back: rolebindings/shop/intern"]))
    page = html.render_page(document.gather_contents(history.lines, history))
    assert ACCESS_BACK.row.format("rolebindings/shop/intern") in page
    assert ACCESS_BACK.id not in page
    assert "first-letter" not in page, "a list may begin with a name, whose case must stay"


def test_helms_records_are_no_credentials():
    keys = [b"/registry/secrets/shop/sh.helm.release.v1.pay.v2", b"/registry/secrets/shop/db"]
    assert ACCESS_BACK.find(Changes(deleted=keys)) == keys[1:]


def test_a_suspended_webhook_has_its_way_back_in_the_result():
    data = {"configuration": "validatingwebhookconfiguration/policy", "webhooks": [NAME]}
    history = replay_restore([Finding("AdmissionWebhooks", "", Severity.WARNS, "no pod", "suspend it", data=data)])
    (task,) = (task for task in aftercare.list_manual_tasks(history, PLAN) if task.get("id") == "enforce-webhook")
    assert task["command"] == SUSPEND.replace("Ignore", "Fail")

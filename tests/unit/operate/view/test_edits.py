"""The dry run and the result list the edits, and no screen warns of what an edit prevents."""

import base64
import json
from dataclasses import replace

import pytest

from runbook.base.layout import Screen
from runbook.operate.registry import procedure_for_plan
from runbook.operate.replay import replay
from runbook.operate.view import status
from runbook.operate.view.report import aftercare
from runbook.operate.view.report.data_loss import find_run_loss, predict_loss
from runbook.plan.plan import FreshHosts, Snapshot, Verify
from runbook.restore.checks.edit_choice import choose_edits_for
from runbook.restore.checks.hazard_findings import warn_of_hazard
from runbook.restore.checks.preflight.data_loss import WhatIsLost
from runbook.restore.checks.preflight.protection import Protection, correct_for_edits
from runbook.snapshots.comparison.count import LossCount
from runbook.snapshots.comparison.hazards import HAZARDS
from runbook.snapshots.members import replaced_objects
from tests.support import protection
from tests.support.healthy_cluster import PLAN, RUN_INPUTS, change_answer, findings, fixed_answer
from tests.support.journal_lines import HEADER, line, step
from tests.support.protection import BEFORE, CRON_JOB, JOB, PASSWORD, RUNNING, SINCE, VOLUME, choose, cron_job, job
from tests.support.questions import render_question
from tests.support.snapshot_file import snapshot

SERVES_OBJECTS = True
DELETED_JOB = "jobs/shop/deleted"


def serve_objects(objects):
    """Answer each question for a page of objects as etcd does."""
    stored = sorted(protection.store_objects(objects).items())

    def answer(target, command, result):
        if not command.secret_output:
            return result
        first, end = (word.encode() for word in command.argv[-2:])
        page = [pair for pair in stored if first <= pair[0] < end][: replaced_objects.PAGE_SIZE]
        pairs = [
            {"key": base64.b64encode(key).decode(), "value": base64.b64encode(value).decode()} for key, value in page
        ]
        return replace(result, code=0, out=json.dumps({"header": {}, "kvs": pairs}))

    return answer


def write_plan(directory, objects):
    path = directory / "s.db"
    path.touch(0o600)
    path.write_bytes(snapshot(protection.build_database(objects)))
    return replace(PLAN, snapshot=Snapshot("s.db", path), verify=Verify())


def predict_hazards(found):
    return predict_loss(found, "").document()["hazards"]


def replay_restore(choice, unwritten=()):
    steps = [step(1, name, to) for name in ("SwapData", "StartApiServers") for to in ("ACTING", "DONE")]
    edits = [line("edits", 1, **choice.packed.chosen.to_stored())]
    if unwritten is not None:
        edits.append(line("edited", 2, unwritten=list(unwritten)))
    lines = [line("run", 0, **HEADER), *edits, *steps, line("state", 3, to="complete", **{"from": "outage"})]
    return replay([{**entry, "seq": seq} for seq, entry in enumerate(lines)])


def list_tasks(history, task_id):
    return [task for task in aftercare.list_manual_tasks(history, PLAN) if task.get("id") == task_id]


def test_the_dry_run_lists_the_edits_and_warns_only_of_the_other_jobs(tmp_path):
    plan = write_plan(tmp_path, {**BEFORE, DELETED_JOB: job(RUNNING, "job-2")})
    found = findings(serve_objects(SINCE), plan=plan)
    hazards = predict_hazards(found)
    assert hazards["volumes-retained"]["names"] == ["disk"]
    assert hazards["jobs-finished"]["names"] == [JOB]
    assert hazards["jobs"]["names"] == [DELETED_JOB]
    assert JOB in render_question(plan, RUN_INPUTS, found, screen=Screen(80, 24))
    assert PASSWORD not in repr(found)


def test_a_second_restore_protects_what_only_the_first_runs_old_data_knows(tmp_path, monkeypatch):
    old_data = "/var/lib/etcd/.prod-1.old"
    stored = {key: (9, value) for key, value in protection.store_objects(SINCE).items()}
    monkeypatch.setattr(
        replaced_objects, "_read_old_data", lambda _, paths, __: (9, stored if paths["m1"] == old_data else {})
    )
    serve = serve_objects({VOLUME: BEFORE[VOLUME]})

    def answer(target, command, result):
        is_search = command.argv[0] == "find"
        return replace(result, code=0, out=f"{old_data}\n") if is_search else serve(target, command, result)

    hazards = predict_hazards(findings(answer, plan=write_plan(tmp_path, BEFORE)))
    assert hazards["jobs-finished"]["names"] == [JOB]
    assert hazards["volumes-retained"]["names"] == ["disk"]


def test_new_machines_get_the_edits_that_the_snapshot_alone_calls_for(tmp_path):
    plan = write_plan(tmp_path, {VOLUME: BEFORE[VOLUME], JOB: job(RUNNING)})
    plan = replace(plan, fresh_hosts=FreshHosts("new:6443", "old:6443", ()))
    with plan.snapshot.path.open("rb") as file:
        chosen = choose_edits_for(file, plan, RUN_INPUTS, hosts=None).chosen
    assert [edit.object_name for edit in chosen.edits] == [VOLUME]
    assert [doubt.names for doubt in chosen.doubts] == [("shop/pay",)]
    assert procedure_for_plan(plan).find_step("WriteEdits")


def test_the_dry_run_warns_only_of_the_changed_volumes_that_it_does_not_protect():
    changed = warn_of_hazard(WhatIsLost(), HAZARDS["volumes-changed"], ["disk", "other"])
    edits = Protection().ok("", "edits", choose(BEFORE, SINCE).packed.chosen.to_stored())
    assert predict_hazards(correct_for_edits([changed, edits]))["volumes-changed"]["names"] == ["other"]


def test_without_protection_the_dry_run_promises_no_edit(tmp_path):
    plan = replace(write_plan(tmp_path, BEFORE), protect=False)
    assert not {"volumes-retained", "jobs-finished"} & set(predict_hazards(findings(serve_objects(SINCE), plan=plan)))


def test_objects_beyond_one_page_are_compared(tmp_path, monkeypatch):
    monkeypatch.setattr(replaced_objects, "PAGE_SIZE", 2)
    restored = {f"jobs/shop/{number}": job(RUNNING) for number in range(0, 9, 2)}
    later = {f"jobs/shop/{number}": SINCE[JOB] for number in range(9)}
    hazards = predict_hazards(findings(serve_objects(later), plan=write_plan(tmp_path, restored)))
    assert hazards["jobs-finished"]["names"] == list(restored)


def test_a_question_that_fails_leaves_the_objects_in_doubt(tmp_path):
    failing = change_answer(f"--limit={replaced_objects.PAGE_SIZE}", fixed_answer(PASSWORD, code=1), "")
    hazards = predict_hazards(findings(failing, plan=write_plan(tmp_path, BEFORE)))
    assert hazards["volumes-unchecked"]["names"] == ["disk"]
    assert hazards["jobs"]["names"] == [JOB]


@pytest.mark.parametrize("name", [pytest.param(VOLUME, id="a volume"), pytest.param(JOB, id="a Job")])
def test_each_edit_is_in_the_result_with_a_task(name):
    history = replay_restore(choose(BEFORE, SINCE))
    (task,) = (task for task in list_tasks(history, "after-edit") if name in task["why"])
    assert "kubectl" in task["command"]
    assert name in " ".join(aftercare.format_tasks_and_warnings(history, PLAN)).partition("Do by hand")[0]


def test_an_edit_that_was_not_written_is_the_first_task():
    history = replay_restore(choose(BEFORE, SINCE), unwritten=[1])
    first = aftercare.list_manual_tasks(history, PLAN)[0]
    assert VOLUME in first["why"]
    assert '"Retain"' in first["command"]
    written = {edit["name"]: edit["written"] for edit in aftercare.document(history, PLAN)["edits"]}
    assert written == {"disk": False, "pay": True}


def test_an_edit_whose_outcome_no_host_has_reported_is_not_shown_as_written():
    history = replay_restore(choose(BEFORE, SINCE), unwritten=None)
    assert [edit["written"] for edit in aftercare.document(history, PLAN)["edits"]] == [False, False]
    assert len(list_tasks(history, "edit-not-written")) == 2
    assert not {"volumes-retained", "jobs-finished"} & set(find_run_loss(history).count.hazards)


def test_what_is_unknown_is_a_task():
    history = replay_restore(choose(BEFORE, None))
    assert "disk" in list_tasks(history, "volumes-unchecked")[0]["why"]
    assert JOB in list_tasks(history, "jobs")[0]["why"]


def test_many_cron_jobs_do_not_flood_the_screen():
    paths = [f"cronjobs/shop/report-{number}" for number in range(50)]
    sides = (dict.fromkeys(paths, cron_job(time)) for time in ("2026-04-09T12:00:00Z", "2026-04-09T13:00:00Z"))
    history = replay_restore(choose(*sides))
    assert len(list_tasks(history, "after-edit")) == 50
    assert "".join(aftercare.format_tasks_and_warnings(history, PLAN)).count("--from=cronjob/") == 5
    shown = status.format_status(status.document(history.lines, history, plan=PLAN), history)
    assert shown.count("--from=cronjob/") == 5


def test_the_report_calls_no_protected_job_a_hazard():
    named = {"jobs": {"count": 1, "names": [JOB]}}
    history = replay_restore(choose(BEFORE, SINCE))
    history.loss = LossCount.from_stored({"created": 0, "changed": 1, "deleted": 0, "named": named, "why": ""})
    assert JOB not in " ".join(find_run_loss(history).count.details)


@pytest.mark.parametrize(
    ("restored_jobs", "conditions"),
    [
        pytest.param({}, [""], id="the snapshot lacks the Job"),
        pytest.param({"jobs/shop/report-1": job(RUNNING)}, [], id="the snapshot has the Job"),
    ],
)
def test_a_run_of_a_cron_job_that_is_cut_off_must_be_started_again(restored_jobs, conditions):
    running = cron_job("2026-04-09T13:00:00Z")
    running["status"]["active"] = [{"kind": "Job", "namespace": "shop", "name": "report-1"}]
    restored = {CRON_JOB: cron_job("2026-04-09T12:00:00Z"), **restored_jobs}
    tasks = list_tasks(replay_restore(choose(restored, {CRON_JOB: running})), "run-cut-off")
    assert [task["when"] for task in tasks] == conditions
    assert all("--from=cronjob/report" in task["command"] for task in tasks)

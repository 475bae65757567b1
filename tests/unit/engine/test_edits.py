"""The edits of restored objects, through a run on the fake hosts."""

import json
from dataclasses import replace

import pytest

from runbook.engine import generations
from runbook.engine.lifecycle import StepRun
from runbook.operate.consent.checking import first_check_step, record_findings
from runbook.operate.consent.guard import Guard
from runbook.operate.registry import procedure_for_plan, procedure_of_run
from runbook.operate.replay import replay
from runbook.operate.view.report import edit_tasks
from runbook.plan.edits import ChosenEdits
from runbook.plan.step import Phase
from runbook.restore.checks.preflight.protection import Protection
from runbook.restore.checks.verify.edits import EditsWritten
from runbook.restore.steps import protect
from runbook.snapshots.comparison.protection.transactions import MAX_WRITES
from tests.support.fake import custom_steps
from tests.support.fake.sessions import NOTHING_TO_EDIT, RUN_INPUTS, FakeOperation, Simulation, plan
from tests.support.fake.sweep import no_checks
from tests.support.protection import BEFORE, JOB, PASSWORD, RUNNING, SINCE, VOLUME, choose, job, pod

BOTH = {1, 2}
"""The transactions of the volume, and of the Job with its pod."""


@pytest.fixture
def simulation():
    no_checks()
    return Simulation(plan(), edits=choose(BEFORE, SINCE).packed)


def list_blocking(simulation):
    engine = simulation.engine()
    return [finding for finding in EditsWritten().judge(engine.plan, engine.inputs, {}) if finding.is_blocking]


def list_commands(simulation, step):
    return [line["host"] for line in simulation.lines if line["event"] == "begin" and line["step"] == step]


def test_one_member_writes_the_edits_before_any_api_server_starts(simulation):
    assert simulation.session("forward") == "complete"
    assert simulation.applied_transactions == BOTH
    assert list_commands(simulation, "WriteEdits") == ["m1"]
    assert simulation.faults(restored=True) == []
    assert list_blocking(simulation) == []


def test_the_journal_has_no_content_of_an_object(simulation):
    simulation.session("forward")
    assert PASSWORD.encode() in simulation.edits.content
    assert PASSWORD not in json.dumps(simulation.lines)


def test_without_edits_no_host_is_asked_or_changed_for_them():
    no_checks()
    simulation = Simulation(plan(), edits=NOTHING_TO_EDIT)
    assert simulation.session("forward") == "complete"
    lines = [line for line in simulation.lines if line.get("step") in ("StageEdits", "WriteEdits")]
    assert [line["saw"] for line in lines] == [{}, {}]


def test_an_edit_that_etcd_refuses_is_named_and_the_restore_goes_on(simulation):
    simulation.world.refused_transactions = {2}
    assert simulation.session("forward") == "complete"  # the fake runs no check
    assert simulation.applied_transactions == {1}
    (finding,) = list_blocking(simulation)
    assert JOB in finding.saw
    assert VOLUME not in finding.saw


@pytest.mark.slow
def test_writes_that_time_out_do_not_keep_the_api_down():
    no_checks()
    pods = {f"pods/shop/pay-{number}": pod() for number in range(8 * MAX_WRITES)}
    simulation = Simulation(plan(), edits=choose({**BEFORE, **pods}, SINCE).packed)
    simulation.until("StartEtcd")
    world = simulation.world
    world.refused_transactions = set(range(2, simulation.edits.chosen.transaction_count + 1))
    world.seconds_per_refusal = protect.TRANSACTION_SECONDS
    began = world.now
    assert simulation.session("forward") == "complete"
    assert world.now - began < 180
    assert set(replay(simulation.lines).unwritten_transactions) == world.refused_transactions


def test_a_resume_before_the_outage_chooses_again():
    no_checks()
    simulation = Simulation(plan(), edits=choose(BEFORE, {**SINCE, JOB: job(RUNNING)}).packed)
    simulation.until("StageEdits")
    simulation.edits = choose(BEFORE, SINCE).packed
    assert simulation.session("forward") == "complete"
    assert simulation.applied_transactions == BOTH


@pytest.mark.slow
@pytest.mark.parametrize("step", ["StageEdits", "StopApiServers", "StartEtcd"])
def test_the_edits_on_the_hosts_are_written_although_the_old_data_cannot_be_read_any_more(simulation, step):
    simulation.until(step)
    simulation.edits = choose(BEFORE, None).packed
    assert simulation.adopt()
    assert simulation.session("forward") == "complete"
    assert simulation.applied_transactions == BOTH


def find_edits_at_look(monkeypatch, simulation, step_id):
    """Let the look before this step find that the volume was rescued, and that the Job has finished."""
    reconsider = Guard.reconsider

    def look(guard, step):
        findings = reconsider(guard, step)
        if step.id() == step_id:
            run = guard._active_run
            simulation.edits = choose(BEFORE, SINCE).packed
            finding = Protection().ok("", "two edits", simulation.edits.chosen.to_stored())
            record_findings(run, first_check_step(run.history), [finding])
        return findings

    monkeypatch.setattr(Guard, "reconsider", look)
    monkeypatch.setattr(FakeOperation, "choose_edits", lambda _: simulation.edits)


EARLIER_STATES = [
    pytest.param(BEFORE, id="nothing was staged"),
    pytest.param({**SINCE, VOLUME: BEFORE[VOLUME]}, id="only the Job was staged"),
]


@pytest.mark.slow
@pytest.mark.parametrize("earlier", EARLIER_STATES)
def test_edits_that_the_last_look_finds_are_staged_and_written(earlier, monkeypatch):
    no_checks()
    simulation = Simulation(plan(), edits=choose(BEFORE, earlier).packed)
    first_of_outage = next(step for step in procedure_for_plan(plan()).steps if step.phase is Phase.OUTAGE)
    find_edits_at_look(monkeypatch, simulation, first_of_outage.id())
    assert simulation.session("forward") == "complete"
    assert simulation.applied_transactions == BOTH
    assert list_blocking(simulation) == []
    assert simulation.faults(restored=True) == []


@pytest.mark.slow
@pytest.mark.parametrize("earlier", EARLIER_STATES)
def test_an_edit_that_a_look_finds_during_the_outage_counts_as_unwritten(earlier, monkeypatch):
    no_checks()
    simulation = Simulation(plan(), edits=choose(BEFORE, earlier).packed)
    find_edits_at_look(monkeypatch, simulation, "StopEtcd")
    assert simulation.session("forward") == "complete"  # the fake runs no check
    (finding,) = list_blocking(simulation)
    assert VOLUME in finding.saw


def test_an_edit_that_is_needless_by_the_time_of_the_choice_is_not_missed(monkeypatch):
    no_checks()
    simulation = Simulation(plan(), edits=NOTHING_TO_EDIT)
    find_edits_at_look(monkeypatch, simulation, "StageEdits")
    monkeypatch.setattr(FakeOperation, "choose_edits", lambda _: choose(BEFORE, BEFORE).packed)
    assert simulation.session("forward") == "complete"
    assert list_blocking(simulation) == []


def test_the_runs_own_writes_are_no_sign_that_clients_have_used_the_data(simulation):
    simulation.until("WriteEdits")
    assert simulation.session("backward") == "rolled-back"
    assert not replay(simulation.lines).generation.is_rollback
    assert simulation.faults(restored=False) == []


def test_another_member_writes_the_edits_if_the_first_one_is_absent(simulation):
    simulation.until("StartEtcd")
    assert simulation.session("forward", silent=["m1"], without=["m1"]) == "complete"
    assert simulation.session("forward") == "complete"
    assert list_commands(simulation, "WriteEdits") == ["m2"]
    assert simulation.faults(restored=True) == []


@pytest.mark.parametrize(
    ("chosen", "saw"),
    [
        pytest.param(ChosenEdits(), "none was needed", id="nothing to edit"),
        pytest.param(
            ChosenEdits(failure="the file is damaged"),
            "it is unknown whether any edit was needed: the file is damaged",
            id="not examined",
        ),
        pytest.param(
            choose(BEFORE, None).packed.chosen,
            f"no edit was written; it is unknown whether these needed one: {VOLUME}, {JOB}",
            id="in doubt",
        ),
    ],
)
def test_the_verification_says_what_is_unknown(chosen, saw):
    (finding,) = EditsWritten().judge(plan(), replace(RUN_INPUTS, edits=chosen), {})
    assert finding.saw == saw


@pytest.fixture
def restored():
    """A complete restore that had nothing to edit. Since then, the volume was rescued and the Job has finished."""
    no_checks()
    simulation = Simulation(plan(), edits=NOTHING_TO_EDIT)
    assert simulation.session("forward") == "complete"
    simulation.edits = choose(BEFORE, SINCE).packed
    return simulation


@pytest.mark.slow
def test_a_late_rollback_makes_the_edits(restored):
    assert restored.session("backward") == "rolled-back"
    assert restored.applied_transactions == BOTH
    assert restored.faults(restored=False) == []
    assert [edit["name"] for edit in edit_tasks.document(replay(restored.lines)) if edit["written"]] == ["disk", "pay"]


@pytest.mark.slow
def test_the_edits_of_a_late_rollback_speak_of_no_snapshot_and_no_restore(restored):
    restored.session("backward")
    history = replay(restored.lines)
    tasks = edit_tasks.list_optional_tasks(history, None)
    text = " ".join([*edit_tasks.describe_edits(history), *(f"{task['when']}: {task['why']}" for task in tasks)])
    assert "the rollback has set Retain" in text
    assert "snapshot" not in text
    assert "restore" not in text


@pytest.mark.slow
def test_a_return_to_the_restored_data_makes_its_own_edits(restored):
    restored.session("backward")
    restored.edits = choose(BEFORE, {**SINCE, JOB: job(RUNNING)}).packed
    assert restored.session("restored") == "complete"
    assert restored.applied_transactions == {1}
    assert restored.faults(restored=True) == []


@pytest.mark.slow
def test_a_late_rollback_does_not_repeat_the_edits_of_the_restore(simulation):
    simulation.session("forward")
    simulation.edits = NOTHING_TO_EDIT
    assert simulation.session("backward") == "rolled-back"
    assert list_commands(simulation, "WriteEdits") == ["m1"]
    assert edit_tasks.document(replay(simulation.lines)) == []
    assert list_blocking(simulation) == []


@pytest.mark.slow
def test_an_edit_that_etcd_refuses_does_not_stop_a_late_rollback(restored):
    restored.world.refused_transactions = {2}
    assert restored.session("backward") == "rolled-back"  # the fake runs no check
    (finding,) = list_blocking(restored)
    assert JOB in finding.saw


@pytest.mark.slow
def test_a_late_rollback_chooses_again_after_a_question_has_waited(restored, monkeypatch):
    restored.edits = NOTHING_TO_EDIT
    reconsider = Guard.reconsider

    def ask(guard, step):
        if step.id() == "StopApiServers":
            restored.edits = choose(BEFORE, SINCE).packed
            guard._consent.answer_count += 1
        return reconsider(guard, step)

    monkeypatch.setattr(Guard, "reconsider", ask)
    monkeypatch.setattr(FakeOperation, "choose_edits", lambda _: restored.edits)
    assert restored.session("backward") == "rolled-back"
    assert restored.applied_transactions == BOTH
    assert list_blocking(restored) == []


def test_a_node_that_returns_gets_the_edits_from_the_others(simulation):
    assert simulation.session("forward", silent=["m3"], without=["m3"]) == "complete"
    assert simulation.session("forward") == "complete"
    assert list_commands(simulation, "WriteEdits") == ["m1"]
    assert simulation.faults(restored=True) == []


@pytest.mark.slow
@pytest.mark.parametrize("last_step", ["RestoreAside", "SwapData", "StartApiServers"])
def test_a_late_rollback_that_was_begun_without_the_steps_for_edits_resumes(restored, monkeypatch, last_step):
    """That is how 0.10.0 has left it."""
    try_to_finish = StepRun.try_to_finish

    def stop_after_last_step(step_run):
        is_finished = try_to_finish(step_run)
        if step_run.step.id() == last_step:
            raise KeyboardInterrupt
        return is_finished

    with monkeypatch.context() as patch:
        patch.setattr(generations, "PROTECTS", "unknown_field")
        patch.setattr(StepRun, "try_to_finish", stop_after_last_step)
        with pytest.raises(KeyboardInterrupt):
            restored.session("backward")
    restored.edits = NOTHING_TO_EDIT
    assert restored.session("forward") == "rolled-back"
    assert "StageEdits" not in replay(restored.lines).steps
    assert restored.faults(restored=False) == []


def test_the_edits_are_chosen_after_the_plans_custom_steps_before_the_outage():
    steps = procedure_for_plan(replace(plan(), steps=custom_steps.STEPS)).steps
    assert [step.id() for step in steps if step.phase is Phase.PREPARE][-1] == "StageEdits"


@pytest.mark.parametrize(
    "procedure",
    [
        pytest.param(procedure_for_plan(replace(plan(), protect=False)), id="protect: false"),
        pytest.param(procedure_of_run({"procedure": "kubeadm", "version": "0.9.0"}), id="a run of an earlier release"),
    ],
)
def test_a_run_that_does_not_protect_has_no_steps_for_edits(procedure):
    assert procedure.find_step("WriteEdits") is None

"""The two state tables: total, as the design says, and never acting before the journal has the line."""

import itertools
from unittest.mock import Mock, call

import pytest

from runbook.engine import lifecycle
from runbook.engine.lifecycle import RUN_TRANSITIONS, STEP_TRANSITIONS, RunMachine, StepRun
from runbook.plan.generation import FIRST_GENERATION, OLD_DATA, RESTORED_DATA, Generation
from runbook.plan.reason import NOT_DONE, Reason
from runbook.plan.run_status import RUN_STATES, RunStatus, Trigger
from runbook.plan.states import READY, STEP_STATES, YES, HostAnswer, HostAnswers, ProbeVerdict
from runbook.plan.step import Step
from runbook.restore.steps.outage import StopEtcd
from tools import docs

NO, UNKNOWN = HostAnswer(ProbeVerdict.NO, (Reason(NOT_DONE, "it runs"),)), HostAnswer(ProbeVerdict.UNKNOWN)


class FakeRunner:
    """Writes down what is asked of it, and answers as it is told."""

    def __init__(
        self,
        answers: HostAnswers | None = None,
        *,
        prepared: bool = True,
        full: bool = False,
        generation: Generation = FIRST_GENERATION,
    ) -> None:
        self.answers, self.prepared, self.full = answers or {}, prepared, full
        self.generation = generation
        self.heard: list[str] = []

    def observe(self, step: Step, state: str) -> HostAnswers:
        self.heard.append(f"observe {state}")
        return self.answers

    def record_step(self, step: Step, source: str, dest: str, trigger: str, answers: HostAnswers) -> None:
        self._write(f"{source} -> {dest}")

    def act(self, step: Step) -> None:
        self.heard.append("act")

    def undo(self, step: Step) -> None:
        self.heard.append("undo")

    def record_run(self, source: str, dest: str, fields) -> None:
        self._write(f"{source} -> {dest}: {fields['why']}")

    def prepared_everywhere(self) -> bool:
        return self.prepared

    def _write(self, line: str) -> None:
        if self.full:
            raise OSError("no space left on device")
        self.heard.append(line)


def step_goes(state: str, trigger: str, *answers: HostAnswer) -> str:
    """The state that follows."""
    run = StepRun(StopEtcd(), FakeRunner({f"m{i}": answer for i, answer in enumerate(answers)}), state)
    assert run.fire(Trigger(trigger))
    return run.state


# The design's table, by hand. "*" stands for any other combination of answers.

PROCEED = {
    "PENDING": {"all done": "SKIPPED", "ready or done": "ACTING", "no": "BLOCKED", "unknown": "BLOCKED"},
    "ACTING": {"all done": "DONE", "no": "FAILED", "no and unknown": "FAILED", "unknown": "UNKNOWN"},
    "UNDOING": {"all done": "UNDONE", "no": "STUCK", "unknown": "STUCK", "ready or done": "STUCK"},
}
ANSWERS: dict[str, list[tuple[HostAnswer, ...]]] = {
    "all done": [(YES,), (YES, YES, YES)],
    "ready or done": [(READY,), (YES, READY, YES), (READY, READY)],
    "no": [(NO,), (YES, NO), (READY, NO), (NO, NO)],
    "unknown": [(UNKNOWN,), (YES, UNKNOWN, READY)],
    "no and unknown": [(NO, UNKNOWN), (UNKNOWN, YES, NO)],
}
RESUME = {
    "BLOCKED": "PENDING",
    "ACTING": "ACTING",
    "FAILED": "ACTING",
    "UNKNOWN": "ACTING",
    "UNDOING": "UNDOING",
    "STUCK": "UNDOING",
}
RUN = {
    ("planned", "prepare"): "preparing",
    ("preparing", "cut"): "outage",
    ("outage", "verify"): "verifying",
    ("preparing", "repair"): "repairing",
    ("repairing", "verify"): "verifying",
    ("verifying", "complete"): "complete",
    ("verifying", "doubt"): "unverified",
    **{(state, "halt"): "halted" for state in ("planned", "preparing", "outage", "repairing", "verifying")},
    ("unverified", "resume"): "verifying",
    ("stuck", "resume"): "rolling-back",
    **{(state, "rollback"): "rolling-back" for state in RUN_STATES if state != "rolled-back"},
    **{(state, "return"): "rolling-back" for state in RUN_STATES},
    ("rolling-back", "returned"): "complete",
    ("rolling-back", "leave"): "halted",
    ("rolling-back", "doubt"): "unverified",
    ("rolling-back", "undone"): "rolled-back",
    ("rolling-back", "stick"): "stuck",
}
RESUMED = {"planned": "preparing", "preparing": "preparing", "outage": "outage", "verifying": "verifying"}
RESUMED["repairing"] = "repairing"


@pytest.mark.parametrize(
    ("state", "kind", "dest"), [(s, kind, dest) for s, table in PROCEED.items() for kind, dest in table.items()]
)
def test_a_step_proceeds_as_the_design_says(state: str, kind: str, dest: str) -> None:
    for answers in ANSWERS[kind]:
        assert step_goes(state, "proceed", *answers) == dest


def test_every_combination_of_answers_has_a_row() -> None:
    for state, size in itertools.product(PROCEED, (0, 1, 2, 3)):
        for answers in itertools.product((YES, READY, NO, UNKNOWN), repeat=size):
            assert step_goes(state, "proceed", *answers) in PROCEED[state].values()


def test_the_first_guard_that_passes_wins() -> None:
    assert step_goes("PENDING", "proceed", YES) == "SKIPPED", "not ACTING, though every host is ready or done"
    assert step_goes("ACTING", "proceed", NO, UNKNOWN) == "FAILED", "a host that says no counts more than a silent one"


@pytest.mark.parametrize("state", STEP_STATES)
def test_a_step_resumes_and_rolls_back_as_the_design_says(state: str) -> None:
    if state in RESUME:
        assert step_goes(state, "resume") == RESUME[state]
    if state != "UNDONE":
        assert step_goes(state, "rollback") == "UNDOING"
    if state in ("PENDING", "BLOCKED", "ACTING", "FAILED", "UNKNOWN"):
        assert step_goes(state, "skip") == "SKIPPED"


@pytest.mark.parametrize("rows", [STEP_TRANSITIONS, RUN_TRANSITIONS], ids=["step", "run"])
def test_every_source_of_a_trigger_ends_with_an_unguarded_row(rows: list[lifecycle.Transition]) -> None:
    last = {(row["trigger"], row["source"]): row for row in rows}
    assert not [key for key, row in last.items() if row["conditions"]]
    for key in last:
        mine = [row for row in rows if (row["trigger"], row["source"]) == key]
        assert all(row["conditions"] for row in mine[:-1]), f"{key}: a row behind an unguarded one is never reached"


@pytest.mark.parametrize(("cls", "states", "rows"), [(StepRun, STEP_STATES, STEP_TRANSITIONS)])
def test_a_trigger_that_has_no_row_is_an_error_and_not_a_quiet_no(
    cls: type[StepRun], states: tuple[str, ...], rows: list[lifecycle.Transition]
) -> None:
    known = {(row["source"], row["trigger"]) for row in rows}
    for state, trigger in itertools.product(states, ("proceed", "resume", "rollback")):
        run = cls(StopEtcd(), FakeRunner({"m1": YES}), state)
        if (state, trigger) in known:
            assert run.fire(Trigger(trigger)) is True
        else:
            with pytest.raises(Exception, match="Can't trigger"):
                run.fire(Trigger(trigger))
            assert run.state == state


def test_the_tables_know_their_states_only() -> None:
    for states, rows in ((STEP_STATES, STEP_TRANSITIONS), (RUN_STATES, RUN_TRANSITIONS)):
        assert {row["source"] for row in rows} | {row["dest"] for row in rows} == set(states)


def test_the_run_goes_as_the_design_says() -> None:
    triggers = {row["trigger"] for row in RUN_TRANSITIONS}
    for state, trigger in itertools.product(RUN_STATES, sorted(triggers)):
        run = RunMachine(FakeRunner(), state, halted_from="outage")
        if (state, trigger) in RUN:
            assert run.fire(trigger, "because")
            assert run.state == RUN[state, trigger]
        elif (state, trigger) == ("halted", "resume"):
            assert run.fire(trigger)
        else:
            with pytest.raises(Exception, match="Can't trigger"):
                run.fire(trigger)


@pytest.mark.parametrize(("to", "dest"), [(OLD_DATA, "rolled-back"), (RESTORED_DATA, "complete")])
def test_a_generation_ends_where_its_data_belongs(to: str, dest: str) -> None:
    run = RunMachine(FakeRunner(generation=Generation(1, to)), "rolling-back")
    run.fire("returned")
    assert run.state == dest


@pytest.mark.parametrize(
    ("was", "dest"),
    [
        *((state, state) for state in ("complete", "unverified", "rolled-back", "stuck", "halted")),
        ("rolling-back", "stuck"),
        *((state, "halted") for state in ("preparing", "outage", "verifying")),
    ],
)
def test_a_generation_that_is_undone_leaves_the_run_as_it_was(was: str, dest: str) -> None:
    run = RunMachine(
        FakeRunner(generation=Generation(1, OLD_DATA, previous_status=was)), "rolling-back", halted_from="outage"
    )
    run.fire("leave")
    assert (run.state, run.halted_from) == (dest, "outage")


def test_an_unverified_generation_is_verified_again() -> None:
    run = RunMachine(FakeRunner(generation=Generation(1, OLD_DATA)), "unverified")
    run.fire("resume")
    assert run.state == "rolling-back"


@pytest.mark.parametrize(("source", "dest"), RESUMED.items())
def test_a_halted_run_goes_on_where_it_halted(source: str, dest: str) -> None:
    run = RunMachine(FakeRunner(), source)
    run.fire("halt", "a cable")
    assert (run.state, run.halted_from) == ("halted", source)
    again = RunMachine(FakeRunner(), "halted", halted_from=source)
    assert again.fire("resume")
    assert again.state == dest


def test_the_outage_does_not_begin_until_every_host_is_prepared() -> None:
    run = RunMachine(FakeRunner(prepared=False), "preparing")
    run.fire("cut")
    assert run.state == "halted", "no outage until every prepare step is done on every host"


# The journal first.


@pytest.mark.parametrize(("state", "trigger"), [("PENDING", "proceed"), ("FAILED", "resume"), ("DONE", "rollback")])
def test_what_cannot_be_recorded_is_not_done(state: str, trigger: str) -> None:
    runner = FakeRunner({"m1": READY}, full=True)
    run = StepRun(StopEtcd(), runner, state)
    with pytest.raises(OSError, match="no space"):
        run.fire(Trigger(trigger))
    assert run.state == state
    assert not {"act", "undo"} & set(runner.heard)


def test_what_cannot_be_recorded_does_not_move_the_run() -> None:
    run = RunMachine(FakeRunner(full=True), "preparing")
    with pytest.raises(OSError, match="no space"):
        run.fire("halt")
    assert (run.state, run.halted_from) == ("preparing", None)


def test_a_step_observes_then_records_then_acts() -> None:
    runner = FakeRunner({"m1": READY})
    StepRun(StopEtcd(), runner).fire(Trigger.PROCEED)
    assert runner.heard == ["observe PENDING", "PENDING -> ACTING", "act"]
    runner = FakeRunner()
    StepRun(StopEtcd(), runner, "STUCK").fire(Trigger.RESUME)
    assert runner.heard == ["STUCK -> UNDOING", "undo"], "only what decides by probes asks"


@pytest.mark.parametrize("state", STEP_STATES)
def test_starting_in_a_state_fires_nothing(state: str) -> None:
    runner = FakeRunner()
    assert StepRun(StopEtcd(), runner, state).state == state
    assert not runner.heard


@pytest.mark.parametrize("state", RUN_STATES)
def test_starting_a_run_in_a_state_fires_nothing(state: str) -> None:
    runner = FakeRunner()
    assert RunMachine(runner, state).state == state
    assert not runner.heard


def test_the_runner_gets_the_step_and_the_journal_gets_the_reasons() -> None:
    step, answers = StopEtcd(), {"m1": READY}
    runner = Mock(wraps=FakeRunner(answers))
    current = StepRun(step, runner)
    assert current.answers == {}
    current.fire(Trigger.PROCEED)
    current.fire(Trigger.ROLL_BACK)
    RunMachine(runner, "outage").fire("halt", "why", "code")
    assert runner.mock_calls == [
        call.observe(step, "PENDING"),
        call.record_step(step, "PENDING", "ACTING", "proceed", answers),
        call.act(step),
        call.record_step(step, "ACTING", "UNDOING", "rollback", {}),
        call.undo(step),
        call.record_run("outage", "halted", {"why": "why", "reason": "code"}),
    ]


def test_a_table_has_one_row_for_each_source() -> None:
    rows = lifecycle._transitions(
        Trigger.HALT,
        ((RunStatus.PLANNED, RunStatus.OUTAGE), RunStatus.HALTED, "guard"),
        (RunStatus.PLANNED, RunStatus.STUCK, lifecycle.OTHERWISE),
    )
    assert [tuple(row.values()) for row in rows] == [
        ("halt", "planned", "halted", ["guard"]),
        ("halt", "outage", "halted", ["guard"]),
        ("halt", "planned", "stuck", []),
    ]


def test_no_way_around_the_tables() -> None:
    for model in (StepRun(StopEtcd(), FakeRunner()), RunMachine(FakeRunner())):
        assert not [name for name in dir(model) if name.startswith("to_")]


# The drawing.


def test_the_drawing_shows_every_row() -> None:
    drawn = docs.drawing()
    for row in (*STEP_TRANSITIONS, *RUN_TRANSITIONS):
        guard = f" [{row['conditions'][0].replace('_', ' ')}]" if row["conditions"] else ""
        trigger = Trigger(row["trigger"]).name.lower().replace("_", " ")
        source, dest = (row[end].replace("-", "_") for end in ("source", "dest"))
        assert f"    {source} --> {dest}: {trigger}{guard}\n" in drawn
    assert drawn.count("stateDiagram-v2") == 2

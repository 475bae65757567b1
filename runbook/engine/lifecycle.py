"""The state machines of run and step, as tables. No other module imports ``transitions``.

The tables depend on four behaviours of ``transitions`` 0.9.3. If a callback raises before the state change, the state
stays the same, so nothing runs unrecorded. The initial state fires no callback, so a replay has no side effects. If no
guard passes, a trigger silently returns False, so every source ends with an unguarded row. An exception in
``finalize_event`` is swallowed, so that hook is not used.
"""

import logging
from collections.abc import Mapping, Sequence
from typing import Any, Protocol

from transitions import EventData, Machine

from runbook.plan.generation import RESTORED_DATA, Generation
from runbook.plan.run_status import UNDER_WAY, UNFINISHED_ROLLBACK, RunStatus, Trigger
from runbook.plan.states import (
    FINISHED,
    NOT_BEGUN,
    STEP_STATES,
    HostAnswers,
    ProbeVerdict,
    StepState,
    describe_objections,
)
from runbook.plan.step import Phase, Scope, Step

logging.getLogger("transitions").setLevel(logging.ERROR)  # the journal has every transition

Transition = dict[str, Any]
State = StepState | RunStatus
OTHERWISE = None
"""In a table, the guard of a row that always applies."""


def _transitions(trigger: Trigger, *table: tuple[State | tuple[State, ...], State, str | None]) -> list[Transition]:
    """Turn rows of source, destination and guard into the form that ``transitions`` takes, with plain strings."""
    transitions: list[Transition] = []
    for sources, dest, guard in table:
        conditions = [guard] if guard else []
        for source in sources if isinstance(sources, tuple) else (sources,):
            transitions.append(
                {"trigger": trigger.value, "source": source.value, "dest": dest.value, "conditions": conditions}
            )
    return transitions


_ATTEMPTED = (StepState.ACTING, StepState.FAILED, StepState.UNKNOWN)
_NOT_UNDONE = tuple(state for state in StepState if state is not StepState.UNDONE)

STEP_TRANSITIONS: list[Transition] = [
    *_transitions(
        Trigger.PROCEED,
        (StepState.PENDING, StepState.SKIPPED, "done_everywhere"),
        (StepState.PENDING, StepState.ACTING, "every_host_ready_or_done"),
        (StepState.PENDING, StepState.ACTING, "is_for_workers"),
        (StepState.PENDING, StepState.BLOCKED, OTHERWISE),
        (StepState.ACTING, StepState.DONE, "done_everywhere"),
        (StepState.ACTING, StepState.FAILED, "a_host_says_no"),
        (StepState.ACTING, StepState.UNKNOWN, OTHERWISE),
        (StepState.UNDOING, StepState.UNDONE, "undone_everywhere"),
        (StepState.UNDOING, StepState.STUCK, OTHERWISE),
    ),
    *_transitions(
        Trigger.RESUME,
        (StepState.BLOCKED, StepState.PENDING, OTHERWISE),
        (_ATTEMPTED, StepState.ACTING, OTHERWISE),
        ((StepState.UNDOING, StepState.STUCK), StepState.UNDOING, OTHERWISE),
    ),
    *_transitions(Trigger.SKIP, ((*NOT_BEGUN, *_ATTEMPTED), StepState.SKIPPED, OTHERWISE)),
    *_transitions(Trigger.ROLL_BACK, (_NOT_UNDONE, StepState.UNDOING, OTHERWISE)),
]
"""The step: one state for the whole cluster. The first row with a passing guard wins."""

_NOT_ROLLED_BACK = (
    *UNDER_WAY,
    RunStatus.COMPLETE,
    RunStatus.UNVERIFIED,
    RunStatus.HALTED,
    RunStatus.STUCK,
    RunStatus.ROLLING_BACK,
)

RUN_TRANSITIONS: list[Transition] = [
    *_transitions(Trigger.PREPARE, (RunStatus.PLANNED, RunStatus.PREPARING, OTHERWISE)),
    *_transitions(
        Trigger.BEGIN_OUTAGE,
        (RunStatus.PREPARING, RunStatus.OUTAGE, "prepared_everywhere"),
        (RunStatus.PREPARING, RunStatus.HALTED, OTHERWISE),
    ),
    *_transitions(
        Trigger.BEGIN_REPAIR,
        (RunStatus.PREPARING, RunStatus.REPAIRING, "prepared_everywhere"),
        (RunStatus.PREPARING, RunStatus.HALTED, OTHERWISE),
    ),
    *_transitions(Trigger.VERIFY, ((RunStatus.OUTAGE, RunStatus.REPAIRING), RunStatus.VERIFYING, OTHERWISE)),
    *_transitions(Trigger.COMPLETE, (RunStatus.VERIFYING, RunStatus.COMPLETE, OTHERWISE)),
    *_transitions(
        Trigger.FAIL_VERIFICATION, ((RunStatus.VERIFYING, RunStatus.ROLLING_BACK), RunStatus.UNVERIFIED, OTHERWISE)
    ),
    *_transitions(Trigger.HALT, (UNDER_WAY, RunStatus.HALTED, OTHERWISE)),
    *_transitions(
        Trigger.RESUME,
        (RunStatus.HALTED, RunStatus.PREPARING, "halted_while_preparing"),
        (RunStatus.HALTED, RunStatus.OUTAGE, "halted_in_outage"),
        (RunStatus.HALTED, RunStatus.REPAIRING, "halted_while_repairing"),
        (RunStatus.HALTED, RunStatus.VERIFYING, OTHERWISE),
        (RunStatus.UNVERIFIED, RunStatus.ROLLING_BACK, "in_a_generation"),
        (RunStatus.UNVERIFIED, RunStatus.VERIFYING, OTHERWISE),
        (RunStatus.STUCK, RunStatus.ROLLING_BACK, OTHERWISE),
    ),
    *_transitions(Trigger.ROLL_BACK, (_NOT_ROLLED_BACK, RunStatus.ROLLING_BACK, OTHERWISE)),
    *_transitions(
        Trigger.BEGIN_GENERATION, ((*_NOT_ROLLED_BACK, RunStatus.ROLLED_BACK), RunStatus.ROLLING_BACK, OTHERWISE)
    ),
    *_transitions(
        Trigger.END_GENERATION,
        (RunStatus.ROLLING_BACK, RunStatus.COMPLETE, "brings_restored_data"),
        (RunStatus.ROLLING_BACK, RunStatus.ROLLED_BACK, OTHERWISE),
    ),
    *_transitions(
        Trigger.ABANDON_GENERATION,
        (RunStatus.ROLLING_BACK, RunStatus.COMPLETE, "was_complete"),
        (RunStatus.ROLLING_BACK, RunStatus.UNVERIFIED, "was_unverified"),
        (RunStatus.ROLLING_BACK, RunStatus.ROLLED_BACK, "was_rolled_back"),
        (RunStatus.ROLLING_BACK, RunStatus.STUCK, "was_on_its_way_back"),
        (RunStatus.ROLLING_BACK, RunStatus.HALTED, OTHERWISE),
    ),
    *_transitions(Trigger.END_SWAP_BACK, (RunStatus.ROLLING_BACK, RunStatus.ROLLED_BACK, OTHERWISE)),
    *_transitions(Trigger.FAIL_ROLLBACK, (RunStatus.ROLLING_BACK, RunStatus.STUCK, OTHERWISE)),
]
"""The run, as the responder sees it. A halted run remembers its previous state.

``ROLL_BACK`` swaps the data back. ``BEGIN_GENERATION`` begins a rollback that restores; see ``engine.generations``.
"""


class StepRunner(Protocol):
    """The work behind a step's state machine; implemented by the engine's executor."""

    def observe(self, step: Step, state: StepState) -> HostAnswers:
        """Ask each host whether the step is ready or done, done, or undone, depending on the state."""

    def record_step(
        self, step: Step, source: StepState, dest: StepState, trigger: Trigger, answers: HostAnswers
    ) -> None:
        """Journal the transition. If this raises, the state does not change."""

    def act(self, step: Step) -> None:
        """Wait until the hosts are idle, then run the step on those that have not done it."""

    def undo(self, step: Step) -> None:
        """Wait until the hosts are idle, then undo the step on all of them."""


class RunRecorder(Protocol):
    """The work behind the run's state machine; implemented by the engine."""

    def record_run(self, source: RunStatus, dest: RunStatus, fields: Mapping[str, object]) -> None:
        """Journal the transition. If this raises, the state does not change."""

    def prepared_everywhere(self) -> bool:
        """True if every prepare step is done on every host: the barrier."""

    @property
    def generation(self) -> Generation:
        """The newest generation."""


def _source_and_dest(event: EventData) -> tuple[str, str]:
    """Return the source and destination state. An event that is about to be recorded always has a transition."""
    if event.transition is None or event.transition.dest is None:
        raise RuntimeError(f"{event.event.name}: a transition without source and destination")
    return event.transition.source, event.transition.dest


class StepRun:
    """One step of one run. ``answers`` has each host's latest answer."""

    state: StepState

    def __init__(self, step: Step, runner: StepRunner, state: StepState = StepState.PENDING) -> None:
        self.step = step
        self.runner = runner
        self.answers: HostAnswers = {}
        self.machine = Machine(
            model=self,
            states=list(STEP_STATES),
            transitions=STEP_TRANSITIONS,
            initial=StepState(state),
            auto_transitions=False,
            send_event=True,
            prepare_event="observe",
            before_state_change="record",
        )

    @property
    def is_finished(self) -> bool:
        """True if the step has nothing left to do."""
        return self.state in FINISHED

    @property
    def has_begun(self) -> bool:
        """True if the step may have changed a host."""
        return self.state not in NOT_BEGUN

    @property
    def failure_text(self) -> str:
        """The step's title, and what the hosts object."""
        return f"{self.step.title()}: {describe_objections(self.answers)}"

    def fire(self, trigger: Trigger) -> bool:
        """Take the first transition of this trigger whose guard passes."""
        return bool(self.trigger(str(trigger)))  # type: ignore[attr-defined]  # added to the model by transitions

    def try_to_finish(self) -> bool:
        """Begin or continue an unfinished step, until it cannot go on. Return True if it is finished then."""
        if self.state is not StepState.PENDING:
            self.fire(Trigger.RESUME)
        while self.state in (StepState.PENDING, StepState.ACTING):
            self.fire(Trigger.PROCEED)
        return self.is_finished

    def try_to_undo(self) -> bool:
        """Begin or continue to undo the step, unless it is undone. Return True if it is undone then."""
        if self.state is not StepState.UNDONE:
            is_half_undone = self.state in (StepState.UNDOING, StepState.STUCK)
            self.fire(Trigger.RESUME if is_half_undone else Trigger.ROLL_BACK)
            self.fire(Trigger.PROCEED)
        return self.state is StepState.UNDONE

    # Hooks.

    def observe(self, event: EventData) -> None:
        """Ask the hosts once for each ``proceed``, the only trigger with guards."""
        self.answers = self.runner.observe(self.step, self.state) if event.event.name == Trigger.PROCEED else {}

    def record(self, event: EventData) -> None:
        """Journal the transition before the state changes, and so before any action."""
        source, dest = _source_and_dest(event)
        self.runner.record_step(self.step, StepState(source), StepState(dest), Trigger(event.event.name), self.answers)

    def on_enter_ACTING(self, _: EventData) -> None:
        """Run the step."""
        self.runner.act(self.step)

    def on_enter_UNDOING(self, _: EventData) -> None:
        """Undo the step."""
        self.runner.undo(self.step)

    # Guards.

    def _all_verdicts_are(self, *allowed: ProbeVerdict) -> bool:
        return all(answer.verdict in allowed for answer in self.answers.values())

    def done_everywhere(self, _: EventData) -> bool:
        """True if every host confirms the postcondition. It is not enough that a host is ready."""
        return self._all_verdicts_are(ProbeVerdict.YES)

    def every_host_ready_or_done(self, _: EventData) -> bool:
        """True if every host may start the step, or has done it."""
        return self._all_verdicts_are(ProbeVerdict.YES, ProbeVerdict.READY)

    def is_for_workers(self, _: EventData) -> bool:
        """True if the step acts on workers. Workers have no barrier, so no worker waits for another."""
        return self.step.on is Scope.WORKERS

    def undone_everywhere(self, _: EventData) -> bool:
        """True if nothing of the step remains on any host."""
        return self._all_verdicts_are(ProbeVerdict.YES)

    def a_host_says_no(self, _: EventData) -> bool:
        """True if a host has answered that the condition does not hold there."""
        return any(answer.is_no for answer in self.answers.values())


def is_outage_unfinished(steps: Sequence[StepRun]) -> bool:
    """Return True if an outage step was tried, and not all of them are done."""
    outage_steps = [step_run for step_run in steps if step_run.step.phase is Phase.OUTAGE]
    was_tried = any(step_run.state is not StepState.PENDING for step_run in outage_steps)
    return was_tried and not all(step_run.is_finished for step_run in outage_steps)


class RunMachine:
    """The run as a whole."""

    state: str
    """Kept by ``transitions``. Read :attr:`status`."""

    def __init__(
        self, recorder: RunRecorder, status: RunStatus = RunStatus.PLANNED, halted_from: RunStatus | None = None
    ) -> None:
        self.recorder = recorder
        self.halted_from = halted_from
        self.machine = Machine(
            model=self,
            states=[known.value for known in RunStatus],
            transitions=RUN_TRANSITIONS,
            initial=str(status),
            auto_transitions=False,
            send_event=True,
            before_state_change="record",
        )

    @property
    def status(self) -> RunStatus:
        """The run's state."""
        return RunStatus(self.state)

    def fire(
        self, trigger: Trigger, why: str = "", reason: str = "", details: Mapping[str, object] | None = None
    ) -> bool:
        """Take a transition. The text ``why``, the code ``reason`` and the ``details`` go into its journal line."""
        fields: dict[str, object] = {"why": why}
        if reason:
            fields["reason"] = reason
        fields.update(details or {})
        return bool(self.trigger(str(trigger), fields=fields))  # type: ignore[attr-defined]  # added by transitions

    def record(self, event: EventData) -> None:
        """Journal the transition before the state changes."""
        source, dest = map(RunStatus, _source_and_dest(event))
        self.recorder.record_run(source, dest, event.kwargs["fields"])
        # An abandoned rollback leaves this value unchanged.
        if dest is RunStatus.HALTED and source is not RunStatus.ROLLING_BACK:
            self.halted_from = source

    # Guards.

    def prepared_everywhere(self, _: EventData) -> bool:
        """True if every prepare step is done on every host. This is the barrier before the outage."""
        return self.recorder.prepared_everywhere()

    def in_a_generation(self, _: EventData) -> bool:
        """True if the newest generation is a rollback by restore."""
        return self.recorder.generation.is_rollback

    def brings_restored_data(self, _: EventData) -> bool:
        """True if the generation restores the data that came from the plan's snapshot."""
        return self.recorder.generation.data_to_restore == RESTORED_DATA

    def was_complete(self, _: EventData) -> bool:
        """True if the run was complete before the generation began."""
        return self.recorder.generation.previous_status == RunStatus.COMPLETE

    def was_unverified(self, _: EventData) -> bool:
        """True if the run was unverified before the generation began."""
        return self.recorder.generation.previous_status == RunStatus.UNVERIFIED

    def was_rolled_back(self, _: EventData) -> bool:
        """True if the run was rolled back before the generation began."""
        return self.recorder.generation.previous_status == RunStatus.ROLLED_BACK

    def was_on_its_way_back(self, _: EventData) -> bool:
        """True if an earlier rollback was unfinished when the generation began."""
        return self.recorder.generation.previous_status in UNFINISHED_ROLLBACK

    def halted_while_preparing(self, _: EventData) -> bool:
        """True if the run was halted before anything was stopped."""
        return self.halted_from in (RunStatus.PLANNED, RunStatus.PREPARING)

    def halted_in_outage(self, _: EventData) -> bool:
        """True if the run was halted during the outage."""
        return self.halted_from == RunStatus.OUTAGE

    def halted_while_repairing(self, _: EventData) -> bool:
        """True if a repair was halted after it had begun to change the cluster."""
        return self.halted_from == RunStatus.REPAIRING

"""A rollback by restore: begin a generation of steps, or abandon it.

Once a restored API server was started, clients have seen its revisions, and the cluster must never go below them: a
watch from a future revision stays silent. So the data that was set aside is restored by the same steps as any snapshot,
above every revision that clients have seen (``runbook.plan.generation``). Everything is prepared while the cluster
still serves. If preparing fails, the run is unchanged.
"""

from collections.abc import Sequence
from typing import NoReturn

from runbook.base.errors import Halted, HostLocked, NextStep, Refused
from runbook.engine.active_run import ActiveRun
from runbook.engine.locking import describe_unreleased_locks
from runbook.engine.probing import ask_once
from runbook.engine.undoing import undo_in_reverse
from runbook.plan.edits import PROTECTS
from runbook.plan.run_status import RunStatus, Trigger
from runbook.plan.states import FINISHED, HostAnswers, ProbeVerdict, StepState, answers_with, describe_objections
from runbook.plan.step import Effect, Phase

RUN_UNCHANGED = "the run is in the same state as before the rollback; the rollback's preparation was undone"
UNLOCKED_STATUSES = (RunStatus.COMPLETE, RunStatus.UNVERIFIED, RunStatus.ROLLED_BACK)


def begin(run: ActiveRun, data_to_restore: str, why: str, source_host: str) -> None:
    """Begin a generation that restores the old or the restored data, and lock the hosts for its steps.

    Raises HostLocked, Halted, Refused (the run is unchanged).
    """
    run.lock.require_no_foreign_lock()
    run.operation.require_manifests_unchanged(run.executor.nodes, is_rollback=True)
    _require_own_data_in_place(run)
    run.claim_hosts(is_rollback=True)
    history = run.history
    number = history.generation_count + 1
    details: dict[str, object] = {
        "generation": number,
        "back_to": data_to_restore,
        "base": history.generation.number,
        "shared": [step.id() for step in run.procedure.once_per_run_steps],
        # The run ID keeps the token unique among runs of the same plan: equal tokens would give equal cluster IDs.
        "token": f"{run.inputs.run}-back-{number}",
        PROTECTS: True,
    }
    if source_host:
        details["named"] = source_host
    run.machine.fire(Trigger.BEGIN_GENERATION, why, details=details)
    run.load_generation()
    try:
        run.lock.reacquire()  # after journalling: these locks then always belong to a journalled rollback
    except HostLocked:
        _return_to_previous_generation(run, "another run has locked a host")
        raise


def abandon(run: ActiveRun, why: str) -> HostAnswers:
    """Undo the newest generation; the run is as before. Return the answers of the hosts that could not be unlocked."""
    shared_steps = run.procedure.once_per_run_steps
    undo_in_reverse(run, [current for current in run.steps if current.has_begun and current.step not in shared_steps])
    _restore_previous_services(run)
    was_unlocked = run.generation.previous_status in UNLOCKED_STATUSES
    still_locked = run.lock.release() if was_unlocked else {}
    _return_to_previous_generation(run, why)
    return still_locked


def abandon_and_refuse(run: ActiveRun, summary: str, message: str, next_steps: Sequence[NextStep] = ()) -> NoReturn:
    """Undo a rollback's preparation, and raise Refused. The journal gets the summary, and the error the message."""
    still_locked = abandon(run, summary)
    sentences = run.describe_situation()
    facts = [RUN_UNCHANGED]
    if still_locked:
        facts.append(describe_unreleased_locks(still_locked))
    sentences["facts"] = "\n".join([*facts, sentences["facts"]])

    # The responder wants to go back, and `finish` would make that impossible.
    usual_steps = tuple(step for step in sentences["next"] if step.verb != "finish")
    if next_steps:
        refused_command = run.advice.rollback_command(run.history, run.inputs.run).command
        usual_steps = tuple(step for step in usual_steps if step.command != refused_command)
    sentences["next"] = (*next_steps, *usual_steps)
    raise Refused(message, reference="rollback-refused", **sentences)


def _return_to_previous_generation(run: ActiveRun, why: str) -> None:
    run.machine.fire(Trigger.ABANDON_GENERATION, why, details={"abandoned": run.generation.number})
    run.load_generation()


def _require_own_data_in_place(run: ActiveRun) -> None:
    """Raise Refused if the data or manifests in place are not this run's, or Halted if a host does not answer."""
    probes = {target.name: run.procedure.probe_may_begin_generation(target) for target in run.executor.nodes}
    answers = ask_once(run.hosts, probes)
    refusing = answers_with(answers, ProbeVerdict.NO)
    objections = refusing or answers_with(answers, ProbeVerdict.UNKNOWN)
    if objections:
        error_type = Refused if refusing else Halted
        raise error_type(
            f"{run.inputs.run} cannot be rolled back now: {describe_objections(objections)}",
            reference="cannot-roll-back",
            **run.advice.describe_refused_rollback(run.history, run.executor.members, objections),
        )


def _restore_previous_services(run: ActiveRun) -> None:
    """After a swap back, repeat what the previous generation had done: restart the kubelets.

    Undoing the first step of the outage starts everything. So stop again what that generation had not started yet.
    """
    if not any(current.step.phase is Phase.OUTAGE and current.state is StepState.UNDONE for current in run.steps):
        return
    previous_states = run.history.earlier_generations[-1].steps
    executor = run.executor
    for step in run.procedure.steps_of(run.generation):
        if Effect.RESTARTS_WATCHERS in step.effects and previous_states.get(step.id()) == StepState.DONE:
            restarts = {target.name: list(step.do(target)) for target in executor.targets_of(step)}
            executor.run_actions(step, restarts, "again")

    step_ids = run.procedure.effects
    had_started_api = previous_states.get(step_ids[Effect.ENDS_OUTAGE]) in FINISHED
    had_started_controllers = previous_states.get(step_ids[Effect.STARTS_CONTROLLERS]) in FINISHED
    if had_started_api and not had_started_controllers:
        start_controllers = run.procedure.step(step_ids[Effect.STARTS_CONTROLLERS])
        stops = {target.name: start_controllers.undo(target) for target in executor.targets_of(start_controllers)}
        executor.run_actions(start_controllers, stops, "again")

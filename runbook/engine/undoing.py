"""Undo steps: check that this is allowed, and give manual commands if a step cannot be undone."""

from collections.abc import Container, Sequence
from typing import NamedTuple, NoReturn

from runbook.base.errors import Halted, Refused
from runbook.base.pasting import as_root_on
from runbook.engine.active_run import ActiveRun
from runbook.engine.lifecycle import StepRun
from runbook.engine.probing import ask_once
from runbook.plan.events import Event
from runbook.plan.run_status import RunStatus
from runbook.plan.states import HostAnswers, ProbeVerdict, StepState, answers_with, describe_objections
from runbook.plan.step import Phase, Probe, Scope, Target


class UndoGuard(NamedTuple):
    """What must hold on one host before a step may be undone; see ``Step.may_undo``."""

    step_run: StepRun
    host: str
    probe: Probe


def select_steps_to_undo(run: ActiveRun) -> list[StepRun]:
    """Return the steps that a swap back undoes. Raises Refused if a step's guard objects; ``--give-up`` leaves it.

    An absent host that answers is asked too, if the undo on the other hosts takes a part of its change back.
    """
    history = run.history
    steps = [
        step_run
        for step_run in run.built_in_steps
        if step_run.has_begun and not history.is_too_late_to_undo(step_run.step.undoable_until)
    ]
    absent_nodes = [Target(run.plan, run.inputs, run.plan.node(name)) for name in history.absent]
    dependent_steps = [step_run for step_run in steps if step_run.step.stays_with_guarded_step]
    guards = list_guards(steps, run.executor.nodes, run.executor.workers) + list_guards(dependent_steps, absent_nodes)
    if history.is_given_up:
        return drop_guarded_steps(steps, guards)

    objection = find_objection(run, guards, may_be_silent=history.absent)
    if not objection:
        return steps
    for host in objection:
        if history.absent.get(host) == history.steps:  # it has missed nothing, and a resume needs it
            run.journal.append(Event.PRESENT, {}, host=host)
    raise Refused(
        f"{run.inputs.run} cannot be rolled back now: {describe_objections(objection)}",
        reference="undo-unsafe",
        facts="this command changed nothing",
        meaning="a rollback now could stop services that work, or destroy data or files that do not belong to this run",
        next=run.advice.alternatives_to_rollback(run.history, run.inputs.run),
    )


def list_guards(steps: Sequence[StepRun], nodes: Sequence[Target], workers: Sequence[Target] = ()) -> list[UndoGuard]:
    """Return the guards of the steps that are not undone yet."""
    guards = []
    for step_run in steps:
        for target in step_run.step.select_targets(nodes, workers):
            probe = step_run.step.may_undo(target)
            if probe.questions and step_run.state is not StepState.UNDONE:
                guards.append(UndoGuard(step_run, target.name, probe))
    return guards


def drop_guarded_steps(steps: Sequence[StepRun], guards: Sequence[UndoGuard]) -> list[StepRun]:
    """Return the steps without those that have a guard, and those that these depend on."""
    if not guards:
        return list(steps)
    guarded = [guard.step_run for guard in guards]
    return [step_run for step_run in steps if step_run not in guarded and not step_run.step.stays_with_guarded_step]


def find_objection(run: ActiveRun, guards: Sequence[UndoGuard], may_be_silent: Container[str] = ()) -> HostAnswers:
    """Return the answer of the first host whose guard does not hold, if there is one."""
    distinct_guards = {(guard.host, guard.probe.claims): guard for guard in guards}
    for guard in distinct_guards.values():
        answer = ask_once(run.hosts, {guard.host: guard.probe})[guard.host]
        is_excused = answer.is_unknown and guard.host in may_be_silent
        if not (answer.is_yes or is_excused):
            return {guard.host: answer}
    return {}


def require_outage_undoable(run: ActiveRun, steps: Sequence[StepRun]) -> None:
    """Raise Refused or Halted if these steps must not be undone. Only steps of the outage need this check."""
    outage_steps = [step_run for step_run in steps if step_run.step.phase is Phase.OUTAGE]
    if any(step_run.has_begun and step_run.state is not StepState.UNDONE for step_run in outage_steps):
        require_safe_to_swap_back(run, run.executor.nodes)


def require_safe_to_swap_back(run: ActiveRun, nodes: Sequence[Target]) -> None:
    """Raise Refused if a host's data is not as this run left it, or Halted if a host does not answer.

    A silent host may have a later run's data, so nothing is undone on a guess. If the only problem is old data that was
    moved, a person can fix that: raises Halted, with the commands to type.
    """
    run.operation.require_manifests_unchanged(nodes, is_rollback=True)
    answers = ask_once(run.hosts, {target.name: run.procedure.probe_may_swap_back(target) for target in nodes})
    objections = answers_with(answers, ProbeVerdict.NO) or answers_with(answers, ProbeVerdict.UNKNOWN)
    if not objections:
        return

    refusing = [target for target in nodes if answers[target.name].is_no]
    old_data_answers = ask_once(
        run.hosts, {target.name: run.procedure.probe_old_data_present(target) for target in refusing}
    )
    can_be_fixed = all(old_data_answers[target.name] == answers[target.name] for target in refusing)
    without_old_data = refusing if can_be_fixed else []
    manual_commands = []
    for target in without_old_data:
        manual_commands += [as_root_on(target.name), *run.procedure.data_repair_commands(target)]
    names_without_old_data = [target.name for target in without_old_data]
    error_type = Halted if can_be_fixed else Refused
    raise error_type(
        f"{run.inputs.run} cannot be rolled back now: {describe_objections(objections)}",
        reference="cannot-roll-back",
        **run.advice.describe_refused_rollback(run.history, run.executor.members, objections, names_without_old_data),
        by_hand=manual_commands,
    )


def undo_in_reverse(run: ActiveRun, steps: Sequence[StepRun]) -> None:
    """Undo these steps, the last one first. Raises Halted if one cannot be undone now."""
    for current in reversed(steps):
        if not current.try_to_undo() and not _may_stay(run, current):
            _raise_stuck(run, current)


def _may_stay(run: ActiveRun, current: StepRun) -> bool:
    """Return True if the rollback goes on although this step could not be undone."""
    history = run.history
    if current.step.on is Scope.WITNESS:
        # Without a quorum, etcd's member list cannot change. The restore that is then needed must find no lock.
        return history.is_given_up
    if current.step.on is Scope.WORKERS:
        # A lost worker must not keep the keys of the CAs on new machines, nor a repair's locks.
        return history.is_on_fresh_hosts or bool(history.repairs)
    return False


def _raise_stuck(run: ActiveRun, current: StepRun) -> NoReturn:
    """Mark the run as stuck. Raises Halted, with the commands to type on hosts that say no."""
    why = f"cannot undo {current.step.title()!r}: {describe_objections(current.answers)}"
    run.halt("", why)
    manual_commands = _list_manual_commands(run, current)
    if manual_commands:
        run.journal.append(Event.MANUAL_COMMANDS, {"lines": manual_commands})
    message = f"the rollback is stuck: {why}"
    output_hint = run.find_output_hint(current.answers)
    if output_hint is not None:
        message += f"\n{output_hint}"
    sentences = run.describe_situation(current.answers)
    raise Halted(message, reference="rollback-stuck", **sentences, by_hand=manual_commands)


def _list_manual_commands(run: ActiveRun, current: StepRun) -> list[str]:
    """Return commands for each host that does not say yes. Only a rollback can undo prepare steps."""
    if current.state is not StepState.STUCK or current.step.phase is not Phase.OUTAGE:
        return []
    commands = []
    for target in run.executor.nodes:
        answer = current.answers.get(target.name)
        if answer and not answer.is_yes:
            commands += [as_root_on(target.name), *run.procedure.manual_commands(target)]
    return commands


def retry_custom_undos(run: ActiveRun) -> None:
    """If the rollback has ended, run the undos that have failed once more. Raises HostLocked, Halted."""
    if run.status is RunStatus.ROLLED_BACK and run.history.can_retry_undos:
        run.lock.require_no_foreign_lock()
        run.claim_hosts()
        undo_custom_steps(run)


def undo_custom_steps(run: ActiveRun) -> None:
    """Run the undo of each custom step that began, in reverse order. One that fails is left to a person.

    Raises Halted if the end of an undo is unknown: the next one may depend on it.
    """
    for step in reversed(run.procedure.steps):
        if not step.is_custom or not run.operation.is_undo_owed(step):
            continue
        current = StepRun(step, run.operation.runner_for(step), run.history.custom_steps[step.id()].state)
        current.try_to_undo()
        if run.operation.is_undo_owed(step):
            if run.status is RunStatus.ROLLED_BACK:
                return  # this undo stays work by hand
            objections = describe_objections(current.answers)
            why = f"it is unknown whether the custom step `{step.title()}` was undone: {objections}"
            run.halt("", why)
            raise Halted(f"the rollback is stuck: {why}", reference="rollback-stuck", **run.describe_situation())

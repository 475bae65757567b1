"""Verify on the hosts how a run ended, if this machine knows it only from a copy of the journal.

A copy may say that a run is complete or rolled back although the hosts are in another state. So the hosts are asked,
read-only, before anyone relies on it. If they have done less, the run continues from their actual state.
"""

from collections.abc import Callable, Sequence

from runbook.base.errors import Halted
from runbook.engine.active_run import ActiveRun
from runbook.engine.lifecycle import StepRun
from runbook.engine.probing import ask_once
from runbook.plan.events import Event
from runbook.plan.run_status import RunStatus, Trigger
from runbook.plan.states import (
    HostAnswers,
    ProbeVerdict,
    StepState,
    answers_other_than_yes,
    answers_with,
    describe_objections,
)
from runbook.plan.step import Phase, Probe, Step, Target

HOSTS_DISAGREE = "the hosts do not match the copy of the journal"


def require_resumable(run: ActiveRun) -> None:
    """For a run that a copy calls complete: mark the steps that the hosts do not confirm, to run them again.

    Raises Halted if a host does not answer, or if the first of these steps may not start.
    """
    reopened = reopen_unconfirmed_steps(run)
    if not reopened:
        return
    step = reopened[0].step
    objections = answers_other_than_yes(_ask_every_host(run, step, step.ready))
    if objections:
        raise Halted(
            f"a copy of the journal says that the run ended, but the hosts show otherwise: the step {step.title()!r} "
            f"is not done, and cannot start: {describe_objections(objections)}",
            reference="outcome-not-shown",
            **run.describe_situation(objections),
        )


def reopen_unconfirmed_steps(run: ActiveRun) -> Sequence[StepRun]:
    """For a run that a copy calls complete: ask the hosts which steps are really done, and journal the answer.

    A step's result either lasts or is undone by a later step. So the steps with lasting results are asked about first.
    Returns the steps that are not done. Raises Halted if a host does not answer.
    """
    if not run.history.status_claimed_by_copy:
        return ()
    steps = [current for current in run.built_in_steps if current.step.phase is Phase.OUTAGE and current.is_finished]
    answers: HostAnswers = {}
    for index, current in enumerate(steps):
        if "done" not in current.step.lasting_postconditions:
            continue
        answers = _ask_every_host(run, current.step, current.step.done)
        if answers_other_than_yes(answers):
            reopened = steps[_find_first_not_done(run, steps, index) :]
            _record_reopened(run, reopened, answers)
            _record_status(run, RunStatus.ROLLING_BACK if run.generation.is_rollback else RunStatus.OUTAGE)
            _record_answers(run, answers)
            run.load_generation()
            return reopened
    _record_answers(run, answers)
    return ()


def _find_first_not_done(run: ActiveRun, steps: Sequence[StepRun], index: int) -> int:
    """Go back from a step that is not done, over the steps without a lasting result that are not done either."""
    while index > 0:
        previous = steps[index - 1].step
        if "done" in previous.lasting_postconditions:
            break
        if not answers_other_than_yes(_ask_every_host(run, previous, previous.done)):
            break
        index -= 1
    return index


def reopen_unconfirmed_rollback(run: ActiveRun) -> None:
    """For a run that a copy calls rolled back: if a host still has something of the run, undo all steps again.

    The saved manifests are removed last, so while they exist, the rollback was not finished. Raises Halted if a host
    does not answer.
    """
    if not run.history.status_claimed_by_copy:
        return
    undone_steps = [current for current in run.built_in_steps if current.state is StepState.UNDONE]
    answers: HostAnswers = {}
    for current in undone_steps:
        if "undone" not in current.step.lasting_postconditions:
            continue
        answers = _ask_every_host(run, current.step, current.step.undone)
        if answers_other_than_yes(answers):
            _record_reopened(run, undone_steps, answers)
            _record_status(run, RunStatus.STUCK)
            break
    _record_answers(run, answers)
    run.load_generation()


def _record_reopened(run: ActiveRun, steps: Sequence[StepRun], answers: HostAnswers) -> None:
    for current in steps:
        run.executor.record_step(current.step, current.state, StepState.UNKNOWN, Trigger.ADOPT, answers)


def _record_status(run: ActiveRun, status: RunStatus) -> None:
    """Write the run's status to the journal. This corrects the journal, so it bypasses the table of transitions."""
    run.journal.append(Event.STATE, {"from": run.status, "to": status, "why": HOSTS_DISAGREE})


def _record_answers(run: ActiveRun, answers: HostAnswers) -> None:
    run.journal.append(Event.OUTCOME_CHECKED, {"saw": {host: str(answer.verdict) for host, answer in answers.items()}})


def _ask_every_host(run: ActiveRun, step: Step, build_probe: Callable[[Target], Probe]) -> HostAnswers:
    """Ask each of the step's hosts the probe, and return the answers.

    Raises Halted if a host does not answer, because silence proves nothing.
    """
    answers = ask_once(run.hosts, {target.name: build_probe(target) for target in run.executor.targets_of(step)})
    silent_hosts = answers_with(answers, ProbeVerdict.UNKNOWN)
    if silent_hosts:
        raise Halted(
            f"only a copy of the journal says that the run ended, and not every host answers to confirm the step "
            f"{step.title()!r}: {describe_objections(silent_hosts)}",
            reference="outcome-unknown",
            **run.describe_situation(silent_hosts),
        )
    return answers

"""Ask a person before a run goes on that has waited before its outage. No engine has started yet."""

import sys
from collections.abc import Callable, Sequence
from contextlib import closing
from dataclasses import replace
from functools import partial

from runbook.base.clock import RealClock
from runbook.base.errors import Interrupted, TerminalClosed, UsageError, with_typed_options
from runbook.engine.runs.entries import StateChange
from runbook.engine.runs.run_history import RunHistory
from runbook.hosts.connecting import find_missing_login_files, host_connector
from runbook.operate import journalled_stakes
from runbook.operate.advice import next_steps
from runbook.operate.consent import discarded_writes
from runbook.operate.consent.last_look import LastLook
from runbook.operate.consent.prompt import Assessment, Consent
from runbook.operate.registry import procedure_of_run
from runbook.operate.view.progress import waiting
from runbook.plan.plan import Plan
from runbook.plan.reason import NEWER_WRITES
from runbook.plan.run_status import ROLLBACK_STATUSES
from runbook.plan.states import NOT_BEGUN, StepState
from runbook.plan.step import Effect, RunInputs
from runbook.plan.transport import READ_ONLY_CLAIM, Hosts

Assessor = Callable[[Plan, RunInputs, RunHistory, Hosts], Assessment]


def has_begun_changing(history: RunHistory) -> bool:
    """Return True if the newest generation may have changed the cluster, or is being undone."""
    if history.is_undoing_generation:
        return True
    if not history.generation.is_rollback and history.status in ROLLBACK_STATUSES:
        return True
    for step in procedure_of_run(history.header).steps_of(history.generation):
        state = history.steps.get(step.id(), StepState.PENDING)
        is_about_to_stop = Effect.BEGINS_OUTAGE in step.effects and state == StepState.ACTING
        has_sent_nothing = is_about_to_stop and not (history.in_outage or history.was_revived)
        if step.phase.changes_cluster and state not in NOT_BEGUN and not has_sent_nothing:
            return True
    return False


def is_before_outage(history: RunHistory) -> bool:
    """Return True if the newest generation is on its way to an outage that has not begun."""
    if history.in_outage or has_begun_changing(history):
        return False
    # No consent lets a run go on that has found newer writes than `member://freshest` promises.
    return history.generation.is_rollback or all(
        change.reason != NEWER_WRITES for change in history.entries(StateChange)
    )


def ask_before_continuing(
    consent: Consent, plan: Plan, inputs: RunInputs, history: RunHistory, without: Sequence[str]
) -> None:
    """Ask before a run continues. No engine has started, so a person who declines leaves the run as it was."""
    if not (consent.ask and is_before_outage(history)):
        return
    if plan.repair or plan.fresh_hosts or find_missing_login_files(plan):
        return
    consent.accepted = journalled_stakes.accepted_stakes(history)
    try:
        consent.ask_until_covered(partial(connect_and_assess, _look_after_wait, plan, inputs, history, without))
    except TerminalClosed:
        return  # the guard records a halt, of which the webhooks are told
    except (UsageError, Interrupted) as error:
        # The run still has its locks and files, so the person must learn how to end it.
        sentences = next_steps.describe_from_journal(history, history.run_id)
        error.facts = sentences["facts"]
        error.meaning = sentences["meaning"]
        error.next = with_typed_options(sentences["next"])
        raise


def connect_and_assess(
    assessor: Assessor, plan: Plan, inputs: RunInputs, history: RunHistory, without: Sequence[str]
) -> Assessment:
    """Connect to the hosts, and return what ``assessor`` finds to be at stake.

    This function opens its own connections, because no engine has started.
    """
    inputs = replace(inputs, absent=tuple(dict.fromkeys((*history.non_participants, *without))))
    waiting.say(sys.stderr, "counting the writes that would be discarded")
    with (
        waiting.showing_activity(sys.stderr, "waiting for the hosts"),
        closing(host_connector(plan, READ_ONLY_CLAIM)(inputs)) as hosts,
    ):
        return assessor(plan, inputs, history, hosts)


def _look_after_wait(plan: Plan, inputs: RunInputs, history: RunHistory, hosts: Hosts) -> Assessment:
    if history.generation.is_rollback:  # its checks need the inputs that only an engine derives
        return discarded_writes.assess_begun_rollback(plan, inputs, history, hosts)
    return LastLook(plan, inputs, history, hosts, RealClock()).after_wait()

"""Check whether a command may work on a run now, from the journal alone, while the run's local lock is held.

A ``why_nothing_…`` function says whether there is work. If there is, a ``require_…`` function raises UsageError if the
command is not allowed.
No host is asked, and another machine may have continued the run since, so errors give the
time of the last known state.

A rollback of a run that has only prepared also removes and closes it. If that is interrupted, it can be continued.
"""

from collections.abc import Sequence
from enum import StrEnum

from runbook import __version__
from runbook.base import formats
from runbook.base.errors import NextStep, UsageError, with_typed_options
from runbook.engine.runs import migrations, program_source
from runbook.engine.runs.entries import EngineStart
from runbook.engine.runs.run_history import RunHistory
from runbook.operate.advice import next_steps, repairs, run_commands
from runbook.plan.absent_nodes import require_all_fresh_hosts
from runbook.plan.generation import OLD_DATA, RESTORED_DATA
from runbook.plan.run_status import ROLLBACK_STATUSES, UNFINISHED_ROLLBACK, RunStatus

_STATUS_WORDING = {
    RunStatus.OUTAGE: "in the outage",
    RunStatus.ROLLING_BACK: "rolling back",
    RunStatus.ROLLED_BACK: "rolled back",
}
"""States that need other words after "is"."""


class NoWork(StrEnum):
    """Why a command has nothing to do on a run. The value is what the responder reads."""

    ENDED_ELSEWHERE = "this run was ended on another machine, and its files were removed from the hosts"
    COMPLETE = "this run is complete, with no pending steps"
    CLOSED = "this run is closed: there is nothing to resume"
    REFUSED = "this run was refused, and changed nothing"
    ALREADY_ROLLED_BACK = "this run has already been rolled back"
    ALREADY_RESTORED = "the run has already returned to the restored data"
    ALREADY_CLOSED = "this run has already been closed"


def why_nothing_to_resume(history: RunHistory) -> NoWork | None:
    """Return why `resume` has nothing to do; None if it has work, or must refuse."""
    if history.ended_elsewhere:
        return NoWork.ENDED_ELSEWHERE
    if history.status == RunStatus.COMPLETE and not history.absent:
        return NoWork.COMPLETE
    if history.closed and history.status not in (RunStatus.ROLLING_BACK, RunStatus.ROLLED_BACK):
        return NoWork.CLOSED  # absent nodes may have joined the cluster anew: nothing there is this run's any more
    return None


def require_resumable(history: RunHistory, run_id: str) -> None:
    """Raise UsageError if the run cannot be resumed."""
    if history.status == RunStatus.ROLLED_BACK:
        has_pending_steps = history.generation.is_rollback and history.absent and not history.closed
        if not has_pending_steps:
            ending = "was refused" if history.was_refused else "was rolled back"
            raise UsageError(
                f"{run_id} {ending}: there is nothing to resume",
                reference="nothing-to-resume",
                **next_steps.describe_from_journal(history, run_id),
            )
    elif history.finishing and history.status != RunStatus.ROLLING_BACK:
        raise _removal_begun_error(history, run_id, "resumed")
    require_known_version(history, run_id, "resume")


def require_recorded_consent(history: RunHistory, run_id: str) -> None:
    """Raise UsageError if `resume` would continue a rollback that discards writes, and nobody has agreed to that.

    The consent may have been lost with its journal.
    """
    discards_writes = history.may_have_served or history.generation.is_rollback
    if history.status in UNFINISHED_ROLLBACK and discards_writes and not history.consented:
        sentences = next_steps.describe_from_journal(history, run_id)
        sentences["next"] = (run_commands.rollback_command(history, run_id),)
        raise UsageError(
            "this rollback discards all writes to the restored cluster, and the journal does not record that you "
            "agreed: the command needs --discard-writes; nothing was changed just now",
            reference="consent-needed",
            **sentences,
        )


def only_finish_or_rollback_remains(history: RunHistory) -> bool:
    """True if no step is pending, but a rollback or `finish` may still need the hosts."""
    if history.ended_elsewhere or history.is_unsigned or history.status == RunStatus.ROLLING_BACK:
        return False
    if history.closed:
        return bool(history.closed_without or history.kept)
    if history.status == RunStatus.ROLLED_BACK:
        return not (history.generation.is_rollback and history.absent)
    return history.finishing or (history.status == RunStatus.COMPLETE and not history.absent)


def why_nothing_to_roll_back(history: RunHistory, data_to_restore: str = OLD_DATA) -> NoWork | None:
    """Return why `rollback` has nothing to do; None if it has work, or must refuse."""
    if history.ended_elsewhere:
        return NoWork.ENDED_ELSEWHERE
    if data_to_restore == RESTORED_DATA:
        is_returning = history.generation.is_rollback and history.generation.data_to_restore == RESTORED_DATA
        return NoWork.ALREADY_RESTORED if is_returning and history.status == RunStatus.COMPLETE else None
    has_pending_steps = (history.absent and not history.closed) or history.can_retry_undos
    if history.status == RunStatus.ROLLED_BACK and not history.status_claimed_by_copy and not has_pending_steps:
        return NoWork.REFUSED if history.was_refused else NoWork.ALREADY_ROLLED_BACK
    return None


def require_rollback_allowed(
    history: RunHistory, run_id: str, *, discard: bool, data_to_restore: str = OLD_DATA, give_up: bool = False
) -> None:
    """Raise UsageError if the run cannot go back to the old or the restored data.

    ``discard``: with the consent that is needed once clients have written to the cluster that would be left.
    ``give_up``: a repair may end half-way.
    """
    if data_to_restore == RESTORED_DATA:
        _require_return_allowed(history, run_id, discard=discard)
        return
    if history.finishing and history.status != RunStatus.ROLLING_BACK:
        raise _removal_begun_error(history, run_id, "rolled back")
    require_known_version(history, run_id, "rollback")
    if not discard and needs_consent(history, data_to_restore):
        raise _consent_needed_error(history, run_id)
    if history.repairs and history.status not in ROLLBACK_STATUSES:
        _require_undo_exists(history, run_id, give_up=give_up)


def _require_undo_exists(history: RunHistory, run_id: str, *, give_up: bool) -> None:
    """Raise UsageError if a rollback would not bring the cluster back to where the repair began."""
    if (irreversible_changes := repairs.irreversible_changes(history)) and (
        history.status == RunStatus.COMPLETE or not give_up
    ):
        raise UsageError(
            f"{run_id} cannot be rolled back, because these changes cannot be undone: "
            f"{'; '.join(irreversible_changes)}; this command changed nothing",
            reference="no-undo",
            **next_steps.describe_from_journal(history, run_id),
        )


def require_nodes_not_needed(history: RunHistory, run_id: str, names: Sequence[str]) -> None:
    """Raise UsageError if a repair or a restore on new machines goes on, and still needs one of these nodes."""
    goes_forward = history.status not in ROLLBACK_STATUSES
    if goes_forward and history.is_on_fresh_hosts:
        require_all_fresh_hosts([name for name in names if name not in history.header.get("workers", ())])
    if goes_forward and history.repairs and repairs.needs_any_of(history, names):
        raise UsageError(
            f"--without {', '.join(names)}: the remaining steps of the repair need a node that you left out; "
            "this command changed nothing",
            reference="node-needed",
            **next_steps.describe_from_journal(history, run_id),
        )


def needs_consent(history: RunHistory, data_to_restore: str) -> bool:
    """True if going back to the data ``data_to_restore`` would discard writes without consent."""
    if history.generation.is_rollback and history.generation.data_to_restore == data_to_restore:
        return not history.consented
    return history.may_have_served


def _consent_needed_error(history: RunHistory, run_id: str) -> UsageError:
    sentences = next_steps.describe_from_journal(history, run_id)
    rollback_commands = with_typed_options(step for step in sentences["next"] if step.verb == "rollback")
    sentences["next"] = (
        *rollback_commands,
        *(step for step in sentences["next"] if step.verb not in ("rollback", "report")),
    )
    return UsageError(
        f"the API servers were started on the {history.generation.incoming_data} data: "
        "a rollback discards all writes since then, so "
        "it needs --discard-writes; this command changed nothing",
        reference="consent-needed",
        **sentences,
    )


def _require_return_allowed(history: RunHistory, run_id: str, *, discard: bool) -> None:
    """Raise UsageError if the run cannot return to the restored data, or lacks the consent to do so.

    A run can return to the restored data only after a rollback that has restored the old data.
    """
    if not history.generation.is_rollback:
        sentences = next_steps.describe_from_journal(history, run_id)
        if history.is_on_fresh_hosts:
            why = "on new machines, a rollback brings no old data back, and cannot be undone"
        elif history.status == RunStatus.ROLLED_BACK:
            sentences["next"] = (NextStep(run_commands.new_run_command(history), "restores the snapshot"),)
            why = "clients never used the restored data, so there is nothing to return to"
        else:
            why = "this run had no such rollback"
        raise UsageError(
            f"{run_id}: --to-restored is only for use after a rollback with --discard-writes: {why}",
            reference="nothing-to-return-to",
            **sentences,
        )
    if history.closed or history.finishing:
        raise _removal_begun_error(history, run_id, "rolled back")
    require_known_version(history, run_id, "rollback")
    if not discard and needs_consent(history, RESTORED_DATA):
        raise _consent_needed_error(history, run_id)


def why_nothing_to_finish(history: RunHistory, *, discard_kept: bool = False) -> NoWork | None:
    """Return why `finish` has nothing to do; None if it has work, or must refuse."""
    if history.ended_elsewhere:
        return NoWork.ENDED_ELSEWHERE
    has_files_to_discard = discard_kept and history.kept
    if history.closed and not (history.closed_without or has_files_to_discard):
        return NoWork.ALREADY_CLOSED
    return None


def _describe_status(history: RunHistory) -> str:
    return "paused" if history.pause else _STATUS_WORDING.get(history.status, history.status)


def require_finishable(history: RunHistory, run_id: str, *, accept: bool) -> None:
    """Raise UsageError if the run cannot be removed from the hosts. ``accept``: not everything need be achieved."""
    has_ended = history.status in (RunStatus.COMPLETE, RunStatus.ROLLED_BACK)
    halted_while_verifying = history.status == RunStatus.HALTED and history.halted_from == RunStatus.VERIFYING
    can_be_accepted = history.status == RunStatus.UNVERIFIED or halted_while_verifying
    if not (has_ended or history.finishing or (accept and can_be_accepted)):
        status = _describe_status(history)
        where_it_stands = f"is {status}"
        if history.take_back_command:
            where_it_stands = f"was {status} when another machine took it over"
        hint = "; add --accept to accept the cluster in its current state" if can_be_accepted else ""
        raise UsageError(
            f"{run_id} {where_it_stands}: `runbook finish` needs a run that is complete or rolled back{hint}; "
            "nothing was removed",
            reference="run-not-finished",
            **next_steps.describe_from_journal(history, run_id),
        )
    if history.status == RunStatus.ROLLED_BACK and history.status_claimed_by_copy:
        raise UsageError(
            f"only a copy of the journal says that {run_id} was rolled back, so nothing was removed",
            reference="outcome-unknown",
            **next_steps.describe_from_journal(history, run_id),
        )
    if history.absent and not accept and not history.finishing:
        sentences = next_steps.describe_from_journal(history, run_id)
        sentences["next"] = (
            *run_commands.advise_catching_up(history, run_id),
            NextStep(
                f"runbook finish {run_id} --accept",
                "gives up the pending steps, and removes the run's files, so a rollback is no longer possible",
            ),
        )
        raise UsageError(
            f"{run_id} has pending steps on {', '.join(history.absent)}: they cannot run after `runbook finish`",
            reference="absent-node-behind",
            **sentences,
        )
    if not history.is_unsigned:
        require_known_version(history, run_id, "finish")


def moved_on_error(history: RunHistory, run_id: str) -> UsageError:
    """Return the error of a command that asked a question, while the run was changed elsewhere."""
    sentences = next_steps.describe_from_journal(history, run_id)
    sentences["facts"] = f"nothing was removed\n{sentences['facts']}"
    sentences["next"] = (NextStep(f"runbook status {run_id}"), *sentences["next"])
    return UsageError(
        f"{run_id} changed while this command waited for your answer: it is {_describe_status(history)} now",
        reference="run-moved-on",
        **sentences,
    )


def _removal_begun_error(history: RunHistory, run_id: str, refused_action: str) -> UsageError:
    return UsageError(
        f"`runbook finish` has started to remove the files of {run_id}: the run can no longer be {refused_action}",
        reference="removal-begun",
        **next_steps.describe_from_journal(history, run_id),
    )


def require_known_version(history: RunHistory, run_id: str, verb: str) -> None:
    """Raise UsageError if a later release has worked on the run, or one that is too old has begun it."""
    if not history.header:
        raise UsageError(
            f"the journal of {run_id} does not record a start, so the run never started",
            reference="run-never-began",
            facts="the run changed no host",
            meaning="there is nothing to resume or roll back",
            next=("runbook runs",),
        )
    engines = [engine.line for engine in history.entries(EngineStart)]
    later_build = next(
        (line for line in (history.build, *engines) if formats.describe_later_writer(line.get("version"))), None
    )
    if not later_build and migrations.can_be_continued(history.build):
        return
    build = later_build or history.build
    holder = (later_build or {}).get("holder") or history.header.get("holder")
    if history.is_unsigned and not later_build:
        meaning = "this version lists, reports and finishes such a run, but only that version can continue it"
        if verb == "rollback":
            command = run_commands.rollback_command(history, run_id)
        else:
            command = NextStep(f"runbook {verb} {run_id}")
        steps = migrations.with_first_release([command])
    else:
        meaning = "this version may not know that version's steps; install that version"
        note = f"shows who has worked on the run; {holder or 'that machine'} has that version"
        steps = (*program_source.install_steps(build), NextStep(f"runbook report {run_id}", note))
    verb_for_build = "started" if build == history.build else "continued"
    raise UsageError(
        f"this run was {verb_for_build} by runbook {program_source.describe(build)}; this is runbook {__version__}",
        reference="other-version",
        facts="this command changed nothing",
        meaning=meaning,
        next=steps,
    )

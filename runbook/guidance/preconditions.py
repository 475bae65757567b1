"""Check whether a command may work on a run now, from the journal alone, while the run's local lock is held.

Each function returns a message if there is nothing to do, or "" if the command may continue. It raises UsageError if
the command is not allowed. No host is asked, and another machine may have continued the run since, so errors give the
time of the last known state.

A rollback of a run that has only prepared also removes and closes it. If that is interrupted, it can be continued.
"""

from __future__ import annotations

from collections.abc import Sequence

from runbook import __version__
from runbook.base import formats
from runbook.base.errors import NextStep, UsageError
from runbook.guidance import next_steps, repairs, run_commands
from runbook.guidance.lost_plan import plan_and_source
from runbook.model.absent import refuse_for_fresh_hosts
from runbook.model.generation import OLD, RESTORED
from runbook.runs import first_release, program_source
from runbook.runs.entries import EngineStart
from runbook.runs.run_state import RunState

ELSEWHERE = "this run was ended on another machine, and its files were removed from the hosts"

COMPLETE = "this run is complete, with no pending steps"

CONTINUED = (0, 2, 0)
"""The oldest release whose runs this program continues."""

_SHOWN = {"outage": "in the outage", "rolling-back": "rolling back", "rolled-back": "rolled back"}
"""States that need other words after "is"."""


def resume(past: RunState, run: str) -> str:
    """Check whether the run can be resumed."""
    if past.elsewhere:
        return ELSEWHERE
    if past.state == "complete" and not past.absent:
        return COMPLETE
    if past.state == "rolled-back" and past.back.number and past.absent and not past.closed:
        known_version(past, run, "resume")
        return ""
    if past.state == "rolled-back":
        was = "was refused" if past.refused else "was rolled back"
        raise UsageError(
            f"{run} {was}: there is nothing to resume",
            reference="nothing-to-resume",
            **next_steps.remembered(past, run),
        )
    if past.state == "rolling-back":
        known_version(past, run, "resume")
        return ""
    if past.closed:  # absent nodes may have joined the cluster anew: nothing there is this run's any more
        return "this run is closed: there is nothing to resume"
    if past.finishing:
        raise _finishing(past, run, "resumed")
    known_version(past, run, "resume")
    return ""


def is_only_left_to_end(past: RunState) -> bool:
    """True if no step is pending, but a rollback or `finish` may still need the hosts."""
    if past.elsewhere or past.unsigned or past.state == "rolling-back":
        return False
    if past.closed:
        return bool(past.left)
    if past.state == "rolled-back":
        return not (past.back.number and past.absent)
    return past.finishing or (past.state == "complete" and not past.absent)


def rollback(past: RunState, run: str, *, discard: bool, to: str = OLD, give_up: bool = False) -> str:
    """Check whether the run can go back to the data ``to`` (old or restored).

    ``discard``: with the consent that is needed once clients have written to the cluster that would be left.
    ``give_up``: a repair may end half-way.
    """
    if past.elsewhere:
        return ELSEWHERE
    if to == RESTORED:
        return _to_restored(past, run, discard=discard)
    if past.state == "rolled-back" and not past.unproven and not (past.absent and not past.closed):
        was = "was refused, with nothing changed" if past.refused else "has already been rolled back"
        return f"this run {was}"
    if past.finishing and past.state != "rolling-back":
        raise _finishing(past, run, "rolled back")
    known_version(past, run, "rollback")
    if not discard and needs_consent(past, to):
        raise _no_consent(past, run)
    if past.repairs and past.state not in ("rolling-back", "stuck", "rolled-back"):
        _has_undo(past, run, give_up=give_up)
    return ""


def _has_undo(past: RunState, run: str, *, give_up: bool) -> None:
    """Raise UsageError if a rollback would not bring the cluster back to where the repair began."""
    if (stays := repairs.what_stays(past)) and (past.state == "complete" or not give_up):
        raise UsageError(
            f"{run} cannot be rolled back, because this has no undo: {'; '.join(stays)}; this command changed nothing",
            reference="no-undo",
            **next_steps.remembered(past, run),
        )


def may_do_without(past: RunState, run: str, names: Sequence[str]) -> None:
    """Raise UsageError if a repair or a restore on new machines goes on, and still needs one of these nodes."""
    forward = past.state not in ("rolling-back", "stuck", "rolled-back")
    if forward and past.fresh_hosts:
        refuse_for_fresh_hosts([name for name in names if name not in past.header.get("workers", ())])
    if forward and past.repairs and repairs.needs(past, names):
        raise UsageError(
            f"--without {', '.join(names)}: the repair has steps left that need this; this command changed nothing",
            reference="node-needed",
            **next_steps.remembered(past, run),
        )


def needs_consent(past: RunState, to: str) -> bool:
    """True if going back to the data ``to`` would discard writes without consent."""
    if past.back.number and past.back.to == to:
        return not past.consented
    return past.served


def _no_consent(past: RunState, run: str) -> UsageError:
    sentences = next_steps.remembered(past, run)
    back = [step for step in sentences["next"] if step.verb == "rollback"]
    sentences["next"] = (*back, *(step for step in sentences["next"] if step.verb not in ("rollback", "report")))
    return UsageError(
        f"the API servers were started on the {past.back.incoming} data: a rollback discards all writes since then, so "
        "it needs --discard-writes; this command changed nothing",
        reference="consent-needed",
        **sentences,
    )


def _to_restored(past: RunState, run: str, *, discard: bool) -> str:
    """Check whether the run can return to the restored data, after a rollback that restored the old data."""
    if past.back.number and past.back.to == RESTORED and past.state == "complete":
        return "the run has already returned to the restored data"
    if not past.back.number:
        sentences = next_steps.remembered(past, run)
        if past.fresh_hosts:
            why = "on new machines, a rollback brings no old data back, and cannot be taken back"
        elif past.state == "rolled-back":
            sentences["next"] = (NextStep(f"runbook run {plan_and_source(past)}", "restores the snapshot"),)
            why = "clients never used the restored data, so there is nothing to return to"
        else:
            why = "this run had no such rollback"
        raise UsageError(
            f"{run}: --to-restored is only for use after a rollback with --discard-writes: {why}",
            reference="nothing-to-return-to",
            **sentences,
        )
    if past.closed or past.finishing:
        raise _finishing(past, run, "rolled back")
    known_version(past, run, "rollback")
    if not discard and needs_consent(past, RESTORED):
        raise _no_consent(past, run)
    return ""


def finish(past: RunState, run: str, *, accept: bool) -> str:
    """Check whether the run can be removed from the hosts; ``accept``: even if not everything was achieved."""
    if past.elsewhere:
        return ELSEWHERE
    if past.closed and not past.left:
        return "this run has already been closed"
    served = past.state == "halted" and past.halted_from == "verifying"
    allowed = ("complete", "rolled-back", *(("unverified",) if accept else ()))
    if past.state not in allowed and not past.finishing and not (accept and served):
        shown = _SHOWN.get(past.state, past.state)
        shown = f"was {shown} when another machine took it over" if past.superseded else f"is {shown}"
        hint = (
            "; add --accept to accept the cluster in its current state" if past.state == "unverified" or served else ""
        )
        raise UsageError(
            f"{run} {shown}: `runbook finish` needs a run that is complete or rolled back{hint}; nothing was removed",
            reference="run-not-finished",
            **next_steps.remembered(past, run),
        )
    if past.state == "rolled-back" and past.unproven:
        raise UsageError(
            f"only a copy of the journal says that {run} was rolled back, so nothing was removed",
            reference="outcome-unknown",
            **next_steps.remembered(past, run),
        )
    if past.absent and not accept and not past.finishing:
        sentences = next_steps.remembered(past, run)
        sentences["next"] = (run_commands.catch_up_command(past, run), NextStep(f"runbook finish {run} --accept"))
        raise UsageError(
            f"{run} has pending steps on {', '.join(past.absent)}: they cannot run after `runbook finish`",
            reference="absent-node-behind",
            **sentences,
        )
    if not past.unsigned:
        known_version(past, run, "finish")
    return ""


def moved_on(past: RunState, run: str) -> UsageError:
    """Return the error of a command that asked a question, while the run was changed elsewhere."""
    sentences = next_steps.remembered(past, run)
    sentences["true"] = f"nothing was removed\n{sentences['true']}"
    sentences["next"] = (NextStep(f"runbook status {run}"), *sentences["next"])
    return UsageError(
        f"{run} changed while this command waited for your answer: it is {_SHOWN.get(past.state, past.state)} now",
        reference="run-moved-on",
        **sentences,
    )


def _finishing(past: RunState, run: str, what: str) -> UsageError:
    return UsageError(
        f"`runbook finish` has started to remove the files of {run}: the run can no longer be {what}",
        reference="removal-begun",
        **next_steps.remembered(past, run),
    )


def known_version(past: RunState, run: str, verb: str) -> None:
    """Raise UsageError unless only releases from 0.2.0 up to this one have worked on the run."""
    if not past.header:
        raise UsageError(
            f"the journal of {run} does not record a start, so the run never started",
            reference="run-never-began",
            true="the run changed no host",
            means="there is nothing to resume or roll back",
            next=("runbook runs",),
        )
    engines = [engine.line for engine in past.entries(EngineStart)]
    later = next((line for line in (past.build, *engines) if formats.later_writer(line.get("version"))), None)
    if not later and formats.release(past.build["version"]) >= CONTINUED:
        return
    build, who = later or past.build, (later or {}).get("holder") or past.header.get("holder")
    if past.unsigned and not later:
        means = "this version lists, reports and finishes such a run, but only that version can continue it"
        typed = run_commands.back(past, run) if verb == "rollback" else NextStep(f"runbook {verb} {run}")
        steps = first_release.with_it([typed])
    else:
        means = "this version may not know that version's steps; install that version"
        has = f"shows who has worked on the run; {who or 'that machine'} has that version"
        steps = (*program_source.to_install(build), NextStep(f"runbook report {run}", has))
    did = "started" if build == past.build else "continued"
    raise UsageError(
        f"this run was {did} by runbook {program_source.describe(build)}; this is runbook {__version__}",
        reference="other-version",
        true="this command changed nothing",
        means=means,
        next=steps,
    )

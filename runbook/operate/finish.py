"""``runbook finish``: remove the files of a run from its hosts."""

import contextlib
import io
import os
import sys
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from runbook.base import expiry
from runbook.base.errors import Interrupted, RunbookError, UsageError
from runbook.base.layout import Screen
from runbook.base.state_directory import DELETIONS_DAYS, state_path
from runbook.base.text import listed, visible
from runbook.engine.runs import directory as runs
from runbook.engine.runs.journal import Journal
from runbook.engine.runs.run_history import RunHistory
from runbook.operate import preconditions
from runbook.operate.advice import custom_steps, explanation
from runbook.operate.approved_plan import load_plan_and_inputs
from runbook.operate.before_the_run import had_no_data, has_no_way_back
from runbook.operate.consent.prompt import name_cluster_and_run
from runbook.operate.operation import ResponderChoices
from runbook.operate.outcome import Finished, NothingToDo, Outcome
from runbook.operate.registry import extension_of
from runbook.operate.replay import replay
from runbook.operate.selection.run_selection import list_unclosed_runs
from runbook.operate.session import Session, open_engine
from runbook.operate.view.progress import waiting
from runbook.operate.view.progress.listener import ProgressView
from runbook.operate.view.progress.plain import PlainView
from runbook.operate.wrap_up import discarding, only_copies, replaced_run
from runbook.operate.wrap_up.ended_elsewhere import close_if_ended_elsewhere
from runbook.plan.events import Event
from runbook.plan.kept_files import KeepReason, Verdict, explain
from runbook.plan.plan import Plan
from runbook.plan.run_status import RunStatus

UNDO_FIRST = (
    "The run's files may have the last copy of objects that were deleted before this run. "
    "If you need those objects, use `runbook undelete` first."
)


@dataclass(frozen=True)
class FinishOptions:
    """The options of ``runbook finish``."""

    accept: bool = False
    discard_kept: bool = False


def finish(run: runs.Run, options: FinishOptions, confirm: Callable[[str], None], progress: ProgressView) -> Outcome:
    """Remove what the run left on the hosts, except what may be the only copy.

    The run is not locked while the responder is asked, so that an open question does not block a rollback. Raises
    UsageError if the journal has grown in the meantime.
    """
    with run.locked() as journal:
        line_before_prompt = journal.lines[-1:]
        history = replay(journal.lines)
        no_work = preconditions.why_nothing_to_finish(history, discard_kept=options.discard_kept)
        if no_work is not None:
            return NothingToDo(history, no_work)
        try:
            preconditions.require_finishable(history, run.id, accept=options.accept)
        except UsageError as refusal:
            if refusal.reference == "other-version":
                raise
            if close_if_ended_elsewhere(run, journal, history):
                return NothingToDo(replay(journal.lines), preconditions.NoWork.ENDED_ELSEWHERE)
            if not _needs_no_acceptance(run, history):
                raise
        plan, _ = load_plan_and_inputs(run, history)

    # The notices are not part of the question, because --yes skips that.
    for notice in _list_notices(history, options):
        print(_wrap(notice), file=sys.stderr)
    confirm(_wrap(f"{name_cluster_and_run(history)}\n{_format_question(plan, history, options)}"))

    with run.locked() as journal:
        history = replay(journal.lines)
        if journal.lines[-1:] != line_before_prompt:
            raise preconditions.moved_on_error(history, run.id)
        plan, inputs = load_plan_and_inputs(run, history)
        with open_engine(Session("finish", run, journal, plan, inputs), progress, ResponderChoices()) as engine:
            if options.accept:
                _record_acceptance(journal, history)
            engine.lock.require_no_foreign_lock()  # another run may be restoring here: keep its rollback possible
            extension_of(plan).prepare_finish(plan, inputs, history, engine.hosts)
            engine.operation.remove_run(accept=options.accept, discard_kept=options.discard_kept)
        history = replay(journal.lines)

    for note in extension_of(plan).release_copies(plan, history):
        print(note, file=sys.stderr)
    return Finished(history)


def close_expired_runs() -> list[str]:
    """Finish the complete reverts and undeletes that have rested for a week, and return the IDs of those it has closed.

    This never raises. If a run cannot be closed, it stays as it is, and a warning has the command that closes it.
    """
    closed = []
    with contextlib.suppress(KeyboardInterrupt, OSError, RunbookError):
        for run, history in _find_expired_runs():
            if _close_expired_run(run, history):
                closed.append(run.id)
    return closed


def _close_expired_run(run: runs.Run, history: RunHistory) -> bool:
    """Return True if the run is closed now. Its journal keeps its date, so that newer runs stay first in each list."""
    before = run.journal_path.stat()
    options = FinishOptions(accept=bool(history.absent))
    try:
        with waiting.showing_activity(sys.stderr, f"removing the files of the old run {run.id}"):
            finish(run, options, lambda _: None, PlainView(io.StringIO(), patience=0))
    except Interrupted:
        raise
    except RunbookError as error:
        warning = (
            f"warning: the files of an old run could not be removed ({error.reference}), so runbook tries again later. "
            f"If one of its hosts is gone for good, type: runbook finish {run.id} --accept"
        )
        print(_wrap(warning), file=sys.stderr)
        return False
    finally:
        os.utime(run.journal_path, ns=(before.st_atime_ns, before.st_mtime_ns))
    return True


def _find_expired_runs() -> list[tuple[runs.Run, RunHistory]]:
    """Return the runs that need no `finish`, and whose journals are as old as an expired copy of deleted objects."""
    by_journal = {
        local_run.run.journal_path: (local_run.run, local_run.history)
        for local_run in list_unclosed_runs()
        if local_run.history and local_run.needs_no_finish and not local_run.history.is_outdated
    }
    lifetimes = dict.fromkeys(by_journal, DELETIONS_DAYS * 86400)
    return [by_journal[path] for path in expiry.find_expired(lifetimes, state_path() / "overdue-runs-v1.json")]


def _needs_no_acceptance(run: runs.Run, history: RunHistory) -> bool:
    """Return True if only ``--accept`` is missing, and a later restore has made the run's unfinished work pointless."""
    try:
        preconditions.require_finishable(history, run.id, accept=True)
        return bool(replaced_run.ask_for_successor(*load_plan_and_inputs(run, history), history))
    except RunbookError:  # without the hosts' word, the refusal stands
        return False


def _wrap(text: str) -> str:
    return visible("\n".join(Screen.current().wrap(text)))


def _record_acceptance(journal: Journal, history: RunHistory) -> None:
    """Journal ``--accept``, if the run needs it."""
    if history.absent:
        journal.append(Event.ACCEPTED, {"text": "finish --accept", "hosts": list(history.absent)})
    elif history.status in (RunStatus.UNVERIFIED, RunStatus.HALTED):
        journal.append(Event.ACCEPTED, {"text": "finish --accept"})


def _list_notices(history: RunHistory, options: FinishOptions) -> list[str]:
    """Return what the responder should know about the run and its files, also with ``--yes``."""
    if history.closed:
        return explanation.describe_kept_paths(history) if options.discard_kept else []
    notices = [custom_steps.describe_never_run(history)]
    if kept_snapshot := explanation.describe_kept_snapshot(history):
        notices.append(f"warning: this removes what may be the only copy. {kept_snapshot}")
    notices += only_copies.describe_lost_objects(history)
    return list(filter(None, notices))


def _format_question(plan: Plan, history: RunHistory, options: FinishOptions) -> str:
    if history.closed and not history.closed_without:
        return discarding.QUESTION
    keeps = [verdict for verdict in only_copies.judge_directories(history) if isinstance(verdict.ground, KeepReason)]
    if had_no_data(history):  # the hosts have only empty directories, which `finish` removes
        keeps = [keep for keep in keeps if keep.ground is KeepReason.LEFT_HALF_WAY]
    if not history.closed:
        return "\n".join([*_describe_keeps(keeps, options), _ask_about_removal(plan, history, keeps, options)])
    lines = _describe_keeps([keep for keep in keeps if keep.host in history.closed_without], FinishOptions())
    also_kept = "the kept files, and " if options.discard_kept and history.kept else ""
    hosts = ", ".join(history.closed_without)
    return "\n".join([*lines, f"Remove {also_kept}the run's remaining files from {hosts}? This cannot be undone."])


def _describe_keeps(keeps: Sequence[Verdict], options: FinishOptions) -> list[str]:
    hosts_by_reason: dict[str, dict[str, None]] = {}
    for keep in keeps:
        hosts_by_reason.setdefault(str(keep.ground), {})[keep.host] = None
    fate = "--discard-kept also removes" if options.discard_kept else "runbook keeps"
    return [
        f"On {listed(hosts)}, {fate} what the run has set aside: {explain(reason)}."
        for reason, hosts in hosts_by_reason.items()
    ]


def _ask_about_removal(plan: Plan, history: RunHistory, keeps: Sequence[Verdict], options: FinishOptions) -> str:
    names = ", ".join(node.name for node in plan.nodes if node.name not in history.non_participants)
    if keeps and not options.discard_kept:
        return f"{UNDO_FIRST}\nRemove all other files of the run from {names}? A rollback is impossible afterwards."
    if not all(repair.changes_hosts for repair in plan.repair):
        return f"Remove the copies of the objects from {names}? A rollback is impossible afterwards."
    if plan.repair:
        return f"{UNDO_FIRST}\nRemove what the repair has kept (old data, old files, the snapshot) from {names}?"

    lines = [] if plan.fresh_hosts else [UNDO_FIRST]
    question = f"Remove {_describe_kept_data(plan, history)}, the snapshot copies and the run's directory from {names}?"
    if explanation.has_old_data_again(history):
        lines.append("The cluster keeps the old data from before the restore, which the rollback has brought back.")
        lines.append(f"{question} This cannot be undone.")
    elif history.status == RunStatus.ROLLED_BACK or has_no_way_back(history):
        lines.append(f"{question} This cannot be undone.")
    else:
        lines.append(f"{question} A rollback is impossible afterwards.")
    return "\n".join(lines)


def _describe_kept_data(plan: Plan, history: RunHistory) -> str:
    if explanation.has_old_data_again(history):
        return "the restored data with all writes to it, the spare copy of the old data"
    if history.status == RunStatus.ROLLED_BACK:
        return "any data that the rollback has set aside"
    if plan.fresh_hosts or had_no_data(history):
        return "any files that the restore has set aside"
    return "the old data"

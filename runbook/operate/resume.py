"""``runbook resume``: continue a run."""

import sys
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from runbook.base import terminal
from runbook.base.errors import RepeatCommand, RunbookError
from runbook.base.pasting import format_word
from runbook.base.text import listed
from runbook.engine.runs import directory as runs
from runbook.engine.runs import local_checks
from runbook.engine.runs.journal import Journal
from runbook.engine.runs.run_history import RunHistory
from runbook.operate import preconditions
from runbook.operate.advice.ignored_checks import OPTION, require_ignorable
from runbook.operate.approved_plan import load_plan_and_inputs, try_load_plan
from runbook.operate.consent.assessment import ask_before_continuing
from runbook.operate.consent.prompt import Consent
from runbook.operate.custom_steps import script_directory
from runbook.operate.custom_steps.step_options import (
    require_points_ahead,
    require_step_edits_allowed,
    resolve_skipped_steps,
)
from runbook.operate.nodes import changed_manifests
from runbook.operate.operation import ResponderChoices
from runbook.operate.outcome import Finished, NothingToDo, Outcome
from runbook.operate.registry import extension_of, procedure_of_run
from runbook.operate.replay import replay, replay_run
from runbook.operate.saved_settings import apply_settings_file, save_settings
from runbook.operate.session import Session, open_engine
from runbook.operate.snapshots.run_supply import SnapshotSupply
from runbook.operate.view.progress.listener import ProgressView
from runbook.plan.custom_step import SKIPPED_STEPS
from runbook.plan.events import Event
from runbook.plan.plan import Plan
from runbook.plan.step import RunInputs, Silences


@dataclass(frozen=True)
class ResumeOptions:
    """The options of ``runbook resume``."""

    settings_file: Path | None = None
    """``--plan``: a plan with other connection, timeout, verify or notify settings, or corrected steps."""
    without: Sequence[str] = ()
    accepted_manifests: Sequence[str] = ()
    """Nodes whose changed manifests are accepted."""
    approve_local: str = ""
    """The digest of an adopted run's local commands, which run from now on."""
    skipped_steps: Sequence[str] = ()
    """Names of the custom steps to leave out."""
    pause_at: Sequence[str] = ()
    """Points at which to add a pause."""
    ignored_checks: Sequence[str] = ()


def resume(run: runs.Run, options: ResumeOptions, progress: ProgressView, consent: Consent) -> Outcome:
    """Continue a run from its journal."""
    require_ignorable(options.ignored_checks, OPTION, RepeatCommand.changing({OPTION: None}))
    with run.locked() as journal:
        _record_approval_and_logins(run, journal, options)
        history = replay(journal.lines)
        no_work = preconditions.why_nothing_to_resume(history)
        if no_work is not None:
            return NothingToDo(history, no_work)
        preconditions.require_resumable(history, run.id)
        preconditions.require_nodes_not_needed(history, run.id, options.without)

        plan, inputs = _load_plan(run, history, options)
        inputs = replace(inputs.ignoring(options.ignored_checks), silences=Silences())
        if options.approve_local and not options.settings_file:
            script_directory.warn_of_missing_scripts(plan, history)
        require_points_ahead(history, options.pause_at)
        skipped_ids = resolve_skipped_steps(plan, options.skipped_steps)
        plan = extension_of(plan).complete_plan_for_resume(plan, history)

        with SnapshotSupply(history, inputs.sha256) as supply:
            plan = supply.fetch_if_needed(plan, procedure_of_run(history.header).steps, sys.stderr)
            ask_before_continuing(consent, plan, inputs, history, options.without)
            if options.pause_at:  # before the engine, which takes its steps from the journal
                journal.append(Event.PAUSES_ADDED, {"points": list(options.pause_at)})

            choices = ResponderChoices(consent, options.without, options.accepted_manifests)
            session = Session("resume", run, journal, plan, inputs)
            with open_engine(session, progress, choices, supply) as engine:
                if options.settings_file:
                    _save_settings(run, options.settings_file, journal, engine.plan, engine.history)
                if skipped_ids:
                    journal.append(Event.SKIP, {SKIPPED_STEPS: skipped_ids})
                preconditions.require_recorded_consent(engine.history, run.id)
                engine.resume()

        return Finished(replay(journal.lines))


def warn_of_unused_edits(run: runs.Run, named_plan: Plan) -> None:
    """Warn if the named plan file has edits that the run will not use.

    ``resume PLAN`` only names the run. Somebody who has corrected that file must hear that the correction needs
    ``--plan``.
    """
    run_plan = try_load_plan(run, replace(replay_run(run), unapproved_digest=""))
    if run_plan is None:
        return
    keys = ("steps", "verify", "timeouts", "nodes", "workers")
    if edited_keys := [f"spec.{key}" for key in keys if getattr(named_plan, key) != getattr(run_plan, key)]:
        terminal.warn(
            f"{named_plan.file} differs from the run's plan in {listed(edited_keys)}. The run ignores these "
            f"differences, unless you add --plan {format_word(named_plan.file)}"
        )


def _load_plan(run: runs.Run, history: RunHistory, options: ResumeOptions) -> tuple[Plan, RunInputs]:
    """Load the approved plan, with the settings of ``--plan``. Raises UsageError if an option does not fit it."""
    plan, inputs = load_plan_and_inputs(run, history, use_saved_settings=options.settings_file is None)
    changed_manifests.require_known_nodes(plan, options.accepted_manifests)
    if not options.settings_file:
        return plan, inputs
    changed_plan = apply_settings_file(plan, options.settings_file, history)
    require_step_edits_allowed(run, history, plan, changed_plan)
    return changed_plan, inputs


def _save_settings(run: runs.Run, file: Path, journal: Journal, plan: Plan, history: RunHistory) -> None:
    approved_plan, _ = load_plan_and_inputs(run, history, use_saved_settings=False)
    is_step_directory = script_directory.should_start_beside(plan, approved_plan, history)
    save_settings(run, file, journal, plan, history, is_step_directory=is_step_directory)


def _record_approval_and_logins(run: runs.Run, journal: Journal, options: ResumeOptions) -> None:
    """Record the approval of ``--approve-local``, and the logins of ``--plan`` for a run that cannot go on.

    These options take effect even if there is nothing to resume.
    """
    if options.approve_local and local_checks.accept_approval(replay(journal.lines), options.approve_local, run.id):
        local_checks.record_approval(journal, options.approve_local)
    if options.settings_file and preconditions.only_finish_or_rollback_remains(replay(journal.lines)):
        _save_changed_logins(run, journal, options.settings_file)


def _save_changed_logins(run: runs.Run, journal: Journal, settings_file: Path) -> None:
    """Keep the file's settings if it reaches a host in another way, or may approve local undos, for later commands.

    The file has no say in the exit code, which tells scripts whether the run is complete.
    """
    history = replay(journal.lines)
    try:
        preconditions.require_known_version(history, run.id, "resume")
        approved_plan, _ = load_plan_and_inputs(run, history, use_saved_settings=False)
        changed_plan = apply_settings_file(approved_plan, settings_file, history)
        current_plan = try_load_plan(run, history)
        has_same_logins = current_plan and (current_plan.nodes, current_plan.workers) == (
            changed_plan.nodes,
            changed_plan.workers,
        )
        if has_same_logins and not history.unapproved_digest:
            return
        require_step_edits_allowed(run, history, approved_plan, changed_plan)
    except RunbookError as error:
        print(f"warning: the file given with --plan is not used: {error.message}", file=sys.stderr)
        return
    _save_settings(run, settings_file, journal, changed_plan, history)
    print(f"From now on, `rollback` and `finish` use the addresses and logins in {settings_file}.", file=sys.stderr)

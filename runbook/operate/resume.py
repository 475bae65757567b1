"""``runbook resume``: continue a run."""

from __future__ import annotations

import shlex
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from runbook.base.errors import Refused, RunbookError, UsageError
from runbook.engine.engine import Engine
from runbook.guidance import next_steps, preconditions, run_commands
from runbook.guidance.approved_plan import bound_plan, keep_settings, known_plan, newer_settings
from runbook.model.command_lines import again, step_options
from runbook.model.events import Event
from runbook.model.own_step import SKIPPED_STEPS
from runbook.model.reason import PREPARING_FAILED
from runbook.operate import changed_manifests, deleted_objects, second_look
from runbook.operate import snapshot_supply as supply
from runbook.operate.consent import Consent
from runbook.operate.session import EngineSession, carry_out
from runbook.operate.step_options import require_correctable, skipped_ids
from runbook.procedures.registry import of_run
from runbook.procedures.replay import replay
from runbook.runs import directory as runs
from runbook.runs import local_checks
from runbook.runs.journal import Journal
from runbook.runs.run_state import RunState
from runbook.view.progress.listener import Progress


@dataclass(frozen=True)
class GoOn:
    """What the responder has decided about the things that have halted the run."""

    accepting: Sequence[str] = ()
    """Nodes whose changed manifests are accepted."""
    approve_local: str = ""
    """The digest of an adopted run's local commands, which run from now on."""
    skip: Sequence[str] = ()
    """Names of the plan's own steps to leave out."""


def resume(
    run: runs.Run,
    plan_file: Path | None,
    progress: Progress,
    without: Sequence[str],
    go_on: GoOn,
    consent: Consent,
) -> tuple[RunState, str]:
    """Continue a run. Return its state, and a message if there was nothing to do."""

    def work(engine: Engine, journal: Journal) -> None:
        if plan_file:
            keep_settings(run, plan_file, journal, engine.plan, replay(journal.lines))
        if skipped:
            journal.append(Event.SKIP, {SKIPPED_STEPS: skipped})
        _go_on(engine, journal)

    with run.locked() as journal:
        past = replay(journal.lines)
        if go_on.approve_local and local_checks.approved(past, go_on.approve_local, run.id):
            journal.append(Event.LOCAL, {"digest": go_on.approve_local, "holder": runs.holder()})
            past = replay(journal.lines)
        if plan_file and preconditions.is_only_left_to_end(past):
            _keep_logins(run, journal, past, plan_file)
            past = replay(journal.lines)
        if word := preconditions.resume(past, run.id):
            return past, word
        preconditions.may_do_without(past, run.id, without)
        typed_ = again("resume", run.id, without, *step_options((), go_on.skip))
        plan, bound = bound_plan(run, past, typed_, settings=plan_file is None)
        changed_manifests.named(plan, go_on.accepting, typed_)
        if plan_file:
            newer = newer_settings(plan, plan_file, past)
            require_correctable(run, past, plan, newer)
            plan = newer
            typed_ += f" --plan {shlex.quote(str(plan_file))}"
        skipped = skipped_ids(plan, go_on.skip)
        plan = deleted_objects.for_resume(plan, past, typed_, sys.stderr)
        with supply.Supply(past, bound.sha256, typed_) as bring:
            plan = bring.at_first(plan, of_run(past.header).steps, sys.stderr)
            second_look.ask_if_worse(consent, plan, bound, past, without)
            on = EngineSession(
                "resume",
                run,
                journal,
                plan,
                bound,
                progress,
                without,
                bring,
                consent=consent,
                accepting=go_on.accepting,
            )
            return carry_out(on, work), ""


def _keep_logins(run: runs.Run, journal: Journal, past: RunState, plan_file: Path) -> None:
    """Keep the file's settings if it reaches a host in another way, because `rollback` and `finish` take no plan.

    The file has no say in the exit code, which tells scripts whether the run is complete.
    """
    try:
        preconditions.known_version(past, run.id, "resume")
        approved, _ = bound_plan(run, past, "", settings=False)
        newer = newer_settings(approved, plan_file, past)
        current = known_plan(run, past)
        if current and (current.nodes, current.workers) == (newer.nodes, newer.workers):
            return
        require_correctable(run, past, approved, newer)
    except RunbookError as error:
        print(f"warning: the file of --plan is not used: {error.message}", file=sys.stderr)
        return
    keep_settings(run, plan_file, journal, newer, past)
    print(f"Recorded: `rollback` and `finish` use the addresses and logins in {plan_file}.", file=sys.stderr)


def _go_on(engine: Engine, journal: Journal) -> None:
    if engine.run.state in ("rolling-back", "stuck"):
        past, run = replay(journal.lines), engine.bound.run
        if (
            past.served or past.back.number
        ) and not past.consented:  # the consent was lost with its journal, or never recorded
            raise UsageError(
                "this rollback discards all writes to the restored cluster, and the journal does not record that you "
                "agreed: the command needs --discard-writes; nothing was changed just now",
                reference="consent-needed",
                **next_steps.remembered(past, run) | {"next": (run_commands.back(past, run),)},
            )
        if past.back.number:
            engine.forward()
            return
        why = past.rollback_why
        engine.backward(why or "resumed", past.rollback_reason)
        if past.rollback_reason == PREPARING_FAILED:
            raise Refused(
                why, reference="checks-failed", **next_steps.describe(replay(journal.lines), engine.bound.run)
            )
        return
    engine.forward()

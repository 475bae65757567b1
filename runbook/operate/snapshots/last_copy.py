"""The rule that no refusal and no rollback removes the last copy of the approved snapshot."""

from dataclasses import replace
from functools import partial

from runbook.base.background import ends_within, run_in_thread
from runbook.base.errors import Halted, NextStep
from runbook.base.waits import WAITS
from runbook.engine.run_handle import RunHandle
from runbook.operate.advice import run_commands
from runbook.operate.snapshots import approved_data, run_supply
from runbook.plan.events import Event
from runbook.plan.plan import RestorePlan
from runbook.plan.reason import LAST_COPY
from runbook.plan.run_status import RunStatus
from runbook.plan.step import Effect


def require_snapshot_survives_undo(active_run: RunHandle, failure: str) -> None:
    """Halt the run if a host has the approved snapshot, and the source does not prove that it still has it too."""
    plan = active_run.plan
    if not isinstance(plan, RestorePlan):
        return
    holders = approved_data.find_holders(plan, active_run.inputs, active_run.history, active_run.hosts)
    if not holders or _is_still_in_source(plan, active_run):
        return
    copy_note, save_step = approved_data.describe_copy(holders[0])
    source_name = plan.snapshot.display_name
    halt_message = (
        f"the preparation was not undone, because {source_name} does not provide the approved snapshot now; {copy_note}"
    )
    steps = [save_step]
    if active_run.status is not RunStatus.STUCK:
        active_run.halt(LAST_COPY, halt_message)
    if active_run.status is RunStatus.HALTED:
        steps.append(NextStep(f"runbook resume {active_run.inputs.run}", "after fixing the problem"))
    sentences = active_run.describe_situation()
    sentences["next"] = (*steps, run_commands.rollback_command(active_run.history, active_run.inputs.run))
    raise Halted(f"{failure}\n{halt_message}", reference="last-copy", **sentences)


def _is_still_in_source(plan: RestorePlan, active_run: RunHandle) -> bool:
    if plan.snapshot.needs_supply:
        return run_supply.can_fetch_again(plan, active_run.history, active_run.inputs.sha256)
    source_sha256 = approved_data.source_sha256(plan, active_run.inputs, active_run.history, active_run.hosts)
    return source_sha256 == active_run.inputs.sha256


def keep_if_last(active_run: RunHandle) -> None:
    """Choose a host that keeps its copy in a rollback, unless the source quickly shows that it has the snapshot."""
    plan = active_run.plan
    history = active_run.history
    if not isinstance(plan, RestorePlan) or not history.has_effect_begun(Effect.STAGES_SNAPSHOT):
        return
    if _shows_snapshot_quickly(plan, active_run):
        return
    holders = approved_data.find_holders(plan, active_run.inputs, history, active_run.hosts)
    if not holders or active_run.inputs.snapshot_keeper in (holder.name for holder in holders):
        return
    keeper = holders[0]
    path = active_run.generation.snapshot_path(keeper.run_dir)
    active_run.journal.append(Event.SNAPSHOT_KEPT, {"path": str(path)}, host=keeper.name)
    active_run.rebind()


def _shows_snapshot_quickly(plan: RestorePlan, active_run: RunHandle) -> bool:
    """Return True if a brief look proves that the source still has the run's snapshot.

    Nothing is downloaded or built, so the answer is always False for a snapshot that was built from a log.
    """
    inputs = active_run.inputs
    if plan.snapshot.needs_supply:
        return run_supply.is_shown_by_store(plan, active_run.history, inputs.sha256)
    hurried_plan = replace(plan, timeouts=replace(plan.timeouts, restore=WAITS.source_proof))
    read_sha256 = partial(approved_data.source_sha256, hurried_plan, inputs, active_run.history, active_run.hosts)
    if plan.snapshot.node:  # the host enforces the timeout
        return read_sha256() == inputs.sha256
    reading = run_in_thread(read_sha256)
    return ends_within(reading, WAITS.source_proof) and reading.result() == inputs.sha256

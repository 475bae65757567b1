"""Keep the snapshot of a point in time until the hosts have it. After a compaction, it cannot be built again."""

from __future__ import annotations

import contextlib
from dataclasses import replace
from typing import TextIO

from runbook.hosts.upload import SourceTrouble
from runbook.model.plan import Plan, RestorePlan
from runbook.model.states import FINISHED
from runbook.model.step import Effect
from runbook.runs.directory import state_dir
from runbook.runs.run_state import RunState
from runbook.snapshots import scratch
from runbook.snapshots.copying import shared_copy
from runbook.view.progress import waiting


def keep(plan: Plan, run: str, stream: TextIO) -> None:
    """Keep it if it was built from the members' own history, and say so."""
    how = plan.snapshot.recovery if isinstance(plan, RestorePlan) else None
    if not how or not how.until or how.base or how.directory or how.member_dir:
        return
    if shared_copy.keep_whole(run, plan.restore.snapshot.path):
        said = f"Until the hosts have it, the snapshot is kept encrypted in {shared_copy.place()}."
        waiting.say(stream, f"{said} A rollback or a reboot of this machine destroys it, and etcd may have compacted.")
    else:
        said = f"warning: the snapshot cannot be kept in {shared_copy.place()}"
        waiting.say(stream, f"{said}; if this run halts before a host has it, a compaction destroys that moment")


def reopened(plan: RestorePlan, run: str, held: contextlib.ExitStack) -> RestorePlan | None:
    """Return the plan with the kept snapshot; None if there is none. Raises OSError."""
    out, path = held.enter_context(scratch.held(0, state_dir))
    try:
        out.writelines(shared_copy.whole(run))
    except SourceTrouble:
        out.truncate(0)
        return None
    out.flush()
    return replace(plan, snapshot=replace(plan.snapshot, path=path))


def settle(past: RunState) -> None:
    """Remove it once no `resume` can need it."""
    is_staged = past.steps.get(past.step_that(Effect.STAGES_SNAPSHOT)) in FINISHED
    if is_staged or past.closed or past.state == "rolled-back":
        shared_copy.remove([past.run])

"""Keep the snapshot of a point in time until the hosts have it. After a compaction, it cannot be built again.

Meanwhile a check may refuse, the responder may decline, or the run may halt.
"""

from __future__ import annotations

import contextlib
import json
import time
from dataclasses import asdict, replace
from datetime import UTC, datetime
from typing import TextIO

from runbook.base.text import utc
from runbook.hosts.upload import SourceTrouble
from runbook.model.plan import Plan, RestorePlan
from runbook.model.states import FINISHED
from runbook.model.step import Effect
from runbook.runs.directory import state_dir
from runbook.runs.run_state import RunState
from runbook.snapshots import scratch
from runbook.snapshots.copying import shared_copy
from runbook.snapshots.recovery.account import BUILT_EARLIER, RecoveryReport
from runbook.view.progress import waiting


def keep(plan: RestorePlan, stream: TextIO) -> None:
    """Keep the snapshot if it was built from the members' own history, and say so."""
    if not (name := _name(plan)):
        return
    about = json.dumps({"built": time.time(), "account": json.loads(plan.snapshot.account)})
    if shared_copy.keep_whole(name, about.encode(), plan.snapshot.path):
        said = f"In case etcd compacts, this moment is kept encrypted in {shared_copy.place()} until the hosts have it."
        waiting.say(stream, f"{said} Start the run within a day, and do not reboot this machine.")
    else:
        said = f"warning: this moment cannot be kept in {shared_copy.place()}"
        waiting.say(stream, f"{said}; if this command ends before a host has it, a compaction destroys it")


def hold(plan: Plan, run: str) -> None:
    """Keep it for `resume` too."""
    if name := _name(plan):
        shared_copy.hold(name, run)


def reopened(plan: RestorePlan, held: contextlib.ExitStack, run: str = "") -> RestorePlan | None:
    """Return the plan with the snapshot that a run holds, or else the newest; None if there is none. Raises OSError."""
    if not (name := _name(plan)):
        return None
    with contextlib.suppress(SourceTrouble), contextlib.ExitStack() as begun:
        blocks = shared_copy.whole(name, run)
        about = json.loads(next(blocks, b"{}"))
        if not about or (not run and time.time() - about["built"] > shared_copy.LONGEST):
            return None
        out, path = begun.enter_context(scratch.held(0, state_dir))
        scratch.write(blocks, out, scratch.place())
        held.push(begun.pop_all())
        account = _outdated(RecoveryReport(**about["account"]), about["built"])
        return replace(plan, snapshot=replace(plan.snapshot, path=path, account=json.dumps(asdict(account))))
    return None


def settle(past: RunState) -> None:
    """Remove it once the hosts have it. If the run has ended sooner, the next one may need it."""
    is_staged = past.steps.get(past.step_that(Effect.STAGES_SNAPSHOT)) in FINISHED
    if is_staged or past.closed or past.state == "rolled-back":
        shared_copy.release(past.run, has_served=is_staged)


def _outdated(account: RecoveryReport, built: float) -> RecoveryReport:
    when = utc(datetime.fromtimestamp(built, UTC))
    saw = f"the members no longer have this moment, so the snapshot and what is said of their disks are from {when}"
    account.note(BUILT_EARLIER, saw, "make sure that you do not mean something that has happened since")
    return replace(account, complete=False)


def _name(plan: Plan) -> str:
    """Return "" if no compaction threatens the plan's source. Many clusters have the same name."""
    how = plan.snapshot.recovery if isinstance(plan, RestorePlan) else None
    if not how or not how.until or how.base or how.directory or how.member_dir:
        return ""
    members = sorted((node.name, node.peer_urls) for node in plan.members)
    return repr((plan.name, members, plan.restore.snapshot.source))

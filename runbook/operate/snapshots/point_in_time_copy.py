"""Keep the snapshot of a point in time. After a compaction, it cannot be built again.

Meanwhile a check may refuse, the responder may decline, or the run may halt. Only its revision selects a kept snapshot:
``before-delete:`` may mean a later deletion by now.
"""

import contextlib
import json
from collections.abc import Iterator
from dataclasses import asdict, replace
from datetime import UTC, datetime
from typing import TextIO

from runbook.base import scratch
from runbook.base.text import utc
from runbook.engine.runs.directory import state_dir
from runbook.engine.runs.run_history import RunHistory
from runbook.hosts.upload import SourceError
from runbook.operate.view.progress import waiting
from runbook.plan.plan import Plan, RestorePlan
from runbook.plan.recovery_report import RecoveryReport
from runbook.plan.recovery_url import FRESHEST
from runbook.plan.run_status import RunStatus
from runbook.plan.states import FINISHED
from runbook.plan.step import Effect
from runbook.snapshots.members.recovery.note_texts import BUILT_EARLIER
from runbook.snapshots.stores.copying import shared_copy


def keep_snapshot(plan: RestorePlan, stream: TextIO) -> None:
    """Keep the snapshot if it was built from the members' own history, and say so."""
    cluster_key = _cluster_key(plan)
    if not (cluster_key and plan.snapshot.recovery_report):
        return
    report_json = json.dumps(asdict(plan.snapshot.recovery_report))  # the released form of this file has it as a string
    metadata = {"built": utc(datetime.now(UTC)), "source": plan.snapshot.source, "account": report_json}
    if shared_copy.keep_whole(cluster_key, _revision(plan), json.dumps(metadata).encode(), plan.snapshot.path):
        waiting.say(stream, f"This moment is kept for a day, or until `finish`, in {shared_copy.copies_directory()}")
    else:
        message = f"warning: a copy of this point in time cannot be kept in {shared_copy.copies_directory()}"
        waiting.say(
            stream,
            f"{message}; if this command ends before a host has the snapshot, a compaction destroys that data",
        )


def hold_for_resume(plan: Plan, run_id: str) -> None:
    """Put this run's hold on the kept snapshot, so that `resume` can use it."""
    if cluster_key := _cluster_key(plan):
        shared_copy.hold(cluster_key, _revision(plan.as_restore), run_id)


def release_if_unneeded(history: RunHistory) -> None:
    """Release the run's hold on the kept snapshot once no `resume` can need it."""
    is_staged = history.steps.get(history.step_with_effect(Effect.STAGES_SNAPSHOT)) in FINISHED
    if is_staged or history.closed or history.status == RunStatus.ROLLED_BACK:
        shared_copy.release(history.run_id)


def describe_kept_snapshots(plan: RestorePlan) -> Iterator[str]:
    """Yield how to ask for each snapshot that is kept of this cluster."""
    cluster_key = _cluster_key(plan)
    if not cluster_key:
        return
    for revision in shared_copy.whole_files(cluster_key):
        if hosts := " or ".join(shared_copy.awaited_hosts(cluster_key, revision)):
            yield f"this machine has kept revision {revision}, but could not get the key for that copy from {hosts}"
        with contextlib.suppress(SourceError):
            metadata = json.loads(next(shared_copy.read_whole(cluster_key, revision)))
            description = f"this machine has kept what {metadata['source']} gave at {metadata['built']}"
            yield f"{description}: to restore that, set spec.snapshot.from to member://{FRESHEST}?until={revision}"


def reopen_snapshot(plan: RestorePlan, stack: contextlib.ExitStack, run_id: str = "") -> RestorePlan | None:
    """Return the plan with the snapshot that a run holds, or else that of its revision, or None. Raises OSError."""
    cluster_key = _cluster_key(plan)
    recovery = plan.snapshot.recovery
    if not (cluster_key and recovery and (run_id or recovery.until.isdecimal())):
        return None
    with contextlib.suppress(SourceError), contextlib.ExitStack() as pending_cleanup:
        blocks = shared_copy.read_whole(cluster_key, run_id or recovery.until)
        metadata = json.loads(next(blocks))
        snapshot_file, path = pending_cleanup.enter_context(scratch.file_with_path(0, state_dir))
        scratch.write(blocks, snapshot_file, scratch.directory())
        stack.push(pending_cleanup.pop_all())
        report = replace(RecoveryReport.from_stored(json.loads(metadata["account"])), complete=False)
        problem = (
            f"the members cannot give revision {report.revision} now, "
            f"so the snapshot is from {shared_copy.copies_directory()}; "
            f"it was built from {metadata['source']} at {metadata['built']}, "
            "and the disks are described as they were then"
        )
        report.add_note(BUILT_EARLIER, problem, "make sure that this is the point in time that you want")
        return replace(plan, snapshot=replace(plan.snapshot, path=path, recovery_report=report))
    return None


def _revision(plan: RestorePlan) -> str:
    return str(plan.snapshot.recovery_report.revision) if plan.snapshot.recovery_report else ""


def _cluster_key(plan: Plan) -> str | None:
    """Return the key under which this cluster's snapshots are kept; None if no compaction threatens the source."""
    recovery = plan.snapshot.recovery if isinstance(plan, RestorePlan) else None
    if not recovery or not recovery.until or recovery.base or recovery.directory or recovery.member_dir:
        return None
    return repr(sorted((node.name, node.host, node.ssh.port, node.ssh.jump, node.peer_urls) for node in plan.members))

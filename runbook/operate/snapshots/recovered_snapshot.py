"""Build a plan's snapshot from a write-ahead log. From then on, it is treated like a downloaded snapshot."""

import contextlib
from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import IO

from runbook.base import scratch
from runbook.base.background import await_result, run_in_thread
from runbook.base.errors import Refused
from runbook.control_plane.supervisors.encryption_keys import find_encryption_keys
from runbook.engine.runs import directory as runs
from runbook.hosts.connecting import enter_lab
from runbook.hosts.upload import SourceError
from runbook.plan.plan import Recovery, RestorePlan, Snapshot
from runbook.plan.recovery_report import RecoveryReport
from runbook.plan.step import RunInputs, Target
from runbook.snapshots.members.followed import continuing
from runbook.snapshots.members.followed.restoring import StoredLog
from runbook.snapshots.members.recovery import kept_history, sources
from runbook.snapshots.members.recovery.disks import CopiedDisk, HostDisk, open_host_disks
from runbook.snapshots.members.salvage.build import salvage
from runbook.snapshots.sources.opening.flaws import Flawed, Use
from runbook.snapshots.sources.opening.opener import open_snapshot


def build_snapshot(
    plan: RestorePlan, recovery: Recovery, base: Snapshot | None, stack: contextlib.ExitStack, log: StoredLog | None
) -> RestorePlan:
    """Return the plan with its snapshot, until ``stack`` is closed. A ``base`` from a store is fetched already.

    With a ``log`` from the store, the hosts are asked only if they may have a moment that this log lacks. Raises
    Refused, SourceError, StoreTrouble and OSError.
    """
    output, path = stack.enter_context(scratch.file_with_path(0, runs.state_dir))
    if base and log:
        with base.path.open("rb") as file:
            report = _apply_shipped_log(plan, log, file, recovery, output)
    elif recovery.directory:
        with contextlib.closing(CopiedDisk(Path(recovery.directory))) as disk:
            disk.read_position()
            if recovery.salvage:
                report = salvage([disk], recovery, output, find_encryption_keys(plan))
            else:
                report = sources.build_from_members([disk], recovery, output)
    elif not plan.members:
        raise Refused(
            f"{plan.snapshot.source} needs the members' logs, but no plan names their hosts", reference="hosts-unknown"
        )
    else:
        if base and not base.node:
            run_in_thread(lambda: open_snapshot(base, Use.IDENTIFY))
        enter_lab(plan)
        members = [Target(plan, RunInputs(), node) for node in plan.members]

        def build(disks: Sequence[HostDisk]) -> RecoveryReport:
            if base:
                return _replay_log_on_base(base, disks, recovery, output)
            return sources.build_from_members(disks, recovery, output)

        with open_host_disks(members, member_dir=recovery.member_dir) as disks:
            if recovery.salvage:
                report = salvage(disks, recovery, output, find_encryption_keys(plan))
            else:
                report = kept_history.build_with_kept_history(build, members, disks, recovery, output)
    report_with_base = replace(report, base=base.name if base else "")
    snapshot = replace(
        plan.snapshot, path=path, recovery_report=report_with_base, fingerprints=base.fingerprints if base else ()
    )
    if base:
        snapshot = replace(snapshot, bundle=base.bundle, bundled_ca=base.bundled_ca, by_date=base.by_date)
    return replace(plan, snapshot=snapshot)


def _apply_shipped_log(
    plan: RestorePlan, log: StoredLog, base: IO[bytes], recovery: Recovery, output: IO[bytes]
) -> RecoveryReport:
    if not (recovery.until and log.is_newest and plan.members) or plan.fresh_hosts:
        return log.build(base, recovery, output)
    build = partial(continuing.build_with_members, log, base, partial(_open_members, plan), recovery, output)
    return await_result(run_in_thread(build))  # in a thread, because no store can be reached from a lab's network


@contextlib.contextmanager
def _open_members(plan: RestorePlan) -> Iterator[list[HostDisk]]:
    enter_lab(plan)
    with open_host_disks([Target(plan, RunInputs(), node) for node in plan.members]) as disks:
        yield disks


def _replay_log_on_base(
    base: Snapshot, disks: Sequence[HostDisk], recovery: Recovery, output: IO[bytes]
) -> RecoveryReport:
    if not base.node:
        open_snapshot(base, Use.IDENTIFY)  # waits for the verification that `build_snapshot` has started
    with scratch.create_file(0) if base.node else base.path.open("rb") as file:
        if base.node:
            next(disk for disk in disks if disk.name == base.node).download(str(base.path), file)
            open_snapshot(
                file, Use.IDENTIFY, name=str(base.path), allow_raw=base.allow_missing_trailer, sha256=base.sha256
            )
        return sources.build_from_snapshot(file, disks, recovery, output)


def pin_source(source: Snapshot, report: RecoveryReport) -> Snapshot:
    """Return the source with the choices that a run has journalled, so that it gives the same snapshot again."""
    if not source.recovery or source.is_salvaged:
        return source
    base = source.base and replace(source.base, name=report.base)
    pinned_recovery = replace(source.recovery, until=str(report.revision or ""), drop_uncertain=False)
    return replace(source, recovery=pinned_recovery, base=base)


def fetch_staged_snapshot(plan: RestorePlan, inputs: RunInputs, stack: contextlib.ExitStack) -> RestorePlan | None:
    """Return the plan with the snapshot that this run has already sent to some host; None if no host has it."""

    def fetch() -> bool:
        enter_lab(plan)
        for target in (Target(plan, inputs, node) for node in plan.members):
            with contextlib.suppress(SourceError, Flawed), contextlib.closing(HostDisk(target)) as disk:
                disk.download(str(inputs.generation.snapshot_path(target.run_dir)), output)
                open_snapshot(output, Use.IDENTIFY, sha256=inputs.sha256)
                return True
        return False

    output, path = stack.enter_context(scratch.file_with_path(0, runs.state_dir))
    # In a thread, because no store can be reached from a lab's network.
    return replace(plan, snapshot=replace(plan.snapshot, path=path)) if run_in_thread(fetch).result() else None

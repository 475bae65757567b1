"""Open the snapshot of a run for reading, once the hosts have it."""

import contextlib
from typing import IO

from runbook.base import scratch
from runbook.base.errors import RunbookError
from runbook.plan.step import Target
from runbook.snapshots.members.recovery.disks import HostDisk
from runbook.snapshots.sources.opening import held_copy
from runbook.snapshots.sources.opening.flaws import Use
from runbook.snapshots.sources.opening.opener import open_snapshot


def open_run_snapshot(target: Target, disk: HostDisk, stack: contextlib.ExitStack) -> IO[bytes]:
    """Open this machine's copy if it is still the run's snapshot. Otherwise fetch the one that a host has."""
    source = target.plan.as_restore.snapshot
    is_local = not source.node and (source.is_fetched or not source.needs_supply)
    with contextlib.suppress(RunbookError, OSError):
        if is_local and open_snapshot(source, Use.IDENTIFY).facts.sha256 == target.inputs.sha256:
            return stack.enter_context(source.path.open("rb"))
    if path := held_copy.path_of(target.inputs.sha256):
        return stack.enter_context(path.open("rb"))
    copy = stack.enter_context(scratch.create_file(0))
    disk.download(str(target.inputs.generation.snapshot_path(target.run_dir)), copy)
    return copy

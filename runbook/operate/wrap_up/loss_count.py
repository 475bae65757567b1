"""Count what a restore or a rollback has lost, from the data that the swap has set aside.

The first checks saw a cluster that went on writing, or none at all. The old data no longer changes, so it is read while
the restored cluster is verified, over connections of its own. The outage is over by then.
"""

import contextlib
import functools
from collections.abc import Mapping, Sequence
from concurrent.futures import Future
from pathlib import Path
from typing import Any, NamedTuple

from runbook.base.background import run_in_thread
from runbook.base.debug_log import logger
from runbook.base.errors import RunbookError
from runbook.base.files import replace_file
from runbook.base.text import duration, listed
from runbook.engine.run_handle import RunHandle
from runbook.engine.runs.run_history import RunHistory
from runbook.hosts.upload import SourceError
from runbook.operate.journalled_stakes import accepted_stakes
from runbook.operate.snapshots.run_snapshot import open_run_snapshot
from runbook.plan import data_directories
from runbook.plan.events import Event
from runbook.plan.hidden_directories import HiddenDirectory
from runbook.plan.plan import Plan, RestorePlan
from runbook.plan.step import Target
from runbook.snapshots.comparison.changes import Changes
from runbook.snapshots.comparison.count import (
    COMPARED_HOSTS,
    LAST_WRITES,
    LOSS_LIST_NAME,
    SALVAGED,
    WITH_SERVED,
    name_loss_list,
)
from runbook.snapshots.comparison.summary import (
    count_and_name,
    describe_by_kind,
    first_names,
    has_lost_writes,
    select_counts,
    summarize,
)
from runbook.snapshots.etcd_files.wal.writes import printable_key
from runbook.snapshots.members.recovery import at_the_stop
from runbook.snapshots.members.recovery.disks import HostDisk
from runbook.snapshots.members.salvage import notes
from runbook.snapshots.stores.copying import progress


class _MemberDisk(NamedTuple):
    target: Target
    disk: HostDisk


def write_salvage_list(directory: Path, plan: Plan) -> None:
    """Write a salvage's list when its run begins, because the journal has room for only a part of it."""
    if isinstance(plan, RestorePlan) and plan.snapshot.recovery_report:
        _write_list(directory / LOSS_LIST_NAME, plan.snapshot.recovery_report.listing)


def count_final_loss(directory: Path, members: Sequence[Target], history: RunHistory) -> dict[str, Any]:
    """Return the fields of the journal's line ``loss``, or ``discarded`` for a rollback.

    ``members`` are all members; ``directory`` is the run's. The data that was set aside is compared with the
    snapshot that has replaced it.
    """
    if members[0].plan.as_restore.snapshot.is_salvaged:
        return {"why": SALVAGED, "beside": [], **_keep_salvage_list(directory / LOSS_LIST_NAME, history)}
    try:
        with contextlib.ExitStack() as stack:
            disks = [stack.enter_context(contextlib.closing(_open_set_aside_disk(target))) for target in members]
            present = [
                _MemberDisk(target, disk)
                for target, disk in zip(members, disks, strict=True)
                if target.name not in history.absent
            ]
            recovery = members[0].plan.as_restore.snapshot.recovery
            report = None if history.generation.is_rollback else history.recovery
            is_from_set_aside_data = bool(recovery and recovery.member_dir)
            open_served = functools.cache(lambda: open_run_snapshot(present[0].target, present[0].disk, stack))
            loss = None if report or history.absent else at_the_stop.count_without_logs(disks, open_served)
            if loss is None:
                at_the_stop.read_ends([member.disk for member in present])
                loss = at_the_stop.count_loss(disks, open_served, report, set_aside=is_from_set_aside_data)
    except (RunbookError, SourceError, OSError) as error:
        return {"why": error.message if isinstance(error, RunbookError) else str(error), "failed": True}
    other_clusters = [
        {
            "hosts": list(other_cluster.hosts),
            "writes": other_cluster.writes,
            "set_up": other_cluster.is_set_up,
            **count_and_name(other_cluster.keys),
        }
        for other_cluster in loss.other_clusters
        if other_cluster.writes
    ]
    summary = summarize(loss.changes or Changes())
    fields: dict[str, Any] = {"why": _describe_uncounted(loss, summary, history), "beside": other_clusters}
    fields[COMPARED_HOSTS] = _list_compared_hosts(loss, [member.disk for member in present])
    fields |= _write_loss_list(directory / name_loss_list(history.generation), loss)
    if loss.doubt:
        fields["doubt"] = loss.doubt
    if loss.changes is None:
        return fields
    accepted = accepted_stakes(history)
    # Without a count, the revision that a restore has accepted may be another cluster's.
    if accepted and accepted.revision and (accepted.loss or history.generation.is_rollback):
        fields["unaccepted"] = count_and_name(loss.written_after(accepted.revision))
    last_writes = {printable_key(name): revision for name, revision in loss.find_last_writes().items()}
    fields[LAST_WRITES] = {name: last_writes[name] for name in summary["namespaces"] if name in last_writes}
    counts = {**select_counts(summary), "named": summary["named"]}
    return {**fields, **counts, "member": loss.member, "revision": loss.revision, "details": _describe_changes(summary)}


def _list_compared_hosts(loss: at_the_stop.LossAtStop, present: Sequence[HostDisk]) -> list[str]:
    """Return the members whose writes are all known. After a gap in the count, only those that were read to the end."""
    if loss.changes is not None and not loss.why:
        return [disk.name for disk in present]
    counted = [disk.name for disk in present if disk.name == loss.member and disk.candidate().is_log_intact]
    return [*counted, *(host for other_cluster in loss.other_clusters for host in other_cluster.hosts)]


def _keep_salvage_list(path: Path, history: RunHistory) -> Mapping[str, str]:
    """Return the journal's field for the list. If the file is missing, write the part that the journal has."""
    if path.exists():
        return {"list": str(path)}
    return _write_list(path, list(notes.format_listing(history.recovery.notes if history.recovery else ())))


def _describe_uncounted(loss: at_the_stop.LossAtStop, summary: Mapping[str, Any], history: RunHistory) -> str:
    """Say what is not counted. A rollback expects data from a restore: this run's own."""
    if loss.changes is None:
        return f"{loss.why}; absent hosts were not read: {listed(history.absent)}" if history.absent else loss.why
    claims_nothing = not (loss.why or has_lost_writes(summary))
    if claims_nothing and loss.was_restored and not history.generation.is_rollback:
        return f"the writes before an earlier restore, which had already replaced the data on {loss.member}"
    return loss.why


def _describe_changes(summary: Mapping[str, Any]) -> list[str]:
    if not (counts := describe_by_kind(summary)):
        return []
    return [f"changes that were undone: {counts}", f"the first names: {first_names(summary)}"]


def _open_set_aside_disk(target: Target) -> HostDisk:
    old_dir_name = HiddenDirectory.OLD.name_for(target.data_tag)
    wal_dir = f"{target.node.paths.wal_dir}/{old_dir_name}" if target.node.paths.wal_dir else ""
    return HostDisk(
        target, member_dir=f"{data_directories.hidden_dirs_parent(target)}/{old_dir_name}/member", wal_dir=wal_dir
    )


def _write_loss_list(path: Path, loss: at_the_stop.LossAtStop) -> Mapping[str, str]:
    """Write the list of all objects. The counts do not depend on it."""
    lines = loss.changes.lines() if loss.changes else []
    for other_cluster in loss.other_clusters:
        # The restored cluster may have an object of the same name, so these are not "gone".
        lines += [
            f"{line}  (in the {'other' if other_cluster.is_set_up else 'empty'} cluster "
            f"on {', '.join(other_cluster.hosts)})"
            for line in Changes(other_cluster.keys).lines("write discarded")
        ]
    return _write_list(path, lines)


def _write_list(path: Path, lines: Sequence[str]) -> Mapping[str, str]:
    if not lines:
        return {}
    try:
        replace_file(path, "".join(f"{line}\n" for line in lines).encode())
    except OSError:
        return {}
    return {"list": str(path)}


class LossCounter:
    """The count of one engine. It never stops a run: the cluster serves, whatever becomes of it."""

    def __init__(self, active_run: RunHandle, directory: Path | None) -> None:
        self._active_run = active_run
        self._directory = directory
        self._pending_count: Future[Mapping[str, Any]] | None = None

    def start(self, *, recount: bool = False) -> None:
        """Start to count, only after the outage. A successful count is repeated only with ``recount``."""
        active_run = self._active_run
        if self._pending_count or not self._directory or active_run.plan.repair or active_run.plan.fresh_hosts:
            return
        history = active_run.history
        if recount or not history.set_aside_writes or history.set_aside_writes.failed:
            members = [Target(active_run.plan, active_run.inputs, node) for node in active_run.plan.members]
            self._pending_count = run_in_thread(functools.partial(count_final_loss, self._directory, members, history))

    def wait_and_record(self) -> None:
        """Wait for the count, and journal it."""
        self.start()
        if not self._pending_count:
            return
        if not self._pending_count.done():
            self._active_run.journal.append(Event.COUNTING, {})
        timeout = self._active_run.plan.timeouts.restore  # the time for everything that grows with the data
        try:
            fields = _wait_for_count(self._pending_count, timeout)
        except TimeoutError:
            reason = f"reading the old data took longer than spec.timeouts.restore ({duration(timeout)})"
            fields = {"why": reason, "failed": True}
        except Exception:
            logger().error("counting the loss failed", exc_info=True)
            fields = {"why": "runbook has a bug; details are in the run's debug.log", "failed": True}
        self._pending_count = None
        generation = self._active_run.generation
        if generation.is_rollback:
            self._active_run.journal.append(
                Event.DISCARDED, {**fields, "generation": generation.number, WITH_SERVED: True}
            )
        else:
            self._active_run.journal.append(Event.LOSS, fields)


def _wait_for_count(future: Future[Mapping[str, Any]], timeout: float) -> Mapping[str, Any]:
    """Wait for the count, and return it.

    Raises TimeoutError, but not during a copy from a host, because such a copy ends by itself when its data stops.
    """
    while True:
        try:
            return future.result(timeout)
        except TimeoutError:
            if future.done() or not progress.describe_current():
                raise

"""Check that the snapshot fits on the disks, beside the old data."""

import os
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, ClassVar, NamedTuple

from runbook.base.text import listed, plural, size
from runbook.base.untrusted import parse_digits
from runbook.control_plane.checks.facts.host import DISKS
from runbook.control_plane.checks.scripts import shell
from runbook.control_plane.checks.surveyed import Fact, LookingCheck, Surveyed
from runbook.control_plane.facts.collecting import Collecting, Cost, Visit
from runbook.control_plane.facts.records.machine import MIN_FREE_INODES, FileSystem, reserved_bytes, room_for_member
from runbook.hosts.commands import is_member, read_only_command, read_only_script, ssh_command
from runbook.hosts.programs import clients
from runbook.plan import check_ids, data_directories
from runbook.plan.check import Answers
from runbook.plan.finding import Finding
from runbook.plan.plan import Node, Plan, Worker
from runbook.plan.step import RunInputs, Target

WAL_BYTES = room_for_member(0)
DISCARDED_SIZE_SCRIPT = shell("discarded_size", "disk.DISCARDED")


@dataclass(frozen=True)
class SnapshotSizes:
    """The bytes of a snapshot, as far as this machine knows them."""

    file: int | None = None
    defragmented: int = 0
    """What is left once the run has defragmented etcd; 0 if it will not."""


class _Need(NamedTuple):
    path: str
    octets: int


def _has_snapshot(visit: Visit) -> bool:
    return is_member(visit.target) and visit.target.plan.as_restore.snapshot.node == visit.target.name


def _measure_snapshot(visit: Visit) -> Collecting[int | None]:
    path = visit.target.plan.as_restore.snapshot.path
    stat = (yield {"stat": read_only_command("stat", "-L", "-c", "%s", "--", str(path))})["stat"]
    return parse_digits(stat.out.strip()) if stat.ok else None


def _keeps_discarded_data(visit: Visit) -> bool:
    """Return True if this host will keep the discarded data.

    A rollback keeps a snapshot of the data that it discards, on the first member that takes part.
    """
    target = visit.target
    if not (is_member(target) and target.inputs.generation.is_rollback):
        return False
    return target.name == next(node.name for node in target.plan.members if node.name not in target.inputs.absent)


def _measure_discarded_data(visit: Visit) -> Collecting[int]:
    database = f"{data_directories.data_dir_before_swap(visit.target)}/member/snap/db"
    answers = yield {
        "size": read_only_script(DISCARDED_SIZE_SCRIPT, database, str(clients.client_port(visit.target.node)))
    }
    return parse_digits(answers["size"].out.strip()) or 0


SNAPSHOT_BYTES = Fact("snapshot_bytes", "the snapshot's size", Cost.LOCAL, _measure_snapshot, _has_snapshot)
DISCARDED_BYTES = Fact(
    "discarded_bytes",
    "the data's size",
    Cost.LOCAL,
    _measure_discarded_data,
    _keeps_discarded_data,
    keeps_failures=True,
)


class DiskSpace(Surveyed, LookingCheck[SnapshotSizes], id=check_ids.DISK_SPACE):
    """The disks have room for the snapshot and the restored data."""

    advice = "Free disk space on the host."
    if_ignored = "the disk fills up, which fails the run and can stop an etcd that still serves"
    collectors: ClassVar[tuple[Fact[Any], ...]] = (DISKS, SNAPSHOT_BYTES, DISCARDED_BYTES)

    def concerns(self, plan: Plan, host: Node | Worker) -> bool:
        """Select the members."""
        return host in plan.members

    def look(self, plan: Plan, inputs: RunInputs) -> SnapshotSizes:
        """Return the size of a snapshot on this machine."""
        return measure_local_snapshot(plan)

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Block if a disk has too little room. The needs of paths on the same file system are added up."""
        return self.judge_room(plan, inputs, answers)

    def judge_room(self, plan: Plan, inputs: RunInputs, answers: Answers, to_defragment: int = 0) -> Iterator[Finding]:
        """Judge each host. ``to_defragment``: the bytes of the copy that etcd will write beside its database."""
        octets = snapshot_size(plan, self.look_result(answers), answers) or inputs.expected_size
        if octets is None:
            return  # reported by the snapshot's own check
        for node, disks in DISKS.of(answers).items():
            # A rollback has created its snapshot in the workspace already.
            is_staged = inputs.generation.is_rollback and plan.as_restore.snapshot.node == node.name
            workspace_bytes = (0 if is_staged else octets) + DISCARDED_BYTES.of(answers).get(node, 0)
            needs = _list_needs(Target(plan, inputs, node), workspace_bytes, data_bytes=octets + to_defragment)
            yield from self._judge_host(node, needs, disks)

    def _judge_host(self, node: Node, needs: Sequence[_Need], disks: Mapping[str, FileSystem]) -> Iterator[Finding]:
        needed_bytes: dict[int, int] = defaultdict(int)
        paths: dict[int, list[str]] = defaultdict(list)
        disk_by_device: dict[int, FileSystem] = {}
        for need in needs:
            disk = disks[need.path]
            disk_by_device[disk.number] = disk
            needed_bytes[disk.number] += need.octets
            paths[disk.number].append(need.path)
        is_short = False
        summaries = []
        for device, disk in disk_by_device.items():
            where = listed(paths[device])
            needed = needed_bytes[device]
            reserved = reserved_bytes(disk.size)
            df_command = ssh_command(node, "df", "-h", *paths[device])
            do = f"free disk space on this host, but do not delete etcd's data; to see the free space: {df_command}"
            if disk.free < needed + reserved:
                is_short = True
                saw = f"{where}: {size(disk.free)} free, {size(needed)} needed, plus a reserve of {size(reserved)}"
                yield self.blocks(node.name, saw, do)
            if disk.lacks_inodes:
                is_short = True
                yield self.blocks(
                    node.name, f"{where}: {plural(disk.free_inodes, 'inode')} free, {MIN_FREE_INODES} needed", do
                )
            summaries.append(f"{where}: {size(disk.free)} free, {size(needed + reserved)} needed")
        if not is_short:
            yield self.ok(node.name, "; ".join(summaries))


def _list_needs(target: Target, workspace_bytes: int, data_bytes: int) -> list[_Need]:
    """Return the needs of the staged snapshot, the restored data, and the WAL if it has a separate directory."""
    paths = target.node.paths
    data_path = paths.data_dir
    if data_directories.data_dir_after_swap(target) != paths.data_dir:
        data_path = data_directories.hidden_dirs_parent(target)
    workspace = _Need(paths.workspace, workspace_bytes)
    if paths.wal_dir:
        return [workspace, _Need(data_path, data_bytes), _Need(paths.wal_dir, WAL_BYTES)]
    return [workspace, _Need(data_path, data_bytes + WAL_BYTES)]


def measure_local_snapshot(plan: Plan) -> SnapshotSizes:
    """Return the size of the plan's snapshot, if it is on this machine."""
    if plan.as_restore.snapshot.node:
        return SnapshotSizes()
    try:
        return SnapshotSizes(os.stat(plan.as_restore.snapshot.path).st_size)
    except OSError:
        return SnapshotSizes()


def snapshot_size(plan: Plan, local_sizes: SnapshotSizes | None, answers: Answers) -> int | None:
    """Return the snapshot's bytes; None if unknown. The check must have :data:`SNAPSHOT_BYTES` among its collectors."""
    if plan.as_restore.snapshot.node is None:
        return local_sizes.file if local_sizes else None
    return next(iter(SNAPSHOT_BYTES.of(answers).values()), None)

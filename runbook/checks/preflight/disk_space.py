"""Check that the snapshot fits on the disks, beside the old data."""

from __future__ import annotations

import os
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any, ClassVar

from runbook.base.text import listed, plural, size
from runbook.base.untrusted import whole
from runbook.checks.facts.host import DISKS
from runbook.checks.scripts import shell
from runbook.checks.surveyed import Fact, Surveyed, looked
from runbook.cluster import clients
from runbook.hosts.commands import is_member, read_only_command, read_only_script, ssh_command
from runbook.model import check_ids, data_directories
from runbook.model.check import Answers
from runbook.model.finding import Finding
from runbook.model.plan import Node, Plan, Worker
from runbook.model.step import Command, Result, RunInputs, Target
from runbook.survey.facts.machine import INODES, Disk, reserve, room_for_member

WAL = room_for_member(0)
DISCARDED = shell("discarded_size", "disk.DISCARDED")


@dataclass(frozen=True)
class Sizes:
    """The bytes of a snapshot, as far as this machine knows them."""

    file: int | None = None
    defragmented: int = 0
    """What is left once the run has defragmented etcd; 0 if it will not."""


class DiskSpace(Surveyed, id=check_ids.DISK_SPACE):
    """The disks have room for the snapshot and the restored data."""

    advice = "Free disk space on the host."
    if_ignored = "the disk fills up, which fails the run and can stop an etcd that still serves"
    collectors: ClassVar[tuple[Fact[Any], ...]] = (DISKS,)

    def concerns(self, plan: Plan, place: Node | Worker) -> bool:
        """The members."""
        return place in plan.members

    def host_commands(self, target: Target) -> Sequence[Command]:
        """The size of a snapshot on this host, and of the data that a rollback discards."""
        if not is_member(target):
            return ()
        source = target.plan.restore.snapshot
        there = (
            [read_only_command("stat", "-L", "-c", "%s", "--", str(source.path))] if source.node == target.name else []
        )
        if target.name == _discards(target.plan, target.inputs):
            port = str(clients.client_port(target.node))
            there.append(
                read_only_script(DISCARDED, f"{data_directories.data_dir_before_swap(target)}/member/snap/db", port)
            )
        return there

    def look(self, plan: Plan, inputs: RunInputs) -> Sizes:
        """The size of a snapshot on this machine."""
        if plan.restore.snapshot.node:
            return Sizes()
        try:
            return Sizes(os.stat(plan.restore.snapshot.path).st_size)
        except OSError:
            return Sizes()

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """The needs of paths on the same file system are added up."""
        return self.room(plan, inputs, answers)

    def room(self, plan: Plan, inputs: RunInputs, answers: Answers, to_defragment: int = 0) -> Iterator[Finding]:
        """Judge each host. ``to_defragment``: the bytes of the copy that etcd will write beside its database."""
        octets = snapshot_size(plan, answers) or inputs.expected_size
        if octets is None:
            return  # reported by the snapshot's own check
        for node, found in DISKS.of(answers).items():
            kept = answers[node.name][-1].out.strip() if node.name == _discards(plan, inputs) else ""
            staged = (
                inputs.generation.is_rollback and plan.restore.snapshot.node == node.name
            )  # a rollback has created it there
            needs = _needs(Target(plan, inputs, node), octets)
            needs[0] = (needs[0][0], (0 if staged else octets) + (whole(kept) or 0))
            needs[1] = (needs[1][0], needs[1][1] + to_defragment)
            yield from self._node(node, needs, [found[path] for path, _ in needs])

    def _node(self, node: Node, needs: list[tuple[str, int]], found: Sequence[Disk]) -> Iterator[Finding]:
        wanted: dict[int, int] = defaultdict(int)
        paths: dict[int, list[str]] = defaultdict(list)
        systems = {disk.number: disk for disk in found}
        for (path, need), disk in zip(needs, found, strict=True):
            wanted[disk.number] += need
            paths[disk.number].append(path)
        short = False
        for device, fs in systems.items():
            where, need, keep = listed(paths[device]), wanted[device], reserve(fs.size)
            look = ssh_command(node, "df", "-h", *paths[device])
            do = f"free disk space on this host, but do not delete etcd's data; to see the free space: {look}"
            if fs.free < need + keep:
                short = True
                saw = f"{where}: {size(fs.free)} free, {size(need)} needed, plus a reserve of {size(keep)}"
                yield self.blocks(node.name, saw, do)
            if fs.lacks_inodes:
                short = True
                yield self.blocks(node.name, f"{where}: {plural(fs.free_inodes, 'inode')} free, {INODES} needed", do)
        if not short:
            rooms = (
                f"{listed(paths[d])}: {size(fs.free)} free, {size(wanted[d] + reserve(fs.size))} needed"
                for d, fs in systems.items()
            )
            yield self.ok(node.name, "; ".join(rooms))


def _needs(target: Target, octets: int) -> list[tuple[str, int]]:
    """Return paths and bytes for the staged snapshot, the restored data, and the WAL if it has a separate directory."""
    paths = target.node.paths
    data = (
        paths.data_dir
        if data_directories.data_dir_after_swap(target) == paths.data_dir
        else data_directories.hidden_dirs_parent(target)
    )
    needs = [(paths.workspace, octets), (data, octets + (0 if paths.wal_dir else WAL))]
    return [*needs, (paths.wal_dir, WAL)] if paths.wal_dir else needs


def _discards(plan: Plan, inputs: RunInputs) -> str:
    """Return the host on which a rollback keeps a snapshot of the discarded data; "" for the plan's own restore."""
    first = next(node.name for node in plan.members if node.name not in inputs.absent)
    return first if inputs.generation.is_rollback else ""


def snapshot_size(plan: Plan, answers: Answers) -> int | None:
    """Return the size of the snapshot in bytes, from the answers to :class:`DiskSpace`; None if unknown."""
    if plan.restore.snapshot.node is None:
        sizes = looked(DiskSpace.look, answers)
        return sizes.file if sizes else None
    mine = answers.get(plan.restore.snapshot.node, ())
    result = mine[0] if mine else Result(None)
    return whole(result.out.strip()) if result.ok else None

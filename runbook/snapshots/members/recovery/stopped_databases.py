"""How far the databases of stopped members are. The open sessions suffice, because only a few pages are read."""

import posixpath
from collections.abc import Sequence

from runbook.plan.step import Result, Target
from runbook.plan.transport import Hosts
from runbook.snapshots.etcd_files.format.position import Position
from runbook.snapshots.members import remote_database
from runbook.snapshots.members.recovery.byte_sources import CommandSource
from runbook.snapshots.members.recovery.disks import Disk
from runbook.snapshots.members.remote_reader import Unreadable


def read_positions(hosts: Hosts, nodes: Sequence[Target]) -> dict[str, Position]:
    """Return the position of each database that can be read, by host. All hosts share the first round trip."""
    paths = {target.name: f"{target.node.paths.data_dir}/member/snap/db" for target in nodes}
    answers = hosts.ask({name: [remote_database.position_question(path)] for name, path in paths.items()})
    positions = {name: _read_position(hosts, name, path, answers[name][0]) for name, path in paths.items()}
    return {name: position for name, position in positions.items() if position}


def _read_position(hosts: Hosts, name: str, path: str, first_answer: Result) -> Position | None:
    try:
        if position := remote_database.parse_position_answer(first_answer):
            return position
    except Unreadable:
        return None
    disk = Disk(name, CommandSource(hosts, name), posixpath.dirname(path), "")
    disk.read_position()
    return disk.position if disk.is_position_consistent else None

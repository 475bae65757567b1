"""How far the databases of stopped members are. The open sessions suffice, because only a few pages are read."""

from __future__ import annotations

from collections.abc import Sequence

from runbook.etcd_files.format.bolt import NotBolt
from runbook.etcd_files.format.position import Position, position_of
from runbook.members import remote_database
from runbook.members.recovery.byte_sources import CommandSource
from runbook.members.remote_reader import Unreadable
from runbook.model.step import Result, Target
from runbook.model.transport import Hosts


def read_positions(hosts: Hosts, nodes: Sequence[Target]) -> dict[str, Position]:
    """Return the position of each database that can be read, by host. All hosts share the first round trip."""
    paths = {target.name: f"{target.node.paths.data_dir}/member/snap/db" for target in nodes}
    answers = hosts.ask({name: [remote_database.position_question(path)] for name, path in paths.items()})
    positions = {name: _read_position(hosts, name, path, answers[name][0]) for name, path in paths.items()}
    return {name: position for name, position in positions.items() if position}


def _read_position(hosts: Hosts, name: str, path: str, first_answer: Result) -> Position | None:
    source = CommandSource(hosts, name)
    try:
        if position := remote_database.parse_position_answer(first_answer):
            return position
        database = source.open_database(path)
        position = position_of(database)
        is_unchanged = source.open_database(path).meta.txid == database.meta.txid
    except (NotBolt, Unreadable):
        return None
    return position if is_unchanged else None

"""How far a member's database is, and which members it knows. All of it is a few pages from the file's root."""

import json
import re
from collections.abc import Mapping
from dataclasses import dataclass, field

from runbook.snapshots.etcd_files.format.bolt import Database

_BLANK_PAGES = 16
"""A larger file has held data, even if none can be found in it."""
_SERIES = re.compile(rb"(\d{1,4}\.\d{1,4})\.\d{1,6}")


@dataclass(frozen=True)
class Peer:
    """A member, as the bucket ``members`` has it."""

    peer_urls: frozenset[str]
    learner: bool = False
    name: str = ""
    """Empty until the member has started."""
    client_urls: frozenset[str] = field(default=frozenset(), compare=False)


@dataclass(frozen=True)
class Position:
    """``applied`` and ``term`` are those of the last log entry in the database. All numbers are 0 if unknown.

    ``members`` is by ID, and empty if unknown. ``removed`` are the IDs of former members. ``series`` is like "3.5".
    Nothing here is verified. Source: etcd's ``storage/schema``: ``cindex.go`` and ``membership.go``.
    """

    applied: int = 0
    term: int = 0
    revision: int = 0
    compacted: int = 0
    members: Mapping[int, Peer] = field(default_factory=dict)
    removed: frozenset[int] = frozenset()
    series: str = ""

    @property
    def member_names(self) -> list[str]:
        """The names of the members that have started."""
        return [peer.name for peer in self.members.values() if peer.name]


def position_of(database: Database) -> Position:
    """Read the database's applied index, term, revisions, members and version. Raises NotBolt if it is corrupt."""
    version = _SERIES.match(database.value(b"cluster", b"clusterVersion") or b"")
    members, removed = list(database.newest_first(b"members")), list(database.newest_first(b"members_removed"))
    try:
        known = (
            dict(_parse_peer(key, value) for key, value, *_ in members),
            frozenset(int(key, 16) for key, *_ in removed),
        )
    except ValueError, KeyError, TypeError, AttributeError, RecursionError:
        known = {}, frozenset()
    numbers = database.applied(), database.term(), database.revision(), database.compacted()
    return Position(*numbers, *known, version[1].decode() if version else "")


def is_blank(database: Database) -> bool:
    """Return True for the file that etcd leaves if it starts on an empty disk and cannot join. Raises NotBolt."""
    is_small = database.meta.pages <= _BLANK_PAGES
    return is_small and not database.applied() and next(database.newest_first(b"key"), None) is None


def _parse_peer(key: bytes, value: bytes) -> tuple[int, Peer]:
    member = json.loads(value)
    if member["id"] != int(key, 16):
        raise ValueError("the member's ID is damaged")
    urls = frozenset(map(str, member["peerURLs"]))
    for_clients = frozenset(map(str, member.get("clientURLs") or ()))
    return member["id"], Peer(urls, bool(member.get("isLearner")), str(member.get("name", "")), for_clients)

"""What the hosts say of their cluster before there is a plan. None of it is saved."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

from runbook.cluster import etcd
from runbook.cluster.kubernetes import KubeNode
from runbook.cluster.member_database import Written
from runbook.etcd_files.format.file_kind import Kind
from runbook.model.step import Result


@dataclass(frozen=True)
class Roster:
    """Whom a member knows. ``said`` is why it has listed nobody."""

    members: tuple[etcd.Member, ...] = ()
    said: str = ""
    everyone: tuple[etcd.EndpointStatus, ...] = ()
    """Only asked if a member has not answered on its own host."""
    written: tuple[Written, ...] = ()
    """The members in its data, if it has no leader."""
    api_addresses: tuple[str, ...] = ()
    """The API servers that its data names. Only an external etcd is asked."""
    answer: Result = field(default=Result(0), compare=False)


@dataclass(frozen=True)
class Registered:
    """The Nodes that a host's API server lists at this revision of etcd, or why it does not."""

    nodes: tuple[KubeNode, ...] = ()
    revision: int = 0
    said: str = ""
    answer: Result = field(default=Result(0), compare=False)


@dataclass(frozen=True)
class Stat:
    """One path on a host. ``owner`` has the names of its user and its group."""

    uid: int
    gid: int
    mode: str
    owner: str
    kind: str


@dataclass(frozen=True)
class OnDisk:
    """A database and the paths around it. A missing one is None; one without an answer is left out."""

    stats: Mapping[str, Stat | None] = field(default_factory=dict)
    revision: int | None = None
    """Of a member's database only if that is stopped, and then a lower bound."""
    other_kind: Kind | None = None
    """What the file is, if it is no database."""

    def lacks(self, path: str) -> bool:
        """Return True if the path is known not to exist."""
        return path in self.stats and self.stats[path] is None

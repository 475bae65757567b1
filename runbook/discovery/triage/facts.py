"""What triage knows about a cluster, as plain data."""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum

from runbook.base.text import listed
from runbook.discovery.draft import Source
from runbook.model.plan import Node

KUBELET, RUNTIME, ETCD, API = "kubelet", "container runtime", "etcd", "kube-apiserver"
PODS = (ETCD, API, "kube-controller-manager", "kube-scheduler")


class Data(StrEnum):
    """The state of a member's data. EMPTY is a new cluster on a wiped disk; CORRUPT is etcd's own alarm."""

    INTACT = "intact"
    UNKNOWN = "unknown"
    MISSING = "missing"
    DAMAGED = "damaged"
    CORRUPT = "corrupt"
    EMPTY = "empty-cluster"
    FOREIGN = "other-cluster"
    REMOVED = "removed"


@dataclass(frozen=True)
class Member:
    """One control plane. ``why`` says what could not be read.

    ``answers``: its etcd does, in whatever cluster. ``serves``: it also has a leader, in the right cluster. ``id`` is
    from that cluster's member list, else 0. ``etcdctl`` has the words that run etcdctl against it on its host.
    """

    node: Node
    data: Data = Data.UNKNOWN
    why: str = ""
    id: int = 0
    revision: int = 0
    has_database: bool = False
    answers: bool = False
    serves: bool = False
    api_ready: bool = False
    stopped: tuple[str, ...] = ()
    expired: tuple[str, ...] = ()
    full: bool = False
    no_manifest: tuple[str, ...] = ()
    stray: str = ""
    """Where its etcd.yaml was moved."""
    etcdctl: tuple[str, ...] = ()
    blamed: bool = False
    """Whether a CORRUPT alarm applies to it. This is known even if its disk was not read."""

    @property
    def name(self) -> str:
        """The member's name."""
        return self.node.name

    @property
    def silent(self) -> bool:
        """Whether its disk was not read: usually its host did not answer, or was not named."""
        return self.data is Data.UNKNOWN

    @property
    def broken(self) -> bool:
        """Whether its data must not be used again."""
        return self.blamed or self.data not in (Data.INTACT, Data.UNKNOWN)


@dataclass(frozen=True)
class Deletion:
    """The start of a namespace's deletion. ``time``: RFC 3339 or ""; ``later`` counts the writes to objects since."""

    namespace: str
    revision: int
    time: str
    later: int


@dataclass(frozen=True)
class Cluster:
    """All members. ``survivor`` is the URL of the best data on their disks, "" if there is none.

    ``complete``: that data has every acknowledged write. ``compacted`` and ``logged`` are the first revisions in the
    database and in the log. ``deletions`` are the recent ones, oldest first. ``found``: backup files on the hosts.
    """

    members: tuple[Member, ...]
    voters: int
    snapshot: Source
    survivor: str = ""
    complete: bool = False
    alarms: tuple[str, ...] = ()
    compacted: int = 0
    logged: int = 0
    deletions: tuple[Deletion, ...] = ()
    found: tuple[str, ...] = ()

    @property
    def majority(self) -> int:
        """The number of members that make a quorum."""
        return self.voters // 2 + 1

    @property
    def spare(self) -> int:
        """How many members a quorum can do without. One that was removed already is no voter."""
        return max(self.voters, len(self.members)) - self.majority

    @property
    def sound(self) -> list[Member]:
        """The members that serve, and whose data is intact."""
        return [m for m in self.members if m.serves and m.data is Data.INTACT]

    @property
    def broken(self) -> list[Member]:
        """The members whose data must not be used again."""
        return [m for m in self.members if m.broken]

    @property
    def down(self) -> list[Member]:
        """The members on which something does not work, and whose data may be intact."""
        left = (m for m in self.members if not m.broken)
        return [m for m in left if not m.serves or (not m.silent and (m.stopped or not m.api_ready))]

    @property
    def viable(self) -> bool:
        """Whether a majority may still have its data."""
        return len(self.broken) <= self.spare

    @property
    def quorum(self) -> bool:
        """Whether the cluster has a leader. A leader without a majority steps down within seconds."""
        return any(m.serves for m in self.members)


def names(members: list[Member]) -> str:
    """List members for a sentence."""
    return listed(m.name for m in members)

"""What an etcd member says of itself, and whether it reaches its peers."""

from dataclasses import dataclass, field

from runbook.base.text import listed, plural, size
from runbook.hosts.programs.etcd import EndpointStatus
from runbook.plan.step import Result


@dataclass(frozen=True)
class PeerConnection:
    """An attempt to connect to a member's peer port. ``error`` is "" if it succeeded."""

    member: str
    host: str
    port: str
    error: str = ""
    refused: bool = False


@dataclass(frozen=True)
class MemberMetrics:
    """Counters since the member's start. A sync is one of the write-ahead log."""

    uptime: float = 0.0
    leader_changes: int = 0
    syncs: int = 0
    sync_seconds: float = 0.0
    syncs_over_64ms: int = 0
    syncs_over_512ms: int = 0
    pending: int = 0
    """Proposals that wait for their commit."""
    recent_sync: float | None = None
    """The mean seconds of the syncs during the survey. It is only measured if the member seems slow."""


def is_near_quota(database: int, quota: int) -> bool:
    """Return True if a database of this size has four fifths of the quota."""
    return 5 * database >= 4 * quota


@dataclass(frozen=True)
class MemberState:
    """``status`` is None if the member did not answer, and ``said`` is then etcdctl's error."""

    status: EndpointStatus | None = None
    said: str = ""
    peers: tuple[PeerConnection, ...] = ()
    """To all members on hosts that answer, also to itself."""
    metrics: MemberMetrics | None = None
    quota: int | None = None
    """In bytes; None if it is disabled or unknown."""
    logged_sync: float | None = None
    """The mean seconds of the slow syncs in its recent log, if the metrics could not tell, and they add up."""
    was_silent_at_first: bool = False
    """At first, it gave no status and no metrics, and its own host could not connect to its peer port."""
    answer: Result = field(default=Result(0), compare=False, repr=False)
    """All that etcdctl has printed. It is not saved."""

    @property
    def recent_sync(self) -> float:
        """The seconds that a sync takes now; 0 if the member does not seem slow."""
        return (self.metrics and self.metrics.recent_sync) or self.logged_sync or 0.0

    @property
    def has_leader(self) -> bool:
        """Whether it knows a leader, in whatever cluster."""
        return bool(self.status and self.status.leader)

    @property
    def lacks_space(self) -> bool:
        """Whether the database is nearly full, or once was: the alarm outlasts a defragmentation."""
        return self.is_nearly_full or bool(self.status and any(alarm == "NOSPACE" for _, alarm in self.status.alarms))

    @property
    def is_nearly_full(self) -> bool:
        """Whether the database is near its quota."""
        return bool(self.status and self.quota and is_near_quota(self.status.db_size, self.quota))


@dataclass(frozen=True)
class KindUsage:
    """The current keys below one prefix. With many keys, the sizes are estimated from the first ones."""

    prefix: str
    keys: int
    size: int
    written: int
    """The bytes of all their versions, of which etcd keeps those since the last compaction."""

    @property
    def name(self) -> str:
        """The prefix, for a sentence."""
        return self.prefix.rstrip("/") or "keys without a prefix"


@dataclass(frozen=True)
class DatabaseUsage:
    """What the database holds, the largest kind first."""

    kinds: tuple[KindUsage, ...] = ()
    complete: bool = True

    @property
    def live_size(self) -> int:
        """The bytes of the current keys, which no compaction frees. Their pages need more."""
        return sum(kind.size for kind in self.kinds)

    def describe(self, database: int) -> str:
        """Say what fills a database of this size."""
        largest = (f"{kind.name} ({plural(kind.keys, 'key')}, about {size(kind.size)})" for kind in self.kinds[:2])
        if not self.complete:
            return f"the largest kinds that were read in time are {listed(largest)}"
        if self.kinds and 4 * self.live_size < database:
            busiest = max(self.kinds, key=lambda kind: kind.written)
            return f"most of it is old revisions and free pages, and most was written to {busiest.name}"
        return f"the largest kinds are {listed(largest)}"

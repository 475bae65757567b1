"""What is known of one copy of a cluster's data, whether it is a disk, a snapshot, or a snapshot with a log."""

import time
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from enum import IntEnum, StrEnum, auto

from runbook.base.text import utc
from runbook.hosts.programs.identity import SYSTEM_NAMESPACES, ClusterProfile, Identity, SetupStage
from runbook.plan import fork
from runbook.snapshots.etcd_files.format.content import Content
from runbook.snapshots.etcd_files.format.position import Position
from runbook.snapshots.sources.foreign.belonging import WantedCluster, public_keys
from runbook.snapshots.stores.sidecar import Sidecar

CLOCK_TOLERANCE = fork.CLOCK_TOLERANCE
BUMP = 100_000_000
"""Without a Raft index, so many revisions are taken for a restore's bump. etcd's manual suggests ten times as many."""
_FIRST_ENTRIES = 100
_LOOPBACK_ADDRESSES = ("//localhost:2379", "//localhost:2380", "//127.0.0.1:2379", "//127.0.0.1:2380")


class CopyKind(StrEnum):
    """Where a copy is from."""

    MEMBER = "member"
    SET_ASIDE = "set-aside"
    BACKUP = "backup"


class CopyState(StrEnum):
    """What reading a copy has shown."""

    VERIFIED = "verified"
    DAMAGED = "damaged"
    UNREAD = "unread"


class SetupEvidence(IntEnum):
    """What shows that data is not of a cluster that has started empty. Clients can write all but the last."""

    NONE = auto()
    NAMESPACES = auto()
    WORKLOADS = auto()
    KUBEADM = auto()


class Presence(IntEnum):
    """What shows that a copy is of the present history. The strongest sign decides."""

    NONE = auto()
    RESTORED = auto()
    """A run's records say that it has put this data in place."""
    NAMED = auto()
    MEMBER = auto()
    """It is a member's data, or a member's log continues it."""


@dataclass(frozen=True)
class RaftPosition:
    """Where a copy stands in its Raft log. IDs are in hex. Each field is empty if unknown."""

    index: int = 0
    term: int = 0
    cluster_id: str = ""
    member_ids: frozenset[str] = frozenset()
    """Those of former members too, so that replacing all members makes no other log."""
    addresses: frozenset[str] = frozenset()
    restored_at: int = 0
    """The revision of the restore with which the log begins; 1 if only the restore is known."""


@dataclass(frozen=True)
class ObjectRevisions:
    """The revision of each live object, and of each deletion since ``compacted``, packed as an ``inventory``."""

    live: tuple[str, ...]
    deleted: tuple[str, ...] = ()
    compacted: int = 0
    created: tuple[str, ...] = ()
    bumped_to: int = 0
    """Both are as in ``Content``."""


@dataclass(frozen=True)
class Copy:
    """One candidate for a restore. ``source`` is unique among them. Texts are "" if unknown."""

    source: str
    kind: CopyKind = CopyKind.BACKUP
    state: CopyState = CopyState.VERIFIED
    revision: int | None = None
    """None if it could not be read. Such a copy is neither older nor newer than another one."""
    last_write: int = 0
    """In seconds since 1970: by its Leases, or else the time in the metadata file. 0 if unknown."""
    uid: str = ""
    """That of the namespace kube-system."""
    evidence: SetupEvidence = SetupEvidence.KUBEADM
    writes: ObjectRevisions | None = field(default=None, compare=False, repr=False)
    history: str = ""
    """A label for copies that the caller has proven to be of one history."""
    log_end: tuple[int, int] = (0, 0)
    """Term and index of its last entry. Within a ``history``, it counts before the revision."""
    unusable: str = ""
    """Why it cannot restore this cluster."""
    withheld: str = ""
    """Why only a person may choose it."""
    obeyed: str = ""
    """Why it is taken even if another copy is newer."""
    doubt: str = ""
    """Why it is taken only if no other copy may be."""
    remark: str = ""
    """What a person must know of it, although it has no say in the choice."""
    raft: RaftPosition = RaftPosition()
    authorities: frozenset[bytes] = field(default=frozenset(), repr=False)
    """The public keys of the CAs that its API servers trust."""
    committed: Copy | None = field(default=None, compare=False, repr=False)
    """Its state without the last writes of its log, if those may never have been committed."""
    presence: Presence = Presence.NONE
    misfits: int = 0
    """See ``WantedCluster.count_misfits``."""
    abandoned: bool = False
    """Whether a run has replaced this data."""
    by_clock: bool = False
    """Whether ``last_write`` is only when it was stored."""
    count: int = 1
    """How many unread files it stands for."""

    @property
    def end(self) -> fork.DataPoint | None:
        """Where its data ends; None if its revision is unknown."""
        return None if self.revision is None else fork.DataPoint(self.revision, self.last_write, self.uid)

    @property
    def revision_at_log_start(self) -> int:
        """A revision that it had at least when its log began. A restore keeps the revision, and resets the index."""
        by_index = self.revision - self.raft.index if self.raft.index and self.revision is not None else 0
        return max(by_index, self.raft.restored_at, self.writes.bumped_to if self.writes else 0)

    @property
    def is_restored(self) -> bool:
        """Whether it has the marks of a restore."""
        has_bump = self.revision is not None and self.revision >= BUMP
        return self.revision_at_log_start > 0 or (has_bump and not self.raft.index)

    @property
    def is_just_restored(self) -> bool:
        """Whether it is so early in a restored log that its Leases may still show the time of the restore's source."""
        return self.is_restored and 0 < self.raft.index < _FIRST_ENTRIES

    def is_ahead_of(self, other: Copy) -> bool:
        """Return True if both revisions are known, and this one is higher. False proves nothing."""
        return self.revision is not None and other.revision is not None and self.revision > other.revision


def raft_of(position: Position) -> RaftPosition:
    """Describe a database's position."""
    ids = (f"{number:x}" for number in (*position.members, *position.removed))
    urls = (url for peer in position.members.values() for url in peer.peer_urls | peer.client_urls)
    return _make_raft_position(position.applied, position.term, ids, urls)


def _make_raft_position(index: int, term: int, ids: Iterable[str], urls: Iterable[str]) -> RaftPosition:
    if index <= 1:  # a snapshot that was built from a log has no position
        index = term = 0
    return RaftPosition(
        index, term, "", frozenset(ids), frozenset(url for url in urls if not url.endswith(_LOOPBACK_ADDRESSES))
    )


def with_misfits(copy: Copy, wanted: WantedCluster) -> Copy:
    """Add how well a copy fits the hosts."""
    return replace(copy, misfits=wanted.count_misfits(copy.authorities, copy.raft.addresses))


def copy_from_content(source: str, content: Content) -> Copy:
    """Describe a snapshot that was read."""
    evidence = _judge_evidence(content.identity, content.kinds)
    if evidence is SetupEvidence.NONE and set(content.namespaces) - SYSTEM_NAMESPACES:
        evidence = SetupEvidence.NAMESPACES
    ids = (*(member.id for member in content.members), *content.removed)
    urls = (url for member in content.members for url in (*member.peer_urls, *member.client_urls))
    compacted = max(content.compacted, content.compacting)
    return Copy(
        source,
        revision=max(content.revision, content.compacted),
        last_write=plausible_time(content.renewed),
        uid=content.identity.uid,
        evidence=evidence,
        writes=ObjectRevisions(content.inventory, content.deleted, compacted, content.created, content.bumped_to),
        raft=_make_raft_position(content.index, content.term, ids, urls),
        authorities=public_keys(content.authorities),
    )


def copy_from_sidecar(source: str, sidecar: Sidecar) -> Copy:
    """Describe a good snapshot of runbook. It was read when it was stored, and has passed the test for suspects."""
    identity = sidecar.identity or Identity()
    return Copy(
        source,
        revision=sidecar.revision,
        last_write=int(sidecar.taken_at.timestamp()),
        by_clock=True,
        raft=RaftPosition(cluster_id=sidecar.cluster_id),
        uid=identity.uid,
        evidence=max(_judge_evidence(identity, sidecar.kinds), SetupEvidence.NAMESPACES),
    )


def without_kubeadm(copy: Copy) -> Copy:
    """Judge a copy for hosts that kubeadm has not made. There, workloads are all the evidence that data can have."""
    return replace(copy, evidence=SetupEvidence.KUBEADM) if copy.evidence is SetupEvidence.WORKLOADS else copy


def describe_copy(source: str, revision: int | None, last_write: int) -> str:
    """Name a copy with what is known of its age."""
    known = [f"revision {revision}"] if revision else []
    if last_write:
        known.append(f"last write {utc(datetime.fromtimestamp(last_write, UTC))}")
    return f"{source} ({', '.join(known)})" if known else source


def plausible_time(seconds: float) -> int:
    """Return 0 for a time in the future. It shows a wrong clock, and not the age of the data."""
    return int(seconds) if 0 < seconds <= time.time() + CLOCK_TOLERANCE else 0


def _judge_evidence(identity: Identity, kinds: Mapping[str, int]) -> SetupEvidence:
    if identity.kubeadm_config:
        return SetupEvidence.KUBEADM
    return SetupEvidence.WORKLOADS if ClusterProfile(identity, kinds).stage is SetupStage.SET_UP else SetupEvidence.NONE

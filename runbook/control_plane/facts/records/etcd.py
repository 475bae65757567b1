"""etcd's members and their data."""

from dataclasses import dataclass, field
from enum import StrEnum
from urllib.parse import quote

from runbook.base.text import listed
from runbook.control_plane.facts.records.gaps import NotChecked
from runbook.control_plane.facts.records.snapshot import (
    FoundCopy,
    SearchedPlace,
    SnapshotCandidate,
    UnreadSource,
    is_part_of,
)
from runbook.hosts.programs.identity import BY_KUBEADM, Setup
from runbook.hosts.programs.member_database import StoredMember
from runbook.plan.plan import Node
from runbook.plan.recovery_url import parse_recovery
from runbook.snapshots.members.recovery.note_texts import PassedOver
from runbook.snapshots.sources.copies.timing import Timing

NOT_NAMED = "not given with --host"
"""Why a member's data is unknown."""
EMPTIED = "emptied"
"""The fault of a member without data, whose disk has only an empty database file."""
COPIED = "copied"
"""The fault of a member whose data was copied from another one. etcd takes its ID from the log, and poses as that."""
FORKED = "forked"
"""The fault of a member that has left the cluster's history, and has made only routine changes since."""


class MemberDataState(StrEnum):
    """The state of a member's data. Only verified data is INTACT.

    EMPTY is a new cluster on a wiped disk. CORRUPT data differs from the other members', by its hash or etcd's alarm.
    """

    INTACT = "intact"
    UNKNOWN = "unknown"
    MISSING = "missing"
    DAMAGED = "damaged"
    CORRUPT = "corrupt"
    EMPTY = "empty-cluster"
    FOREIGN = "other-cluster"
    REMOVED = "removed"


DATA_STATE_BY_REFUSAL = {
    "database-damaged": MemberDataState.DAMAGED,
    "log-damaged": MemberDataState.DAMAGED,
    "member-removed": MemberDataState.REMOVED,
}
"""The causes of an exit by which etcd says more about its data than its disk shows."""


@dataclass(frozen=True)
class StartRefusal:
    """The line with which etcd has refused to start on its data."""

    cause: str
    line: str
    may_be_outdated: bool = False
    """Whether nothing has tried to start etcd since, so that its files may have been put right."""


@dataclass(frozen=True)
class UnnamedMember:
    """An etcd that runs on a host that was not named. ``peer_hosts`` are the other such hosts in its member list."""

    host: str
    says: str
    shares_cluster: bool
    """False if the named hosts only have a copy of its cluster."""
    peer_hosts: tuple[str, ...] = ()
    source: str = ""
    """Where its address was found."""


@dataclass(frozen=True)
class Advice:
    """What keeps triage from a way. A person runs the ``command``, if there is one, and then the ``remedy``."""

    id: str
    says: str
    remedy: str
    command: str = ""
    does: str = ""


@dataclass(frozen=True)
class MemberFacts:
    """One control plane. ``why`` says what is wrong with its data, or why that is unknown.

    ``answers``: its etcd does, in whatever cluster. ``serves``: it also has a leader, in the right cluster. ``id`` is
    from that cluster's member list, else 0.
    """

    node: Node
    data: MemberDataState = MemberDataState.UNKNOWN
    why: str = ""
    id: int = 0
    revision: int = 0
    has_database: bool = False
    has_workloads: bool = False
    answers: bool = False
    serves: bool = False
    bare: bool = False
    """Whether its host answers, but lacks etcd's settings. No restore can then read its disk."""
    refusal: StartRefusal | None = None
    own_writes: Advice | None = None
    """Set for a former member with writes that the cluster lacks, and for a member that was never compared."""
    blamed: bool = False
    """Whether a CORRUPT alarm applies to it. This is known even if its disk was not read."""
    unexamined: Advice | None = None
    """Why its data may be elsewhere."""
    misplaced: str = ""
    """What such a finding says, if it hides no data that the cluster needs."""
    fault: str = ""
    """The ID of what ``why`` says, if the verification or etcd's log names it."""
    unverified: bool = False
    """Whether its disk was read without a verdict, for example because it changed meanwhile."""
    unread: bool = False
    """Whether only its position and the end of its log were read, because the answer does not depend on more."""
    absent: bool = False
    """Whether it is in the member list, but on no host that answered."""
    learner: bool = False
    started: bool = True
    """False for a member that was added to the cluster, and has never run."""
    hash: int | None = None
    """Of its keys at the revision ``ClusterFacts.compared``; None if it was not compared."""

    @property
    def name(self) -> str:
        """The member's name."""
        return self.node.name

    @property
    def verified_by(self) -> str:
        """What shows that its data is intact: ``disk`` or ``hashes``; "" if it is not."""
        if self.data is not MemberDataState.INTACT:
            return ""
        return "hashes" if self.unread else "disk"

    @property
    def is_silent(self) -> bool:
        """Whether its disk was not read: usually its host did not answer, or was not named."""
        return self.absent or (self.data is MemberDataState.UNKNOWN and not self.unverified)

    @property
    def has_own_cluster(self) -> bool:
        """Whether it is in another cluster than the one that counts."""
        return self.data in (MemberDataState.EMPTY, MemberDataState.FOREIGN)

    @property
    def has_wrong_data(self) -> bool:
        """Whether its etcd would start, and mislead an API server."""
        return self.has_own_cluster or self.data is MemberDataState.CORRUPT or self.fault == COPIED

    @property
    def is_broken(self) -> bool:
        """Whether its data must not be used again."""
        return self.blamed or self.data not in (MemberDataState.INTACT, MemberDataState.UNKNOWN)


@dataclass(frozen=True)
class MemberListEntry:
    """An entry of etcd's member list. ``name`` is "" until the member has started."""

    id: int
    name: str
    peer_urls: tuple[str, ...]
    learner: bool = False


@dataclass(frozen=True)
class NamespaceDeletion:
    """The start of a namespace's deletion. ``time``: RFC 3339 or ""; ``later`` counts the writes to objects since."""

    namespace: str
    revision: int
    time: str
    later: int
    key: str = ""
    """Set if not the namespace was deleted, but kubeadm's ConfigMap in it: the first key that went with it."""
    in_wide_range: bool = False
    """One request to etcd deleted it with keys of other kinds or namespaces."""
    range_start: str = ""
    range_end: str = ""
    """The keys of such a request. The end is not included, and is "" if the range has all later keys."""
    key_count: int = 0
    """How many keys that request has deleted; 0 if unknown."""

    @property
    def is_fault(self) -> bool:
        """Whether the control plane needs the object. Of any other, only a person knows whether it is missed."""
        return self.namespace == "kube-system"

    @property
    def target(self) -> str:
        """The name after ``until=before-delete:``."""
        return self.key or f"namespace/{self.namespace}"


@dataclass(frozen=True)
class SetAsideMemberData:
    """A renamed or copied ``member`` directory. ``revision`` is 0 unless it was verified, and is of this cluster."""

    member: str
    directory: str
    revision: int = 0
    why: str = ""

    @property
    def url(self) -> str:
        """The source of a restore from it."""
        return f"member://{self.member}?dir={quote(self.directory)}"


@dataclass(frozen=True)
class OtherSource:
    """A source that is not the members' ordinary data. ``what`` names it in a sentence."""

    url: str
    revision: int | None
    what: str
    loses: str
    has_log: bool = False
    """Whether it has a log of its own. The cluster's deletions are then those in that log."""
    members: tuple[StoredMember, ...] = ()
    """The members that data which was set aside names."""
    passed_over: PassedOver = field(default_factory=PassedOver)


@dataclass(frozen=True)
class ObjectSample:
    """Some of a history's objects. ``kinds`` counts them, and ``names`` may have only the first ones."""

    count: int = 0
    kinds: tuple[tuple[str, int], ...] = ()
    names: tuple[str, ...] = ()


@dataclass(frozen=True)
class CompetingHistory:
    """What one of several competing histories holds. Times are in RFC 3339, or "" if the data shows none."""

    hosts: tuple[str, ...]
    read_from: str = ""
    """The best of its members that has a usable database."""
    unread: str = ""
    """Why there is no such member."""
    revision: int = 0
    last_write: str = ""
    """The last renewal of a Lease or creation of an object. etcd itself keeps no time."""
    age_seconds: int | None = None
    newest_object: str = ""
    only: ObjectSample | None = None
    """What no other history has; None if it was not compared."""
    different: ObjectSample | None = None
    """What others have too, but none with this content."""
    log_lacks_writes: bool = False
    """Whether a new member would be built from a log that lacks some of the database's writes."""
    if_chosen: ClusterFacts | None = None
    """If it has a quorum: the cluster by its member list, in which the other histories are foreign."""
    longer_logs: tuple[str, ...] = ()
    """Its members that have writes after ``revision``, but no usable database."""


@dataclass(frozen=True)
class LastHistory:
    """The only one of several histories that can be restored. ``others_had`` says what is known of the rest."""

    hosts: tuple[str, ...]
    others_had: str


@dataclass(frozen=True)
class ClusterFacts:
    """All members. ``survivor`` is the URL of the best data on their disks, "" if there is none.

    ``complete``: that data has every acknowledged write. ``compacted`` and ``logged`` are the first revisions in the
    database and in the log. ``deletions`` are the recent ones, oldest first. ``found``: backup files on the hosts.
    """

    members: tuple[MemberFacts, ...] = ()
    voters: int = 0
    snapshot: SnapshotCandidate = field(default_factory=SnapshotCandidate)
    survivor: str = ""
    complete: bool = False
    alarms: tuple[str, ...] = ()
    compacted: int = 0
    logged: int = 0
    deletions: tuple[NamespaceDeletion, ...] = ()
    found: tuple[str, ...] = ()
    roster: tuple[MemberListEntry, ...] = ()
    """The member list in the freshest data; empty if there is no such data."""
    unconfigured: bool = False
    """Whether the cluster that serves lacks the object in ``setup``, and its log does not say why."""
    began_empty: bool = False
    """Whether its whole log lacks that object too, while no other data shows that it has replaced another cluster."""
    log_lacks_writes: bool = False
    """Whether a new member would get a log that lacks writes of the database."""
    setup: Setup = BY_KUBEADM
    dispute: str = ""
    """Why the election supports none of the ``histories``. Each of these lists its members, the best one first."""
    histories: tuple[tuple[str, ...], ...] = ()
    rivals: tuple[CompetingHistory, ...] = ()
    """The contents of the ``histories``."""
    last_history: LastHistory | None = None
    """Set if the ``dispute`` leaves nothing to choose."""
    compared: int = 0
    """The revision at which the members' hashes were taken; 0 if fewer than two members have one."""
    set_aside: tuple[SetAsideMemberData, ...] = ()
    kept: SnapshotCandidate | None = None
    """The best snapshot that a run has kept on a host, if the members' own data does not suffice."""
    other_source: OtherSource | None = None
    """Data that was set aside, or a database without a log, if that is better than the survivor."""
    replay: OtherSource | None = None
    """The snapshot with a member's log applied to it, if no database is left."""
    voters_at_start: int = 0
    """The fewest voters that a member with usable data counts after a start; 0 if that is unknown for one of them."""
    unnamed: tuple[UnnamedMember, ...] = ()
    empty_snapshot: str = ""
    """The URL of the named snapshot if it is of an empty cluster. ``snapshot`` then does not have it."""
    saved_since: int | None = None
    """The first revision in the databases that repairs have saved. Only asked if etcd has compacted a deletion."""
    stacked: bool = True
    """Whether it is kubeadm's stacked etcd. Otherwise each API server uses all members."""
    clients: tuple[MemberFacts, ...] = ()
    """The hosts with an API server and no member."""
    silent_hosts: tuple[str, ...] = ()
    """The hosts that were named, and did not answer."""
    not_checked: tuple[NotChecked, ...] = ()
    no_plan: Advice | None = None
    """Why neither the member list nor any disk was read."""
    notes: tuple[tuple[str, str], ...] = ()
    """Warnings from the hosts' first answers, each with its ID."""
    passed_over: PassedOver = field(default_factory=PassedOver)
    """What a restore of the ``survivor`` may leave behind on other disks."""
    failed_logins: tuple[tuple[str, Advice], ...] = ()
    """Those of the ``silent_hosts`` that did not let triage in, each with the reason."""
    copies: tuple[FoundCopy, ...] = ()
    """All copies of the data, the best first, if a restore is in question."""
    searched: tuple[SearchedPlace, ...] = ()
    undecided: tuple[str, ...] = ()
    """The last copies of several histories, if nothing shows which is present."""
    unexplained: tuple[str, ...] = ()
    """The copies with writes that a viable cluster lacks, although no restore has given these up."""
    needs_restore: str = ""
    """Why a viable cluster must not simply start on its data."""
    before_deletion: SnapshotCandidate | None = None
    """The best backup from before the deletions to undo, if ``snapshot`` is later."""
    unread_source: UnreadSource | None = None
    """What could not be read of the source that the user has named."""
    forked: tuple[str, ...] | None = None
    """The members whose writes since a fork are the ``dispute``. None if the disks were not searched for forks."""

    @property
    def deleted_range(self) -> NamespaceDeletion | None:
        """The request that has deleted a whole range of keys, so that only a restore brings the cluster back."""
        return next((deletion for deletion in self.deletions if deletion.in_wide_range), None)

    @property
    def undo_snapshot(self) -> SnapshotCandidate:
        """The snapshot with which a deletion may be undone."""
        return self.before_deletion or self.snapshot

    def copy_of(self, source: str) -> FoundCopy | None:
        """Return the copy that a plan with this source restores."""
        for copy in self.copies:
            if source in (copy.source, f"{copy.source}?force=true", f"{copy.source}&force=true"):
                return copy
        return None

    def must_wait_for_named_source(self, source: str) -> bool:
        """Return True for another backup or set-aside copy than the named source, if that could not be read."""
        if not (source and self.unread_source) or is_part_of(source, self.unread_source.url):
            return False
        recovery = parse_recovery(source) if source.startswith("member://") else None
        return not recovery or bool(recovery.member_dir)

    def copies_lacked_by(self, source: str, *timings: Timing) -> list[FoundCopy]:
        """Return the usable copies with writes that this source may lack; if ``timings`` are given, only those."""
        if not (source_copy := self.copy_of(source)):
            return []
        lacked = (copy for copy in self.copies if copy.source in source_copy.lacks)
        return [copy for copy in lacked if not timings or source_copy.timing_of(copy) in timings]

    def copies_newer_than(self, source: str) -> list[FoundCopy]:
        """Return the usable copies that may have writes from after this source's last one."""
        return self.copies_lacked_by(source, Timing.NEWER)

    def may_be_of_other_cluster(self, copy: FoundCopy, source: str) -> bool:
        """Return True if such a newer copy may be of another cluster than this source."""
        source_copy = self.copy_of(source)
        return bool(source_copy and copy.source in source_copy.strangers)

    def failed_login(self, member: MemberFacts) -> Advice | None:
        """Return why the login to a member's host has failed; None if it has not, or if the host is down."""
        return dict(self.failed_logins).get(member.node.host)

    @property
    def unnamed_running_members(self) -> list[UnnamedMember]:
        """The unnamed members that run while no named one serves. Without them, the cluster cannot be judged."""
        return [] if self.has_quorum else [member for member in self.unnamed if member.shares_cluster]

    @property
    def cannot_replace_member(self) -> bool:
        """Whether a host needs new data, and cannot get it from the others."""
        return self.log_lacks_writes and any(not member.is_silent for member in self.broken_members)

    @property
    def lacks_needed_object(self) -> bool:
        """Whether an object was deleted that the control plane needs."""
        return any(deletion.is_fault for deletion in self.deletions)

    @property
    def awaits_removed_member(self) -> bool:
        """Whether a quorum needs more votes than ``voters`` implies, because no member that is left knows a removal."""
        may_help = any(
            member.is_silent or (member.data is MemberDataState.REMOVED and member.answers)
            for member in self.voting_members
        )
        return self.voters_at_start // 2 > self.voters // 2 and not (self.has_quorum or may_help)

    @property
    def majority(self) -> int:
        """The number of members that make a quorum."""
        return (self.voters_at_start if self.awaits_removed_member else self.voters) // 2 + 1

    @property
    def voting_members(self) -> list[MemberFacts]:
        """The members that are no learners."""
        return [member for member in self.members if not member.learner]

    @property
    def spare_voters(self) -> int:
        """How many of the voting members a quorum can do without. One that was removed already is no voter."""
        return max(self.voters, len(self.voting_members)) - self.majority

    @property
    def healthy_voters(self) -> list[MemberFacts]:
        """The voters that serve, whose hosts answer, and whose data has no known fault."""
        return [
            member for member in self.voting_members if member.serves and not (member.is_silent or member.is_broken)
        ]

    @property
    def hashes_disagree(self) -> bool:
        """Whether the members' hashes differ, and no majority shows which is right."""
        return len({member.hash for member in self.members if member.hash is not None and not member.is_broken}) > 1

    @property
    def broken_members(self) -> list[MemberFacts]:
        """The members whose data must not be used again."""
        return [member for member in self.members if member.is_broken]

    @property
    def serves_its_data(self) -> bool:
        """Whether the cluster has a leader, and a majority with usable data."""
        return self.has_quorum and self.is_viable

    @property
    def is_viable(self) -> bool:
        """Whether a majority may still have its data."""
        return sum(member.is_broken for member in self.voting_members) <= self.spare_voters

    @property
    def has_quorum(self) -> bool:
        """Whether the cluster has a leader. A leader without a majority steps down within seconds."""
        return any(member.serves for member in self.members)


def list_names(members: list[MemberFacts]) -> str:
    """List members for a sentence."""
    return listed(member.name for member in members)

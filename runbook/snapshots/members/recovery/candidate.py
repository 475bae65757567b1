"""The evidence about one member's data, and how the histories of two members are related. No host is asked."""

from collections.abc import Iterator
from dataclasses import dataclass, field
from enum import StrEnum
from functools import cached_property
from typing import Protocol

from runbook.base.text import listed
from runbook.hosts.programs import identity
from runbook.snapshots.etcd_files.format.position import Position
from runbook.snapshots.etcd_files.wal import records, requests
from runbook.snapshots.etcd_files.wal.summary import Log, LogTail

COMPARED_ENTRIES = 200
"""Entries that are compared. Each request has a unique ID, so other histories differ at once."""


class LogEntries(Protocol):
    """The entries of a log. Changes of members are empty."""

    def between(self, after: int, last: int) -> Iterator[tuple[int, bytes]]:
        """Yield index and data of the entries above ``after``, up to ``last``."""


@dataclass(frozen=True)
class Candidate:
    """One member's log and database. ``why`` says what could not be read."""

    name: str
    log: Log | None
    entries: LogEntries = field(compare=False)
    database: Position = field(default_factory=Position)
    why: str = ""
    is_log_shortened: bool = False
    """The log may have been cut, so it is no part of a majority."""
    cluster_setup: identity.Setup = identity.BY_KUBEADM
    cluster_identity: identity.ClusterMarks | None = None
    """None if the database's keys were not read."""
    serves: bool = False
    """Whether an etcd is known to run on this data, with a leader."""
    shows_setup: bool | None = None
    """Whether that etcd has the object of ``cluster_setup``; None if it has not answered."""
    is_vouched_for: bool = False
    """Whether other data shows that this is a real cluster."""
    continues_logs_of: frozenset[str] = frozenset()
    """The members whose last request was found in the part of this log that was not read."""
    is_copied: bool = False
    """Whether it was copied from another member, which may have acknowledged more since."""

    @property
    def is_set_up(self) -> bool:
        """Whether anything shows that its cluster was set up. A member that lost its log begins a new one."""
        return bool(
            self.is_vouched_for
            or self.shows_setup
            or (self.cluster_identity and self.cluster_identity.set_up)
            or self.logs_setup
        )

    @property
    def takes_writes(self) -> bool:
        """Whether it serves writes. With a new log, etcd applies none until that log reaches its database's index."""
        return self.serves and not (self.log and self.log_end[1] < self.database.applied)

    @property
    def revision_bound(self) -> int:
        """An upper bound for its revision. Without a database, it holds only for a cluster that was never restored."""
        return self.highest_revision or self.log_end[1]

    @property
    def log_end(self) -> tuple[int, int]:
        """Term and index of the log's last entry. Raft compares logs by this pair."""
        return (self.log.last_term, self.log.last_index) if self.log else (0, 0)

    @property
    def is_log_intact(self) -> bool:
        """Whether the log has every entry that this member has acknowledged."""
        return bool(self.log and self.log.tail is not LogTail.CORRUPT)

    @property
    def is_past_its_log(self) -> bool:
        """Whether the database has entries that no log of its own shows, such as those of ``--force-new-cluster``."""
        return self.database.applied > self.log_end[1]

    @property
    def committed(self) -> int:
        """The last entry of its log that is known to be committed. etcd logs a commit only with the next entry."""
        if not self.log:
            return 0
        has_applied_its_log = not self.is_past_its_log and self.database.term <= self.log.last_term
        return max(self.log.known_commit, self.database.applied if has_applied_its_log else 0)

    @property
    def is_unknown_to_its_database(self) -> bool:
        """Whether a restore has put this member into the log, but left the backup's members in the database.

        etcdctl 3.4 does that. From 3.6 on, etcd then panics at its start.
        """
        log, database = self.log, self.database
        if not (log and log.restored and database.members and log.node_id in (log.voters or ())):
            return False
        return log.node_id not in {*database.members, *database.removed}

    @property
    def may_hide_a_fork(self) -> bool:
        """Whether it may have been forced after its log ends. A forced member takes writes only in a new term."""
        return self.is_past_its_log and not (self.log and self.log.last_term == self.database.term)

    @property
    def end(self) -> tuple[int, int]:
        """Term and index of the last entry that its log or its database has."""
        if self.is_past_its_log:
            return self.database.term or self.log_end[0], self.database.applied
        return self.log_end

    @property
    def highest_revision(self) -> int:
        """An upper bound for its revision, since an entry adds at most one; 0 without a database."""
        database = self.database
        return database.revision and database.revision + max(0, self.log_end[1] - database.applied)

    @cached_property
    def logs_setup(self) -> bool:
        """Whether the log has a write that shows the cluster's setup."""
        key_parts = self.cluster_setup.parts
        for _, data in self.entries.between(0, self.log_end[1]):
            if any(part in data for part in key_parts) and self._puts_setup(data):
                return True
        return False

    def _puts_setup(self, entry: bytes) -> bool:
        writes = requests.possible_writes(*requests.parse_request(entry))
        return any(
            kind == requests.PUT and self.cluster_setup.is_shown_by(write.get(requests.KEY, b""))
            for kind, write in writes
        )

    def is_newer_than(self, log_end: tuple[int, int]) -> bool:
        """Return True if the database has entries that a log with this end lacks."""
        return (self.database.term or log_end[0], self.database.applied) > log_end

    def describe(self) -> str:
        """Return the figures, for a person who must choose."""
        log, database = self.log, self.database
        stored = f"database at revision {database.revision}" if database.revision else ""
        if not log:
            applied = f"term {database.term}, entry {database.applied}" if database.applied else ""
            return listed(filter(None, [self.why, stored, applied]))
        end = (
            f"log entries {log.first_index} to {log.last_index} "
            f"(Raft term {log.last_term}, committed up to {log.known_commit})"
        )
        size = len(membership(self).voters)
        members = f"cluster {log.cluster_id:x} of {size} member{'' if size == 1 else 's'}" if size else ""
        origin = "restored from a snapshot" if log.restored else ""
        if size == 1 and started_empty(self):
            origin = f"started alone and empty, without a {self.cluster_setup.name}"
        return listed(filter(None, [end, stored or self.why, members, origin, log.why]))


def started_empty(candidate: Candidate) -> bool:
    """Return True for a cluster that began on an empty disk, and that was never set up. Only a whole log shows that."""
    log = candidate.log
    if not log or not candidate.is_log_intact or log.first_index != 1 or log.restored:
        return False
    return not candidate.is_set_up


def membership(candidate: Candidate) -> records.RaftMembers:
    """Return the members at the end of the log: those of the database, and then the log's later changes."""
    return memberships(candidate)[-1]


def memberships(candidate: Candidate) -> list[records.RaftMembers]:
    """Return the members of the database, and those after each later change that etcd would accept."""
    log, database = candidate.log, candidate.database
    logged = log.members if log else None
    if not database.members or (log and database.applied < log.first_index - 1):
        return [logged or records.RaftMembers()]
    # Up to 3.5.19, etcd does not write a promotion into the database. So the log must agree that a member is a learner.
    learners = frozenset(id_ for id_, peer in database.members.items() if peer.learner)
    if log:
        promoted = {
            change.node for change in log.changes if change.kind == records.ADD_NODE and change.index > database.applied
        }
        learners &= promoted | (logged.learners if logged else set())
    history = [records.RaftMembers(frozenset(database.members) - learners, learners)]
    urls = {id_: peer.peer_urls for id_, peer in database.members.items()}
    for change in log.changes if log else ():
        # As in ValidateConfigurationChange of etcd's membership/cluster.go.
        is_url_taken = any(change.peer_urls & peer_urls for id_, peer_urls in urls.items() if id_ != change.node)
        if change.index <= database.applied or change.node in database.removed or is_url_taken:
            continue
        urls[change.node] = frozenset() if change.kind == records.REMOVE_NODE else change.peer_urls
        history.append(history[-1].after_change(change.kind, change.node))
    return history


def voters_at_start(candidate: Candidate) -> frozenset[int]:
    """Return the voters that this member counts in its first election after a start; none if that is unknown.

    Etcd replays its log only up to the commit on record, and writes a commit only with the next entry. So a member that
    was killed just after a removal counts the removed one again. From 3.7 on, it also reads the database's members.
    """
    log, database = candidate.log, candidate.database
    if not log or not log.committed_members:
        return frozenset()
    pending_removals = {
        change.node for change in log.changes if change.kind == records.REMOVE_NODE and change.index > log.known_commit
    }
    voters = log.committed_members.voters & (
        membership(candidate).voters | pending_removals
    )  # etcd may have refused an add
    return voters if database.series in ("", "3.4", "3.5", "3.6") else voters - database.removed


def may_have_forced_out(candidate: Candidate, other: Candidate) -> bool:
    """Return True if the first database has removed a voter that the other member counts, and no log shows how."""
    return candidate.is_past_its_log and bool(candidate.database.removed & membership(other).voters)


class LogRelation(StrEnum):
    """Whether two logs are of one history. Equal IDs prove nothing: a wiped or restored member keeps its IDs."""

    SAME = "same"
    DIFFERENT = "different"
    UNKNOWN = "unknown"


def relate_logs(candidate: Candidate, other: Candidate) -> LogRelation:
    """Compare two logs. They are of one history if they share a request, and no committed entries differ."""
    first, second = candidate.log, other.log
    if not first or not second:
        return LogRelation.UNKNOWN
    if first.cluster_id != second.cluster_id or _has_forked(first, second) or _has_forked(second, first):
        return LogRelation.DIFFERENT
    begin, end = max(first.first_index, second.first_index), min(first.last_index, second.last_index)
    committed = min(candidate.committed, other.committed, end)

    def pair_entries(after: int, last: int) -> Iterator[tuple[bytes, bytes]]:
        both = (member.entries.between(max(after, begin - 1), last) for member in (candidate, other))
        return ((entry, other_entry) for (_, entry), (_, other_entry) in zip(*both, strict=False))

    share_request = candidate.name in other.continues_logs_of or other.name in candidate.continues_logs_of
    for entry, other_entry in pair_entries(committed - COMPARED_ENTRIES, committed):
        if entry != other_entry:
            return LogRelation.DIFFERENT
        share_request |= bool(entry)
    if share_request or any(entry and entry == other_entry for entry, other_entry in pair_entries(committed, end)):
        return LogRelation.SAME
    # Members that were restored together, and have taken no request since.
    figures = [
        (member.log_end, member.database.revision, member.log and member.log.changes) for member in (candidate, other)
    ]
    return LogRelation.SAME if first.restored and second.restored and figures[0] == figures[1] else LogRelation.UNKNOWN


def _has_forked(forced: Log, other: Log) -> bool:
    """Return True if ``--force-new-cluster`` has cut the first log, and the other one is from before that."""
    return any(
        change.forced and other.first_index <= change.index and change not in other.changes for change in forced.changes
    )

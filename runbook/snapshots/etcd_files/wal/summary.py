"""etcd's write-ahead log: the contents of one member's log, and how to end a copy at an entry.

Pure. ``reader`` reads a :class:`Log`; this module defines its contents.
The rules are etcd's own (server/storage/wal: decoder.go, wal.go ``ReadAll``, repair.go):

- A later record of an entry replaces that entry and all after it (a leader's log wins a conflict).
- A snapshot record beyond the last entry means that the leader sent its whole state: the log continues after it.
- The records end at the first length of zero, or at the end of the last file. A last record that is cut off, or that
  has a whole sector of zeros, is *torn*: it was never synced, so nothing in it was acknowledged. Any other unreadable
  record is *corrupt*: acknowledged entries may be lost.

Only numbers are kept and, on request, the keys of entries that may not have been acknowledged.
"""

from dataclasses import dataclass
from enum import StrEnum

from runbook.snapshots.etcd_files.wal import records
from runbook.snapshots.etcd_files.wal.writes import UncertainEntries


class LogTail(StrEnum):
    """How the records end. Only with CORRUPT may acknowledged entries be missing."""

    WHOLE = "whole"
    TORN = "torn"
    CORRUPT = "corrupt"


@dataclass(frozen=True)
class RecordBoundary:
    """A position between two records where a copy can end: ``index`` is the last entry before it.

    ``offset`` is in bytes from the beginning of ``file`` (a name without directory), ``crc`` the checksum so far.
    """

    index: int
    file: str
    offset: int
    crc: int


@dataclass(frozen=True)
class Log:
    """One member's log. Index 0 and term 0 mean that there is no entry.

    ``term``, ``vote`` and ``commit`` are the last HardState's; ``snapshot_index`` and ``snapshot_term`` those of the
    newest snapshot record. ``members`` are those after the last entry, None if the log does not say. ``end`` is the
    position after the last valid record, ``cut`` the one after the requested entry (``upto``), or else the same.
    ``why`` is the problem at the end, for a message. ``files`` are the names of all existing files. ``changes`` are
    the proposed changes of the members; ``members`` counts rejected ones too. ``restored``: the log begins with the
    restore of a snapshot. ``committed_members`` are the members after ``known_commit``.
    """

    cluster_id: int
    node_id: int
    first_index: int
    last_index: int
    last_term: int
    term: int
    vote: int
    commit: int
    snapshot_index: int
    snapshot_term: int
    members: records.RaftMembers | None
    end: RecordBoundary
    cut: RecordBoundary
    tail: LogTail
    why: str
    files: tuple[str, ...]
    uncertain: UncertainEntries
    changes: tuple[records.MemberChange, ...] = ()
    restored: bool = False
    committed_members: records.RaftMembers | None = None

    @property
    def known_commit(self) -> int:
        """The last entry that is committed according to the log; the database may know of a later one."""
        return max(self.commit, self.snapshot_index)

    @property
    def voters(self) -> frozenset[int] | None:
        """The node IDs of the voters after the last entry."""
        return self.members.voters if self.members else None

    @property
    def learners(self) -> frozenset[int] | None:
        """The node IDs of the learners after the last entry."""
        return self.members.learners if self.members else None

    def files_beyond(self, cut: RecordBoundary) -> tuple[str, ...]:
        """Return the files that must be removed from a copy that ends at ``cut``."""
        return tuple(name for name in self.files if name > cut.file)


def highest_revision(log: Log, revision: int, index: int = 0) -> int | None:
    """Return an upper bound for the revision of a member's data, which was ``revision`` at the entry ``index``.

    An entry raises the revision by at most one. After a restore the log begins anew: pass the snapshot's revision plus
    the bump, and index 0. Returns None for a corrupt log, because there may have been more entries.
    """
    return None if log.tail is LogTail.CORRUPT else revision + max(0, log.last_index - index)


def commit_record(log: Log) -> bytes:
    """Return the frame to append at ``log.cut``: a HardState that commits all entries up to there.

    Without it, etcd's ``--force-new-cluster`` would drop entries above the last commit on record, because etcd writes
    the commit only together with other changes.
    """
    vote = log.vote if log.term >= log.last_term else 0
    state = records.encode_hard_state(max(log.term, log.last_term), vote, log.cut.index)
    return records.encode_record(records.STATE, state, log.cut.crc)[0]

"""Read the growing end of a member's log, and hand out only entries that no new leader can replace."""

import hashlib
from dataclasses import replace

from runbook.backup.follow.member import FollowedMember, MemberStatus
from runbook.snapshots.etcd_files.wal import records, requests
from runbook.snapshots.etcd_files.wal.reader import ZEROS_AFTER_END, WalReader
from runbook.snapshots.members.remote_reader import Unreadable

MAX_READ_BYTES = 2 << 20
"""Bytes of one read on the host."""
BATCH_BYTES = 8 << 20
"""Bytes to read before the entries are shipped. This limits the memory while the follower catches up."""
_HEADER = 100
"""The field of a request with its unique ID."""


class BrokenLog(Unreadable):
    """The member answers, but its log does not continue the followed log."""


class OtherHistory(BrokenLog):
    """The member's log is not the one that was followed: the cluster was restored, or has started again empty."""


def entry_mark(entry: records.RaftEntry) -> str:
    """Identify an entry. The mark is not encrypted, so it must not allow anybody to test guesses of a value."""
    return hashlib.sha256(repr((entry.term, requests.parse_message(entry.data).get(_HEADER))).encode()).hexdigest()


def _first_index_of(file_name: str) -> int:
    """Return the index in a WAL file's name, which is ``SEQUENCE-INDEX.wal`` with 16 hex digits each."""
    return int(file_name[17:33], 16)


class Tail:
    """A member's entries from the index ``first`` on, in memory. ``committed`` is the last one that is final."""

    def __init__(self, member: FollowedMember, first: int) -> None:
        self.member = member
        self.committed = 0
        self._first = first
        self._entries: dict[int, records.RaftEntry] = {}
        self._reader = WalReader(sink=self)
        self._file = ""
        self._last_batch_bytes = 0

    def add(self, entry: records.RaftEntry) -> None:
        """Take an entry from the reader. Changes of members are kept as empty entries."""
        if entry.index >= self._first:
            self._entries[entry.index] = entry if entry.kind == records.NORMAL else replace(entry, data=b"")

    def truncate(self, last: int) -> None:
        """Drop the entries above ``last``: a new leader has replaced them."""
        self._entries = {index: entry for index, entry in self._entries.items() if index <= last}

    def forget(self, first: int) -> None:
        """Drop the entries below ``first``."""
        self._first = first
        self._entries = {index: entry for index, entry in self._entries.items() if index >= first}

    def entry(self, index: int) -> records.RaftEntry:
        """Return an entry that was read. Raises Broken."""
        if index not in self._entries:
            raise BrokenLog(f"the log no longer has entry {index}")
        return self._entries[index]

    def read(self, status: MemberStatus | None) -> bool:
        """Read one batch. Return True if the log has more up to ``status``, which is None for a dead etcd.

        Raises Unreadable.
        """
        has_more = self._read_batch()
        log = self._reader.log()
        # Stop at the status, so that a member that is behind the store later must have lost something.
        limit = min(status.applied, log.last_index) if status else log.last_index
        self.committed = max(self.committed, min(log.known_commit, limit))
        if not status:
            return has_more
        # etcd records a commit only with the next write. Index and term identify the applied entry, and all before it.
        if (applied := self._entries.get(status.applied)) and applied.term == status.term:
            self.committed = max(self.committed, status.applied)
        if not has_more and log.last_index < status.applied:
            raise BrokenLog(f"etcd has applied entry {status.applied}, but its log ends at {log.why or log.last_index}")
        return has_more and self.committed < status.applied

    def _read_batch(self) -> bool:
        """Read the next batch of the member's log. Return True if there may be more to read at once.

        The files are listed first, because a file that already has a successor at that time is complete.
        """
        names = self.member.list_log_files()
        if names and not self._file:
            early_enough = (name for name in names if _first_index_of(name) <= self._first)
            self._begin(max(early_enough, default=names[0]))
        if self._file not in names:
            raise BrokenLog(f"the log has no file {self._file or '*.wal'}")
        start = offset = self._reader.rewind()
        # Most of the newest file is zeros, so ask for little more than the last time.
        expected = start + self._last_batch_bytes * 9 // 8
        length = min(MAX_READ_BYTES, expected - offset + 2 * ZEROS_AFTER_END)
        while True:
            data = self.member.read_piece(self._file, offset, length)
            if not self._reader.feed(data) or len(data) != length:
                break
            offset += length
            length = min(
                MAX_READ_BYTES, abs(expected - offset) + 2 * ZEROS_AFTER_END
            )  # doubles once the guess was too small
            if self._reader.offset - start >= BATCH_BYTES:
                return True
        self._last_batch_bytes = self._reader.offset - start
        if self._file == names[-1] or self._reader.is_broken:
            return False
        self._begin(names[names.index(self._file) + 1])
        return True

    def _begin(self, name: str) -> None:
        self._file = name
        self._reader.begin(name)

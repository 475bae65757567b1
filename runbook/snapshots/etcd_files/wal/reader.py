"""Read etcd's write-ahead log record by record, as it arrives; see ``summary`` for the rules.

Pure: :class:`WalReader` is fed with the files' bytes in name order, in pieces of any size, and keeps none of them.
Every number is checked, because a log may be damaged in any way, or forged.
"""

from collections.abc import Callable, Iterable
from typing import Protocol

from runbook.snapshots.etcd_files.wal import records
from runbook.snapshots.etcd_files.wal.summary import Log, LogTail, RecordBoundary
from runbook.snapshots.etcd_files.wal.writes import UncertainEntries, UncertainWrites

MAX_CHANGES = 10_000
"""Changes of members, or of terms, in one log. A log of etcd's never has more."""
ZEROS_AFTER_END = 64 * 1024
"""Bytes after the last record that must be zero, as far as the file has them."""

_LEADING_RECORDS = 2
"""Each file begins with a checksum and the metadata."""
_NO_NEW_INDEX = -1
"""The result of applying a record that leaves the log's last index as it is."""


class Sink(Protocol):
    """Receives the entries of a log, each after its checksum was verified."""

    def add(self, entry: records.RaftEntry) -> None:
        """Append the next entry."""

    def truncate(self, last: int) -> None:
        """Drop the entries above ``last``."""


class _BadRecord(Exception):
    """A record is invalid; the message says why."""

    def __init__(self, why: str, tail: LogTail = LogTail.CORRUPT) -> None:
        super().__init__(why)
        self.tail = tail


class WalReader:
    """Read one member's log. For each file in name order: ``begin``, ``feed`` while it wants more, ``finish``.

    ``upto``: find the position after this entry (``Log.cut``). ``certain_upto``: entries above this index are
    uncertain, and at most ``max_listed_writes`` of their writes are listed (``Log.uncertain``). ``sink`` gets every
    entry.
    """

    def __init__(
        self,
        upto: int | None = None,
        certain_upto: int | None = None,
        max_listed_writes: int = 50,
        sink: Sink | None = None,
    ) -> None:
        self._upto = upto
        self._raft = _RaftState(
            UncertainWrites(certain_upto, max_listed_writes) if certain_upto is not None else None, sink
        )
        self._crc = 0
        self._update_crc = records.crc32c()
        self._files: list[str] = []
        self._buffer, self._buffer_position, self._file_offset = b"", 0, 0
        self._records_read = 0
        """The number of records read from this file. A checksum and the metadata must come first, and only there."""
        self._is_file_done = False
        """Nothing more of this file is needed."""
        self._end = ("", 0, 0)
        self._cut: RecordBoundary | None = None
        self._first_damage: tuple[str, LogTail, str] | None = None
        """File, kind and reason of the first invalid record."""

    @property
    def is_broken(self) -> bool:
        """True if no further file can be used."""
        return self._first_damage is not None

    @property
    def offset(self) -> int:
        """The end of the last valid record, in bytes from the beginning of the current file."""
        return self._file_offset

    def rewind(self) -> int:
        """Forget what followed the last valid record, because the file still grows. Return where to feed from."""
        self._buffer, self._buffer_position, self._is_file_done, self._first_damage = b"", 0, False, None
        return self._file_offset

    def begin(self, name: str) -> None:
        """Begin a file; ``name`` is without directory. Raises ValueError if it does not follow the previous file."""
        if self._files and name <= self._files[-1]:
            raise ValueError("files must be read in the order of their names")
        self._files.append(name)
        self._buffer, self._buffer_position, self._file_offset = b"", 0, 0
        self._records_read, self._is_file_done = 0, self.is_broken

    def resume(self, after: RecordBoundary) -> None:
        """Begin in the middle of a file, where an earlier reader of the same log has ended."""
        self.begin(after.file)
        self.skip_to(after)

    def skip_to(self, after: RecordBoundary) -> None:
        """Continue reading at a later record of the current file."""
        self._file_offset, self._crc, self._records_read = after.offset, after.crc, _LEADING_RECORDS
        self._end = (after.file, after.offset, after.crc)

    def feed(self, piece: bytes) -> bool:
        """Read the next bytes of the file. Return False when no further piece of this file is needed."""
        if bool(self._is_file_done):  # without bool(), mypy takes it for False in the rest of the method
            return False
        self._buffer = self._buffer[self._buffer_position :] + piece
        self._buffer_position = 0
        try:
            while self._take_record():
                pass
        except _BadRecord as bad:
            self._stop(str(bad), bad.tail)
        except IndexError, ValueError:
            self._stop("a record is not a valid etcd message")
        if self._is_file_done:
            self._buffer = b""
        return not self._is_file_done

    def finish(self) -> None:
        """End the file: it has no further bytes, or none that are needed."""
        rest = self._buffer[self._buffer_position :]
        if not self._is_file_done and not records.is_zero(rest):
            is_partial_frame = len(rest) < records.HEADER or records.is_partial_frame(rest, self._file_offset)
            self._stop("the last record is truncated", LogTail.TORN if is_partial_frame else LogTail.CORRUPT)
        elif not self._records_read and not self.is_broken:
            self._stop("the file has no records")
        self._is_file_done, self._buffer, self._buffer_position = True, b"", 0

    def log(self, others: Iterable[str] = ()) -> Log:
        """Return the log; ``others`` are names of files that exist but were not fed.

        Raises ValueError if there is no entry ``upto``.
        """
        files = tuple(sorted({*self._files, *others}))
        end = RecordBoundary(self._raft.last_index, *self._end)
        cut = end if self._upto is None else self._cut
        if cut is None or cut.index > end.index:
            raise ValueError(f"this log has no entry {self._upto}; its last one is {end.index}")
        file, tail, why = self._first_damage or ("", LogTail.WHOLE, "")
        if tail is LogTail.TORN and any(name > file for name in files):
            tail = LogTail.CORRUPT  # only the end of the last file can be a write that was never synced
        return self._raft.log(end, cut, tail, f"{file}: {why}" if why else "", files)

    def _stop(self, why: str, tail: LogTail = LogTail.CORRUPT) -> None:
        self._first_damage = (self._files[-1], tail, f"{why}, at byte {self._file_offset}")
        self._is_file_done = True

    def _take_record(self) -> bool:
        """Take one record from the buffer. Return False if the buffer does not have all of the record."""
        buffer, position = self._buffer, self._buffer_position
        start = position + records.HEADER
        if len(buffer) < start:
            return False
        size, padding = records.frame_size(buffer, position)
        if not size:
            return self._take_zero_length()
        if size > records.MAX_RECORD_BYTES:
            raise _BadRecord(f"a record claims to have {size} bytes")
        stop = start + size
        if len(buffer) < stop + padding:
            return False
        if not records.is_zero(buffer[stop : stop + padding]):
            raise _BadRecord("a record has invalid padding")
        frame = buffer[start:stop]
        try:
            apply = self._check_record(*records.parse_record(frame))
        except _BadRecord, IndexError, ValueError:
            if records.is_torn(frame, self._file_offset + records.HEADER):
                raise _BadRecord("the last record was not written completely", LogTail.TORN) from None
            raise
        self._buffer_position = stop + padding
        self._file_offset += records.HEADER + size + padding
        self._end = (self._files[-1], self._file_offset, self._crc)
        index = apply() if apply else _NO_NEW_INDEX
        if self._upto is not None and index == self._upto:
            self._cut = RecordBoundary(index, *self._end)
        return True

    def _take_zero_length(self) -> bool:
        """Handle a length of zero, which ends the file's records. Raises _BadRecord if anything but zeros follows."""
        rest = self._buffer[self._buffer_position : self._buffer_position + ZEROS_AFTER_END]
        if not records.is_zero(rest):
            raise _BadRecord("there are zeros between the records")
        self._is_file_done = len(rest) == ZEROS_AFTER_END
        return False

    def _check_record(self, kind: int, crc: int, data: bytes) -> Callable[[], int] | None:
        """Check a record against the checksums so far, and add its own. Return the function that applies the record."""
        is_first, is_second = self._records_read == 0, self._records_read == 1
        if is_first != (kind == records.CRC) or is_second != (kind == records.METADATA):
            raise _BadRecord(f"record {self._records_read + 1} of the file has the unexpected type {kind}")
        apply = None
        if kind == records.CRC:
            if data or (self._crc and crc != self._crc):
                raise _BadRecord("the first checksum does not match the end of the previous file")
            self._crc = crc
        else:
            after = self._update_crc(self._crc, data)
            if crc != after:
                raise _BadRecord("a record has a wrong checksum")
            apply = self._raft.parse_record(kind, data)
            self._crc = after
        self._records_read += 1
        return apply


class _RaftState:
    """The state that results from the records."""

    def __init__(self, writes: UncertainWrites | None, sink: Sink | None) -> None:
        self.writes = writes
        self._sinks = [receiver for receiver in (writes, sink) if receiver is not None]
        self.last_index = 0
        self._first_index = 0
        """0: no entry yet. The first one may have any index, because earlier files may have been purged."""
        self._ids: tuple[int, ...] = (0, 0)
        self._terms: list[tuple[int, int]] = []
        """The first index of each term, and the term."""
        self._state: tuple[int, ...] = (0, 0, 0)
        self._snapshot: tuple[int, int, records.RaftMembers | None] = (0, 0, None)
        self._changes: list[tuple[int, tuple[records.MemberChange, ...]]] = []
        self._is_restored = False

    def log(self, end: RecordBoundary, cut: RecordBoundary, tail: LogTail, why: str, files: tuple[str, ...]) -> Log:
        """Return the log from all records applied."""
        node_id, cluster_id = self._ids
        term, vote, commit = self._state
        snapshot_index, snapshot_term, _ = self._snapshot
        return Log(
            cluster_id=cluster_id,
            node_id=node_id,
            first_index=self._first_index,
            last_index=self.last_index,
            last_term=self._terms[-1][1] if self._terms else 0,
            term=term,
            vote=vote,
            commit=commit,
            snapshot_index=snapshot_index,
            snapshot_term=snapshot_term,
            members=self._members(self.last_index),
            committed_members=self._members(commit),
            end=end,
            cut=cut,
            tail=tail,
            why=why,
            files=files,
            changes=tuple(change for _, changed in self._changes for change in changed),
            restored=self._is_restored,
            uncertain=self.writes.uncertain(self.last_index) if self.writes else UncertainEntries(),
        )

    def _members(self, upto: int) -> records.RaftMembers | None:
        index, _, members = self._snapshot
        if members is None or self._first_index > index + 1:
            return None
        for change_index, changed in self._changes:
            if index < change_index <= upto:
                if len(changed) != 1:
                    return None  # joint consensus, which etcd does not use
                members = members.after_change(changed[0].kind, changed[0].node)
        return members

    def parse_record(self, kind: int, data: bytes) -> Callable[[], int]:
        """Parse a record. Return a function that applies it and returns the log's new last index, if any.

        Raises _BadRecord, IndexError or ValueError for a record that etcd would not write here.
        """
        if kind == records.ENTRY:
            entry = records.parse_entry(data)
            self._require_may_follow(entry)
            changed = records.parse_member_changes(entry)
            return lambda: self._apply_entry(entry, changed)
        if kind == records.STATE:
            state = records.parse_state(data)
            if state[0] < self._state[0]:
                raise _BadRecord(f"term {state[0]} comes after term {self._state[0]}")
            return lambda: self._apply_state(state)
        if kind == records.SNAPSHOT:
            snapshot = records.parse_snapshot(data)
            return lambda: self._apply_snapshot(*snapshot)
        if kind == records.METADATA:
            ids = records.parse_numbers(data, 1, 2)
            if any(self._ids) and ids != self._ids:
                raise _BadRecord("the file belongs to another member or cluster than the previous files")
            return lambda: self._apply_ids(ids)
        raise _BadRecord(f"a record has the unknown type {kind}")

    def _require_may_follow(self, entry: records.RaftEntry) -> None:
        """Raise _BadRecord for an entry that Raft would not write after the previous ones."""
        if not entry.index or (self._first_index and entry.index > self.last_index + 1):
            raise _BadRecord(f"entry {entry.index} comes after entry {self.last_index}")
        before = self._term_at(entry.index - 1)
        if entry.term < before:
            raise _BadRecord(f"entry {entry.index} of term {entry.term} comes after one of term {before}")
        if len(self._terms) > MAX_CHANGES or len(self._changes) > MAX_CHANGES:
            raise _BadRecord(f"more than {MAX_CHANGES} changes of leader or members")

    def _apply_ids(self, ids: tuple[int, ...]) -> int:
        self._ids = ids
        return _NO_NEW_INDEX

    def _apply_state(self, state: tuple[int, ...]) -> int:
        self._state = state
        return _NO_NEW_INDEX

    def _apply_entry(self, entry: records.RaftEntry, changed: tuple[records.MemberChange, ...]) -> int:
        if entry.index <= self.last_index:
            self._truncate(entry.index - 1)
        if not self._first_index or entry.index < self._first_index:
            self._first_index = entry.index
        self.last_index = entry.index
        if not self._terms or self._terms[-1][1] != entry.term:
            self._terms.append((entry.index, entry.term))
        if changed:
            self._changes.append((entry.index, changed))
        for sink in self._sinks:
            sink.add(entry)
        return entry.index

    def _apply_snapshot(self, index: int, term: int, members: records.RaftMembers | None) -> int:
        self._is_restored |= (
            term == 1
        )  # the first leader has the term 2, so only `etcdutl snapshot restore` writes this
        if index >= self._snapshot[0]:
            self._snapshot = (index, term, members)
        is_in_log = self._first_index and (
            index < self._first_index or (index <= self.last_index and self._term_at(index) == term)
        )
        if is_in_log or not index:
            return _NO_NEW_INDEX
        # the leader's whole state: the log continues after it, and earlier entries are not part of the log
        self._truncate(0)
        if self._first_index:
            self._first_index = index + 1
        self.last_index = index
        self._terms = [(index, term)]
        return index

    def _truncate(self, last: int) -> None:
        """Drop all entries above ``last``."""
        while self._terms and self._terms[-1][0] > last:
            self._terms.pop()
        while self._changes and self._changes[-1][0] > last:
            self._changes.pop()
        for sink in self._sinks:
            sink.truncate(last)
        self.last_index = last

    def _term_at(self, index: int) -> int:
        return next((term for start, term in reversed(self._terms) if start <= index), 0)

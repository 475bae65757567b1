"""Compare a member's database with its log.

A database that is whole in itself may still be wrong: a page may have its earlier content, or a value a changed bit.
The log has checksums, so it can show that. So can another member's database (``fingerprint``).
"""

import contextlib
import itertools
from collections.abc import Iterator, Sequence
from dataclasses import replace

from runbook.base import scratch
from runbook.base.errors import Refused
from runbook.snapshots.etcd_files.format.bolt import Database, NotBolt
from runbook.snapshots.etcd_files.format.bolt_writer import write_snapshot
from runbook.snapshots.etcd_files.wal import requests as pb
from runbook.snapshots.etcd_files.wal.entries import Entries
from runbook.snapshots.etcd_files.wal.records import parse_numbers
from runbook.snapshots.etcd_files.wal.summary import Log, LogTail
from runbook.snapshots.members.recovery.keyspace import KeyChange, Keyspace
from runbook.snapshots.members.recovery.rebuild import open_database

ALIGNED_PUTS = 3
"""Older puts that the log must have, to prove that it reaches back beyond a put that it lacks."""


def require_logged_term(database: Database, log: Log | None) -> None:
    """Check a database against its own member's log, which records a term before any entry of it. Raises NotBolt."""
    if not log or log.tail is LogTail.CORRUPT or database.applied() > log.last_index:
        return
    if database.term() > log.last_term:
        raise NotBolt(f"claims term {database.term()}, but its log ends in term {log.last_term}")


def may_contradict(keyspace: Keyspace, entries: Entries) -> bool:
    """Return True unless this log shows that it has the last writes of a database, before any replay."""
    try:
        verify_end_against_log(keyspace, entries)
        require_logged_values(keyspace, entries)
    except NotBolt:
        return True
    entry_index = min(keyspace.applied, entries.last) + 1
    for changes in _group_by_revision(keyspace):
        if not (entry_index := _find_writing_entry(entries, entry_index - 1, changes)):
            return True
        if not all(change.deletes for change in changes):  # any revoke fits a deletion, so only a put is a proof
            break
    return False


def verify_end_against_log(keyspace: Keyspace, entries: Entries, *, grown: bool = False) -> bool:
    """Check a database, before any replay, at its own index. Raises NotBolt; False means that the log does not say.

    The entries between the one that wrote the last revision and the database's index have written nothing. So they
    must write nothing now either, for the database is still in the state that they met. ``grown``: a running etcd
    has written to the database since the log was read.
    """
    applied = keyspace.applied
    if grown and applied > entries.last:
        return False
    if entries.last < applied and keyspace.database.last_revision() < keyspace.database.compacted():
        raise NotBolt(f"lacks its last revision {keyspace.revision}, and the log ends too early to explain that")
    if applied > entries.last:
        _require_end_past_log(keyspace, entries)
    if not entries.first <= applied <= entries.last:
        return False
    last = next(_group_by_revision(keyspace), [])
    if last and last[0].revision < keyspace.revision:  # a compaction has removed it
        last = []
    for index, kind, body in _read_requests_backwards(entries, applied):
        pending = kind == pb.REVOKE and keyspace.would_write(kind, body)  # a revoke does not name its keys
        if last and _may_have_written(kind, body, last) and not pending:
            return True
        # An alarm may have stopped the request. If a compaction has removed the last revision, it came after that.
        if kind == pb.ALARM or keyspace.alarms or (not last and kind == pb.COMPACT):
            return False
        if keyspace.would_write(kind, body):
            raise NotBolt(f"ends at revision {keyspace.revision}, and lacks the write of log entry {index}")
    return False


def _require_end_past_log(keyspace: Keyspace, entries: Entries) -> None:
    """Check that a database which claims later entries than the log has does not end within it. Raises NotBolt."""
    newest, entry_index, writers = (
        list(itertools.islice(_group_by_revision(keyspace), ALIGNED_PUTS)),
        entries.last + 1,
        [],
    )
    for changes in newest:
        if not (entry_index := _find_writing_entry(entries, entry_index - 1, changes)):
            return
        writers.append(entry_index)
    later = [(index, *pb.parse_request(data)) for index, data in entries.between(max(writers, default=0), entries.last)]
    if keyspace.alarms or any(kind == pb.ALARM for _, kind, _ in later):
        return
    # Deletions alone prove nothing: the log does not name the keys of a revoke or of a range.
    # Nor do values that a client writes again and again.
    newest_changes = (change for changes in newest for change in changes)
    if keyspace.revision > 1 and all(change.deletes or _is_repeated(keyspace, change) for change in newest_changes):
        return
    for index, kind, body in later:
        if keyspace.would_write(kind, body):
            raise NotBolt(f"ends at revision {keyspace.revision}, and lacks the write of log entry {index}")


def _is_repeated(keyspace: Keyspace, change: KeyChange) -> bool:
    """Return True if the key had this value at an earlier revision."""
    current = change.parse()
    earlier = (
        version for version in keyspace.newest_first() if version.name < change.name and version.key == change.key
    )
    return current.version > 1 and any(version.parse().value == current.value for version in earlier)


def require_explained_last_revision(keyspace: Keyspace, entries: Entries) -> None:
    """Check, before any replay, that the log has the compaction which removed the last revision. Raises NotBolt.

    Below a compaction, any revision may be missing. So a tree that ends there passes every other check, also if it is
    only a part of the true one.
    """
    compacted = keyspace.database.compacted()
    if keyspace.database.last_revision() >= compacted or not entries.first - 1 <= keyspace.applied <= entries.last:
        return
    requests = _read_requests_backwards(entries, keyspace.applied)
    if not any(kind == pb.COMPACT and parse_numbers(body, 1)[0] == compacted for _, kind, body in requests):
        raise NotBolt(f"lacks its last revision {keyspace.revision}, and the log has no compaction that removed it")


def require_not_ahead_of_index(keyspace: Keyspace, entries: Entries) -> None:
    """Check that the log does not continue with the write of the last revision. Raises NotBolt.

    For a database whose last revision was not found before its index: that index is then too low.
    """
    last = next(_group_by_revision(keyspace), [])
    if (
        not last
        or not entries.first <= keyspace.applied <= entries.last
        or _find_writing_entry(entries, keyspace.applied, last)
    ):
        return
    if not any(
        any(pb.possible_writes(kind, body)) for _, kind, body in _read_requests_backwards(entries, keyspace.applied)
    ):
        return  # the last revision is older than the log, and a client may write the same value again
    earlier = next(itertools.islice(_group_by_revision(keyspace), 1, None), [])
    entry_index = _find_writing_entry(entries, entries.last, last)
    if entry_index and earlier and _find_writing_entry(entries, entry_index - 1, earlier):
        raise NotBolt(f"ends at entry {keyspace.applied}, but has the write of log entry {entry_index}")


def require_logged_values(keyspace: Keyspace, entries: Entries) -> None:
    """Check each put that the log still has, before any replay. Raises NotBolt."""
    applied = keyspace.applied
    if not entries.first <= applied <= entries.last:
        return
    puts = (changes for changes in _group_by_revision(keyspace) if not all(change.deletes for change in changes))
    end = applied
    for changes in puts:
        if writing_entry := _find_writing_entry(entries, end, changes):
            end = writing_entry - 1
            continue
        # Either the log begins after this revision, or the revision is damaged.
        older, entry_index = [], end
        for older_changes in itertools.islice(puts, ALIGNED_PUTS):
            if not (entry_index := _find_writing_entry(entries, entry_index, older_changes)):
                break
            older.append(entry_index)
            entry_index -= 1
        if len(older) == ALIGNED_PUTS or (older and _has_a_similar_put(entries, older[0], end, changes)):
            raise NotBolt(f"has another key or value at revision {changes[0].revision} than the log")
        return


def _has_a_similar_put(entries: Entries, after: int, last: int, changes: Sequence[KeyChange]) -> bool:
    """Return True if one of these entries puts the same key, or the same value."""
    writes = (
        write for _, data in entries.between(after, last) for write in pb.possible_writes(*pb.parse_request(data))
    )
    puts = (request for kind, request in writes if kind == pb.PUT)
    return any(
        put.get(pb.KEY) == change.key or put.get(pb.VALUE) == change.parse().value for put in puts for change in changes
    )


def require_leases(keyspace: Keyspace) -> None:
    """Check that each key's lease exists: etcd deletes both in one commit. Raises NotBolt."""
    if missing := keyspace.leases_in_use() - keyspace.leases().keys():
        raise NotBolt(f"has keys with the lease {min(missing):x}, but not that lease")


def require_equal_to_whole_log(keyspace: Keyspace, entries: Entries) -> None:
    """Compare a database, before any replay, with a log that began on an empty disk. Raises NotBolt and OSError."""
    if entries.first != 1 or keyspace.applied > entries.last or keyspace.revision > keyspace.applied:
        return
    # Refused: only etcd itself can apply this log.
    with scratch.create_file(0) as empty, scratch.create_file(0) as spool, contextlib.suppress(Refused):
        write_snapshot(empty, {b"key": ()})
        logged = Keyspace(open_database(empty), spool)
        for _, data in entries.between(0, keyspace.applied):
            logged.apply(data)
        horizon = keyspace.database.compacted()
        of_database, of_log = (replace(side.fingerprint(horizon), leases=0) for side in (keyspace, logged))
        # With another revision, etcd may have been started on a database from elsewhere.
        if of_database.revision == of_log.revision and of_database.agrees(of_log) is False:
            raise NotBolt("has other data than its log, which has every write since the cluster began")


def _group_by_revision(keyspace: Keyspace) -> Iterator[list[KeyChange]]:
    changes = (change for change in keyspace.newest_first() if change.stored)
    return (list(group) for _, group in itertools.groupby(changes, lambda change: change.revision))


def _read_requests_backwards(entries: Entries, last: int) -> Iterator[tuple[int, int, bytes]]:
    """Stop where the log was rewritten: ``--force-new-cluster`` drops entries that the database may have already."""
    for index in range(last, max(entries.first - 1, entries.rewritten), -1):
        yield index, *pb.parse_request(entries.at(index))


def _find_writing_entry(entries: Entries, last: int, changes: Sequence[KeyChange]) -> int:
    """Return the last entry up to ``last`` that may have written this revision; 0 if there is none."""
    key = changes[0].key if not changes[0].deletes else b""
    requests = _read_requests_backwards(entries, last)
    return next(
        (entry_index for entry_index, kind, body in requests if key in body and _may_have_written(kind, body, changes)),
        0,
    )


def _may_have_written(kind: int, body: bytes, changes: Sequence[KeyChange]) -> bool:
    if kind == pb.REVOKE:
        return all(change.deletes for change in changes)
    writes = list(pb.possible_writes(kind, body))
    return all(any(_is_result(change, *write) for write in writes) for change in changes)


def _is_result(change: KeyChange, kind: int, request: pb.Message) -> bool:
    if change.deletes:
        return kind == pb.DELETE and pb.in_range(change.key, request.get(pb.KEY, b""), request.get(pb.END, b""))
    if kind != pb.PUT or request.get(pb.KEY) != change.key:
        return False
    stored = change.parse()
    same_value = request.get(pb.KEEP_VALUE) or request.get(pb.VALUE, b"") == stored.value
    return bool(same_value and (request.get(pb.KEEP_LEASE) or request.get(pb.LEASE, 0) == stored.lease))

"""Replay a log on a database, find the moment, and write the snapshot of that moment."""

import contextlib
import hashlib
import itertools
import os
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import IO

from runbook.base import scratch
from runbook.base.errors import Refused
from runbook.base.text import revisions
from runbook.plan.plan import Recovery
from runbook.plan.recovery_report import RecoveryReport
from runbook.snapshots.comparison.changes import Changes, compare
from runbook.snapshots.comparison.stamps import JOBS, Stamp, mirroring_node
from runbook.snapshots.comparison.summary import describe_effects, summarize
from runbook.snapshots.etcd_files.format.bolt import Database, NotBolt
from runbook.snapshots.etcd_files.format.bolt_writer import Pair, write_snapshot
from runbook.snapshots.etcd_files.format.object_names import CONSTANTLY_WRITTEN_KEYS
from runbook.snapshots.etcd_files.format.protobuf import has_job_ended
from runbook.snapshots.etcd_files.wal import requests
from runbook.snapshots.etcd_files.wal.entries import Entries, JoinedEntries
from runbook.snapshots.etcd_files.wal.records import MAX_RECORD_BYTES, encode_message, parse_numbers
from runbook.snapshots.etcd_files.wal.writes import printable_key
from runbook.snapshots.members.recovery import moment
from runbook.snapshots.members.recovery.keyspace import KeyChange, Keyspace
from runbook.snapshots.members.recovery.note_texts import MAX_EXAMPLES, MAX_NAMES, describe_by_kind, printable_names

MAX_CLOCK_SKEW = 15
"""Seconds. A renewal may take this long to arrive."""
UNKNOWN_TTL = 60
"""Seconds for a lease that neither the database nor the log has any more. Without a lease, its keys would stay."""
_LOST = {
    "created": "created after that moment, and will be gone",
    "changed": "changed after that moment, and will have their earlier content",
    "deleted": "deleted after that moment, and will be back",
}


@dataclass(frozen=True)
class LogToApply:
    """A log to apply. Entries above ``committed`` may or may not have been acknowledged.

    ``landmarks`` are pairs of index and revision from real members. The replay must reach the same revisions.
    """

    entries: Entries | JoinedEntries
    committed: int
    landmarks: tuple[tuple[int, int], ...] = ()
    shipped: moment.ShippedTimes = field(default_factory=moment.ShippedTimes)


def open_database(file: IO[bytes]) -> Database:
    """Open a database or a snapshot. Raises NotBolt."""
    file.flush()  # the database reads from the descriptor, and a small one fits into Python's buffer
    size = os.fstat(file.fileno()).st_size
    return Database(file.fileno(), size - size % 512)


@dataclass(frozen=True)
class Replayed:
    """A database with a log applied. ``base`` is its revision before the log, ``certain`` the last committed one."""

    keyspace: Keyspace
    entries: Entries | JoinedEntries
    base: int
    certain: int
    shipped: moment.ShippedTimes = field(default_factory=moment.ShippedTimes)


@contextlib.contextmanager
def refusing_damage() -> Iterator[None]:
    """Raise Refused for damage that is found in the block."""
    try:
        yield
    except NotBolt as error:
        raise Refused(f"the database {error}", reference="member-data-unreadable") from error
    except (IndexError, ValueError, TypeError, RecursionError) as error:
        message = "the database or the log has an entry that etcd did not write"
        raise Refused(message, reference="member-data-unreadable") from error


def rebuild(base: IO[bytes], log: LogToApply, recovery: Recovery, out: IO[bytes], report: RecoveryReport) -> None:
    """Apply a log to the snapshot ``base``, and continue as :func:`write_moment`. Raises Refused and OSError."""
    with refusing_damage(), scratch.create_file(0) as spool:
        write_moment(replay(Keyspace(open_database(base), spool), log), recovery, out, report)


def replay(keyspace: Keyspace, log: LogToApply) -> Replayed:
    """Apply all of the log. Raises Refused, and what :func:`refusing_damage` translates."""
    base = keyspace.revision
    _require_landmarks(keyspace, log)
    _replay_up_to(keyspace, log, log.committed)
    certain = keyspace.revision
    _replay_up_to(keyspace, log, log.entries.last)
    return Replayed(keyspace, log.entries, base, certain, log.shipped)


def write_moment(replayed: Replayed, recovery: Recovery, out: IO[bytes], report: RecoveryReport) -> None:
    """Write a snapshot to ``out``, and complete the account. Raises Refused and OSError.

    The database is a snapshot if ``how.base`` is set. Otherwise it is a member's, and the window also has the revisions
    since its last compaction.
    """
    keyspace, certain = replayed.keyspace, replayed.certain
    with refusing_damage():
        first = replayed.base if recovery.base else max(1, keyspace.database.compacted())
        window = moment.find_window(keyspace, first, replayed.shipped)
        revision, precision = moment.find_revision(keyspace, window, recovery, report)
        if revision > certain:
            _note_uncertain(keyspace, certain, revision, recovery.drop_uncertain, report)
            if recovery.drop_uncertain:
                revision, precision = certain, "the last revision that is known to be committed"
        report.revision, report.last_index = revision, keyspace.applied
        _note_moment(keyspace, window, precision, recovery, report)
        if revision < window.last and not recovery.base:  # at the end of the log, every lease that is in use is known
            keyspace.ttls |= find_granted_leases(replayed.entries)
        report.objects_sha256 = write_at(keyspace, revision, out)


def _replay_up_to(keyspace: Keyspace, log: LogToApply, last: int) -> None:
    if keyspace.applied < last and not log.entries.first - 1 <= keyspace.applied <= last <= log.entries.last:
        log_range = f"the log has only the entries {log.entries.first} to {log.entries.last}"
        message = f"the data ends at entry {keyspace.applied} (revision {keyspace.revision}), but {log_range}"
        raise Refused(message, reference="wal-gap")
    for _, data in log.entries.between(keyspace.applied, last):
        keyspace.apply(data)
        _require_landmarks(keyspace, log)


def _require_landmarks(keyspace: Keyspace, log: LogToApply) -> None:
    for index, revision in log.landmarks:
        if index == keyspace.applied:
            if revision != keyspace.revision:
                message = f"at entry {index}, a member has revision {revision}, but the replay has {keyspace.revision}"
                raise Refused(message, reference="wal-of-other-cluster")
            keyspace.confirmed = revision


def find_granted_leases(entries: Entries | JoinedEntries) -> dict[int, int]:
    """Return the seconds of all leases in the log: a member's database has forgotten those that have expired."""
    logged_requests = (requests.parse_request(data) for _, data in entries.between(0, entries.last))
    return {
        lease: ttl
        for ttl, lease in (parse_numbers(body, 1, 2) for kind, body in logged_requests if kind == requests.GRANT)
    }


def _note_uncertain(keyspace: Keyspace, certain: int, last: int, drop: bool, report: RecoveryReport) -> None:
    keys: dict[str, None] = {}
    for change in keyspace.newest_first():
        if change.revision <= certain:
            break
        if change.revision <= last:
            keys[printable_key(change.key)] = None
    saw = f"{revisions(certain + 1, last)} may or may not have been acknowledged to clients"
    saw += f", and will be {'dropped' if drop else 'kept'}; written there: {', '.join(reversed(keys))}"
    other = "to keep them, remove uncertain=drop from" if drop else "to drop them, add the option uncertain=drop to"
    report.add_note("uncertain", saw, f"{other} spec.snapshot.from", keys=list(reversed(keys)), kept=not drop)


def _note_moment(
    keyspace: Keyspace, window: moment.RevisionWindow, precision: str, recovery: Recovery, report: RecoveryReport
) -> None:
    revision = report.revision
    before, after = window.times_around(revision)
    when = f"; the log's next timestamp is {after}" if after and after != recovery.until else ""
    report.add_note(
        "moment", f"restores revision {revision}: {precision}{when}", revision=revision, times=[before, after]
    )
    if recovery.base and keyspace.confirmed <= window.first < revision:
        saw = "no member and no client confirms the revisions after the snapshot"
        report.add_note("unconfirmed", saw, "make sure that the cluster was not set up anew after the snapshot")
    if window.skew > MAX_CLOCK_SKEW:
        saw = f"the control plane's clocks differ by {window.skew} s; until=TIME goes by the fastest one"
        report.add_note("skew", saw, "to be exact, take a revision from `runbook history`", seconds=window.skew)
    if recovery.until:
        report.add_note("window", f"this source can restore {window}", first=window.first, last=window.last)
    if recovery.base and (kept := moment.list_keys_that_differ(keyspace, window.first, revision)):
        report.add_note("kept", f"changed in the log: {describe_by_kind(kept, MAX_EXAMPLES)}", count=len(kept))
    _note_undone_changes(find_undone_changes(keyspace, revision), report)
    if any(alarm == requests.CORRUPT for _, alarm in keyspace.alarms) and not recovery.base:
        saw = "the cluster has a CORRUPT alarm: its members have different data, and this member's may be wrong"
        report.add_note("corrupt", saw, "prefer a snapshot from before the alarm, with until=")


def _note_undone_changes(lost: Changes, report: RecoveryReport) -> None:
    no_change = "later, the log only changes existing Nodes" if lost.changed else "the log has no later change"
    summary = summarize(lost)
    report.add_note("changes", describe_effects(summary) or no_change, **summary)
    for verb, keys in lost.keys().items():
        message, report.lost[verb] = _LOST[verb], len(keys)
        if keys:
            do = "" if verb == "deleted" else "save what you need first; `runbook history` lists every change"
            report.add_note(
                verb,
                f"{message}: {describe_by_kind(keys)}",
                do,
                count=len(keys),
                names=printable_names(keys[:MAX_NAMES]),
            )


def write_at(keyspace: Keyspace, revision: int, out: IO[bytes]) -> str:
    """Write what etcd had right after this revision, and return the SHA-256 of the objects that existed then.

    Alarms, leases without keys, and the position in the log are left out. They mean nothing to the new cluster, and
    they would differ when a resumed run builds its snapshot again.
    """
    database, leases = keyspace.database, set[int]()
    compacted = max(compacted_to for applied_at, compacted_to in keyspace.compactions if applied_at < revision)
    objects = hashlib.sha256()

    def history() -> Iterator[Pair]:
        for change, is_newest in keyspace.surviving_changes(compacted, revision):
            if is_newest and change.stored and not change.deletes:  # the entry of a bump is empty
                leases.add(change.lease)
                objects.update(len(change.stored).to_bytes(8, "big") + change.stored)
            yield change

    def copy_bucket(bucket: bytes) -> Iterator[Pair]:
        return ((key, value) for key, value, _, _ in database.newest_first(bucket, MAX_RECORD_BYTES))

    def leases_in_use() -> Iterator[Pair]:
        for lease in sorted(leases - {0}, reverse=True):
            yield lease.to_bytes(8, "big"), encode_message(lease, keyspace.ttls.get(lease, UNKNOWN_TTL))

    meta = dict(copy_bucket(b"meta"))
    meta |= {name: (1).to_bytes(8, "big") for name in (b"consistent_index", b"term") if name in meta}
    if compacted:
        meta[b"scheduledCompactRev"] = meta[b"finishedCompactRev"] = compacted.to_bytes(8, "big") + b"_" + bytes(8)
    rebuilt_buckets = {b"key": history(), b"lease": leases_in_use(), b"alarm": iter(())}
    rebuilt_buckets[b"meta"] = iter(sorted(meta.items(), reverse=True))
    write_snapshot(
        out, rebuilt_buckets | {name: copy_bucket(name) for name in database.buckets() if name not in rebuilt_buckets}
    )
    return objects.hexdigest()


def find_undone_changes(keyspace: Keyspace, revision: int) -> Changes:
    """Compare the end of the log with this revision. Older entries are read only to find a Job or a Node.

    Each side has only the keys that were written after the revision. The first such write shows what was before it.
    """
    at_end: dict[bytes, Stamp] = {}
    at_revision: dict[bytes, Stamp] = {}
    written = set[bytes]()
    for change in itertools.takewhile(lambda change: change.revision > revision, keyspace.newest_first()):
        key = change.key
        if not key or key.startswith(CONSTANTLY_WRITTEN_KEYS):
            continue
        entry = change.parse()
        if key not in written and not change.deletes:
            at_end[key] = Stamp(entry.changed, entry.created)
        written.add(key)
        if entry.version == 1:
            at_revision.pop(key, None)
        else:
            at_revision[key] = Stamp(revision, entry.created)

    jobs = {key for key in at_revision if key.startswith(JOBS)}
    unwritten_nodes = set(map(mirroring_node, written)) - written - {b""}
    unfinished_jobs = set(jobs)
    for change in _find_versions_at(keyspace, revision, jobs | unwritten_nodes):
        if change.key in unwritten_nodes and not change.deletes:
            at_end[change.key] = at_revision[change.key] = Stamp(change.revision)
        elif change.key in jobs and has_job_ended(change.parse().value):
            unfinished_jobs.remove(change.key)
    return compare(replaced=at_end, served=at_revision, unfinished_jobs=unfinished_jobs)


def _find_versions_at(keyspace: Keyspace, revision: int, keys: set[bytes]) -> Iterator[KeyChange]:
    """Yield the last change up to this revision of each key that has one."""
    missing = set(keys)
    for change in keyspace.newest_first():
        if not missing:
            return
        if change.revision <= revision and change.key in missing:
            missing.remove(change.key)
            yield change

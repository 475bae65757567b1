"""Build a snapshot from the members' own data, or from an older snapshot and a member's log."""

from collections.abc import Iterator, Mapping, Sequence
from typing import IO

from runbook.base import scratch
from runbook.base.errors import Refused
from runbook.plan.plan import Recovery
from runbook.plan.recovery_report import RecoveryReport
from runbook.plan.recovery_url import FRESHEST
from runbook.snapshots.etcd_files.wal.entries import Entries, JoinedEntries, have_same_overlap
from runbook.snapshots.etcd_files.wal.summary import LogTail
from runbook.snapshots.members.recovery import comparison, early_copy, election_notes, passed_over
from runbook.snapshots.members.recovery.database_choice import Shortlist
from runbook.snapshots.members.recovery.disks import Disk, in_parallel, read_whole_logs
from runbook.snapshots.members.recovery.election import choose
from runbook.snapshots.members.recovery.keyspace import Keyspace
from runbook.snapshots.members.recovery.raft_order import Election, Standing
from runbook.snapshots.members.recovery.rebuild import (
    LogToApply,
    open_database,
    rebuild,
    refusing_damage,
    replay,
    write_moment,
)


def build_from_members(disks: Sequence[Disk], recovery: Recovery, out: IO[bytes]) -> RecoveryReport:
    """Write the snapshot to ``out``. The disks' positions were read. Raises Refused and OSError."""
    first = max(disks, key=lambda disk: (disk.name == recovery.member, disk.is_cached(), disk.applied))
    with scratch.create_file(0) as early:
        is_secured = recovery.until and early_copy.take(first, early, len(disks))
        return _build_from_members(disks, recovery, out, {first.name: early} if is_secured else {})


def _build_from_members(
    disks: Sequence[Disk], recovery: Recovery, out: IO[bytes], early: Mapping[str, IO[bytes]]
) -> RecoveryReport:
    read_whole_logs(disks, recovery.member, even_if_serving=bool(recovery.until or recovery.force))
    report = RecoveryReport()
    election = choose(disks, recovery.member or FRESHEST, report)
    # An etcd that was started on a database without its log answers reads, and drops writes.
    history = [
        disk for disk in disks if election.standing[disk.name] is Standing.SAME and disk.entries.last >= disk.applied
    ]
    if not (recovery.until or recovery.force) and any(in_parallel(history, lambda disk: disk.has_quorum())):
        raise Refused("the cluster has quorum, and serves this data already", reference="restore-needless")
    used = _write_snapshot(disks, election, recovery, out, early, report)
    passed_over.note_passed_over(used, disks, election, report)
    election_notes.note_given_up(
        [disk for disk in disks if election.standing[disk.name] is Standing.OTHER], out, report
    )
    return report


def _write_snapshot(
    disks: Sequence[Disk],
    election: Election,
    recovery: Recovery,
    out: IO[bytes],
    early: Mapping[str, IO[bytes]],
    report: RecoveryReport,
) -> Disk:
    """Write the snapshot, and return whose database it has. An ``early`` copy counts if its later one is trusted."""
    winner = next(disk for disk in disks if disk.name == election.winner)
    member = recovery.member or FRESHEST
    with Shortlist(disks, disks, election, is_named=member != FRESHEST).open_best() as choice:
        election_notes.note_election(election, choice, disks, member, report)
        out.seek(0)
        out.truncate(0)
        try:
            write_moment(choice.replayed, recovery, out, report)
        except Refused as error:
            name = next((name for name in (choice.disk.name, *choice.confirmed_by) if name in early), "")
            if not name or error.reference not in early_copy.COMPACTION_REFUSALS:
                raise
            log = LogToApply(winner.entries, min(election.committed, winner.entries.last))
            with refusing_damage(), scratch.create_file(0) as spool:
                keyspace = Keyspace(open_database(early[name]), spool)
                if keyspace.database.compacted() >= choice.replayed.keyspace.database.compacted():
                    raise
                comparison.require_logged_values(keyspace, winner.entries)
                write_moment(replay(keyspace, log), recovery, out, report)
            saw = f"etcd has just compacted, so the old revisions are from the first copy of {name} alone"
            do = "they were compared only with the log, as far as it reaches; look at the objects that come back"
            report.add_note("early-copy", saw, do)
    return choice.disk


def build_from_snapshot(
    base: IO[bytes], disks: Sequence[Disk], recovery: Recovery, out: IO[bytes], shipped: Entries | None = None
) -> RecoveryReport:
    """Apply a member's log to a verified snapshot, write the result to ``out``, and return the report.

    One log is enough, so the other logs are read only if needed. Raises Refused if no log can be applied.
    The member's log need only reach back to the end of the snapshot's ``shipped`` entries.
    """
    database = open_database(base)
    members = {key for key, *_ in database.newest_first(b"members")}
    failures = []
    applied = max(database.applied(), shipped.last if shipped else 0)
    for disk in _read_logs_intact_first(disks, applied):
        try:
            if not disk.log:
                raise Refused(disk.read_error, reference="member-data-unreadable")
            shares_member = any(b"%x" % member in members for member in (disk.log.node_id, *(disk.log.voters or ())))
            if not shares_member or disk.log.last_term < database.term() or disk.log.last_index < applied:
                raise Refused("its log does not continue this snapshot", reference="wal-of-other-cluster")
            report = RecoveryReport(disk.name, complete=disk.log.tail is not LogTail.CORRUPT)
            election_notes.note_damage(disk, report)
            report.add_note("log", f"applies the log of {disk.name} to the snapshot of revision {database.revision()}")
            committed = min(max(disk.applied, disk.log.known_commit), disk.log.last_index)
            entries = _join(shipped, disk.entries) if shipped and applied > database.applied() else disk.entries
            landmarks = ((disk.applied, disk.revision),) if disk.is_position_consistent else ()
            out.seek(0)
            out.truncate(0)
            rebuild(base, LogToApply(entries, committed, landmarks), recovery, out, report)
            return report
        except Refused as error:
            error.message = f"{disk.name}: {error.message}"
            failures.append(error)
    raise min(failures, key=lambda error: error.reference == "member-data-unreadable")


def _join(shipped: Entries, logged: Entries) -> JoinedEntries:
    """Return a shipped log with the member's log that continues it. Raises Refused."""
    if shipped.last + 1 < logged.first:
        message = f"the shipped log ends at entry {shipped.last}, but its log begins only at entry {logged.first}"
        raise Refused(message, reference="wal-gap")
    if not have_same_overlap(shipped, logged, shipped.last):
        raise Refused("its log does not continue the shipped log", reference="wal-of-other-cluster")
    return JoinedEntries(shipped, logged)


def _read_logs_intact_first(disks: Sequence[Disk], after: int) -> Iterator[Disk]:
    """Read one log after the other, the newest first. Yield damaged ones last."""
    damaged = []
    for disk in sorted(disks, key=lambda disk: -disk.applied):
        disk.read_log(after)
        if disk.log and disk.log.tail is LogTail.CORRUPT:
            damaged.append(disk)
        else:
            yield disk
    yield from sorted(damaged, key=lambda disk: -disk.entries.last)

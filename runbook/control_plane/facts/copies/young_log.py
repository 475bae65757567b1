"""Whether a cluster can give a new member its data. Until its first Raft snapshot, a leader sends only its log."""

from runbook.base import scratch
from runbook.base.errors import Refused
from runbook.snapshots.etcd_files.format.bolt_writer import write_snapshot
from runbook.snapshots.members.recovery.disks import Disk
from runbook.snapshots.members.recovery.keyspace import Keyspace
from runbook.snapshots.members.recovery.rebuild import open_database

_SNAPSHOT_IN_MEMORY = 100
"""Entries after which etcd 3.6 and later take a Raft snapshot that the log does not show (``memorySnapshotCount``)."""
LACKS_WRITES = (
    "a new member would miss writes that are in the database but not in etcd's log, as happens after "
    "--force-new-cluster or a lost log"
)


def lacks_writes(disk: Disk) -> bool:
    """Return True if a newcomer would get other data than this member has. Raises OSError for this machine's disk.

    A member that has lost its log begins a new one beside its old database. ``--force-new-cluster`` drops the entries
    after the commit on record, although the database may have them.
    """
    log = disk.log
    candidate = disk.candidate()
    if not log or log.first_index != 1 or log.snapshot_index:
        return False
    if disk.position.series not in ("", "3.4", "3.5") and log.known_commit > _SNAPSHOT_IN_MEMORY:
        return False
    if candidate.is_log_intact and candidate.is_set_up and not candidate.logs_setup:
        return True
    if not (disk.applied and disk.is_position_consistent) or not any(change.forced for change in log.changes):
        return False
    with scratch.create_file(0) as empty, scratch.create_file(0) as spool:
        write_snapshot(empty, {b"key": ()})
        logged = Keyspace(open_database(empty), spool)
        try:
            for _, data in disk.entries.between(0, disk.applied):
                logged.apply(data)
        except Refused:  # only etcd can apply this log; the repair compares the learner before it promotes it
            return False
        return logged.revision != disk.revision

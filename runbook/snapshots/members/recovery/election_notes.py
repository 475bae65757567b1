"""Tell the responder what the election saw, and what its choice may lose."""

from collections.abc import Iterator, Sequence
from typing import IO

from runbook.base.text import listed, plural
from runbook.plan.recovery_report import RecoveryReport
from runbook.plan.recovery_url import FRESHEST
from runbook.snapshots.comparison.changes import compare
from runbook.snapshots.comparison.stamps import NODES
from runbook.snapshots.comparison.summary import count_and_name, format_names
from runbook.snapshots.etcd_files.format.object_names import ROUTINE_KEYS
from runbook.snapshots.etcd_files.wal.summary import LogTail
from runbook.snapshots.members.recovery.at_the_stop import LiveKeys, read_last_keys, read_stored_keys
from runbook.snapshots.members.recovery.candidate import LogRelation, relate_logs
from runbook.snapshots.members.recovery.databases import ChosenDatabase
from runbook.snapshots.members.recovery.disks import CopiedDisk, Disk
from runbook.snapshots.members.recovery.election import elect
from runbook.snapshots.members.recovery.raft_order import Election, Standing

_ANOTHER_DISK = "if another member's disk can be brought back, do that first"


def note_election(
    election: Election, database: ChosenDatabase, disks: Sequence[Disk], member: str, report: RecoveryReport
) -> None:
    """Note each disk's figures, the data that is used, and what is left out. ``member``: a name, or ``freshest``."""
    for disk in disks:
        _note_disk(disk, election.standing[disk.name], report)
    winner = next(disk for disk in disks if disk.name == election.winner)
    note_damage(winner, report)
    for disk in disks:
        if election.standing[disk.name] in (Standing.EMPTY, Standing.OTHER):
            saw = f"{disk.name} has diverged, up to revision {disk.revision}; its writes are not restored"
            report.add_note("other-history", saw, "no action needed if it started with an empty disk", name=disk.name)
    if election.is_empty and len(disks) > 1:
        saw = f"{winner.name} started on an empty disk, and its cluster never had a {winner.cluster_setup.name}"
        report.add_note("empty", saw, "this is what a wiped node looks like; use another member, or a snapshot")
    for disk in disks:
        if disk.is_log_shortened and election.standing[disk.name] is Standing.SAME and not election.complete:
            _note_shortened(disk, report)
    if winner.log:
        _note_log(election, database, disks, member, report)
    else:
        _note_no_log(database.disk, report)
    if (used := database.disk.name) != winner.name:
        usage = "the log is applied to" if winner.log else f"in place of that of {winner.name}, the data is from"
        report.add_note("database", f"{usage} the database of {used}", name=used)
    database.add_notes(report)


def note_damage(disk: Disk, report: RecoveryReport) -> None:
    """Warn if the log that is used was cut."""
    if disk.log and disk.log.tail is LogTail.CORRUPT:
        saw = f"the log of {disk.name} is damaged, and its entries after {disk.log.last_index} are lost: {disk.log.why}"
        report.add_note("damaged", saw, _ANOTHER_DISK)


def _note_shortened(disk: Disk, report: RecoveryReport) -> None:
    saw = f"the log of {disk.name} may have been cut after entry {disk.entries.last}: "
    saw += "its last file lacks the zeros that etcd preallocates"
    do = "if this is a copy, make sure that it is whole; etcd itself removes the zeros when it repairs a torn write"
    report.add_note("shortened", saw, do, name=disk.name)


def _note_no_log(used: Disk, report: RecoveryReport) -> None:
    saw = f"uses the database of {used.name} without a log, so all writes after revision {used.revision} are lost; "
    saw += "a running member's database is up to 0.1 s behind its log"
    report.add_note("no-log", saw, _ANOTHER_DISK, name=used.name, revision=used.revision)


def _note_log(
    election: Election, database: ChosenDatabase, disks: Sequence[Disk], member: str, report: RecoveryReport
) -> None:
    winner = next(disk for disk in disks if disk.name == election.winner)
    why = "its log ends with the highest term and index of its cluster" if member == FRESHEST else "the plan names it"
    saw = f"uses the data of {winner.name}, because {why}"
    best = next(disk for disk in disks if disk.name == election.best)
    candidate, newest = winner.candidate(), best.candidate().log_end
    is_one_copied_directory = isinstance(winner, CopiedDisk) and len(disks) == 1
    if report.complete and (winner.is_detached or is_one_copied_directory):
        report.add_note("majority", f"{saw}; this copy does not show what the cluster has written since it was made")
    elif report.complete:
        logs = "a majority of the logs" if election.complete else "the log of every member that has ever run"
        saw += f"; {logs} is intact, so it has every write that a majority has acknowledged so far"
        report.add_note("majority", saw)
    elif candidate.log_end == newest:
        saw += "; no majority of the logs is known to be intact, so writes that only the other members had are lost"
        report.add_note("minority", saw, _ANOTHER_DISK)
    elif candidate.end >= newest and winner.applied >= best.entries.last:
        saw += f"; the log of {best.name} is longer, but goes no further than this database"
        report.add_note("behind", saw, _ANOTHER_DISK, source="")
    else:
        source, do = _advise_newest_log(winner, best, disks, database)
        report.add_note("behind", f"{saw}; but the log of {best.name} is newer", do, source=source)


def _advise_newest_log(named: Disk, best: Disk, disks: Sequence[Disk], database: ChosenDatabase) -> tuple[str, str]:
    """Return the source that takes the log of ``best``, or "", and the advice. The databases may still refuse it."""
    first = best.log.first_index if best.log else 0
    usable = [disk for disk in disks if disk.applied and disk.applied + 1 >= first and disk.name not in database.faults]
    if not usable:
        return "", "those writes are not restored, because no usable database reaches the start of that log"
    freshest = elect([disk.candidate() for disk in disks])
    if freshest.winner == best.name and not freshest.dispute:
        source, unless = f"member://{FRESHEST}", "the databases disagree, or none fits that log"
    elif best in usable:
        source, unless = f"member://{best.name}", "its database is damaged"
    else:
        why = f"the members have diverged (split brain), and {best.name} has no usable database"
        return "", f"those writes are not restored, because {why}"
    return source, f"put {source} in place of member://{named.name}: that uses the newer log, unless {unless}"


def _note_disk(disk: Disk, standing: Standing, report: RecoveryReport) -> None:
    facts: dict[str, object] = {"name": disk.name, "revision": disk.revision, "standing": str(standing)}
    if log := disk.log:
        facts |= {"term": log.last_term, "index": log.last_index, "commit": log.known_commit, "tail": log.tail}
        facts |= {"cluster_id": f"{log.cluster_id:x}", "end": [log.end.file, log.end.offset, log.end.crc]}
    report.add_note("disk", f"{disk.name}: {disk.candidate().describe()}", "", **facts)


# Name the writes of the histories that a restore gives up. Triage has shown them too, but a cluster that serves goes on
# writing until somebody runs the plan.
def note_given_up(others: Sequence[Disk], snapshot: IO[bytes], report: RecoveryReport) -> None:
    """Add a warning for each history on these disks, whose logs were read. Raises Refused and OSError."""
    if not others:
        return
    snapshot.flush()
    restored = read_stored_keys(snapshot)
    for history in _group_histories(others):
        hosts = sorted(disk.name for disk in history)
        if readable_member := read_last_keys(history, may_run=True):
            disk, diverged = readable_member
            _note_diverged_writes(hosts, disk.name, diverged, restored, report)
        else:
            saw = f"the writes that are only on {listed(hosts)} cannot be named: {history[0].read_error}"
            report.add_note("given-up", saw, "make sure that you need none of them", hosts=hosts)


def _group_histories(disks: Sequence[Disk]) -> Iterator[list[Disk]]:
    """Group the disks, the newest log first, so that only one database of each history travels."""
    rest = sorted(disks, key=lambda disk: disk.candidate().log_end, reverse=True)
    while rest:
        first, *rest = rest
        same = [disk for disk in rest if relate_logs(first.candidate(), disk.candidate()) is LogRelation.SAME]
        rest = [disk for disk in rest if disk not in same]
        yield [first, *same]


def _note_diverged_writes(
    hosts: list[str], member: str, diverged: LiveKeys, restored: LiveKeys, report: RecoveryReport
) -> None:
    """Add a note to the report about the writes that only the diverged data has, and the objects that it lacks.

    Only the content counts, because the revisions of two histories cannot be compared.
    """
    restored_stamps = restored.stamps
    changes = compare(replaced=diverged.stamps, served=restored_stamps)
    own_writes = [
        key
        for key in (*changes.created, *changes.changed)
        if key not in restored_stamps or restored_stamps[key].digest != diverged.stamps[key].digest
    ]
    own_writes.sort(key=lambda key: (key.startswith(ROUTINE_KEYS), -diverged.stamps[key].changed))
    named = count_and_name(own_writes)
    lacks = count_and_name([key for key in changes.deleted if key not in diverged.stamps])
    counted = [key for key in own_writes if not (key.startswith(NODES) and key in restored_stamps)]
    saw = f"the diverged data, on {listed(hosts)}, now has {plural(len(counted), 'object')} with writes of its own"
    if counted:
        saw += f", which are given up; the latest first: {format_names(count_and_name(counted))}"
    elif own_writes:
        saw += ", apart from changes to existing Nodes, such as heartbeats"
    if lacks["count"]:
        saw += f"; it has deleted, or never had: {format_names(lacks)}"
    do = (
        f"save what you need first, with `runbook snapshot extract` from member://{member}; "
        "while that cluster serves, it takes further writes"
    )
    report.add_note("given-up", saw, do, hosts=hosts, own=named, lacks=lacks)

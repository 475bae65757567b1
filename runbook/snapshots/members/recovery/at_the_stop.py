"""Compare the members' data, as it was when etcd stopped, with the snapshot that has replaced it."""

import functools
import itertools
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import IO

from runbook.base import scratch
from runbook.base.errors import Refused
from runbook.base.text import listed
from runbook.hosts.programs.host_config import ETCD_PREFIX
from runbook.hosts.programs.identity import is_kubeadm_config, is_workload
from runbook.hosts.upload import SourceError
from runbook.plan.recovery_report import RecoveryReport
from runbook.snapshots.comparison.changes import Changes, compare
from runbook.snapshots.comparison.stamps import Stamp, continues, last_write, share_a_write
from runbook.snapshots.etcd_files.format.bolt_writer import write_snapshot
from runbook.snapshots.etcd_files.format.identity_keys import prefix_of
from runbook.snapshots.etcd_files.format.object_names import CONSTANTLY_WRITTEN_KEYS, namespace_of
from runbook.snapshots.etcd_files.format.protobuf import has_job_ended
from runbook.snapshots.etcd_files.format.verification import verified_changes
from runbook.snapshots.etcd_files.wal.records import MAX_RECORD_BYTES
from runbook.snapshots.members.recovery.candidate import Candidate, started_empty
from runbook.snapshots.members.recovery.disks import Disk, HostDisk, in_parallel
from runbook.snapshots.members.recovery.dissent import point_of
from runbook.snapshots.members.recovery.election import elect_undisputed, has_every_write, unstarted_hosts
from runbook.snapshots.members.recovery.keyspace import KeyChange, Keyspace
from runbook.snapshots.members.recovery.raft_order import Election, Standing
from runbook.snapshots.members.recovery.rebuild import LogToApply, open_database, refusing_damage, replay
from runbook.snapshots.members.remote_reader import Unreadable
from runbook.snapshots.stores.copying.on_host import shortened
from runbook.snapshots.stores.copying.wire import CannotSend

_UNDELETABLE = tuple(b"/registry/namespaces/" + name for name in (b"kube-system", b"kube-public", b"default"))
MAX_ENTRIES_APART = 5
"""Entries that the last member may apply after the first has stopped: elections, ends of leases."""
OUTLINE_BUCKETS = ("key", "meta", "lease", "alarm", "auth", "cluster")
"""Those that a replay of the log reads."""


@dataclass(frozen=True)
class OtherCluster:
    """A cluster that is not the snapshot's: its hosts, the writes that it took, and its keys at the end."""

    hosts: Sequence[str]
    writes: int
    keys: Sequence[bytes]

    @property
    def is_set_up(self) -> bool:
        """True unless the cluster has started on empty disks, and was never set up."""
        return _is_set_up(self.keys)


@dataclass
class LossAtStop:
    """``changes`` is None if no disk has data to compare. ``why`` says what is not counted; "" if everything is.

    ``member`` is the one whose data was compared, and ``revision`` its last. ``doubt`` says why the counts may be too
    high.
    """

    changes: Changes | None = None
    member: str = ""
    revision: int = 0
    why: str = ""
    other_clusters: list[OtherCluster] = field(default_factory=list)
    doubt: str = ""
    was_restored: bool = False
    """The data is itself from a later restore, so it does not show what was written between the snapshot and that."""
    stamps: Mapping[bytes, Stamp] = field(default_factory=dict, compare=False, repr=False)
    """The member's keys."""

    def written_after(self, revision: int) -> list[bytes]:
        """Return the lost objects that were created or changed after this revision."""
        keys = [*self.changes.created, *self.changes.changed] if self.changes else []
        objects = [key for key in keys if key.startswith(f"{ETCD_PREFIX}/".encode())]
        return [key for key in objects if last_write(key, self.stamps[key]) > revision]

    def find_last_writes(self) -> dict[bytes, int]:
        """Return the revision of the last lost write in each namespace."""
        last_writes: dict[bytes, int] = {}
        for key in self.written_after(0):
            namespace = namespace_of(key)
            last_writes[namespace] = max(last_writes.get(namespace, 0), last_write(key, self.stamps[key]))
        return last_writes


@dataclass(frozen=True)
class LiveKeys:
    """The live keys at a revision, without Leases and events; and the Jobs among them that have not ended.

    ``index`` is the last entry of the log that they include; 0 if it is unknown. Only a snapshot has ``superseded``:
    the earlier versions of its keys, which are complete above the revision ``compacted``.
    """

    revision: int
    stamps: dict[bytes, Stamp]
    unfinished_jobs: set[bytes]
    index: int = 0
    superseded: set[tuple[bytes, Stamp]] = field(default_factory=set)
    compacted: int = 0

    def has_write(self, key: bytes, stamp: Stamp) -> bool:
        """Return True if this very version of the key is still there."""
        return self.stamps.get(key) == stamp or (key, stamp) in self.superseded


@dataclass(frozen=True)
class _History:
    """The history with the most to lose, and the ``members`` that have all of it, the newest log first."""

    election: Election
    members: Sequence[Disk]
    behind: Sequence[Disk]


def count_loss(
    disks: Sequence[Disk],
    snapshot: Callable[[], IO[bytes]],
    report: RecoveryReport | None = None,
    *,
    set_aside: bool = False,
) -> LossAtStop:
    """Count the loss. ``disks``: all members, also unread ones; the others have their positions and the logs' ends.

    ``snapshot`` opens the restored snapshot, and ``report`` is its own if it was built from a log. ``set_aside``:
    that log was in a directory that had been set aside, and so is none of these. Raises Refused, SourceError and
    OSError.
    """
    restored_keys = functools.cache(lambda: read_stored_keys(snapshot()))
    other_clusters = []
    rest = list(disks)
    for hosts in _group_empty_clusters(disks):
        if _is_in_report(hosts[0], report) or not (readable_member := read_last_keys(hosts)):
            continue
        _, member_keys = readable_member
        if not _continues(member_keys, restored_keys()):
            other_clusters.append(_describe_other_cluster(hosts, member_keys))
            rest = [disk for disk in rest if disk not in hosts]
    source = report.member if report and set_aside else ""
    while history := _choose_history(disks, rest):
        counted = _count_in_history(history, restored_keys, report)
        if isinstance(counted, OtherCluster):
            other_clusters.append(counted)
            rest = [disk for disk in rest if disk.name not in counted.hosts]
            continue
        gaps = _describe_gaps(disks, history, counted.member, report, source) if counted.changes else []
        return replace(counted, other_clusters=other_clusters, why=", and ".join(filter(None, [counted.why, *gaps])))
    if source:
        return LossAtStop(
            why=f"no host had any data of the old cluster but that which was set aside on {source}",
            other_clusters=other_clusters,
        )
    return LossAtStop(why="no host had readable data of the old cluster any more", other_clusters=other_clusters)


def _describe_other_cluster(hosts: Sequence[Disk], keys: LiveKeys) -> OtherCluster:
    return OtherCluster([disk.name for disk in hosts], keys.revision - 1, sorted(keys.stamps))


def _choose_history(disks: Sequence[Disk], rest: Sequence[Disk]) -> _History | None:
    """Choose among the ``rest`` of the disks. Return None if none of them has data."""
    election = _hold_election(disks, rest)
    if not election:
        return None
    members = [disk for disk in rest if election.standing[disk.name] is Standing.SAME]
    members.sort(key=lambda disk: disk.candidate().log_end, reverse=True)
    behind = [disk for disk in rest if election.standing[disk.name] is Standing.BEHIND]
    return _History(election, members, behind) if members else None


def _count_in_history(
    history: _History, restored: Callable[[], LiveKeys], report: RecoveryReport | None
) -> LossAtStop | OtherCluster:
    """Read the first member that can be read, and compare it, unless it has another cluster than the snapshot."""
    newest = history.members[0]
    if report and _is_in_report(newest, report) and _is_unchanged(newest, report):
        return LossAtStop(Changes(), newest.name, report.revision)
    readable_member = read_last_keys(history.members)
    if not readable_member:
        reasons = "; ".join(f"{disk.name}: {disk.read_error}" for disk in history.members)
        return LossAtStop(why=f"the old data cannot be read: {reasons}")
    disk, last = readable_member
    if _is_another_cluster(last, restored()):
        return _describe_other_cluster(
            sorted([*history.members, *history.behind], key=lambda member: member.name), last
        )
    # The index in a snapshot that was built need not be that of its last write.
    return compare_keys(disk.name, last, replace(restored(), index=0) if report else restored())


def compare_keys(member: str, last: LiveKeys, restored: LiveKeys) -> LossAtStop:
    """Return what the snapshot lacks of a member's last keys. It is "nothing" only with the proof."""
    changes = compare(replaced=last.stamps, served=restored.stamps, unfinished_jobs=restored.unfinished_jobs)
    loss = LossAtStop(changes, member, last.revision, stamps=last.stamps)
    if last.revision >= restored.revision or not continues(restored.stamps, last.stamps, last.revision):
        return replace(loss, was_restored=_was_restored_since(last, restored))

    # Either the member was behind, or it has used revisions again after a restore without a bump.
    # Its last write shows which is the case.
    newest = max(last.stamps, key=lambda key: last.stamps[key].changed, default=None)
    if newest is None or restored.has_write(newest, last.stamps[newest]):
        return replace(loss, changes=Changes())
    loss.changes = changes.only({key for key, stamp in last.stamps.items() if not restored.has_write(key, stamp)})
    if last.stamps[newest].changed <= restored.compacted:
        loss.doubt = f"if {member} was only behind, the cluster itself has deleted or changed these before the snapshot"
    return loss


def _was_restored_since(last: LiveKeys, restored: LiveKeys) -> bool:
    """True if the member's data must have gone through a restore since the snapshot was taken.

    Each revision needs an entry in the Raft log. A restore breaks that rule, because it begins a new log.
    """
    return bool(last.index and restored.index) and last.index - restored.index < last.revision - restored.revision


def _describe_gaps(
    disks: Sequence[Disk], history: _History, member: str, report: RecoveryReport | None, source: str
) -> list[str]:
    """Say what a count on this member lacks. ``source`` is as for :func:`_describe_uncounted`."""
    end = next(disk.candidate().log_end for disk in history.members if disk.name == member)
    covered = replace(history, members=[disk for disk in history.members if disk.candidate().log_end <= end])
    gaps = [_describe_gap_on_other_members(disks, covered, member, report, source)]
    points = [point_of(disk) for disk in covered.members]
    if any(first.differs_from(second) for first, second in itertools.permutations(points, 2)):
        gaps.append("objects that only some members had, since their data differed")
    return gaps


def _describe_gap_on_other_members(
    disks: Sequence[Disk], covered: _History, member: str, report: RecoveryReport | None, source: str
) -> str:
    """Name the writes that only members outside the ``covered`` history may have had; "" if there can be none."""
    election = covered.election
    rivals = [name for name, standing in election.standing.items() if standing is Standing.OTHER]
    candidates = [disk.candidate() for disk in disks]
    has_winner = any(disk.name == election.winner for disk in covered.members)
    if has_winner and has_every_write(election, candidates) and not rivals:
        return ""
    ran = [disk for disk in disks if disk.name not in unstarted_hosts(election, candidates)]
    missing = [disk for disk in ran if disk not in covered.members or not disk.candidate().is_log_intact]
    names = [disk.name for disk in missing]
    if not report or _is_cut(report):
        return _describe_uncounted(names, "")
    if source or report.member not in rivals:
        return _describe_uncounted(names, source)
    other_side = "" if election.complete else f"any writes of the other side that {member} lacked"
    return _describe_gap_beside_rival(missing, report) or other_side


def count_without_logs(disks: Sequence[HostDisk], snapshot: Callable[[], IO[bytes]]) -> LossAtStop | None:
    """Count the loss of members that were stopped in good order. Others give None, and need :func:`count_loss`.

    All members are of one cluster and stopped at about the same entry, the snapshot is of their cluster, and one
    database has every write of every log. Then there is nothing to elect or to replay, and no log has to travel.
    """
    in_parallel(disks, Disk.read_position)
    best = max(disks, key=lambda disk: disk.applied)
    if not all(_stopped_in_step(disk, best) for disk in disks):
        return None
    try:
        ends = in_parallel(disks, ask_log_end)
        for disk, end in zip(disks, ends, strict=True):
            if end.cluster_id != ends[0].cluster_id or end.last_index < disk.applied or end.last_write > best.applied:
                return None
        with scratch.create_file(0) as copy, refusing_damage():
            copy_outline(best, copy)
            for _ in verified_changes(open_database(copy)):
                pass  # reading them verifies them
            last = read_stored_keys(copy, with_values=False)
    except Refused, Unreadable, SourceError:
        return None
    restored = read_stored_keys(snapshot())
    is_same_cluster = share_a_write(last.stamps, restored.stamps) and not _is_another_cluster(last, restored)
    if not is_same_cluster or last.revision < restored.revision:
        return None
    return compare_keys(best.name, last, restored)


def _stopped_in_step(disk: Disk, best: Disk) -> bool:
    """Return True if a database is only a few entries behind the best one, and these explain its lower revision."""
    return bool(disk.applied) and 0 <= best.revision - disk.revision <= best.applied - disk.applied <= MAX_ENTRIES_APART


def _describe_uncounted(missing: Sequence[str], source: str) -> str:
    """Describe the writes that may be lost but could not be counted.

    ``source`` is the member whose set-aside data was restored in full, so only its later writes can be lost.
    """
    others = [name for name in missing if name != source]
    parts = [f"writes that only {listed(others) or 'other members'} had"] if others or not missing else []
    parts += [f"any writes that {source} took after its data was set aside"] if source in missing else []
    return ", and ".join(parts)


def _describe_gap_beside_rival(missing: Sequence[Disk], report: RecoveryReport) -> str:
    """Return what is not counted if a rival was compared. The restored history can only lose its later writes."""
    noted = [note["data"] for note in report.notes if note["id"] == "disk"]
    restored = {figures["name"] for figures in noted if figures.get("standing") == Standing.SAME}
    of_restored_history = [disk for disk in missing if disk.name in restored and disk.candidate().is_log_intact]
    parts = []
    if others := [disk.name for disk in missing if disk not in of_restored_history]:
        parts.append(f"writes that only {listed(others)} had")
    last = report.last_index
    if later := [
        disk.name for disk in of_restored_history if not _is_in_report(disk, report) or disk.entries.last > last
    ]:
        parts.append(f"any writes that {listed(later)} took after the restored data was read")
    return ", and ".join(parts)


def read_ends(disks: Sequence[Disk]) -> None:
    """Read each database's position, and the part of the log that follows it."""
    in_parallel(disks, Disk.read_position)
    in_parallel(disks, lambda disk: disk.read_log(disk.applied))


def _group_empty_clusters(disks: Sequence[Disk]) -> list[list[Disk]]:
    """Group the members that look as if they had started empty, the newest log first."""
    clusters: dict[object, list[Disk]] = {}
    for disk in sorted(disks, key=lambda disk: disk.candidate().log_end, reverse=True):
        if disk.log and started_empty(disk.candidate()):
            clusters.setdefault((disk.log.cluster_id, disk.log.voters), []).append(disk)
    return list(clusters.values())


def _hold_election(disks: Sequence[Disk], rest: Sequence[Disk]) -> Election | None:
    """Elect the member with the newest data among ``rest``. Return None if the election is refused.

    If the histories compete, the member with the highest revision is chosen, because it has the most to lose.
    """
    candidates = [disk.candidate() if disk in rest else Candidate(disk.name, None, disk.entries) for disk in disks]
    best = max(rest, key=lambda disk: disk.revision, default=None)
    for member in (), (best.name,) if best else ():
        try:
            return elect_undisputed(candidates, *member)
        except Refused:
            continue
    return None


def _is_in_report(disk: Disk, report: RecoveryReport | None) -> bool:
    """Return True if the snapshot was built from this member's history, and its log has not changed since."""
    if not report:
        return False
    disks = {note["data"]["name"]: note["data"] for note in report.notes if note["id"] == "disk"}
    noted = disks.get(disk.name, {})
    end = (noted.get("term"), noted.get("index"))
    return noted.get("standing") == Standing.SAME and end == disk.candidate().log_end


def _is_unchanged(disk: Disk, report: RecoveryReport) -> bool:
    """Return True if the snapshot has all of this log. Then nothing needs to be copied."""
    is_cut = any(note["id"] in ("window", "uncertain") for note in report.notes)
    return not is_cut and disk.entries.last == report.last_index


def _is_cut(report: RecoveryReport) -> bool:
    """Return True if the snapshot may end before its log does."""
    return any(note["id"] == "window" or note["data"].get("kept") is False for note in report.notes)


def _is_set_up(keys: Iterable[bytes]) -> bool:
    return any(is_kubeadm_config(key) or is_workload(key) for key in keys)


def _is_another_cluster(member_keys: LiveKeys, restored: LiveKeys) -> bool:
    """True if the member's keys and the restored keys belong to different clusters.

    An outline has no UIDs, so the namespaces that cannot be deleted are compared. In one cluster, each of them is
    created only once, and one revision has only one content.
    """
    if _is_set_up(member_keys.stamps) and not _is_set_up(restored.stamps):  # the snapshot is the empty one
        return False
    pairs = [
        (member_keys.stamps[key], restored.stamps[key])
        for key in _UNDELETABLE
        if key in member_keys.stamps and key in restored.stamps
    ]
    if any(now == then for now, then in pairs):
        return False
    return any(now.created != then.created or now.changed == then.changed for now, then in pairs)


def _continues(member_keys: LiveKeys, restored: LiveKeys) -> bool:
    """True if the member's data shares a write with the snapshot, and continues the snapshot's history.

    An etcd that kubeadm did not set up looks like an empty cluster, even if the snapshot is of its history.
    """
    return (
        share_a_write(member_keys.stamps, restored.stamps)
        and member_keys.revision >= restored.revision
        and continues(member_keys.stamps, restored.stamps, restored.revision)
    )


def read_newest_keys(disks: Sequence[Disk]) -> LiveKeys | None:
    """Return the last keys of the member with the newest data; None if no disk can be read. Raises OSError."""
    read_ends(disks)
    history = _choose_history(disks, disks)
    readable_member = read_last_keys(history.members) if history else None
    return readable_member[1] if readable_member else None


def read_last_keys(history: Sequence[Disk], *, may_run: bool = False) -> tuple[Disk, LiveKeys] | None:
    """Return the first member whose data can be read, and its keys at the end of its log."""
    for disk in history:
        try:
            with scratch.create_file(0) as copy, scratch.create_file(0) as spool, refusing_damage():
                if may_run:  # an outline is read from the file, which must not change meanwhile
                    disk.copy_database(copy)
                else:
                    copy_outline(disk, copy)
                keyspace = Keyspace(open_database(copy), spool)
                replay(keyspace, LogToApply(disk.entries, disk.entries.last))
                return disk, replace(
                    _collect_keys(keyspace.revision, keyspace.newest_first()),
                    index=max(disk.entries.last, disk.applied),
                )
        except Refused as error:
            disk.read_error = error.message
        except (Unreadable, SourceError) as error:
            disk.read_error = str(error)
    return None


def read_stored_keys(file: IO[bytes], *, with_values: bool = True) -> LiveKeys:
    """Return the keys of a database or a snapshot. Raises Refused."""
    with refusing_damage():
        database = open_database(file)
        entries = (KeyChange(name, stored) for name, stored, _, _ in database.newest_first(b"key", MAX_RECORD_BYTES))
        keys = _collect_keys(database.revision(), entries, with_values=with_values)
        return replace(keys, index=database.applied(), compacted=database.compacted())


def _collect_keys(revision: int, newest_first: Iterable[KeyChange], *, with_values: bool = False) -> LiveKeys:
    keys, seen = LiveKeys(revision, {}, set()), {b""}
    for change in newest_first:
        key = change.key
        if key.startswith(CONSTANTLY_WRITTEN_KEYS):
            continue
        if key in seen:
            if with_values and key and not change.deletes:
                entry = change.parse()
                keys.superseded.add((key, Stamp(entry.changed, entry.created, hash(shortened(entry.value)))))
            continue
        seen.add(key)
        if not change.deletes:
            entry = change.parse()
            keys.stamps[key] = Stamp(entry.changed, entry.created, hash(shortened(entry.value)))
            if with_values and b"/jobs/" in key and not has_job_ended(entry.value):
                keys.unfinished_jobs.add(key)
    return _move_below_registry(keys)


def _move_below_registry(keys: LiveKeys) -> LiveKeys:
    """Put ``/registry`` in the place of a cluster's own prefix, so that its keys are known as objects."""
    cluster_prefix, usual_prefix = f"{prefix_of(keys.stamps)}/".encode(), f"{ETCD_PREFIX}/".encode()
    if cluster_prefix == usual_prefix:
        return keys

    def move(key: bytes) -> bytes:
        return usual_prefix + key.removeprefix(cluster_prefix) if key.startswith(cluster_prefix) else key

    return replace(
        keys,
        stamps={
            move(key): stamp for key, stamp in keys.stamps.items() if not move(key).startswith(CONSTANTLY_WRITTEN_KEYS)
        },
        unfinished_jobs=set(map(move, keys.unfinished_jobs)),
        superseded={(move(key), stamp) for key, stamp in keys.superseded},
    )


# What a comparison of keys needs of a stopped member, read by its host, so that hardly a value travels.
def copy_outline(disk: Disk, out: IO[bytes]) -> None:
    """Write the database with ``on_host.shortened`` values; all of it if the host cannot do that.

    Raises what :meth:`Disk.copy_database` raises.
    """
    if not isinstance(disk, HostDisk):
        disk.copy_database(out)
        return
    rows = disk.files.run_task("outline", disk.database_path, *OUTLINE_BUCKETS)

    def read_bucket() -> Iterator[tuple[bytes, bytes]]:
        for name, head, rest in iter(lambda: next(rows, []), []):
            yield bytes.fromhex(name), head.encode("latin-1") + bytes.fromhex(rest)

    try:
        write_snapshot(out, {name.encode(): read_bucket() for name in OUTLINE_BUCKETS})
        next(rows, None)  # the host may still report an error
    except CannotSend:
        disk.copy_database(out)


@dataclass(frozen=True)
class LogEnd:
    """The cluster of a log, and the indexes of its last entry and of the last one that may write."""

    cluster_id: int
    last_index: int
    last_write: int


def ask_log_end(disk: HostDisk) -> LogEnd:
    """Ask the host. No checksum is verified. Raises SourceError and Unreadable."""
    (row,) = disk.files.run_task("log_end", *disk.log_paths()[-2:])
    return LogEnd(*row)

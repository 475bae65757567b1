"""Find out whether only one of the competing histories can be restored, so that nobody has to choose."""

from collections.abc import Sequence
from dataclasses import replace

from runbook.base.text import list_first_few
from runbook.control_plane.facts.copies.disk_copies import DISPUTED
from runbook.control_plane.facts.records.etcd import ClusterFacts, LastHistory, MemberDataState, MemberFacts
from runbook.control_plane.facts.records.snapshot import FoundCopy
from runbook.snapshots.etcd_files.format.object_names import CONSTANTLY_WRITTEN_KEYS
from runbook.snapshots.etcd_files.wal import requests
from runbook.snapshots.members.recovery import note_texts
from runbook.snapshots.members.recovery.candidate import LogRelation, relate_logs
from runbook.snapshots.members.recovery.disks import Disk
from runbook.snapshots.sources.copies.copy import CopyKind
from runbook.triage.ways.restoring import why_no_restore


def with_last_history(cluster: ClusterFacts, disks: Sequence[Disk]) -> ClusterFacts:
    """Record the only readable history in the facts, if all the competing histories are proven to be lost.

    The copies must have been ranked already. Raises OSError for a failure on this machine.
    """
    readable = [history for history in cluster.rivals if history.read_from]
    if len(readable) != 1 or cluster.forked or not _was_all_read(cluster):
        return cluster
    history = readable[0]
    by_name = {disk.name: disk for disk in disks}
    source = by_name[history.read_from]
    others = [name for rival in cluster.rivals if rival is not history for name in rival.hosts]
    members = {member.name: member for member in cluster.members}
    if not (others and source.candidate().is_set_up):  # it may have started empty
        return cluster
    if not all(name in members and _is_lost(members[name], by_name[name], source) for name in others):
        return cluster
    url = f"member://{source.name}"
    keys = list(dict.fromkeys(key for name in others for key in _find_diverging_keys(by_name[name], source)))
    has_backup = any(copy.snapshot and copy.kind is not CopyKind.MEMBER for copy in cluster.copies)
    if cluster.copies_lacked_by(url) or (keys and has_backup):  # that copy may bring another history back, with a log
        return cluster
    others_had = "; ".join(_describe_lost_disk(by_name[name]) for name in others)
    if keys:
        objects = list_first_few(note_texts.printable_names(keys[:3]), 3, total=len(keys))
        others_had += f", with writes that {source.name} may lack, to {objects}"
    copies = sorted((_update_after_choice(copy, url) for copy in cluster.copies), key=lambda copy: not copy.chosen)
    return replace(cluster, last_history=LastHistory(history.hosts, others_had), copies=tuple(copies))


def _was_all_read(cluster: ClusterFacts) -> bool:
    if (
        cluster.silent_hosts
        or cluster.unnamed
        or cluster.unread_source
        or why_no_restore(cluster)
        or any(copy.in_doubt for copy in cluster.copies)
    ):
        return False
    return not any(member.data is MemberDataState.UNKNOWN for member in cluster.members)


def _is_lost(member: MemberFacts, disk: Disk, source: Disk) -> bool:
    """Return True if its database is proven damaged or gone, and its log does not continue the source's database."""
    if member.answers:  # a running etcd may still give a snapshot
        return False
    if member.has_database and member.fault != "database-damaged":
        return False
    other = disk.candidate()
    kept = source.candidate()
    return other.log_end <= kept.end or relate_logs(other, kept) is LogRelation.DIFFERENT


def _find_diverging_keys(disk: Disk, source: Disk) -> list[bytes]:
    """Return the keys in the requests that follow the last one which the source's log has too, the newest first."""
    keys = []
    for index in range(disk.entries.last, disk.entries.first - 1, -1):
        entry = disk.entries.at(index)
        if entry and entry == source.entries.at(index):
            break
        for _, write in requests.possible_writes(*requests.parse_request(entry)):
            keys.append(write.get(requests.KEY, b""))
    return [key for key in keys if not key.startswith(CONSTANTLY_WRITTEN_KEYS)]


def _describe_lost_disk(disk: Disk) -> str:
    log = f"its log ends at entry {disk.log.last_index}" if disk.log else "no log"
    return f"{disk.name} has no usable database, and {log}"


def _update_after_choice(copy: FoundCopy, url: str) -> FoundCopy:
    if copy.source == url:
        return replace(copy, chosen=True, reason="it belongs to the only history that can be restored")
    return replace(copy, reason=f"it has no write that {url} lacks") if copy.reason == DISPUTED else copy

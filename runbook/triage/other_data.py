"""Look for better data than the members' own: what was set aside or kept by a run, and the snapshot with a log."""

from __future__ import annotations

import contextlib
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import IO
from urllib.parse import quote, unquote, urlsplit

from runbook.base.errors import Refused
from runbook.base.shell import Script, load
from runbook.cluster import writers
from runbook.cluster.identity import Marks
from runbook.hosts.commands import script
from runbook.hosts.upload import SourceTrouble
from runbook.model.plan import Recovery
from runbook.model.recovery_url import FRESHEST
from runbook.model.snapshot_url import is_reference
from runbook.model.step import Command, Result, Target
from runbook.snapshots import scratch
from runbook.snapshots.download import UNAVAILABLE, downloaded
from runbook.snapshots.foreign import choice
from runbook.snapshots.format.bolt import NotBolt
from runbook.snapshots.opening import held_copy
from runbook.snapshots.recovery.candidate import started_empty
from runbook.snapshots.recovery.disks import Disk, HostDisk, State, in_parallel
from runbook.snapshots.recovery.election import Standing, undisputed
from runbook.snapshots.recovery.history import events
from runbook.snapshots.recovery.keyspace import Keyspace
from runbook.snapshots.recovery.rebuild import opened, readable
from runbook.snapshots.recovery.sources import from_snapshot
from runbook.survey.facts.etcd import Cluster, Data, OtherSource, SetAside
from runbook.survey.facts.snapshot import Source
from runbook.triage import kept_snapshots
from runbook.triage.deletions import deletions
from runbook.triage.member_data import NO_LOG_LOSES, members_in
from runbook.triage.ways.restoring import with_option

FIND = Script("triage.SET_ASIDE", writers.FUNCTIONS + load(__file__, "set_aside"))
_DISCARDED = ".discarded/member"
"""The end of a directory whose data a person has rolled back. It is listed, but never chosen."""
VERIFIED = 6
"""The most directories that are copied and verified, those with the highest revisions."""


def question(n: Target, etcd_user: int) -> Command:
    """Return the question for the directories that may have a member's data."""
    return script(FIND, n.node.paths.data_dir, str(etcd_user), *kept_snapshots.workspaces(n.node))


def marks_of_snapshot(cluster: Cluster, disks: Sequence[HostDisk]) -> Marks | None:
    """Read which cluster the snapshot holds, if that can decide whether a member's data is empty. Raises OSError."""
    taken = cluster.snapshot.revision or 0
    suspects = (one for one in map(Disk.candidate, disks) if started_empty(one))
    if not any(one.marks and (one.marks.workloads or one.reach >= taken) for one in suspects):
        return None
    with contextlib.suppress(Refused, SourceTrouble), contextlib.ExitStack() as held, readable():
        if file := open_snapshot(cluster.snapshot, disks, held):
            return Keyspace(opened(file), held.enter_context(scratch.room(0))).marks(cluster.setup)
    return None


def search(
    cluster: Cluster, nodes: Sequence[Target], disks: Sequence[HostDisk], found: Mapping[str, Result], since: float
) -> Cluster:
    """Add the other data, if a restore may be needed. ``found`` has the answers to :func:`question`. Raises OSError."""
    if cluster.dispute:
        return cluster
    if cluster.viable and (cluster.quorum or cluster.survivor) and not cluster.unconfigured:
        return cluster
    directories = [
        (n, line)
        for n in nodes
        for line in writers.lines(found[n.name].out)
        if line.text.startswith("/") and ".." not in line.text.split("/")
    ]
    with contextlib.ExitStack() as held:
        places = {
            held.enter_context(contextlib.closing(HostDisk(n, member_dir=line.text))): SetAside(n.name, line.text)
            for n, line in directories
            if not line.exposed
        }
        cluster = _with_set_aside(cluster, places, disks, since)
    exposed = (
        SetAside(n.name, line.text, why=f"{writers.NOT_CHOSEN}: {line.exposed}")
        for n, line in directories
        if line.exposed
    )
    cluster = replace(cluster, set_aside=(*cluster.set_aside, *exposed))
    if cluster.survivor and not cluster.began_empty:
        return cluster
    cluster = kept_snapshots.offered(_naming_exposed(cluster, found), disks, found)
    return cluster if cluster.survivor else replace(cluster, replay=_replay(cluster, disks))


def _naming_exposed(cluster: Cluster, found: Mapping[str, Result]) -> Cluster:
    """Add a warning about the directories and kept snapshots that strangers could have written."""
    exposed = [
        f"{line.text.removeprefix('kept ')} on {name} ({line.exposed})"
        for name, answer in found.items()
        for line in writers.lines(answer.out)
        if line.exposed
    ]
    if not exposed:
        return cluster
    doubts = (cluster.snapshot.damage, f"this data is {writers.NOT_CHOSEN}: {choice.some(exposed)}")
    return replace(cluster, snapshot=replace(cluster.snapshot, damage="; ".join(filter(None, doubts))))


def _with_set_aside(
    cluster: Cluster, places: Mapping[HostDisk, SetAside], disks: Sequence[Disk], since: float
) -> Cluster:
    in_parallel(list(places), Disk.read_position)
    judged = {}
    for number, disk in enumerate(sorted(places, key=lambda disk: -disk.revision)):
        why = _unusable(cluster, disk) if number < VERIFIED else "not verified: others have higher revisions"
        judged[disk] = replace(places[disk], why=why, revision=0 if why else disk.revision)
    cluster = replace(cluster, set_aside=tuple(judged.values()))
    bare = {m.name for m in cluster.members if m.bare}
    usable = [disk for disk in judged if judged[disk].revision and disk.name not in bare]
    usable = [disk for disk in usable if not judged[disk].directory.endswith(_DISCARDED)]
    if not usable or not _is_better(cluster, usable[0], disks):
        return cluster
    best, data = usable[0], judged[usable[0]]
    url, what = data.url, f"the data in {data.directory} on {data.member} (revision {data.revision})"
    alike = [disk for disk in judged if judged[disk].directory == data.directory]
    with contextlib.suppress(Refused):  # a database lags behind its log, so only the election finds the freshest
        if len(alike) > 1 and all(disk in usable for disk in alike):
            undisputed([disk.candidate() for disk in alike])
            url = f"member://{FRESHEST}?dir={quote(data.directory)}"
    loses = "every change since that data was set aside" if best.log else NO_LOG_LOSES.format(data.revision)
    if data.directory.endswith(".old/member") and "/." in data.directory:
        what += ", which an earlier run has replaced,"
    if best.log:
        logged, deleted = deletions(events(best), since)
        cluster = replace(cluster, compacted=best.compacted, logged=logged, deletions=deleted)
    return replace(
        cluster, other_source=OtherSource(url, data.revision, what, loses, bool(best.log), members_in(best.position))
    )


def _unusable(cluster: Cluster, disk: Disk) -> str:
    """Return why data that was set aside cannot restore this cluster; "" if it can."""
    if not disk.applied:
        return disk.why or "it is not a member's database"
    peers, own = disk.position.members.values(), [m.node for m in cluster.members]
    if not any(peer.name == n.name or peer.peer_urls & set(n.peer_urls) for peer in peers for n in own):
        return "it is of another cluster"
    disk.read_log()
    if started_empty(disk.candidate()) and not (disk.marks and disk.marks.workloads):
        return "it is of a cluster that started empty"
    verdict = disk.verify()
    if not disk.log and disk.marks and disk.marks.uid and not disk.marks.real_uid:
        return "it is of a cluster that started empty"
    return verdict.why if verdict.state is State.UNKNOWN or verdict.fault == "database-damaged" else ""


def _is_better(cluster: Cluster, aside: Disk, disks: Sequence[Disk]) -> bool:
    """Beside a survivor, a higher revision proves nothing: a restore by hand leaves the unwanted data in member.bak."""
    if not cluster.survivor:
        return aside.revision > (cluster.other_source.revision if cluster.other_source else 0)
    empty = {m.name for m in cluster.members if m.data is Data.EMPTY}
    own = [disk.candidate() for disk in disks if disk.log and disk.name not in empty]
    other = replace(aside.candidate(), name="set aside")
    with contextlib.suppress(Refused):
        chosen = undisputed([*own, other])
        ahead = all(other.log_end > one.log_end for one in own)
        return ahead and chosen.winner == other.name and Standing.OTHER not in chosen.standing.values()
    return False


def _replay(cluster: Cluster, disks: Sequence[HostDisk]) -> OtherSource | None:
    """Return the snapshot with a log that continues it, if there is one. The log's own database is not needed."""
    left_out = {m.name for m in cluster.members if m.data in (Data.EMPTY, Data.FOREIGN) or m.bare}
    logs, snapshot = [disk for disk in disks if disk.log and disk.name not in left_out], cluster.snapshot
    if not (logs and snapshot.url):
        return None
    logs.sort(key=lambda disk: disk.candidate().log_end, reverse=True)
    try:
        with contextlib.ExitStack() as held:
            if base := open_snapshot(snapshot, disks, held):
                name, revision = _replayed(base, snapshot.url, logs)
            else:
                name, revision = _estimated(logs[0], snapshot.revision or 0)
    except (Refused, NotBolt, SourceTrouble):
        return None
    if revision <= (snapshot.revision or 0):
        return None
    what = f"the log of {name} continues the snapshot up to revision {revision}"
    loses = f"only writes that the log of {name} lacks; none if that member was up to date, and its log is whole"
    return OtherSource(with_option(snapshot.url, f"until={revision}"), revision, what, loses)


def open_snapshot(snapshot: Source, disks: Sequence[HostDisk], held: contextlib.ExitStack) -> IO[bytes] | None:
    """Open the snapshot; None if it cannot be read yet, for example because only the plan will name its key."""
    if copy := held_copy.reopened(snapshot.url):
        return held.enter_context(copy)
    parts = urlsplit(snapshot.url)
    if is_reference(snapshot.url):
        with contextlib.suppress(*UNAVAILABLE):  # a known revision shows that the store answers
            return held.enter_context(downloaded(snapshot.url)) if snapshot.revision else None
        return None
    if parts.query or parts.path.endswith("/"):
        return None
    if parts.scheme == "file":
        return held.enter_context(Path(unquote(parts.path)).open("rb"))
    if parts.scheme == "host" and (disk := next((disk for disk in disks if disk.name == parts.netloc), None)):
        copy = held.enter_context(scratch.room(0))
        disk.download(parts.path, copy)
        return copy
    return None


def _replayed(base: IO[bytes], url: str, logs: Sequence[Disk]) -> tuple[str, int]:
    """Return the first of these logs that continues the snapshot, and its last revision; 0 if none does."""
    for disk in logs:
        with contextlib.suppress(Refused), scratch.room(0) as out:
            return disk.name, from_snapshot(base, [disk], Recovery(base=url), out).revision
    return "", 0


def _estimated(disk: Disk, taken: int) -> tuple[str, int]:
    """Return the log's name and its last revision, as far as its requests show it; 0 if it begins too late."""
    first = last = 0
    for event in events(disk, uncertain=True):
        first, last = first or event.revision, max(last, event.revision)
    return disk.name, last if 0 < first <= taken + 1 and taken else 0

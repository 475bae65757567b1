"""Judge the members' disks: which of them have the cluster's history, and what was deleted in it."""

from __future__ import annotations

import contextlib
import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace

from runbook.base.errors import Refused
from runbook.discovery.triage.facts import Cluster, Data, Deletion, Member, names
from runbook.model.recovery_url import FRESHEST
from runbook.snapshots.format.object_names import RESTLESS
from runbook.snapshots.recovery.account import Account
from runbook.snapshots.recovery.disks import Disk
from runbook.snapshots.recovery.election import Standing, elect
from runbook.snapshots.recovery.history import DELETIONS, Event, events
from runbook.snapshots.recovery.moment import NAMESPACES, rfc3339
from runbook.snapshots.wal.summary import Tail

_NAMESPACE = re.compile(NAMESPACES + rb"([a-z0-9-]{1,63})")


@dataclass(frozen=True)
class Election:
    """The election's winner, and the disks with its history."""

    winner: Disk
    cluster: tuple[Disk, ...]


def choose(disks: Sequence[Disk], member: str, account: Account) -> Election:
    """Hold the election among these disks. Raises Refused."""
    chosen = elect([disk.candidate() for disk in disks], member)
    account.complete = chosen.complete
    apart = (Standing.EMPTY, Standing.OTHER)
    cluster = tuple(disk for disk in disks if disk.log and chosen.standing[disk.name] not in apart)
    return Election(next(disk for disk in disks if disk.name == chosen.winner), cluster)


def judge(cluster: Cluster, disks: Sequence[Disk], configured: Mapping[str, bool], since: float) -> Cluster:
    """Add what the disks show; they are in the order of the members. Raises Refused if their histories compete.

    ``configured`` says for each etcd that answers whether it has kubeadm's ConfigMap.
    """
    empty = [disk for disk in disks if _is_empty(disk, configured.get(disk.name), len(disks))]
    logs, account = [disk for disk in disks if disk.log and disk not in empty], Account()
    if not any(configured.get(m.name) for m in cluster.members if m.serves):
        _refuse_empty_quorum(logs, cluster.members)
    chosen = _elect(logs, cluster.members, account) if logs else None
    pairs = zip(cluster.members, disks, strict=True)
    states = [Data.EMPTY if disk in empty else _state(member, disk, chosen) for member, disk in pairs]
    cluster = replace(cluster, members=tuple(map(_with_disk, cluster.members, disks, states)))
    if not chosen or not chosen.winner.log:
        return cluster
    logged, deleted = deletions(events(chosen.winner), since)
    return replace(
        cluster,
        voters=len(chosen.winner.log.voters or ()),
        survivor=_url(disks, chosen) if any(disk.applied for disk in chosen.cluster) else "",
        complete=account.complete,
        compacted=max(disk.compacted for disk in chosen.cluster),
        logged=logged,
        deletions=deleted,
    )


def _is_empty(disk: Disk, configured: bool | None, hosts: int) -> bool:
    """Tell a wiped first node from a real cluster of one. A restored cluster has more revisions than log entries."""
    if not disk.log or disk.log.voters != frozenset([disk.log.node_id]) or disk.revision > disk.log.last_index:
        return False
    return hosts > 1 and disk.log.first_index <= 1 if configured is None else not configured


def _refuse_empty_quorum(disks: Sequence[Disk], members: Sequence[Member]) -> None:
    """Wiped members whose manifests list each other start a new cluster. It must not replace the last good disk."""
    serving = [m for m in members if m.serves and m.name in {disk.name for disk in disks}]
    for disk in disks:
        if serving and all(m.name != disk.name and m.revision < disk.revision for m in serving):
            said = f"the cluster on {names(serving)} may be new and empty, because it shows no kubeadm-config; "
            said += f"keep the data of {disk.name}, which has the higher revision {disk.revision}"
            raise Refused(said, reference="members-disagree")


def _elect(disks: Sequence[Disk], members: Sequence[Member], account: Account) -> Election:
    """Among different histories, one is clearly right only if most hosts serve it, and none serves another."""
    try:
        return choose(disks, FRESHEST, account)
    except Refused:
        serving = {m.name for m in members if m.serves} & {disk.name for disk in disks}
        for disk in disks:
            chosen = choose(disks, disk.name, account)
            if len(serving) > len(members) // 2 and serving <= {one.name for one in chosen.cluster}:
                return chosen
        raise


def _state(member: Member, disk: Disk, chosen: Election | None) -> Data:
    # A member that serves changes its files while they are read. A failed read proves no damage there.
    busy = member.serves and member.has_database
    if disk.silent or (busy and not disk.log):
        return Data.UNKNOWN
    if not disk.log or not chosen:
        return Data.DAMAGED if member.has_database else Data.MISSING
    if disk not in chosen.cluster:
        return Data.FOREIGN
    members = chosen.winner.log.members if chosen.winner.log else None
    if members and disk.log.node_id not in members.voters | members.learners:
        return Data.REMOVED
    return Data.DAMAGED if disk.log.tail is Tail.CORRUPT or not (disk.revision or busy) else Data.INTACT


def _with_disk(member: Member, disk: Disk, data: Data) -> Member:
    return replace(
        member,
        data=data,
        id=disk.log.node_id if disk.log and data is Data.INTACT else 0,
        why="" if data is Data.INTACT else disk.why or (disk.log.why if disk.log else ""),
        revision=member.revision or disk.revision,
        serves=member.serves and data not in (Data.EMPTY, Data.FOREIGN, Data.REMOVED),
    )


def _url(disks: Sequence[Disk], chosen: Election) -> str:
    """Name the member if the restore's own election would refuse, or would choose another history."""
    with contextlib.suppress(Refused):
        if choose(disks, FRESHEST, Account()).winner in chosen.cluster:
            return f"member://{FRESHEST}"
    return f"member://{chosen.winner.name}"


def deletions(changes: Iterable[Event], since: float) -> tuple[int, tuple[Deletion, ...]]:
    """Return the log's first revision, and the newest deletion of each namespace after ``since``, oldest first."""
    first = first_time = writes = 0
    begun: dict[str, tuple[Event, int]] = {}
    going: set[str] = set()
    for event in changes:
        first, first_time = first or event.revision, first_time or event.time
        writes += event.verb not in DELETIONS and not event.key.startswith(RESTLESS)
        if found := _NAMESPACE.fullmatch(event.key):
            name = found[1].decode()
            if event.verb not in DELETIONS:
                going.discard(name)
            elif name not in going:
                going.add(name)
                begun[name] = (event, writes)
    recent = (
        Deletion(name, event.revision, rfc3339(event.time), writes - before)
        for name, (event, before) in begun.items()
        if (event.time or first_time or since) >= since
    )
    return first, tuple(sorted(recent, key=lambda deletion: deletion.revision))

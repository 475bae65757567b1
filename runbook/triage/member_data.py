"""Judge the members' disks: which are verified, which have the cluster's history, and what was deleted in it."""

from __future__ import annotations

import contextlib
from collections.abc import Mapping, Sequence
from dataclasses import replace

from runbook.base.errors import Refused
from runbook.base.text import listed
from runbook.cluster.identity import BY_KUBEADM
from runbook.model.recovery_url import FRESHEST
from runbook.snapshots.recovery.candidate import Candidate, Relation, membership, relation, voters_at_start
from runbook.snapshots.recovery.disks import Disk, State, Verdict, in_parallel
from runbook.snapshots.recovery.election import Election, Standing, elect, figures, is_wiped, started_empty
from runbook.snapshots.recovery.history import events
from runbook.triage import hashes
from runbook.triage.deletions import deletions
from runbook.triage.exits import Cause
from runbook.triage.facts import EMPTIED, ETCD, KUBELET, Cluster, Data, Listed, Member, Salvage, names

NO_LOG_LOSES = "the writes after revision {}, which only the log had; a running etcd saves them within 0.1 s"
_FIRST_KEYS = (b"/namespaces/kube-system", b"/masterleases/")
"""What an API server writes into an empty etcd at once: at its start, or because it has kept running."""
_APART = (Standing.EMPTY, Standing.OTHER)
_BY_EXIT = {Cause.DATABASE: Data.DAMAGED, Cause.LOG: Data.DAMAGED, Cause.REMOVED: Data.REMOVED}


def judge(cluster: Cluster, disks: Sequence[Disk], configured: Mapping[str, bool], since: float) -> Cluster:
    """Add what the disks show; they are in the order of the members. Raises Refused if their histories compete.

    ``configured`` says for each etcd that answers whether it has the object in ``cluster.setup``.
    """
    everyone = [disk.candidate() for disk in disks]
    empty = {one.name for one in everyone if _is_empty(one, everyone, configured)}
    unproven: set[str] = set()
    if cluster.setup is not BY_KUBEADM:
        unproven = {one.name for one in everyone if one.name in empty and not _had_other_data(one, everyone, cluster)}
        empty -= unproven
    candidates = [one for one in everyone if one.name not in empty]
    serving = [m for m in cluster.members if m.serves and m.name not in empty]
    if cluster.setup is not BY_KUBEADM:
        _refuse_rivals(candidates, serving)
    elif not any(configured.get(m.name) for m in serving):
        _refuse_empty_quorum(candidates, serving)
    chosen = _elect(candidates, cluster.members)
    horizon = max((disk.compacted for disk in disks if _is_ours(disk, chosen)), default=0)
    verdicts = dict(zip(disks, in_parallel(disks, lambda disk: disk.verify(horizon)), strict=True))
    if chosen:
        _refuse_two_clusters({disk: verdicts[disk] for disk in disks if _is_ours(disk, chosen)}, chosen)
    members = []
    for m, disk in zip(cluster.members, disks, strict=True):
        data = Data.EMPTY if disk.name in empty else _state(m, disk, chosen, verdicts[disk])
        judged = _with_exit(_with_disk(m, disk, data, verdicts[disk], chosen))
        members.append(_emptied(judged) if data is Data.DAMAGED and disk.is_blank() else judged)
    cluster = replace(cluster, members=tuple(members), survivor="")
    if not chosen:
        return cluster
    winner = next(disk for disk in disks if disk.name == chosen.winner)
    logged, deleted = deletions(events(winner), since)
    keeping = {m.name for m in members if not (m.broken or m.learner)}
    answered = [configured[m.name] for m in members if m.serves and m.name in configured]
    cluster = replace(
        cluster,
        voters=len(chosen.voters),
        voters_at_start=min((len(voters_at_start(one)) for one in everyone if one.name in keeping), default=0),
        roster=_roster(winner, disks, chosen),
        unconfigured=bool(answered) and not any(answered) and not any(deletion.key for deletion in deleted),
        began_empty=chosen.winner in unproven,
        complete=chosen.complete,
        compacted=horizon,
        logged=logged,
        deletions=deleted,
    )
    databases = [disk for disk in disks if _is_ours(disk, chosen) and _continues(disk, verdicts[disk], winner)]
    if databases and winner.log:
        cluster = replace(cluster, survivor=_url(everyone, chosen, databases))
    elif databases:
        best = max(databases, key=lambda disk: disk.revision)
        what = f"the verified database of {best.name}, without its log,"
        salvage = Salvage(_url(everyone, chosen, [best]), best.revision, what, NO_LOG_LOSES.format(best.revision))
        cluster = replace(cluster, salvage=salvage)
    intact = {m.name for m in members if m.data is Data.INTACT}
    prints = {disk.name: one for disk in disks if disk.name in intact and (one := verdicts[disk].fingerprint)}
    return hashes.of_disks(cluster, prints)


def _is_empty(one: Candidate, everyone: Sequence[Candidate], configured: Mapping[str, bool]) -> bool:
    """Tell a cluster that began on wiped disks from a real one, which may have lost kubeadm's ConfigMap since."""
    if not started_empty(one):
        return False
    peers = [other for other in everyone if other is one or relation(one, other) is Relation.SAME]
    if any(configured.get(peer.name) or peer.configured for peer in peers):
        return False
    if any(peer.name in configured for peer in peers):
        return True
    if is_wiped(one) and (len(everyone) > 1 or one.database.revision == 1):
        return True
    return any(key in data for _, data in one.entries.between(0, one.log_end[1]) for key in _FIRST_KEYS)


def _had_other_data(one: Candidate, everyone: Sequence[Candidate], cluster: Cluster) -> bool:
    """A real cluster may have no Deployment. It is a new one if it is alone, unused, or behind another history."""
    if is_wiped(one) and (len(everyone) > 1 or one.database.revision == 1):
        return True
    others = (other for other in everyone if other is not one and relation(one, other) is not Relation.SAME)
    return max([cluster.snapshot.revision or 0, *(other.database.revision for other in others)]) > _reach(one)


def _reach(one: Candidate) -> int:
    """An upper bound for the revision. Without a database, it holds only for a cluster that was never restored."""
    return one.highest_revision or one.log_end[1]


def _refuse_rivals(candidates: Sequence[Candidate], serving: Sequence[Member]) -> None:
    """Anybody may write a Deployment into a cluster that started empty. So a majority overrules no other history.

    Only a restore shows that somebody has chosen the data that serves.
    """
    ours = [one for one in candidates if one.log and one.name in {m.name for m in serving}]
    for one in (one for one in candidates if ours and one.name not in {m.name for m in serving}):
        relations = {relation(one, other) for other in ours}
        chosen = any(other.log and other.log.restored for other in ours)
        ahead = (one.database.revision or one.log_end[1]) > max(map(_reach, ours))
        if Relation.SAME not in relations and (ahead or (Relation.DIFFERENT in relations and not chosen)):
            said = f"{one.name} has another history than the cluster on {names(list(serving))}, which may have started "
            said += f"empty, and nothing shows which is right; {figures(candidates)}"
            raise Refused(said, reference="members-disagree")


def _refuse_empty_quorum(candidates: Sequence[Candidate], serving: Sequence[Member]) -> None:
    """A cluster that started empty may have purged the log that shows it. It must not replace the last good disk."""
    logs = [one for one in candidates if one.log]
    ours = [one for one in logs if one.name in {m.name for m in serving}]
    for one in (one for one in logs if ours and one not in ours):
        same = any(relation(one, other) is Relation.SAME for other in ours)
        if not same and all(m.revision < one.database.revision for m in serving):
            said = f"the cluster on {names(list(serving))} may be new and empty, because it shows no kubeadm-config; "
            said += f"keep the data of {one.name}, which has a higher revision; {figures(candidates)}"
            raise Refused(said, reference="members-disagree")


def _refuse_two_clusters(ours: Mapping[Disk, Verdict], chosen: Election) -> None:
    """A cluster that is built anew has the old IDs, and any figures in time. Only the data shows that it is another.

    As above, a restore shows that somebody has chosen.
    """
    known = {disk.name: verdict.cluster for disk, verdict in ours.items() if verdict.cluster}
    own = {uid for name, uid in known.items() if chosen.standing[name] is Standing.SAME}
    restored = any(disk.name == chosen.winner and disk.log and disk.log.restored for disk in ours)
    if own and own != set(known.values()) and not restored:
        uids = listed(f"{uid} on {name}" for name, uid in known.items())
        said = f"the databases are of different Kubernetes clusters: kube-system has the UID {uids}"
        raise Refused(f"{said}; {figures([disk.candidate() for disk in ours])}", reference="members-disagree")


def _elect(candidates: Sequence[Candidate], members: Sequence[Member]) -> Election | None:
    """Hold the election. If it refuses, what the hosts serve is further evidence. Raises Refused."""
    usable = [one for one in candidates if one.log] or [one for one in candidates if one.database.applied]
    if not usable:
        return None
    try:
        return elect(candidates, FRESHEST)
    except Refused as refusal:
        for one in usable:
            chosen = elect(candidates, one.name)
            if _prevails(chosen, candidates, members):
                return elect(candidates, chosen.best)
        if chosen_database := _database_ahead(candidates, members):
            return chosen_database
        if refusal.reference == "members-disagree":
            raise
        return elect(candidates, max(usable, key=lambda one: one.database.revision).name)


def _serving(candidates: Sequence[Candidate], members: Sequence[Member]) -> set[str]:
    """Return the members that can take writes.

    A first node that has lost its log begins a new one, and leads itself. But it applies nothing until that log reaches
    its database's index.
    """
    stalled = {one.name for one in candidates if one.log and one.log_end[1] < one.database.applied}
    return {m.name for m in members if m.serves} - stalled


def _database_ahead(candidates: Sequence[Candidate], members: Sequence[Member]) -> Election | None:
    """Choose a database without a log, if no member serves and all other data is an earlier state of it."""
    best = max(candidates, key=lambda one: (one.database.applied, not one.log))
    others = [one for one in candidates if one is not best and (one.log or one.database.applied)]
    if best.log or _serving(candidates, members) or not all(_precedes(one, best) for one in others):
        return None
    chosen = elect(candidates, best.name)
    behind = {one.name: Standing.BEHIND for one in others if chosen.standing[one.name] is Standing.OTHER}
    return replace(chosen, standing={**chosen.standing, **behind})


def _precedes(one: Candidate, later: Candidate) -> bool:
    """A restore by hand begins a new history with the same IDs. Without one, each revision has an entry.

    Without a database, only a whole log with kubeadm's setup shows that there was no restore.
    """
    own, theirs = one.database, later.database
    if own.members:
        ids, spare = frozenset(own.members), own.applied - own.revision
        earlier = 0 < own.revision <= theirs.revision and 0 <= spare <= theirs.applied - theirs.revision
    else:
        ids = membership(one).voters
        whole = bool(one.log and one.log.first_index == 1) and one.intact and not one.shortened
        earlier = whole and len(ids) > 1 and one.configured
    return (
        earlier
        and not (one.log and one.log.restored)
        and len(theirs.members) > 1
        and ids <= {*theirs.members, *theirs.removed}
        and max(own.term, one.log_end[0]) <= theirs.term
        and max(own.applied, one.log_end[1]) <= theirs.applied
    )


def _prevails(chosen: Election, candidates: Sequence[Candidate], members: Sequence[Member]) -> bool:
    """Most hosts have this history, and none serves another. They serve it, or it was restored over the others."""
    serving = _serving(candidates, members)
    fitting = [one for one in candidates if chosen.standing[one.name] not in _APART]
    ours = [one for one in fitting if chosen.standing[one.name] is Standing.SAME or one.name in serving]
    others = [one for one in candidates if one.log and one not in ours]
    if len(ours) <= len(members) // 2 or any(one.name in serving for one in others):
        return False
    if sum(one.name in serving for one in ours) > len(members) // 2:
        return True
    revision = max(one.database.revision for one in ours)
    return any(one.log and one.log.restored for one in ours) and all(
        one.log and not one.log.restored and len(one.database.members) > 1 and one.database.revision < revision
        for one in others
    )


def _is_ours(disk: Disk, chosen: Election | None) -> bool:
    return bool(chosen and chosen.standing.get(disk.name, Standing.EMPTY) not in _APART)


def _state(member: Member, disk: Disk, chosen: Election | None, verdict: Verdict | None = None) -> Data:
    # A member that serves changes its files while they are read. A failed read proves no damage there.
    if disk.silent or (member.serves and member.has_database and not disk.log):
        return Data.UNKNOWN
    if not disk.log or not chosen:
        return Data.DAMAGED if member.has_database or disk.revision else Data.MISSING
    if not _is_ours(disk, chosen):
        return Data.FOREIGN
    if chosen.voters and disk.log.node_id not in chosen.voters | chosen.learners:
        return Data.REMOVED
    state = (verdict or disk.verify()).state
    if state is State.UNKNOWN:
        return Data.UNKNOWN if member.has_database or disk.revision else Data.DAMAGED
    return Data.INTACT if state is State.VERIFIED else Data.DAMAGED


def _with_disk(member: Member, disk: Disk, data: Data, verdict: Verdict, chosen: Election | None) -> Member:
    apart = data in (Data.EMPTY, Data.FOREIGN, Data.REMOVED)
    number = disk.log.node_id if disk.log and not apart else 0
    why = disk.candidate().described() if data is Data.FOREIGN else "" if apart else verdict.why or disk.why
    return replace(
        member,
        data=data,
        id=number,
        learner=bool(chosen and number in chosen.learners),
        unverified=data is Data.UNKNOWN and not disk.silent,
        why="" if data is Data.INTACT else why,
        fault=verdict.fault if data in (Data.DAMAGED, Data.UNKNOWN) else "",
        revision=member.revision or disk.revision,
        serves=member.serves and not apart,
    )


def _emptied(m: Member) -> Member:
    """On an emptied disk, etcd creates a database before it finds out that it cannot start."""
    return replace(m, data=Data.MISSING, fault=EMPTIED, why="its database is empty, and it has no log", revision=0)


def _with_exit(m: Member) -> Member:
    """Etcd knows more than its disk shows, for example that its log lacks entries which it had acknowledged."""
    ended = m.exit_of(ETCD)
    if not ended or ended.cause not in _BY_EXIT or m.broken or m.silent:
        return m
    if m.data is Data.INTACT and (m.switched_off if m.unit else KUBELET in m.stopped):
        return m  # the files may have been put right since
    return replace(m, data=_BY_EXIT[ended.cause], why=ended.line, fault=f"exit-{ended.cause}", unverified=False)


def _continues(disk: Disk, verdict: Verdict, winner: Disk) -> bool:
    """Return True if the winner's log can be applied to this database."""
    begins = winner.log.first_index if winner.log else 0
    return bool(disk.applied) and verdict.fault != "database-damaged" and disk.applied + 1 >= begins


def _url(everyone: Sequence[Candidate], chosen: Election, databases: Sequence[Disk]) -> str:
    """Name a member if the restore's own election would refuse, or would choose another history."""
    with contextlib.suppress(Refused):
        if chosen.standing.get(elect(everyone, FRESHEST).winner) is Standing.SAME:
            return f"member://{FRESHEST}"
    return f"member://{max(databases, key=lambda disk: (disk.name == chosen.winner, disk.applied)).name}"


def _roster(winner: Disk, disks: Sequence[Disk], chosen: Election) -> tuple[Listed, ...]:
    """The election knows who is a member. Names and addresses are in the databases, the newest ones in the log."""
    urls = {change.node: change.peer_urls for change in (winner.log.changes if winner.log else ()) if change.peer_urls}
    called: dict[int, str] = {}
    for disk in sorted((disk for disk in disks if _is_ours(disk, chosen)), key=lambda disk: disk.applied):
        urls |= {number: peer.peer_urls for number, peer in disk.position.members.items()}
        called |= {number: peer.name for number, peer in disk.position.members.items() if peer.name}
    numbers = sorted(chosen.voters | chosen.learners)
    if not called or not urls.keys() >= set(numbers):
        return ()
    return tuple(Listed(n, called.get(n, ""), tuple(sorted(urls[n])), n in chosen.learners) for n in numbers)

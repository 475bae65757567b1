"""Count the votes of the members' revisions and hashes. Only a majority of the voters can outvote a member. Pure."""

from __future__ import annotations

import zlib
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import replace

from runbook.cluster import divergence
from runbook.cluster.divergence import Point, Sides
from runbook.cluster.etcd import HashKV
from runbook.members.recovery.account import PassedOver
from runbook.members.recovery.dissent import Holdings
from runbook.members.recovery.fingerprint import Fingerprint
from runbook.survey.facts.etcd import Cluster, Data, History, Member

NOT_COMPARED = "not-compared"
"""The fault of a member whose disk is sound in itself, while nothing shows that it has the others' data."""


def of_revisions(cluster: Cluster, points: Mapping[str, Point]) -> Cluster:
    """Compare the revisions at the same applied index."""
    sides = divergence.sides(points)
    if not sides:
        return cluster
    voters = {m.name for m in cluster.voting}
    right = next((side for side in sides if len(voters.intersection(side)) >= cluster.majority), None)
    if not right:
        return disputed(cluster, sides, divergence.described(points))
    wrong = {name for side in sides if side != right for name in side}

    def outvoted(m: Member) -> Member:
        return _outvoted(m, divergence.described({name: points[name] for name in (m.name, right[0])}))

    return replace(cluster, members=tuple(outvoted(m) if m.name in wrong else m for m in cluster.members))


def of_statuses(cluster: Cluster, points: Mapping[str, Point]) -> Cluster:
    """Like :func:`of_revisions`, for a difference that no disk has shown. So no objects can be compared."""
    sides = divergence.sides(points)
    voted = of_revisions(cluster, points)
    minority = [Holdings(m.name, points[m.name]) for m in voted.broken if m.name in points]
    majority = [Holdings(m.name, points[m.name]) for m in voted.members if m.name in points and not m.broken]
    if voted.dispute or not all(own.outweighs(other) for own in majority for other in minority):
        rivals = tuple(History(side, unread="not all disks were read; name every host with --host") for side in sides)
        return replace(disputed(cluster, sides, divergence.described(points)), rivals=rivals)
    for other in minority:
        voted = giving_up(voted, other.name, majority[0].lacks(other))
    return voted


def disputed(cluster: Cluster, sides: Sides, evidence: str) -> Cluster:
    """Leave it to a person to choose between members of one log."""
    apart = {name for side in sides for name in side}
    members = tuple(_unconfirmed(m) if m.name in apart else m for m in cluster.members)
    why = f"the members share one log, but their data differs: {evidence}"
    return replace(cluster, members=members, dispute=why, histories=tuple(sides), survivor="", complete=False)


def giving_up(cluster: Cluster, name: str, loses: str) -> Cluster:
    """Note what is lost with the data of a member that was outvoted, if anything is."""
    return replace(cluster, passed_over=cluster.passed_over.joined(PassedOver((name,), loses))) if loses else cluster


def _outvoted(m: Member, why: str) -> Member:
    return replace(m, data=Data.CORRUPT, absent=m.silent, fault="hash-differs", why=why)


def _unconfirmed(m: Member, why: str = "") -> Member:
    if m.data is not Data.INTACT:
        return m
    return replace(m, data=Data.UNKNOWN, unverified=True, fault=NOT_COMPARED, why=why)


def of_disks(cluster: Cluster, prints: Mapping[str, Fingerprint]) -> Cluster:
    """Compare verified databases, also those of stopped members, at the first revision that shows a difference.

    A member that was down has only older revisions. If the others have compacted these, its data stays unknown.
    """
    horizon = max((one.horizon for one in prints.values()), default=0)
    left_out = {name for name, one in prints.items() if not one.horizon == horizon <= one.revision}
    if cluster.viable and len(prints) > 1:  # otherwise, no member is started on its own data
        why = f"its data cannot be compared with the others', because of the compaction at revision {horizon}"
        members = tuple(_unconfirmed(m, why) if m.name in left_out else m for m in cluster.members)
        cluster = replace(cluster, members=members)
    prints = {name: one for name, one in prints.items() if name not in left_out}
    rounds = [
        (revision, {name: _hash(one, revision) for name, one in prints.items() if one.revision >= revision})
        for revision in sorted({one.revision for one in prints.values()})
    ]
    differing = [(revision, found) for revision, found in rounds if len(set(found.values())) > 1]
    if len(prints) < 2:
        return cluster
    deciding_revision, hash_by_member = (differing or rounds)[0]
    return _judged(cluster, deciding_revision, hash_by_member)


def _hash(one: Fingerprint, revision: int) -> int:
    later = one.revision - revision
    return zlib.crc32(one.revisions[: len(one.revisions) - later].tobytes(), one.settled)


def of_etcd(cluster: Cluster, answers: Sequence[HashKV], revision: int) -> Cluster:
    """Compare the answers to ``endpoint hashkv``. A hash depends on the last compaction, so that must be the same."""
    compacted = max((answer.compact_revision for answer in answers), default=0)
    by_id = {answer.member_id: answer.hash for answer in answers if answer.compact_revision == compacted}
    found = {m.name: by_id[m.id] for m in cluster.members if m.id in by_id}
    return of_members(cluster, found, revision)


def of_members(cluster: Cluster, found: Mapping[str, int], revision: int) -> Cluster:
    """Compare etcd's own hashes, by the members' names. One that equals a majority's verifies an unread disk."""
    return _judged(cluster, revision, found) if len(found) > 1 else cluster


def _judged(cluster: Cluster, revision: int, found: Mapping[str, int]) -> Cluster:
    votes = Counter(found[m.name] for m in cluster.voting if m.name in found)
    right = next((one for one, count in votes.items() if count >= cluster.majority), None)
    members = []
    for m in (replace(m, hash=found.get(m.name)) for m in cluster.members):
        if m.hash is None:
            members.append(m)
        elif right is None:
            members.append(_unconfirmed(m) if len(set(found.values())) > 1 else m)
        elif m.hash != right:
            members.append(_outvoted(m, f"its data differs from the majority's at revision {revision}"))
        elif not m.broken and (m.unread or m.fault == NOT_COMPARED):
            members.append(replace(m, data=Data.INTACT, unverified=False, fault="", why=""))
        else:
            members.append(m)
    return replace(cluster, members=tuple(members), compared=revision)

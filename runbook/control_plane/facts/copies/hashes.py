"""Count the votes of the members' revisions and hashes. Only a majority of the voters can outvote a member. Pure."""

import zlib
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import replace

from runbook.control_plane.facts.records.etcd import ClusterFacts, CompetingHistory, MemberDataState, MemberFacts
from runbook.hosts.programs import divergence
from runbook.hosts.programs.divergence import RevisionPoint, Sides
from runbook.hosts.programs.etcd import HashKV
from runbook.snapshots.members.recovery.dissent import Holdings
from runbook.snapshots.members.recovery.fingerprint import Fingerprint
from runbook.snapshots.members.recovery.note_texts import PassedOver

NOT_COMPARED = "not-compared"
"""The fault of a member whose disk is sound in itself, while nothing shows that it has the others' data."""


def vote_on_revisions(cluster: ClusterFacts, points: Mapping[str, RevisionPoint]) -> ClusterFacts:
    """Compare the revisions at the same applied index."""
    sides = divergence.group_into_sides(points)
    if not sides:
        return cluster
    voters = {member.name for member in cluster.voting_members}
    majority_side = next((side for side in sides if len(voters.intersection(side)) >= cluster.majority), None)
    if not majority_side:
        return mark_disputed(cluster, sides, divergence.describe_points(points))
    outvoted = {name for side in sides if side != majority_side for name in side}

    def outvote(member: MemberFacts) -> MemberFacts:
        return _mark_outvoted(
            member, divergence.describe_points({name: points[name] for name in (member.name, majority_side[0])})
        )

    return replace(
        cluster, members=tuple(outvote(member) if member.name in outvoted else member for member in cluster.members)
    )


def vote_on_statuses(cluster: ClusterFacts, points: Mapping[str, RevisionPoint]) -> ClusterFacts:
    """Vote like :func:`vote_on_revisions` on a difference that only the members' statuses show.

    No disk has shown the difference, so no objects can be compared.
    """
    sides = divergence.group_into_sides(points)
    voted = vote_on_revisions(cluster, points)
    minority = [Holdings(member.name, points[member.name]) for member in voted.broken_members if member.name in points]
    majority = [
        Holdings(member.name, points[member.name])
        for member in voted.members
        if member.name in points and not member.is_broken
    ]
    if voted.dispute or not all(holdings.outweighs(other) for holdings in majority for other in minority):
        rivals = tuple(
            CompetingHistory(side, unread="not all disks were read; name every host with --host") for side in sides
        )
        return replace(mark_disputed(cluster, sides, divergence.describe_points(points)), rivals=rivals)
    for other in minority:
        voted = record_outvoted_loss(voted, other.name, majority[0].describe_lack(other))
    return voted


def mark_disputed(cluster: ClusterFacts, sides: Sides, evidence: str) -> ClusterFacts:
    """Leave it to a person to choose between members of one log."""
    disputing = {name for side in sides for name in side}
    members = tuple(_mark_unconfirmed(member) if member.name in disputing else member for member in cluster.members)
    why = f"the members share one log, but their data differs: {evidence}"
    return replace(cluster, members=members, dispute=why, histories=tuple(sides), survivor="", complete=False)


def record_outvoted_loss(cluster: ClusterFacts, name: str, loses: str) -> ClusterFacts:
    """Note what is lost with the data of a member that was outvoted, if anything is."""
    return replace(cluster, passed_over=cluster.passed_over.merge(PassedOver((name,), loses))) if loses else cluster


def _mark_outvoted(member: MemberFacts, why: str) -> MemberFacts:
    return replace(member, data=MemberDataState.CORRUPT, absent=member.is_silent, fault="hash-differs", why=why)


def _mark_unconfirmed(member: MemberFacts, why: str = "") -> MemberFacts:
    if member.data is not MemberDataState.INTACT:
        return member
    return replace(member, data=MemberDataState.UNKNOWN, unverified=True, fault=NOT_COMPARED, why=why)


def vote_on_fingerprints(cluster: ClusterFacts, fingerprints: Mapping[str, Fingerprint]) -> ClusterFacts:
    """Compare verified databases, also those of stopped members, at the first revision that shows a difference.

    A member that was down has only older revisions. If the others have compacted these, its data stays unknown.
    """
    horizon = max((fingerprint.horizon for fingerprint in fingerprints.values()), default=0)
    left_out = {
        name for name, fingerprint in fingerprints.items() if not fingerprint.horizon == horizon <= fingerprint.revision
    }
    if cluster.is_viable and len(fingerprints) > 1:  # otherwise, no member is started on its own data
        why = f"its data cannot be compared with the others', because of the compaction at revision {horizon}"
        members = tuple(
            _mark_unconfirmed(member, why) if member.name in left_out else member for member in cluster.members
        )
        cluster = replace(cluster, members=members)
    fingerprints = {name: fingerprint for name, fingerprint in fingerprints.items() if name not in left_out}
    rounds = [
        (
            revision,
            {
                name: _hash_at_revision(fingerprint, revision)
                for name, fingerprint in fingerprints.items()
                if fingerprint.revision >= revision
            },
        )
        for revision in sorted({fingerprint.revision for fingerprint in fingerprints.values()})
    ]
    differing = [
        (revision, hash_by_member) for revision, hash_by_member in rounds if len(set(hash_by_member.values())) > 1
    ]
    if len(fingerprints) < 2:
        return cluster
    deciding_revision, hash_by_member = (differing or rounds)[0]
    return _count_votes(cluster, deciding_revision, hash_by_member)


def _hash_at_revision(fingerprint: Fingerprint, revision: int) -> int:
    later = fingerprint.revision - revision
    return zlib.crc32(fingerprint.revisions[: len(fingerprint.revisions) - later].tobytes(), fingerprint.settled)


def vote_on_hashkv(cluster: ClusterFacts, answers: Sequence[HashKV], revision: int) -> ClusterFacts:
    """Compare the answers to ``endpoint hashkv``. A hash depends on the last compaction, so that must be the same."""
    compacted = max((answer.compact_revision for answer in answers), default=0)
    by_id = {answer.member_id: answer.hash for answer in answers if answer.compact_revision == compacted}
    hash_by_member = {member.name: by_id[member.id] for member in cluster.members if member.id in by_id}
    return vote_on_hashes(cluster, hash_by_member, revision)


def vote_on_hashes(cluster: ClusterFacts, hash_by_member: Mapping[str, int], revision: int) -> ClusterFacts:
    """Compare etcd's own hashes, by the members' names. One that equals a majority's verifies an unread disk."""
    return _count_votes(cluster, revision, hash_by_member) if len(hash_by_member) > 1 else cluster


def _count_votes(cluster: ClusterFacts, revision: int, hash_by_member: Mapping[str, int]) -> ClusterFacts:
    votes = Counter(hash_by_member[member.name] for member in cluster.voting_members if member.name in hash_by_member)
    majority_hash = next((hash_value for hash_value, count in votes.items() if count >= cluster.majority), None)
    members = []
    for member in (replace(member, hash=hash_by_member.get(member.name)) for member in cluster.members):
        if member.hash is None:
            members.append(member)
        elif majority_hash is None:
            members.append(_mark_unconfirmed(member) if len(set(hash_by_member.values())) > 1 else member)
        elif member.hash != majority_hash:
            members.append(_mark_outvoted(member, f"its data differs from the majority's at revision {revision}"))
        elif not member.is_broken and (member.unread or member.fault == NOT_COMPARED):
            members.append(replace(member, data=MemberDataState.INTACT, unverified=False, fault="", why=""))
        else:
            members.append(member)
    return replace(cluster, members=tuple(members), compared=revision)

"""Leave the choice to a person if a member that the election has ruled out has objects from after its fork."""

from collections.abc import Mapping, Sequence
from dataclasses import replace

from runbook.control_plane.facts.records import Facts
from runbook.control_plane.facts.records.etcd import Advice, MemberDataState
from runbook.snapshots.members.recovery.candidate import Candidate
from runbook.snapshots.members.recovery.disks import Disk, DiskState, DiskVerdict
from runbook.snapshots.members.recovery.election import OUTSIDE_HISTORY, Ballot, group_histories
from runbook.snapshots.members.recovery.forked_member import OwnWrites, find_own_writes
from runbook.snapshots.members.recovery.raft_order import Election, Standing


def compare_members(
    disks: Sequence[Disk],
    verdicts: Mapping[Disk, DiskVerdict],
    candidates: Sequence[Candidate],
    election: Election,
    prefix: str,
) -> dict[str, OwnWrites]:
    """Return the members that have forked from the elected history. Raises OSError for this machine's disk."""
    if any(disk.is_skimmed for disk in disks):  # a member outside the history makes triage read all disks
        return {}
    elected = [disk for disk in disks if election.standing[disk.name] is Standing.SAME]
    serving = {candidate.name for candidate in candidates if candidate.serves}

    def rank(disk: Disk) -> tuple[bool, bool, bool, int]:
        """Prefer data that is up to date, and then the log that reaches back furthest, since it shows the fork."""
        is_verified = verdicts[disk].state is DiskState.VERIFIED
        is_serving = disk.name in serving
        return is_verified, is_serving, not is_serving and disk.name == election.winner, -disk.entries.first

    kept = max(elected, key=rank)
    kept_serves = any(disk.name in serving for disk in elected)
    forks = {}
    for disk in disks:
        standing = election.standing[disk.name]
        serves_with_cluster = disk.name in serving and standing is not Standing.OTHER
        if standing in (Standing.SAME, Standing.EMPTY) or serves_with_cluster:
            continue
        own_writes = find_own_writes(disk, kept, prefix, kept_serves=kept_serves)
        if own_writes and own_writes.is_fork_proven:
            forks[disk.name] = own_writes
    return forks


def with_forks(election: Election, forks: Mapping[str, OwnWrites], candidates: Sequence[Candidate]) -> Election:
    """Rule the forked members out, and raise a dispute if one of them may have objects of its own."""
    standing = {**election.standing, **dict.fromkeys(forks, Standing.OTHER)}
    rivals = {name: own_writes for name, own_writes in forks.items() if own_writes.needs_choice}
    if not rivals:
        return replace(election, standing=standing)
    dispute = "; ".join(f"{name} {own_writes.describe()}" for name, own_writes in rivals.items())
    elected = [
        candidate
        for candidate in candidates
        if standing[candidate.name] not in OUTSIDE_HISTORY and (candidate.log or candidate.database.applied)
    ]
    elected.sort(
        key=lambda candidate: (candidate.serves, bool(candidate.database.applied), candidate.end), reverse=True
    )
    others = Ballot([candidate for candidate in candidates if candidate.name in rivals], frozenset(), frozenset())
    histories = (tuple(candidate.name for candidate in elected), *group_histories(others))
    return replace(election, standing=standing, dispute=dispute, histories=histories)


def with_uncompared_members(facts: Facts) -> Facts:
    """Mark the members that may have forked, in facts from a release that took each fork for another cluster."""
    cluster = facts.etcd
    if not cluster or cluster.forked is not None or cluster.dispute or not cluster.is_viable:
        return facts
    members = []
    for member in cluster.members:
        advice = member.own_writes
        if member.data is MemberDataState.FOREIGN and not advice:
            says = f"the saved facts do not show whether {member.name} has forked, with writes that the cluster lacks"
            advice = Advice("newer-data", says, "to compare its data, run triage with --host instead of --facts")
        members.append(replace(member, own_writes=advice))
    return replace(facts, etcd=replace(cluster, members=tuple(members)))

"""Compare the disks of the members that share one log: by their revisions, by their hashes, then by their objects."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace

from runbook.cluster import divergence
from runbook.cluster.divergence import Point
from runbook.members.recovery import dissent
from runbook.members.recovery.disks import Disk
from runbook.members.recovery.fingerprint import Fingerprint
from runbook.survey.facts.etcd import Cluster, Data
from runbook.triage import hashes


def compared(c: Cluster, disks: Sequence[Disk], winner: Disk, prints: Mapping[str, Fingerprint]) -> Cluster:
    """Mark the members that are outvoted, or raise a dispute. Raises OSError for this machine's disk.

    ``disks`` are proven to have the log of ``winner``. ``prints`` are those of all verified databases.
    """
    usable = {m.name for m in c.members if not (m.broken or m.silent)}
    by_name = {disk.name: disk for disk in disks if disk.name in usable}
    points = {name: dissent.point_of(disk) for name, disk in by_name.items()}
    index, prints = max((one.applied for one in points.values()), default=0), dict(prints)
    for name in _lagging(points, prints, c.compacted):
        if later := dissent.fingerprint_at(by_name[name], winner.entries, index, c.compacted):
            prints[name], points[name] = later, Point(later.applied, later.revision)
    voted = hashes.of_revisions(c, points)
    if voted.dispute:
        return voted
    outvoted = {m.name for m in voted.broken}
    voted = hashes.of_disks(voted, {name: one for name, one in prints.items() if name not in outvoted})
    return voted if any(disk.skimmed for disk in disks) else _weighed(c, voted, by_name, winner)


def _lagging(points: Mapping[str, Point], prints: Mapping[str, Fingerprint], horizon: int) -> list[str]:
    """Return the verified members that must catch up before they can be compared, or can take a side."""
    apart = {name for side in divergence.sides(points) for name in side}
    undecided = (name for name in points if name in prints and name not in apart)
    return [name for name in undecided if apart or prints[name].revision < horizon]


def _weighed(before: Cluster, voted: Cluster, disks: Mapping[str, Disk], winner: Disk) -> Cluster:
    """Take the vote back if it would give up the better data."""
    minority = [m.name for m in voted.members if m.data is Data.CORRUPT and m.name in disks]
    majority = sorted((name for name in disks if name not in minority), key=lambda name: -disks[name].applied)
    for name in minority if majority else ():
        own, theirs = dissent.compared(disks[majority[0]], disks[name], winner.entries)
        lacking = dissent.described(own, theirs)
        if not own.outweighs(theirs):
            return hashes.disputed(before, [*((one,) for one in minority), tuple(sorted(majority))], lacking)
        members = tuple(replace(m, why=f"{m.why}; {lacking}") if m.name == name else m for m in voted.members)
        voted = hashes.giving_up(replace(voted, members=members), name, own.lacks(theirs))
    return voted

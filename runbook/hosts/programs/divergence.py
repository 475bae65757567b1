"""The one rule that shows by their revisions that members of one log have different data. No host is asked.

Members with the same data have the same revision at the same applied index, and an entry adds at most one revision.
Unlike a hash, this needs no revision that all of them still have, and costs nothing.
"""

import itertools
from collections.abc import Callable, Mapping
from dataclasses import dataclass

from runbook.base.text import listed
from runbook.hosts.programs.etcd import EndpointStatus

Sides = list[tuple[str, ...]]
_SAMPLES = 3


@dataclass(frozen=True)
class RevisionPoint:
    """A member's revision at the entry ``applied``, which is 0 if unknown. It may include ``pending`` later entries."""

    applied: int = 0
    revision: int = 0
    pending: int = 0

    def is_ahead_of(self, other: RevisionPoint) -> bool:
        """Return True if it has more revisions than its later entries can explain."""
        if not (self.applied and other.applied):
            return False
        return self.revision - other.revision > max(0, self.applied + self.pending - other.applied)

    def differs_from(self, other: RevisionPoint) -> bool:
        """Return True if the two cannot be states of the same data."""
        return self.is_ahead_of(other) or other.is_ahead_of(self)


def group_into_sides(points: Mapping[str, RevisionPoint]) -> Sides:
    """Group the members that differ, the largest side first. A member that lags so far that it fits all is in none."""
    groups: list[list[str]] = []
    for name, point in points.items():
        rivals = {other for other, other_point in points.items() if point.differs_from(other_point)}
        if not rivals:
            continue
        side = next((side for side in groups if rivals.isdisjoint(side)), None)
        if side:
            side.append(name)
        else:
            groups.append([name])
    return sorted(map(tuple, groups), key=len, reverse=True)


def points_from_statuses(statuses: Mapping[str, EndpointStatus]) -> dict[str, RevisionPoint]:
    """Return the points of the members that follow the same leader as most do. The others may have another log."""
    leaders = [(status.cluster_id, status.leader) for status in statuses.values() if status.leader]
    usual = max(leaders, key=leaders.count, default=None)
    return {
        name: RevisionPoint(status.applied_index, status.revision, max(0, status.raft_index - status.applied_index))
        for name, status in statuses.items()
        if (status.cluster_id, status.leader) == usual
    }


def confirm_divergence(
    statuses: Mapping[str, EndpointStatus], ask_again: Callable[[], Mapping[str, EndpointStatus]]
) -> dict[str, RevisionPoint]:
    """Return the points of running members if they differ twice; otherwise none.

    etcd reads its revision and then its indexes, without a lock (``Status`` in ``v3rpc/maintenance.go``).
    Silence neither confirms nor refutes. Different applied indexes can hide a difference, so they get a second look.
    """
    known: dict[str, RevisionPoint] = {}
    suspects: set[tuple[str, str]] = set()
    for sample in range(_SAMPLES):
        points = points_from_statuses(ask_again() if sample else statuses)
        known |= points
        pairs = set(itertools.permutations(points, 2))
        ahead = {(name, other) for name, other in pairs if points[name].is_ahead_of(points[other])}
        if ahead & suspects:
            return known
        suspects = ahead | (suspects - pairs)
        needs_second_look = not sample and len({point.applied for point in points.values()}) > 1
        if not suspects and not needs_second_look:
            break
    return {}


def describe_points(points: Mapping[str, RevisionPoint]) -> str:
    """Return each member's figures."""
    known = ((name, point) for name, point in points.items() if point.applied)
    return listed(f"{name} has revision {point.revision} at log entry {point.applied}" for name, point in known)

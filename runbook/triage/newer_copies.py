"""The copies with writes that the recommendation would give up. Each is named, and gets a plan. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from runbook.sources.copies.copy import Kind
from runbook.survey.cause import Cure
from runbook.survey.facts.etcd import Cluster
from runbook.survey.facts.snapshot import FoundCopy
from runbook.triage.way import Rank, Way
from runbook.triage.ways.restoring import after, ruled_out
from runbook.triage.ways.snapshot import FromSnapshot
from runbook.triage.ways.survivor import Survivor


@dataclass(frozen=True)
class Newer:
    """Such a copy, and the way that restores it, if there is one."""

    copy: FoundCopy
    way: Way | None = None
    other_cluster: bool = False

    @property
    def warning(self) -> tuple[str, str]:
        """ID and text for programs."""
        warning_id = "set-aside-newer" if self.copy.kind is Kind.SET_ASIDE else "snapshot-newer"
        return warning_id, f"newer writes may be in {self.copy}: {self.copy.reason}"


def newer(cluster: Cluster, ways: Sequence[Way]) -> Iterator[Newer]:
    """Yield them, the best first. ``ways`` begins with the recommended one."""
    first = next(way for way in ways if way.id is not Cure.FENCE)
    for copy in _find_newer_copies(cluster, first):
        way = way_of(cluster, copy, ways)
        if not way and not ruled_out(cluster):
            rule = FromSnapshot() if copy.kind is Kind.BACKUP else Survivor()
            loses = "every change since that copy"
            way = rule.restoring(
                cluster, Rank.OFFER, "it may have newer writes", copy.source, loses, after(copy.revision)
            )
            way = replace(way, why_not=copy.reason)
        yield Newer(copy, way, cluster.is_stranger(copy, first.source or cluster.survivor))


def way_of(cluster: Cluster, copy: FoundCopy, ways: Sequence[Way]) -> Way | None:
    """Return the way that restores all of a copy."""
    restores = (way for way in ways if way.open and way.id in (Cure.SURVIVOR, Cure.SNAPSHOT))
    return next((way for way in restores if cluster.copy_of(way.source) == copy), None)


def _find_newer_copies(cluster: Cluster, first: Way) -> list[FoundCopy]:
    if cluster.undecided:
        ends = [copy for copy in cluster.copies if copy.source in cluster.undecided]
        return ends + [copy for copy in cluster.copies if all(copy.source in end.lacks for end in ends)]
    if cluster.copy_of(first.source):
        return cluster.newer_than(first.source)
    if cluster.copy_of(cluster.survivor):
        return cluster.newer_than(cluster.survivor)
    rivals = [copy for copy in cluster.copies if copy.snapshot and (copy.kind is Kind.MEMBER or copy.chosen)]
    others = (copy for copy in cluster.copies if copy.snapshot and copy not in rivals)
    return [copy for copy in others if all(copy.source in rival.lacks for rival in rivals)]

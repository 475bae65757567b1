"""The copies with writes that the recommendation would give up. Each is named, and gets a plan. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from runbook.sources.copies.copy import CopyKind
from runbook.survey.cause import Cure
from runbook.survey.facts.etcd import ClusterFacts
from runbook.survey.facts.snapshot import FoundCopy
from runbook.triage.way import Rank, Way
from runbook.triage.ways.restoring import losses_after, why_no_restore
from runbook.triage.ways.snapshot import FromSnapshot
from runbook.triage.ways.survivor import FromSurvivor


@dataclass(frozen=True)
class NewerOption:
    """Such a copy, and the way that restores it, if there is one."""

    copy: FoundCopy
    way: Way | None = None
    other_cluster: bool = False
    awaits_key: bool = False
    """Whether the cluster needs nothing, and the key is only wanted to compare the copy with it."""

    @property
    def warning(self) -> tuple[str, str]:
        """ID and text for programs."""
        warning_id = "set-aside-newer" if self.copy.kind is CopyKind.SET_ASIDE else "snapshot-newer"
        return warning_id, f"newer writes may be in {self.copy}: {self.copy.reason}"


def find_newer_options(cluster: ClusterFacts, ways: Sequence[Way]) -> Iterator[NewerOption]:
    """Yield them, the best first. ``ways`` begins with the recommended one."""
    first = next(way for way in ways if way.id is not Cure.FENCE)
    for copy in _find_newer_copies(cluster, first):
        way = find_way_for_copy(cluster, copy, ways)
        if not way and not why_no_restore(cluster):
            rule = FromSnapshot() if copy.kind is CopyKind.BACKUP else FromSurvivor()
            loses = "every change since that copy"
            way = rule.offer_restore(
                cluster, Rank.OFFER, "it may have newer writes", copy.source, loses, losses_after(copy.revision)
            )
            way = replace(way, why_not=copy.reason)
        yield NewerOption(copy, way, cluster.may_be_of_other_cluster(copy, first.source or cluster.survivor))


def find_way_for_copy(cluster: ClusterFacts, copy: FoundCopy, ways: Sequence[Way]) -> Way | None:
    """Return the way that restores all of a copy."""
    restores = (way for way in ways if way.open and way.id in (Cure.SURVIVOR, Cure.SNAPSHOT))
    return next((way for way in restores if cluster.copy_of(way.source) == copy), None)


def _find_newer_copies(cluster: ClusterFacts, first: Way) -> list[FoundCopy]:
    if cluster.undecided:
        ends = [copy for copy in cluster.copies if copy.source in cluster.undecided]
        return ends + [copy for copy in cluster.copies if all(copy.source in end.lacks for end in ends)]
    if cluster.copy_of(first.source):
        return cluster.copies_newer_than(first.source)
    if cluster.copy_of(cluster.survivor):
        return cluster.copies_newer_than(cluster.survivor)
    rivals = [copy for copy in cluster.copies if copy.snapshot and (copy.kind is CopyKind.MEMBER or copy.chosen)]
    others = (copy for copy in cluster.copies if copy.snapshot and copy not in rivals)
    return [copy for copy in others if all(copy.source in rival.lacks for rival in rivals)]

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
        id_ = "set-aside-newer" if self.copy.kind is Kind.SET_ASIDE else "snapshot-newer"
        return id_, f"newer writes may be in {self.copy}: {self.copy.reason}"


def newer(c: Cluster, ways: Sequence[Way]) -> Iterator[Newer]:
    """Yield them, the best first. ``ways`` begins with the recommended one."""
    first = next(way for way in ways if way.id is not Cure.FENCE)
    for copy in _lacked(c, first):
        way = way_of(c, copy, ways)
        if not way and not ruled_out(c):
            rule = FromSnapshot() if copy.kind is Kind.BACKUP else Survivor()
            loses = "every change since that copy"
            way = rule.restoring(c, Rank.OFFER, "it may have newer writes", copy.source, loses, after(copy.revision))
            way = replace(way, why_not=copy.reason)
        yield Newer(copy, way, c.is_stranger(copy, first.source or c.survivor))


def way_of(c: Cluster, copy: FoundCopy, ways: Sequence[Way]) -> Way | None:
    """Return the way that restores all of a copy."""
    restores = (way for way in ways if way.open and way.id in (Cure.SURVIVOR, Cure.SNAPSHOT))
    return next((way for way in restores if c.copy_of(way.source) == copy), None)


def _lacked(c: Cluster, first: Way) -> list[FoundCopy]:
    if c.undecided:
        ends = [one for one in c.copies if one.source in c.undecided]
        return ends + [one for one in c.copies if all(one.source in end.lacks for end in ends)]
    if c.copy_of(first.source):
        return c.newer_than(first.source)
    if c.copy_of(c.survivor):
        return c.newer_than(c.survivor)
    rivals = [one for one in c.copies if one.snapshot and (one.kind is Kind.MEMBER or one.chosen)]
    others = (one for one in c.copies if one.snapshot and one not in rivals)
    return [one for one in others if all(one.source in rival.lacks for rival in rivals)]

"""The copies with writes that the recommendation lacks, newer or older. Each is named, and gets a plan. Pure."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from runbook.control_plane.facts.cause import Cure
from runbook.control_plane.facts.records.etcd import ClusterFacts
from runbook.control_plane.facts.records.snapshot import FoundCopy
from runbook.snapshots.sources.copies.copy import CopyKind
from runbook.snapshots.sources.copies.timing import Timing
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
    timing: Timing = Timing.NEWER

    @property
    def warning(self) -> tuple[str, str]:
        """The ID and the text of the warning about this copy, for programs."""
        if self.timing is not Timing.NEWER:
            return "older-history", f"the writes of an older history are in {self.copy}: {self.copy.reason}"
        warning_id = "set-aside-newer" if self.copy.kind is CopyKind.SET_ASIDE else "snapshot-newer"
        return warning_id, f"newer writes may be in {self.copy}: {self.copy.reason}"


def find_newer_options(cluster: ClusterFacts, ways: Sequence[Way]) -> Iterator[NewerOption]:
    """Yield them, the newer ones first. ``ways`` begins with the recommended one."""
    first = next(way for way in ways if way.id is not Cure.FENCE)
    lacked = sorted(_find_lacked_copies(cluster, first), key=lambda pair: list(Timing).index(pair[1]))
    for copy, timing in lacked:
        way = find_way_for_copy(cluster, copy, ways)
        if not way and not why_no_restore(cluster):
            rule = FromSnapshot() if copy.kind is CopyKind.BACKUP else FromSurvivor()
            loses = "every change since that copy"
            why = "it may have newer writes" if timing is Timing.NEWER else "it has the writes of an older history"
            way = rule.offer_restore(cluster, Rank.OFFER, why, copy.source, loses, losses_after(copy.revision))
            way = replace(way, why_not=copy.reason)
        is_stranger = cluster.may_be_of_other_cluster(copy, first.source or cluster.survivor)
        yield NewerOption(copy, way, is_stranger, timing=timing)


def find_way_for_copy(cluster: ClusterFacts, copy: FoundCopy, ways: Sequence[Way]) -> Way | None:
    """Return the way that restores all of a copy."""
    restores = (way for way in ways if way.open and way.id in (Cure.SURVIVOR, Cure.SNAPSHOT))
    return next((way for way in restores if cluster.copy_of(way.source) == copy), None)


def _find_lacked_copies(cluster: ClusterFacts, first: Way) -> list[tuple[FoundCopy, Timing]]:
    if cluster.undecided:
        ends = [copy for copy in cluster.copies if copy.source in cluster.undecided]
        return [*((end, Timing.NEWER) for end in ends), *_find_lacked_by_all(ends, cluster.copies)]
    if recommended := cluster.copy_of(first.source) or cluster.copy_of(cluster.survivor):
        return list(_find_lacked_by_all([recommended], cluster.copies))
    rivals = [copy for copy in cluster.copies if copy.snapshot and (copy.kind is CopyKind.MEMBER or copy.chosen)]
    return list(_find_lacked_by_all(rivals, [copy for copy in cluster.copies if copy.snapshot and copy not in rivals]))


def _find_lacked_by_all(rivals: Sequence[FoundCopy], copies: Sequence[FoundCopy]) -> Iterator[tuple[FoundCopy, Timing]]:
    """Yield the copies that each rival lacks. A copy counts as newer if it may be newer than any rival."""
    for copy in copies:
        if all(copy.source in rival.lacks for rival in rivals):
            timings = {rival.timing_of(copy) for rival in rivals}
            yield copy, next((timing for timing in Timing if timing in timings), Timing.NEWER)

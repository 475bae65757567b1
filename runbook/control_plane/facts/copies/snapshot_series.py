"""Find the last snapshot of each history among a cluster's snapshots of runbook, with few downloads."""

import bisect
import itertools
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field, replace

from runbook.control_plane.facts.copies.disk_copies import CopyOffer
from runbook.snapshots.sources import selection
from runbook.snapshots.sources.copies import lineage
from runbook.snapshots.sources.copies.copy import CopyState
from runbook.snapshots.stores.catalogue import Catalogue
from runbook.snapshots.stores.sidecar import Sidecar


@dataclass
class SnapshotSeries:
    """``good`` are the snapshots whose metadata files say so, the newest first. ``judge`` may download one."""

    good: Sequence[Sidecar]
    judge: Callable[[Sidecar], CopyOffer]
    offers: dict[str, CopyOffer] = field(default_factory=dict)
    """Of those that were judged, by their names."""

    def offer(self, sidecar: Sidecar) -> CopyOffer:
        """Judge a snapshot, but only once."""
        if sidecar.name not in self.offers:
            self.offers[sidecar.name] = self.judge(sidecar)
        return self.offers[sidecar.name]

    def find_history_ends(self) -> list[Sidecar]:
        """Judge and return the last snapshot of each history. For a damaged one, the one before it counts."""
        while intact := self._intact():
            ends = list(self._find_ends(intact))
            if len(self._intact()) == len(intact):
                return ends
        return []

    def find_newest(self, fits: Callable[[Sidecar], bool]) -> Sidecar | None:
        """Judge and return the newest snapshot that fits, and is not damaged."""
        fitting = filter(fits, self.good)
        return next((sidecar for sidecar in fitting if self.offer(sidecar).copy.state is not CopyState.DAMAGED), None)

    def up_to(self, last: Sidecar, listed: Catalogue) -> Catalogue:
        """Return the store's content without the damaged snapshots, and without the good ones after this one."""
        later = {sidecar.name for sidecar in self.good[: self.good.index(last)]}
        items = (item for item in listed.items if item.name not in later and not self._is_damaged(item.name))
        return replace(listed, items=tuple(items))

    def _find_ends(self, intact: Sequence[Sidecar]) -> Iterator[Sidecar]:
        starts = [intact.index(sidecar) for sidecar in selection.find_history_ends(intact)]
        for start, stop in itertools.pairwise([*starts, len(intact)]):
            snapshots = intact[start:stop]
            while snapshots:
                yield snapshots[0]
                snapshots = snapshots[self._count_since_restore(snapshots) :]

    def _is_damaged(self, name: str) -> bool:
        return name in self.offers and self.offers[name].copy.state is CopyState.DAMAGED

    def _intact(self) -> list[Sidecar]:
        return [sidecar for sidecar in self.good if not self._is_damaged(sidecar.name)]

    def _count_since_restore(self, snapshots: Sequence[Sidecar]) -> int:
        """Count those that are of the first one's log.

        Metadata files show no restore without a bump if it has caught up by the next snapshot. Content does.
        """
        newest = self.offer(snapshots[0]).copy
        if not newest.revision_at_log_start or (
            newest.writes and newest.writes.bumped_to == newest.revision_at_log_start
        ):
            return len(snapshots)

        def is_from_before(sidecar: Sidecar) -> bool:
            return not lineage.continues_its_log(newest, self.offer(sidecar).copy)

        # Only those above the revision of its source can be from after the restore. Mostly, all of them are.
        count = max(1, sum(sidecar.revision > newest.revision_at_log_start for sidecar in snapshots))
        if not is_from_before(snapshots[count - 1]):
            return count
        return bisect.bisect_left(snapshots, True, lo=1, hi=count - 1, key=is_from_before)

"""Find the last snapshot of each history among a cluster's snapshots of runbook, with few downloads."""

from __future__ import annotations

import bisect
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace

from runbook.sources import selection
from runbook.sources.copies import lineage
from runbook.sources.copies.copy import State
from runbook.stores.catalogue import Catalogue
from runbook.stores.sidecar import Sidecar
from runbook.triage.disk_copies import Offer


@dataclass
class SnapshotSeries:
    """``good`` are the snapshots whose metadata files say so, the newest first. ``judge`` may download one."""

    good: Sequence[Sidecar]
    judge: Callable[[Sidecar], Offer]
    offers: dict[str, Offer] = field(default_factory=dict)
    """Of those that were judged, by their names."""

    def offer(self, sidecar: Sidecar) -> Offer:
        """Judge a snapshot, but only once."""
        if sidecar.name not in self.offers:
            self.offers[sidecar.name] = self.judge(sidecar)
        return self.offers[sidecar.name]

    def ends(self) -> list[Sidecar]:
        """Judge and return the last snapshot of each history. For a damaged one, the one before it counts."""
        while intact := self._intact():
            ends = selection.ends(intact)
            for sidecar in ends:
                self.offer(sidecar)
            newest_history = intact[: intact.index(ends[1])] if ends[1:] else intact
            if hidden := self._last_before_a_restore(newest_history):
                ends.insert(1, hidden)
            if len(self._intact()) == len(intact):
                return ends
        return []

    def up_to(self, last: Sidecar, listed: Catalogue) -> Catalogue:
        """Return the store's content without the damaged snapshots, and without the good ones after this one."""
        later = {sidecar.name for sidecar in self.good[: self.good.index(last)]}
        items = (item for item in listed.items if item.name not in later and not self._is_damaged(item.name))
        return replace(listed, items=tuple(items))

    def _is_damaged(self, name: str) -> bool:
        return name in self.offers and self.offers[name].copy.state is State.DAMAGED

    def _intact(self) -> list[Sidecar]:
        return [sidecar for sidecar in self.good if not self._is_damaged(sidecar.name)]

    def _last_before_a_restore(self, history: Sequence[Sidecar]) -> Sidecar | None:
        """Metadata files show no restore without a bump if it has caught up by the next snapshot. Content does."""
        newest = self.offer(history[0]).copy
        if not newest.began or (newest.writes and newest.writes.bumped_to == newest.began):
            return None

        def is_from_before(sidecar: Sidecar) -> bool:
            return not lineage.continues_its_log(newest, self.offer(sidecar).copy)

        # Only those above the revision of its source can be from after the restore. Mostly, all of them are.
        at = max(1, sum(sidecar.revision > newest.began for sidecar in history))
        if is_from_before(history[at - 1]):
            at = bisect.bisect_left(history, True, lo=1, hi=at - 1, key=is_from_before)
        if at == len(history):
            return None
        self.offer(history[at])
        return history[at]

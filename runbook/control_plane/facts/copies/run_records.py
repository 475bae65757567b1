"""Which data a run has put in place or replaced, by its files on the hosts. Pure."""

import posixpath
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple
from urllib.parse import quote

from runbook.plan import generation
from runbook.plan.hidden_directories import HiddenDirectory
from runbook.snapshots.sources.copies import lineage
from runbook.snapshots.sources.copies.copy import CLOCK_TOLERANCE, Copy, CopyKind, Presence
from runbook.snapshots.sources.copies.search import Hit

_GENERATION = re.compile(r".*?/(?P<run>[^/]+)(/back-(?P<number>\d{1,6}))?")
_OLD_ENDING = re.escape(HiddenDirectory.OLD.value)
_SET_ASIDE_BY_RESTORE = re.compile(rf".*/\.(?P<tag>[^/.]+(?P<back>\.back-\d+)?){_OLD_ENDING}/member")


class _Swap(NamedTuple):
    """One marker of a swap. The order of the fields makes the latest one the greatest."""

    at: int
    run: str
    generation: int
    directory: str


@dataclass(frozen=True)
class SwapRecord:
    """The last swap of data that a run has made, ``at`` that time in seconds since 1970. Empty without one."""

    snapshot: str = ""
    """The path of the snapshot that it has restored."""
    brought_back: str = ""
    """For a rollback, the tag of the directory from which that snapshot was made."""
    at: int = 0

    @classmethod
    def from_markers(cls, markers: Sequence[Hit]) -> SwapRecord:
        """Read the markers that one host has of its swaps."""
        swaps = []
        for marker in markers:
            directory = posixpath.dirname(marker.path)
            if not marker.exposed and (parts := _GENERATION.fullmatch(directory)):
                swaps.append(_Swap(marker.modified_at, parts["run"], int(parts["number"] or 0), directory))
        if not swaps:
            return cls()
        last_run = max(swaps).run
        of_last_run = [swap for swap in swaps if swap.run == last_run]
        *earlier, last = sorted(of_last_run, key=lambda swap: (swap.generation, swap.at, swap.directory))
        brought_back = generation.generation_tag(last_run, earlier[-1].generation) if earlier else ""
        return cls(f"{last.directory}/snapshot.db", brought_back, last.at)

    def why_left_behind(self, directory: str) -> str:
        """Return why a directory is not of the present history; "" if no restore has set it aside for good."""
        if directory.endswith(f"{HiddenDirectory.DISCARDED.value}/member"):
            return "a rollback has discarded it"
        name = _SET_ASIDE_BY_RESTORE.fullmatch(directory)
        if not name or name["tag"] == self.brought_back:
            return ""
        return "a rollback has discarded it" if name["back"] else "a restore has replaced it"

    def mark_copies(self, copies: Sequence[Copy]) -> list[Copy]:
        """Mark the data that the swap has put in place, unless other data seems to have run since."""
        sources = [copy for copy in copies if self._has_restored(copy) and not copy.unusable]
        others = [copy for copy in copies if copy not in sources]
        given_up = [copy for copy in others if self._has_given_up(copy, sources)]
        if any(self._outdates(copy, [*sources, *given_up]) for copy in others):
            return list(copies)
        marked = {copy: replace(copy, abandoned=True) for copy in given_up}
        for copy in sources:
            marked[copy] = replace(copy, presence=max(copy.presence, Presence.RESTORED))
        return [marked.get(copy, copy) for copy in copies]

    def _has_given_up(self, copy: Copy, sources: Sequence[Copy]) -> bool:
        """Return True for a backup of an earlier restore. Its bump alone would let it pass for the run's result."""
        if copy.unusable or not (copy.is_restored and copy.writes and 0 < copy.last_write < self.at):
            return False
        return any(lineage.has_more(source, copy) for source in sources)

    def _outdates(self, copy: Copy, sources: Sequence[Copy]) -> bool:
        """Return True for a copy from after the swap that cannot come from it: somebody may have gone back by hand."""
        if copy.unusable or copy.withheld or copy.misfits or copy.last_write <= self.at + CLOCK_TOLERANCE:
            return False
        return any(lineage.fit_one_log(copy, source) or source.is_ahead_of(copy) for source in sources)

    def _has_restored(self, copy: Copy) -> bool:
        if self.brought_back:
            old_name = HiddenDirectory.OLD.name_for(self.brought_back)
            if copy.source.endswith(quote(f"/{old_name}/member")):
                return True
        return bool(self.snapshot) and copy.source.endswith(self.snapshot)


def withhold_replaced_by_repairs(copies: Sequence[Copy], kept: Sequence[Copy]) -> Iterator[Copy]:
    """Withhold what a repair has set aside. It has replaced that by the data in the snapshot that it has ``kept``."""
    saved = (copy.source for copy in kept if not (copy.unusable or copy.withheld))
    runs = [posixpath.basename(posixpath.dirname(url)) for url in saved if url.endswith("/before-repair.db")]
    for copy in copies:
        is_replaced = copy.kind is CopyKind.SET_ASIDE and any(f"/.{run}." in copy.source for run in runs)
        yield replace(copy, withheld="a repair has replaced it") if is_replaced else copy

"""The way ``salvage``. Nobody can tell what it loses, so only a person may choose it."""

from __future__ import annotations

from runbook.survey.cause import Cure
from runbook.survey.facts.etcd import Data
from runbook.triage.situation import Situation
from runbook.triage.way import Rank, Way, said
from runbook.triage.ways.restoring import Restore, blockers, with_option


class SalvageDisk(Restore):
    """Restore what can still be read of a damaged disk."""

    id = Cure.SALVAGE
    title = "salvage a damaged disk"
    open_if = "no member's data is intact, and a damaged database or log is left; it is never recommended"
    lost = "[what cannot be read](../other-clusters.md#salvage-a-damaged-disk), which is only partly known"

    def choose(self, s: Situation) -> Way:
        c = s.cluster
        if c.viable or any(m.data is Data.INTACT for m in c.members):
            return self.closed("a member's data is intact, or may be")
        damaged = [m for m in c.members if m.data is Data.DAMAGED and not m.bare]
        # With this fault the database is verified, and `survivor` restores all that there is.
        damaged = [m for m in damaged if m.fault != "old-log-damaged"]
        if not damaged or (c.survivor and c.complete):
            return self.closed("no damaged disk has more to give")
        if found := blockers(s):
            return self.closed(f"a restored member would fail too: {said(found)}")
        best = max(damaged, key=lambda m: (m.revision, m.has_database, m.name))
        source = f"member://{best.name}?salvage=true"
        if best.answers or any(m.data in (Data.FOREIGN, Data.REMOVED, Data.CORRUPT) for m in c.members):
            source = with_option(source, "force=true")
        why = f"the data of {best.name} is damaged, but parts of it may be readable"
        loses = "what cannot be read; the preview lists what is missing or may be stale, and what cannot be known"
        return self.restoring(c, Rank.OFFER, why, source, loses, (), "only a person can accept an unknown loss")


def is_all_that_is_left(s: Situation) -> bool:
    """Return True if a salvage is possible, and no other source is known."""
    c = s.cluster
    if any(map(c.failed_login, c.members)):
        return False
    if c.survivor or c.other_source or c.snapshot.url or c.dispute or c.no_plan:
        return False
    return SalvageDisk().judge(s).open

"""The way ``snapshot``, the last resort."""

from __future__ import annotations

from dataclasses import replace

from runbook.members.recovery.moment import rfc3339
from runbook.survey.cause import Cure
from runbook.survey.facts.etcd import Cluster, Data, names
from runbook.triage.situation import Situation
from runbook.triage.way import Rank, Way
from runbook.triage.ways.restoring import Restore, after
from runbook.triage.ways.salvage import is_all_that_is_left


class FromSnapshot(Restore):
    """Restore a backup."""

    id, title = Cure.SNAPSHOT, "restore a snapshot"
    open_if = "there is a snapshot, or no usable database was found; a log that continues the snapshot is applied to it"
    lost = "all changes since the snapshot, or since the end of that log"

    def choose(self, s: Situation) -> Way:
        c, taken = s.cluster, s.cluster.snapshot.revision or 0
        has_data = c.survivor or c.other_source or c.serves_its_data
        if has_data and not c.snapshot.url:
            return self.closed("no usable --snapshot was given, and a member still has data")
        given = "a run has kept a snapshot" if c.snapshot == c.kept else "a snapshot was given"
        why = given if has_data else "no disk that was read has a database that can be trusted"
        remarks = []
        if c.snapshot.searched and c.snapshot.url:
            best = "the newest good backup on the hosts"
            if c.newer_than(c.snapshot.url):
                best = "the best backup that triage may choose by itself"
            remarks.append(f"the source is {best}")
            found = f"{best} is {c.snapshot.url}"
            why = found if has_data else f"{why}; {found}"
        later = "it is the last resort"
        if unread := [m for m in c.members if m.data is Data.UNKNOWN]:
            later = f"the data of {names(unread)} was not verified, and may be newer than any snapshot"
        is_newer = _is_newer_than_the_disks(c)
        if is_newer:
            remarks.append(c.needs_restore or "it has later writes than any usable disk")
        rank = Rank.BEST_RESTORE if is_newer else Rank.RESTORE
        if (c.viable and not c.needs_restore) or (unread and not (is_newer and c.survivor)):
            rank = Rank.BEST_OFFER if is_newer else Rank.OFFER
        elif is_all_that_is_left(s):
            rank, later = Rank.OFFER, "no snapshot is known"
        if c.replay:
            way = self.restoring(c, rank, f"{why}; {c.replay.what}", c.replay.url, c.replay.loses, (), later)
            return replace(way, remark="; ".join((*remarks, c.replay.what)))
        loses = "every change since the snapshot"
        if (copy := c.copy_of(c.snapshot.url)) and copy.last_write:
            loses += f", whose last write was at {rfc3339(copy.last_write)}"
        newest = max((m.revision for m in c.members if m.data is Data.INTACT), default=0)
        newest = max(newest, c.other_source.revision if c.other_source else 0)
        if newest >= taken > 0 and not c.copies:
            loses += f": it has revision {taken}, and the members have {newest}"
        way = self.restoring(c, rank, why, c.snapshot.url, loses, after(taken), later)
        return replace(way, remark="; ".join(remarks))


def _is_newer_than_the_disks(c: Cluster) -> bool:
    """The saved facts of an older release have no ranking, but only revisions."""
    own = c.replay or c.snapshot
    if copy := c.copy_of(own.url):
        return copy.chosen and bool(c.survivor or c.other_source)
    return bool(c.other_source and c.other_source.revision < (own.revision or 0))

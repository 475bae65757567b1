"""The way ``snapshot``, the last resort."""

from __future__ import annotations

from collections.abc import Iterator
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

    id = Cure.SNAPSHOT
    title = "restore a snapshot"
    open_if = "there is a snapshot, or no usable database was found; a log that continues the snapshot is applied to it"
    lost = "all changes since the snapshot, or since the end of that log"

    def choose(self, s: Situation) -> Way:
        c = s.cluster
        if _has_data(c) and not c.snapshot.url:
            return self.closed("no usable --snapshot was given, and a member still has data")
        rank, why_not = _rank(s)
        if c.replay:
            way = self.restoring(c, rank, f"{_why(c)}; {c.replay.what}", c.replay.url, c.replay.loses, (), why_not)
        else:
            way = self.restoring(c, rank, _why(c), c.snapshot.url, _loss(c), after(c.snapshot.revision or 0), why_not)
        return replace(way, remark="; ".join(_remarks(c)))


def _has_data(c: Cluster) -> bool:
    return bool(c.survivor or c.other_source or c.serves_its_data)


def _rank(s: Situation) -> tuple[Rank, str]:
    """Return the way's rank, and why another way may come first."""
    c = s.cluster
    is_newer = _is_newer_than_the_disks(c)
    why_not = "it is the last resort"
    if unread := [m for m in c.members if m.data is Data.UNKNOWN]:
        why_not = f"the data of {names(unread)} was not verified, and may be newer than any snapshot"
    if (c.viable and not c.needs_restore) or (unread and not (is_newer and c.survivor)):
        return (Rank.BEST_OFFER if is_newer else Rank.OFFER), why_not
    if is_all_that_is_left(s):
        return Rank.OFFER, "no snapshot is known"
    return (Rank.BEST_RESTORE if is_newer else Rank.RESTORE), why_not


def _found_by_the_search(c: Cluster) -> str:
    """Describe a source that nobody has named; "" for any other."""
    if not (c.snapshot.searched and c.snapshot.url):
        return ""
    if c.newer_than(c.snapshot.url):
        return "the best backup that triage may choose by itself"
    return "the newest good backup on the hosts"


def _why(c: Cluster) -> str:
    reasons = [] if _has_data(c) else ["no disk that was read has a database that can be trusted"]
    if found := _found_by_the_search(c):
        reasons.append(f"{found} is {c.snapshot.url}")
    given = "a run has kept a snapshot" if c.snapshot == c.kept else "a snapshot was given"
    return "; ".join(reasons) or given


def _remarks(c: Cluster) -> Iterator[str]:
    if found := _found_by_the_search(c):
        yield f"the source is {found}"
    if _is_newer_than_the_disks(c):
        yield c.needs_restore or "it has later writes than any usable disk"
    if c.replay:
        yield c.replay.what


def _loss(c: Cluster) -> str:
    loses = "every change since the snapshot"
    if (copy := c.copy_of(c.snapshot.url)) and copy.last_write:
        loses += f", whose last write was at {rfc3339(copy.last_write)}"
    taken = c.snapshot.revision or 0
    newest = max((m.revision for m in c.members if m.data is Data.INTACT), default=0)
    newest = max(newest, c.other_source.revision if c.other_source else 0)
    if newest >= taken > 0 and not c.copies:
        loses += f": it has revision {taken}, and the members have {newest}"
    return loses


def _is_newer_than_the_disks(c: Cluster) -> bool:
    """The saved facts of an older release have no ranking, but only revisions."""
    own = c.replay or c.snapshot
    if copy := c.copy_of(own.url):
        return copy.chosen and bool(c.survivor or c.other_source)
    return bool(c.other_source and c.other_source.revision < (own.revision or 0))

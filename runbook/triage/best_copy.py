"""Rank all copies that triage has found, and enter the result in the facts."""

from __future__ import annotations

import contextlib
import posixpath
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from typing import IO

from runbook.base import scratch
from runbook.base.errors import Refused
from runbook.base.text import some
from runbook.cluster.host_config import ETCD_PREFIX
from runbook.etcd_files.format.bolt import NotBolt
from runbook.hosts.upload import SourceTrouble
from runbook.members.recovery import as_copy
from runbook.members.recovery.disks import Disk
from runbook.members.recovery.history import events
from runbook.members.recovery.sources import from_snapshot
from runbook.model.plan import Recovery
from runbook.sources.copies import in_store
from runbook.sources.copies.copy import Copy, Kind
from runbook.sources.copies.ranking import Ranking, rank
from runbook.survey.facts.etcd import Cluster, Data, OtherSource, SetAside
from runbook.survey.facts.snapshot import FoundCopy, Searched, Source
from runbook.triage import disk_copies, given_snapshot
from runbook.triage.backups import Backups
from runbook.triage.deletions import deletions
from runbook.triage.disk_copies import Aside, Offer
from runbook.triage.given_snapshot import plain_file
from runbook.triage.newer_copies import PLANS
from runbook.triage.ways.restoring import with_option


@dataclass(frozen=True)
class Found:
    """All that may hold the cluster's data. The members' ``disks`` were judged. Deletions count from ``since``."""

    disks: Sequence[Disk]
    aside: Sequence[Aside]
    backups: Backups
    prefix: str = ETCD_PREFIX
    since: float = 0.0


def is_in_question(c: Cluster) -> bool:
    """Return True if the members' own data may not be enough. A cluster that serves its data costs no copy."""
    if c.began_empty or c.unconfigured or c.dispute or not c.viable:
        return True
    return not c.quorum and (not c.survivor or sum(1 for m in c.voting if m.broken or m.silent) > c.spare)


def best_backup(backups: Backups) -> Source:
    """Return the best of the backups that were read, without a look at any disk."""
    offers = list(backups.offers())
    ranking = rank([one.copy for one in offers])
    return _snapshot(_best(offers, ranking, Kind.BACKUP), ranking, backups)


def chosen(c: Cluster, found: Found) -> Cluster:
    """Return the facts with all copies, and with the best backup and the best disk as the sources. Raises OSError."""
    backups, members = found.backups, list(disk_copies.of_members(c, found.disks))
    survivor = next((one.disk for one in members if one.copy.source == c.survivor), None)
    aside = disk_copies.of_set_aside(found.aside, backups.wanted, survivor, found.prefix)
    known = [one.copy for one in (*members, *aside.values())]
    backups.read_store(known)
    named = list(given_snapshot.offers(backups, c, found.disks))
    backups.read_hosts([*known, *(one.copy for one in named)])
    backups.reading.look_for_restores(backups.with_own(known))
    others = [*aside.values(), *named, *backups.offers()]
    if any(not one.copy.unusable for one in others):
        members = list(disk_copies.of_members(c, found.disks, found.prefix))
    offers = _distinct([*members, *_by_repairs(others)])
    if c.dispute:
        offers = [replace(one, copy=replace(one.copy, withheld=disk_copies.DISPUTED)) for one in offers]
    elif not c.survivor and (base := named[0] if named else _best(offers, _ranked(offers), Kind.BACKUP)):
        offers += _continued_by_log(c, base, found.disks)
    ranking = _ranked(offers)
    c = _with_sources(c, offers, ranking, found)
    return replace(
        c,
        copies=tuple(_entries(c, offers, ranking)),
        searched=(*backups.searched, *(Searched("", limit=one) for one in _limits(ranking, backups))),
        set_aside=tuple(_set_aside(one, offer.copy) for one, offer in aside.items()),
    )


def _ranked(offers: Sequence[Offer]) -> Ranking:
    return rank([one.copy for one in offers])


def _distinct(offers: Sequence[Offer]) -> list[Offer]:
    found: dict[str, Offer] = {}
    for one in offers:
        found.setdefault(one.copy.source, one)
    return list(found.values())


def _by_repairs(offers: Sequence[Offer]) -> Iterator[Offer]:
    """A repair has replaced the data that it has set aside by the data in its snapshot."""
    saved = (one.copy.source for one in offers if one.is_kept and not (one.copy.unusable or one.copy.withheld))
    runs = [posixpath.basename(posixpath.dirname(url)) for url in saved if url.endswith("/before-repair.db")]
    for one in offers:
        if one.copy.kind is Kind.SET_ASIDE and any(f"/.{run}." in one.copy.source for run in runs):
            yield replace(one, copy=replace(one.copy, withheld="a repair has replaced it"))
        else:
            yield one


def _best(offers: Sequence[Offer], ranking: Ranking, *kinds: Kind) -> Offer | None:
    by_source = {one.copy.source: one for one in offers}
    usable = (one for one in ranking.copies if one.kind in kinds and one.source in by_source and not one.unusable)
    best = rank([by_source[one.source].copy for one in usable]).chosen
    return by_source[best.source] if best else None


def _with_sources(c: Cluster, offers: Sequence[Offer], ranking: Ranking, found: Found) -> Cluster:
    is_named = found.backups.is_named
    backup = _best([one for one in offers if not (is_named and one.is_kept)], ranking, Kind.BACKUP)
    kept = _best([one for one in offers if one.is_kept], ranking, Kind.BACKUP)
    c = replace(c, snapshot=_snapshot(backup, ranking, found.backups), replay=backup.other if backup else None)
    if kept and (not c.survivor or kept.copy == ranking.chosen):
        c = replace(c, kept=c.snapshot if kept == backup else kept.snapshot)
    if is_named and kept and kept.copy == ranking.chosen:
        url, revision = kept.copy.source, kept.copy.revision
        what = f"the snapshot that a run has kept, {url} (revision {revision}),"
        return replace(c, other_source=OtherSource(url, revision, what, "every change since that snapshot"))
    if not (disk := _best(offers, ranking, Kind.MEMBER, Kind.SET_ASIDE)):
        return c
    if disk.other and disk.other.has_log and disk.disk:
        logged, deleted = deletions(events(disk.disk), found.since)
        c = replace(c, compacted=disk.disk.compacted, logged=logged, deletions=deleted)
    return replace(c, other_source=disk.other)


def _snapshot(best: Offer | None, ranking: Ranking, backups: Backups) -> Source:
    """Return the source of the way ``snapshot``, with the warnings of the search."""
    given = source = backups.given
    if best and best.snapshot and not backups.is_named:
        source = best.snapshot
    elif not (backups.is_named or (given.store and given.store.trouble)):
        source = Source()
    was_read = given.store and any(one.place == given.store.url for one in backups.searched)
    doubts = ["" if was_read else given.damage, source.damage, *(backups.strange_owner(best.copy) if best else ())]
    doubts += [one.saw for one in in_store.about_reading(backups.reading, ranking)]
    doubts += [
        *(one.limit for one in backups.searched),
        *_limits(ranking, backups),
        *backups.passed_over(ranking.newer),
    ]
    return replace(source, damage="; ".join(filter(None, dict.fromkeys(doubts))), store=given.store)


def _limits(ranking: Ranking, backups: Backups) -> Iterator[str]:
    yield from backups.reading.limits()
    if left := [one.source for one in ranking.copies if one.unusable == disk_copies.TOO_MANY]:
        yield f"{disk_copies.TOO_MANY}, and not {some(left, 2)}"


def _set_aside(place: Aside, copy: Copy) -> SetAside:
    why = copy.unusable or ("" if place.unplanned_host else place.withheld)
    return SetAside(place.disk.name, place.directory, 0 if why else copy.revision, why)


def _entries(c: Cluster, offers: Sequence[Offer], ranking: Ranking) -> Iterator[FoundCopy]:
    by_source = {one.copy.source: one for one in offers}
    planned = {c.survivor, c.snapshot.url, *(one.url for one in (c.other_source, c.replay) if one)}
    planned |= {one.source for one in ranking.newer[:PLANS]}
    for copy in ranking.copies:
        offer = by_source[copy.source]
        source = offer.snapshot or Source(copy.source)
        if offer.other:
            source = Source(copy.source, recipients=source.recipients, cluster=source.cluster)
        is_compared = copy.source in planned or (copy.kind is Kind.MEMBER and not copy.unusable)
        yield FoundCopy(
            source=copy.source,
            kind=copy.kind,
            state=copy.state,
            reason=ranking.reason(copy),
            revision=copy.revision,
            last_write=copy.last_write,
            chosen=copy == ranking.chosen,
            count=copy.count,
            lacks=tuple(one.source for one in ranking.newer_than(copy)) if is_compared else (),
            snapshot=None if copy.unusable else source,
            unplanned_host=offer.unplanned_host,
        )


def _continued_by_log(cluster: Cluster, backup: Offer, disks: Sequence[Disk]) -> Iterator[Offer]:
    """Yield the snapshot with a log that continues it, if there is one. The log's own database is not needed."""
    left_out = {m.name for m in cluster.members if m.data in (Data.EMPTY, Data.FOREIGN) or m.bare}
    logs, snapshot = [disk for disk in disks if disk.log and disk.name not in left_out], backup.snapshot
    if not (logs and snapshot):
        return
    logs.sort(key=lambda disk: disk.candidate().log_end, reverse=True)
    try:
        with contextlib.ExitStack() as held:
            if base := plain_file(snapshot, disks, held):
                name, revision = _replayed(base, snapshot.url, logs)
            else:
                name, revision = _estimated(logs[0], snapshot.revision or 0)
    except (Refused, NotBolt, SourceTrouble):
        return
    if revision <= (snapshot.revision or 0):
        return
    what = f"the log of {name} continues the snapshot up to revision {revision}"
    loses = f"only writes that the log of {name} lacks; none if that member was up to date, and its log is whole"
    url = with_option(snapshot.url, f"until={revision}")
    written = as_copy.last_write(next(disk for disk in logs if disk.name == name)) or backup.copy.last_write
    copy = replace(backup.copy, source=url, revision=revision, last_write=written, writes=None, by_clock=False)
    yield Offer(copy, snapshot, OtherSource(url, revision, what, loses))


def _replayed(base: IO[bytes], url: str, logs: Sequence[Disk]) -> tuple[str, int]:
    """Return the first of these logs that continues the snapshot, and its last revision; 0 if none does."""
    for disk in logs:
        with contextlib.suppress(Refused), scratch.room(0) as out:
            return disk.name, from_snapshot(base, [disk], Recovery(base=url), out).revision
    return "", 0


def _estimated(disk: Disk, taken: int) -> tuple[str, int]:
    """Return the log's name and its last revision, as far as its requests show it; 0 if it begins too late."""
    first = last = 0
    for event in events(disk, uncertain=True):
        first, last = first or event.revision, max(last, event.revision)
    return disk.name, last if 0 < first <= taken + 1 and taken else 0

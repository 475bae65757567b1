"""Rank all copies that triage has found, and enter the result in the facts."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from runbook.base.text import some
from runbook.cluster.host_config import ETCD_PREFIX
from runbook.members.recovery.disks import Disk
from runbook.members.recovery.history import events
from runbook.sources.copies import in_store, lineage
from runbook.sources.copies.copy import Copy, Kind, Presence
from runbook.sources.copies.ranking import Ranking, rank
from runbook.sources.foreign.belonging import OTHER_CA
from runbook.survey.facts.etcd import Cluster, OtherSource, SetAside
from runbook.survey.facts.snapshot import FoundCopy, Searched, Source
from runbook.triage import disk_copies, given_snapshot, old_data, orphan_logs, run_records
from runbook.triage.backups import Backups
from runbook.triage.deletions import deletions, to_undo
from runbook.triage.disk_copies import Aside, Offer

_NEW_CA = "it does not know the hosts' CA, so it is of another cluster, or from before a new CA"
_UNDECIDED = "nothing shows which history the cluster ran last, so a person must choose"


@dataclass(frozen=True)
class Found:
    """All that may hold the cluster's data. The members' ``disks`` were judged. Deletions count from ``since``."""

    disks: Sequence[Disk]
    aside: Sequence[Aside]
    backups: Backups
    prefix: str = ETCD_PREFIX
    since: float = 0.0
    deep: bool = False
    """Whether a directory is read even if its position shows that another copy continues it."""


def is_in_question(c: Cluster) -> bool:
    """Return True if the members' own data may not be enough. A cluster that serves its data costs no copy."""
    if c.began_empty or c.unconfigured or c.dispute or not c.viable:
        return True
    if c.quorum:
        return False
    return not c.survivor or sum(1 for m in c.voting if m.broken or m.silent) > c.spare


def best_backup(backups: Backups) -> Source:
    """Return the best of the backups that were read, without a look at any disk."""
    offers = list(backups.offers())
    ranking = rank([one.copy for one in offers])
    return _snapshot(_best(offers, ranking, Kind.BACKUP), ranking, backups)


def chosen(c: Cluster, found: Found) -> Cluster:
    """Return the facts with all copies, and with the best backup and the best disk as the sources. Raises OSError."""
    backups = found.backups
    offers, aside = _gathered(c, found)
    offers = _with_signs(offers, backups)
    logs = [] if c.dispute or c.survivor else orphan_logs.of_members(c, found.disks)
    offers += _with_a_log(offers, logs, found)
    offers, undecided = _left_to_a_person(c, offers)
    ranking = _ranked(offers)
    backups.searched += [Searched("", limit=saw) for saw in orphan_logs.unused(logs, ranking.chosen)]
    c = _with_sources(replace(c, undecided=undecided), offers, ranking, found)
    member = next((copy for copy in ranking.copies if copy.source == c.survivor), None)
    if c.viable and member and not member.unusable:
        needs_restore = old_data.against_a_start(c, member, ranking)
        c = replace(c, unexplained=old_data.unexplained(member, ranking), needs_restore=needs_restore)
    ranked = {copy.source: copy for copy in ranking.copies}
    return replace(
        c,
        copies=tuple(_entries(c, offers, ranking, backups)),
        searched=(*backups.searched, *(Searched("", limit=one) for one in _limits(ranking, backups))),
        set_aside=tuple(_set_aside(one, ranked[offer.copy.source]) for one, offer in aside.items()),
    )


def beside_the_members(c: Cluster, ranked: Cluster) -> Cluster:
    """Take from the result of :func:`chosen` only what concerns a cluster that keeps its data, if it may."""
    is_behind = ranked.needs_restore or ranked.newer_than(c.survivor)
    if not (is_behind or any(copy.in_doubt for copy in ranked.copies)):
        return c
    if is_behind and not c.quorum:
        return ranked
    return replace(c, copies=ranked.copies, searched=ranked.searched, unexplained=ranked.unexplained)


def before_deletion(c: Cluster, backups: Backups) -> Source | None:
    """Return the backup that undoes the deletions, if the best one is from after them."""
    if c.snapshot.url and not c.snapshot.revision:  # with a shipped log, the run finds its base
        return None
    for deletion in to_undo(c.deletions):
        if 0 < (c.snapshot.revision or 0) < deletion.revision:
            return None
        backups.read_store()
        if earlier := backups.before(deletion.revision):
            return earlier
    return None


def _gathered(c: Cluster, found: Found) -> tuple[list[Offer], dict[Aside, Offer]]:
    """Read all that may matter. Return every copy, and those of the directories again."""
    backups = found.backups
    members = list(disk_copies.of_members(c, found.disks))
    survivor = next((one.disk for one in members if one.copy.source == c.survivor), None)
    known = [one.copy for one in members]
    continuing = None if found.deep or c.began_empty else known
    aside = disk_copies.of_set_aside(found.aside, backups.wanted, backups.records, survivor, continuing, found.prefix)
    known += [one.copy for one in aside.values()]
    backups.read_store(known)
    named = list(given_snapshot.offers(backups, c, found.disks))
    backups.read_hosts([*known, *(one.copy for one in named)])
    backups.reading.look_for_restores(backups.with_own(known), samples=c.serves_its_data)
    others = [*aside.values(), *named, *backups.offers()]
    if any(one.copy.unusable in ("", OTHER_CA) for one in others):
        members = list(disk_copies.of_members(c, found.disks, found.prefix))
    if c.serves_its_data and c.survivor and members:
        serving = members[0].copy
        others = [one for one in others if one.disk or not old_data.was_saved_meanwhile(one.copy, serving, found.disks)]
    return _distinct([*members, *others]), aside


def _with_signs(offers: Sequence[Offer], backups: Backups) -> list[Offer]:
    """Add what the hosts' CA and the runs' records say of each copy."""
    copies = [one.copy for one in offers]
    fitting = [copy for copy in copies if not (copy.unusable or copy.withheld)]
    copies = [_despite_its_ca(copy, fitting) for copy in copies]
    copies = list(run_records.after_repairs(copies, [one.copy for one in offers if one.is_kept]))
    return [replace(offer, copy=copy) for offer, copy in zip(offers, backups.records.marked(copies), strict=True)]


def _despite_its_ca(copy: Copy, fitting: Sequence[Copy]) -> Copy:
    """Another CA alone makes no other cluster. It does together with another UID than that of data which fits."""
    if copy.unusable != OTHER_CA:
        return copy
    uids = {other.uid for other in fitting if other.evidence >= copy.evidence}
    if uids and copy.uid not in uids:
        return copy
    return replace(copy, unusable="", withheld=copy.withheld or _NEW_CA)


def _with_a_log(offers: Sequence[Offer], logs: Sequence[Disk], found: Found) -> list[Offer]:
    by_source = {one.copy.source: one for one in offers}
    usable = [copy for copy in _ranked(offers).copies if not copy.unusable] if logs else []
    usable.sort(key=lambda copy: (copy.presence is not Presence.NAMED, bool(copy.withheld)))
    bases = [by_source[copy.source] for copy in usable if not by_source[copy.source].unplanned_host]
    continued = orphan_logs.applied(logs, bases, found.disks, found.prefix)
    return [continued] if continued else []


def _left_to_a_person(c: Cluster, offers: list[Offer]) -> tuple[list[Offer], tuple[str, ...]]:
    """Withhold all copies if histories compete. Also return the rivals, unless the members' own dispute names them."""
    if c.dispute:
        return [replace(one, copy=replace(one.copy, withheld=disk_copies.DISPUTED)) for one in offers], ()
    ranking = _ranked(offers)
    if not ranking.rivals or c.viable:
        return offers, ()
    judged = {copy.source: replace(copy, withheld=copy.withheld or _UNDECIDED) for copy in ranking.copies}
    withheld = [replace(one, copy=judged[one.copy.source]) for one in offers]
    return withheld, tuple(copy.source for copy in ranking.rivals)


def _ranked(offers: Sequence[Offer]) -> Ranking:
    return rank([one.copy for one in offers])


def _distinct(offers: Sequence[Offer]) -> list[Offer]:
    found: dict[str, Offer] = {}
    for one in offers:
        found.setdefault(one.copy.source, one)
    return list(found.values())


def _best(offers: Sequence[Offer], ranking: Ranking, *kinds: Kind) -> Offer | None:
    by_source = {one.copy.source: one for one in offers}
    usable = (one for one in ranking.copies if one.kind in kinds and one.source in by_source and not one.unusable)
    candidates = [by_source[one.source].copy for one in usable]
    best = ranking.chosen if ranking.chosen in candidates else rank(candidates).chosen
    return by_source[best.source] if best else None


def _with_sources(c: Cluster, offers: Sequence[Offer], ranking: Ranking, found: Found) -> Cluster:
    is_named = found.backups.is_named
    backup = _best([one for one in offers if not (is_named and one.is_kept)], ranking, Kind.BACKUP)
    kept = _best([one for one in offers if one.is_kept], ranking, Kind.BACKUP)
    c = replace(c, snapshot=_snapshot(backup, ranking, found.backups), replay=backup.other if backup else None)
    if kept and (not c.survivor or kept.copy == ranking.chosen):
        c = replace(c, kept=c.snapshot if kept == backup else kept.snapshot)
    if is_named and kept and kept.copy == ranking.chosen:
        url = kept.copy.source
        revision = kept.copy.revision
        what = f"the snapshot that a run has kept, {url} (revision {revision}),"
        return replace(c, other_source=OtherSource(url, revision, what, "every change since that snapshot"))
    disk = _best(offers, ranking, Kind.MEMBER, Kind.SET_ASIDE)
    if not disk:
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
    doubts = [] if was_read else [given.damage]
    doubts.append(source.damage)
    if best:
        doubts += backups.strange_owner(best.copy)
    doubts += [one.saw for one in in_store.about_reading(backups.reading, ranking)]
    doubts += [f"{one.source}: {one.remark}" for one in ranking.copies if one.remark and not one.unusable]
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


def _entries(c: Cluster, offers: Sequence[Offer], ranking: Ranking, backups: Backups) -> Iterator[FoundCopy]:
    in_doubt = {copy.source for copy in backups.reading.in_doubt(ranking)}
    by_source = {one.copy.source: one for one in offers}
    planned = {*c.undecided, c.survivor, c.snapshot.url, *(one.url for one in (c.other_source, c.replay) if one)}
    planned |= {copy.source for copy in ranking.newer}
    for copy in ranking.copies:
        offer = by_source[copy.source]
        source = offer.snapshot or Source(copy.source)
        if offer.other:
            source = Source(
                copy.source, recipients=source.recipients, cluster=source.cluster, is_database=source.is_database
            )
        is_compared = copy.source in planned or (copy.kind is Kind.MEMBER and not copy.unusable)
        lacked = ranking.newer_than(copy) if is_compared else []
        yield FoundCopy(
            source=copy.source,
            kind=copy.kind,
            state=copy.state,
            reason=ranking.reason(copy),
            revision=copy.revision,
            last_write=copy.last_write,
            chosen=copy == ranking.chosen,
            count=copy.count,
            lacks=tuple(other.source for other in lacked),
            strangers=tuple(other.source for other in lacked if lineage.may_be_two_clusters(other, copy)),
            snapshot=None if copy.unusable else source,
            unplanned_host=offer.unplanned_host,
            in_doubt=copy.source in in_doubt,
        )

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


def is_in_question(cluster: Cluster) -> bool:
    """Return True if the members' own data may not be enough. A cluster that serves its data costs no copy."""
    if cluster.began_empty or cluster.unconfigured or cluster.dispute or not cluster.viable:
        return True
    if cluster.quorum:
        return False
    return not cluster.survivor or sum(1 for member in cluster.voting if member.broken or member.silent) > cluster.spare


def best_backup(backups: Backups) -> Source:
    """Return the best of the backups that were read, without a look at any disk."""
    offers = list(backups.offers())
    ranking = rank([offer.copy for offer in offers])
    return _choose_snapshot_source(_find_best_offer(offers, ranking, Kind.BACKUP), ranking, backups)


def chosen(cluster: Cluster, locations: Found) -> Cluster:
    """Return the facts with all copies, and with the best backup and the best disk as the sources. Raises OSError."""
    backups = locations.backups
    offers, aside = _gather_offers(cluster, locations)
    offers = _apply_ca_and_run_records(offers, backups)
    logs = [] if cluster.dispute or cluster.survivor else orphan_logs.of_members(cluster, locations.disks)
    offers += _offer_with_orphan_log(offers, logs, locations)
    offers, undecided = _withhold_competing_copies(cluster, offers)
    ranking = _rank_offers(offers)
    backups.searched += [Searched("", limit=saw) for saw in orphan_logs.unused(logs, ranking.chosen)]
    cluster = _with_sources(replace(cluster, undecided=undecided), offers, ranking, locations)
    member = next((copy for copy in ranking.copies if copy.source == cluster.survivor), None)
    if cluster.viable and member and not member.unusable:
        needs_restore = old_data.against_a_start(cluster, member, ranking)
        cluster = replace(cluster, unexplained=old_data.unexplained(member, ranking), needs_restore=needs_restore)
    ranked = {copy.source: copy for copy in ranking.copies}
    return replace(
        cluster,
        copies=tuple(_describe_copies(cluster, offers, ranking, backups)),
        searched=(*backups.searched, *(Searched("", limit=limit) for limit in _describe_limits(ranking, backups))),
        set_aside=tuple(_set_aside(directory, ranked[offer.copy.source]) for directory, offer in aside.items()),
    )


def beside_the_members(cluster: Cluster, ranked: Cluster) -> Cluster:
    """Take from the result of :func:`chosen` only what concerns a cluster that keeps its data, if it may."""
    is_behind = ranked.needs_restore or ranked.newer_than(cluster.survivor)
    if not (is_behind or any(copy.in_doubt for copy in ranked.copies)):
        return cluster
    if is_behind and not cluster.quorum:
        return ranked
    return replace(cluster, copies=ranked.copies, searched=ranked.searched, unexplained=ranked.unexplained)


def before_deletion(cluster: Cluster, backups: Backups) -> Source | None:
    """Return the backup that undoes the deletions, if the best one is from after them."""
    if cluster.snapshot.url and not cluster.snapshot.revision:  # with a shipped log, the run finds its base
        return None
    for deletion in to_undo(cluster.deletions):
        if 0 < (cluster.snapshot.revision or 0) < deletion.revision:
            return None
        backups.read_store()
        if earlier := backups.before(deletion.revision):
            return earlier
    return None


def _gather_offers(cluster: Cluster, locations: Found) -> tuple[list[Offer], dict[Aside, Offer]]:
    """Read all that may matter. Return every copy, and those of the directories again."""
    backups = locations.backups
    members = list(disk_copies.of_members(cluster, locations.disks))
    survivor = next((offer.disk for offer in members if offer.copy.source == cluster.survivor), None)
    known = [offer.copy for offer in members]
    continuing = None if locations.deep or cluster.began_empty else known
    aside = disk_copies.of_set_aside(
        locations.aside, backups.wanted, backups.records, survivor, continuing, locations.prefix
    )
    known += [offer.copy for offer in aside.values()]
    backups.read_store(known)
    named = list(given_snapshot.offers(backups, cluster, locations.disks))
    backups.read_hosts([*known, *(offer.copy for offer in named)])
    backups.reading.look_for_restores(backups.with_own(known), samples=cluster.serves_its_data)
    others = [*aside.values(), *named, *backups.offers()]
    if any(offer.copy.unusable in ("", OTHER_CA) for offer in others):
        members = list(disk_copies.of_members(cluster, locations.disks, locations.prefix))
    if cluster.serves_its_data and cluster.survivor and members:
        serving = members[0].copy
        others = [
            offer
            for offer in others
            if offer.disk or not old_data.was_saved_meanwhile(offer.copy, serving, locations.disks)
        ]
    return _drop_duplicates([*members, *others]), aside


def _apply_ca_and_run_records(offers: Sequence[Offer], backups: Backups) -> list[Offer]:
    """Add what the hosts' CA and the runs' records say of each copy."""
    copies = [offer.copy for offer in offers]
    fitting = [copy for copy in copies if not (copy.unusable or copy.withheld)]
    copies = [_reconsider_other_ca(copy, fitting) for copy in copies]
    copies = list(run_records.after_repairs(copies, [offer.copy for offer in offers if offer.is_kept]))
    return [replace(offer, copy=copy) for offer, copy in zip(offers, backups.records.marked(copies), strict=True)]


def _reconsider_other_ca(copy: Copy, fitting: Sequence[Copy]) -> Copy:
    """Another CA alone makes no other cluster. It does together with another UID than that of data which fits."""
    if copy.unusable != OTHER_CA:
        return copy
    uids = {other.uid for other in fitting if other.evidence >= copy.evidence}
    if uids and copy.uid not in uids:
        return copy
    return replace(copy, unusable="", withheld=copy.withheld or _NEW_CA)


def _offer_with_orphan_log(offers: Sequence[Offer], logs: Sequence[Disk], locations: Found) -> list[Offer]:
    by_source = {offer.copy.source: offer for offer in offers}
    usable = [copy for copy in _rank_offers(offers).copies if not copy.unusable] if logs else []
    usable.sort(key=lambda copy: (copy.presence is not Presence.NAMED, bool(copy.withheld)))
    bases = [by_source[copy.source] for copy in usable if not by_source[copy.source].unplanned_host]
    continued = orphan_logs.applied(logs, bases, locations.disks, locations.prefix)
    return [continued] if continued else []


def _withhold_competing_copies(cluster: Cluster, offers: list[Offer]) -> tuple[list[Offer], tuple[str, ...]]:
    """Withhold all copies if histories compete. Also return the rivals, unless the members' own dispute names them."""
    if cluster.dispute:
        return [replace(offer, copy=replace(offer.copy, withheld=disk_copies.DISPUTED)) for offer in offers], ()
    ranking = _rank_offers(offers)
    if not ranking.rivals or cluster.viable:
        return offers, ()
    judged = {copy.source: replace(copy, withheld=copy.withheld or _UNDECIDED) for copy in ranking.copies}
    withheld = [replace(offer, copy=judged[offer.copy.source]) for offer in offers]
    return withheld, tuple(copy.source for copy in ranking.rivals)


def _rank_offers(offers: Sequence[Offer]) -> Ranking:
    return rank([offer.copy for offer in offers])


def _drop_duplicates(offers: Sequence[Offer]) -> list[Offer]:
    by_source: dict[str, Offer] = {}
    for offer in offers:
        by_source.setdefault(offer.copy.source, offer)
    return list(by_source.values())


def _find_best_offer(offers: Sequence[Offer], ranking: Ranking, *kinds: Kind) -> Offer | None:
    by_source = {offer.copy.source: offer for offer in offers}
    usable = (copy for copy in ranking.copies if copy.kind in kinds and copy.source in by_source and not copy.unusable)
    candidates = [by_source[copy.source].copy for copy in usable]
    best = ranking.chosen if ranking.chosen in candidates else rank(candidates).chosen
    return by_source[best.source] if best else None


def _with_sources(cluster: Cluster, offers: Sequence[Offer], ranking: Ranking, locations: Found) -> Cluster:
    is_named = locations.backups.is_named
    backup = _find_best_offer([offer for offer in offers if not (is_named and offer.is_kept)], ranking, Kind.BACKUP)
    kept = _find_best_offer([offer for offer in offers if offer.is_kept], ranking, Kind.BACKUP)
    cluster = replace(
        cluster,
        snapshot=_choose_snapshot_source(backup, ranking, locations.backups),
        replay=backup.other if backup else None,
    )
    if kept and (not cluster.survivor or kept.copy == ranking.chosen):
        cluster = replace(cluster, kept=cluster.snapshot if kept == backup else kept.snapshot)
    if is_named and kept and kept.copy == ranking.chosen:
        url = kept.copy.source
        revision = kept.copy.revision
        what = f"the snapshot that a run has kept, {url} (revision {revision}),"
        return replace(cluster, other_source=OtherSource(url, revision, what, "every change since that snapshot"))
    disk = _find_best_offer(offers, ranking, Kind.MEMBER, Kind.SET_ASIDE)
    if not disk:
        return cluster
    if disk.other and disk.other.has_log and disk.disk:
        logged, deleted = deletions(events(disk.disk), locations.since)
        cluster = replace(cluster, compacted=disk.disk.compacted, logged=logged, deletions=deleted)
    return replace(cluster, other_source=disk.other)


def _choose_snapshot_source(best: Offer | None, ranking: Ranking, backups: Backups) -> Source:
    """Return the source of the way ``snapshot``, with the warnings of the search."""
    given = source = backups.given
    if best and best.snapshot and not backups.is_named:
        source = best.snapshot
    elif not (backups.is_named or (given.store and given.store.trouble)):
        source = Source()
    was_read = given.store and any(searched.place == given.store.url for searched in backups.searched)
    doubts = [] if was_read else [given.damage]
    doubts.append(source.damage)
    if best:
        doubts += backups.strange_owner(best.copy)
    doubts += [warning.saw for warning in in_store.about_reading(backups.reading, ranking)]
    doubts += [f"{copy.source}: {copy.remark}" for copy in ranking.copies if copy.remark and not copy.unusable]
    doubts += [
        *(searched.limit for searched in backups.searched),
        *_describe_limits(ranking, backups),
        *backups.passed_over(ranking.newer),
    ]
    return replace(source, damage="; ".join(filter(None, dict.fromkeys(doubts))), store=given.store)


def _describe_limits(ranking: Ranking, backups: Backups) -> Iterator[str]:
    yield from backups.reading.limits()
    if left := [copy.source for copy in ranking.copies if copy.unusable == disk_copies.TOO_MANY]:
        yield f"{disk_copies.TOO_MANY}, and not {some(left, 2)}"


def _set_aside(directory: Aside, copy: Copy) -> SetAside:
    why = copy.unusable or ("" if directory.unplanned_host else directory.withheld)
    return SetAside(directory.disk.name, directory.directory, 0 if why else copy.revision, why)


def _describe_copies(
    cluster: Cluster, offers: Sequence[Offer], ranking: Ranking, backups: Backups
) -> Iterator[FoundCopy]:
    in_doubt = {copy.source for copy in backups.reading.in_doubt(ranking)}
    by_source = {offer.copy.source: offer for offer in offers}
    planned = {
        *cluster.undecided,
        cluster.survivor,
        cluster.snapshot.url,
        *(source.url for source in (cluster.other_source, cluster.replay) if source),
    }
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

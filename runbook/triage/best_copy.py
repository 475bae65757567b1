"""Rank all copies that triage has found, and enter the result in the facts."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from datetime import UTC, datetime
from functools import partial

from runbook.base.text import list_first_few
from runbook.control_plane.facts.copies import disk_copies, old_data, orphan_logs
from runbook.control_plane.facts.copies.backups import Backups
from runbook.control_plane.facts.copies.deletions import find_deletions, select_deletions_to_undo
from runbook.control_plane.facts.copies.disk_copies import CopyOffer, SetAsideDirectory
from runbook.control_plane.facts.copies.gathering import CopyLocations, gather_copies, rank_offers, withhold_given_up
from runbook.control_plane.facts.records.etcd import ClusterFacts, OtherSource, SetAsideMemberData
from runbook.control_plane.facts.records.snapshot import FoundCopy, SearchedPlace, SnapshotCandidate
from runbook.snapshots.members.recovery.history import read_events
from runbook.snapshots.sources.copies import in_store, lineage
from runbook.snapshots.sources.copies.copy import Copy, CopyKind
from runbook.snapshots.sources.copies.ranking import Ranking, rank
from runbook.snapshots.sources.copies.timing import Timing, judge_timing
from runbook.triage import given_snapshot
from runbook.triage.unread_source import find_unread_source

_HELD_BACK = "it is the best copy that could be read, but {} may be newer"
_UNDECIDED = "nothing shows which history the cluster ran last, so you must choose"


def may_need_other_copies(cluster: ClusterFacts) -> bool:
    """Return True if the members' own data may not be enough. A cluster that serves its data costs no copy."""
    if cluster.began_empty or cluster.unconfigured or cluster.dispute or not cluster.is_viable:
        return True
    if cluster.has_quorum:
        return False
    return (
        not cluster.survivor
        or sum(1 for member in cluster.voting_members if member.is_broken or member.is_silent) > cluster.spare_voters
    )


def choose_best_backup(backups: Backups) -> SnapshotCandidate:
    """Return the best of the backups that were read, without a look at any disk."""
    offers = withhold_given_up(list(backups.offers()), backups)
    ranking = rank([offer.copy for offer in offers])
    return _choose_snapshot_source(_find_best_offer(offers, ranking, CopyKind.BACKUP), ranking, backups)


def with_ranked_copies(cluster: ClusterFacts, locations: CopyLocations) -> ClusterFacts:
    """Return the facts with all copies, and with the best backup and the best disk as the sources. Raises OSError."""
    backups = locations.backups
    offer_named = partial(given_snapshot.offer_named_source, backups, cluster, locations.disks, locations.prefix)
    gathered = gather_copies(cluster, locations, offer_named)
    offers, undecided = _withhold_competing_copies(cluster, gathered.offers)
    ranking = rank_offers(offers)
    unused_logs = orphan_logs.describe_unused_logs(gathered.logs, ranking.chosen)
    backups.searched += [SearchedPlace("", limit=saw) for saw in unused_logs]
    _date_named_store(backups, offers)
    cluster = replace(cluster, undecided=undecided, unread_source=find_unread_source(backups, offers, ranking))
    cluster = _with_unread_warning(_with_sources(cluster, offers, ranking, locations))
    member = next((copy for copy in ranking.copies if copy.source == cluster.survivor), None)
    if cluster.is_viable and member and not member.unusable:
        needs_restore = old_data.why_restore_is_needed(cluster, member, ranking)
        cluster = replace(
            cluster, unexplained=old_data.find_unexplained_copies(member, ranking), needs_restore=needs_restore
        )
    ranked = {copy.source: copy for copy in ranking.copies}
    return replace(
        cluster,
        copies=tuple(_describe_copies(cluster, offers, ranking, backups)),
        searched=(*backups.searched, *(SearchedPlace("", limit=limit) for limit in _describe_limits(ranking, backups))),
        set_aside=tuple(
            _describe_set_aside(directory, ranked[offer.copy.source]) for directory, offer in gathered.aside.items()
        ),
    )


def with_copies_beside_members(cluster: ClusterFacts, ranked: ClusterFacts) -> ClusterFacts:
    """Take from :func:`with_ranked_copies` only what concerns a cluster that keeps its data, if it may."""
    cluster = _with_unread_warning(replace(cluster, unread_source=ranked.unread_source))
    is_behind = ranked.needs_restore or ranked.copies_lacked_by(cluster.survivor)
    if not (is_behind or any(copy.in_doubt for copy in ranked.copies)):
        return cluster
    if is_behind and not cluster.has_quorum:
        return ranked
    return replace(cluster, copies=ranked.copies, searched=ranked.searched, unexplained=ranked.unexplained)


def _date_named_store(backups: Backups, offers: Sequence[CopyOffer]) -> None:
    """Give the named store the date of its newest usable copy of a data directory, if the store has no date yet.

    A store whose only backups are such copies has a usable backup too.
    """
    store = backups.given.store
    dates = [
        one.copy.last_write for one in offers if one.disk and not one.copy.unusable and backups.is_in_named_store(one)
    ]
    if store and not store.newest and any(dates):
        backups.given = replace(backups.given, store=replace(store, newest=datetime.fromtimestamp(max(dates), UTC)))


def _with_unread_warning(cluster: ClusterFacts) -> ClusterFacts:
    """Add why the named source could not be read to the snapshot's warnings, unless they have it."""
    snapshot = cluster.snapshot
    unread = cluster.unread_source
    if not unread or cluster.serves_its_data or unread.why in snapshot.damage:
        return cluster
    damage = "; ".join(filter(None, (unread.why, snapshot.damage)))
    return replace(cluster, snapshot=replace(snapshot, damage=damage))


def find_backup_before_deletion(cluster: ClusterFacts, backups: Backups) -> SnapshotCandidate | None:
    """Return the backup that undoes the deletions, if the best one is from after them."""
    if cluster.snapshot.url and not cluster.snapshot.revision:  # with a shipped log, the run finds its base
        return None
    for deletion in select_deletions_to_undo(cluster.deletions):
        if 0 < (cluster.snapshot.revision or 0) < deletion.revision:
            return None
        backups.read_store()
        if earlier := backups.find_before_revision(deletion.revision):
            return earlier
    return None


def _withhold_competing_copies(
    cluster: ClusterFacts, offers: list[CopyOffer]
) -> tuple[list[CopyOffer], tuple[str, ...]]:
    """Withhold all copies if histories compete. Also return the rivals, unless the members' own dispute names them."""
    if cluster.dispute:
        return [replace(offer, copy=replace(offer.copy, withheld=disk_copies.DISPUTED)) for offer in offers], ()
    ranking = rank_offers(offers)
    if not ranking.rivals or cluster.is_viable:
        return offers, ()
    judged = {copy.source: replace(copy, withheld=copy.withheld or _UNDECIDED) for copy in ranking.copies}
    withheld = [replace(offer, copy=judged[offer.copy.source]) for offer in offers]
    return withheld, tuple(copy.source for copy in ranking.rivals)


def _find_best_offer(offers: Sequence[CopyOffer], ranking: Ranking, *kinds: CopyKind) -> CopyOffer | None:
    by_source = {offer.copy.source: offer for offer in offers}
    usable = (copy for copy in ranking.copies if copy.kind in kinds and copy.source in by_source and not copy.unusable)
    candidates = [by_source[copy.source].copy for copy in usable]
    best = ranking.chosen if ranking.chosen in candidates else rank(candidates).chosen
    return by_source[best.source] if best else None


def _with_sources(
    cluster: ClusterFacts, offers: Sequence[CopyOffer], ranking: Ranking, locations: CopyLocations
) -> ClusterFacts:
    is_named = locations.backups.is_named
    backup = _find_best_offer(
        [offer for offer in offers if not (is_named and offer.is_kept_by_run)], ranking, CopyKind.BACKUP
    )
    kept = _find_best_offer([offer for offer in offers if offer.is_kept_by_run], ranking, CopyKind.BACKUP)
    cluster = replace(
        cluster,
        snapshot=_choose_snapshot_source(backup, ranking, locations.backups),
        replay=backup.other_source if backup else None,
    )
    if kept and (not cluster.survivor or kept.copy == ranking.chosen):
        cluster = replace(cluster, kept=cluster.snapshot if kept == backup else kept.snapshot)
    if is_named and kept and kept.copy == ranking.chosen:
        url = kept.copy.source
        revision = kept.copy.revision
        what = f"the snapshot that a run has kept, {url} (revision {revision}),"
        return replace(cluster, other_source=OtherSource(url, revision, what, "every change since that snapshot"))
    disk = _find_best_offer(offers, ranking, CopyKind.MEMBER, CopyKind.SET_ASIDE)
    if not disk:
        return cluster
    if disk.other_source and disk.other_source.has_log and disk.disk:
        logged, deleted = find_deletions(read_events(disk.disk), locations.since)
        cluster = replace(cluster, compacted=disk.disk.compacted, logged=logged, deletions=deleted)
    return replace(cluster, other_source=disk.other_source)


def _choose_snapshot_source(best: CopyOffer | None, ranking: Ranking, backups: Backups) -> SnapshotCandidate:
    """Return the source of the way ``snapshot``, with the warnings of the search."""
    given = source = backups.given
    is_only_hope = given.url and backups.unreadable and all(copy.unusable for copy in ranking.copies)
    if best and best.snapshot and not backups.is_named:
        source = best.snapshot
    elif not (backups.is_named or is_only_hope):
        source = SnapshotCandidate()
    was_read = given.store and any(searched.place == given.store.url for searched in backups.searched)
    doubts = [] if was_read else [given.damage]
    doubts.append(source.damage)
    if best:
        doubts += backups.describe_strange_owner(best.copy)
    doubts += [warning.saw for warning in in_store.warnings_about_skipped(backups.reading, ranking)]
    doubts += [f"{copy.source}: {copy.remark}" for copy in ranking.copies if copy.remark and not copy.unusable]
    doubts += [
        *(searched.limit for searched in backups.searched),
        *_describe_limits(ranking, backups),
        *backups.describe_passed_over(ranking.lacked),
    ]
    return replace(source, damage="; ".join(filter(None, dict.fromkeys(doubts))), store=given.store)


def _describe_limits(ranking: Ranking, backups: Backups) -> Iterator[str]:
    yield from backups.reading.describe_limits()
    if left := [copy.source for copy in ranking.copies if copy.unusable == disk_copies.TOO_MANY_DIRECTORIES]:
        yield f"{disk_copies.TOO_MANY_DIRECTORIES}, and not {list_first_few(left, 2)}"


def _describe_set_aside(directory: SetAsideDirectory, copy: Copy) -> SetAsideMemberData:
    why = copy.unusable or ("" if directory.unplanned_host else directory.withheld)
    verified_revision = None if why else copy.revision
    return SetAsideMemberData(directory.disk.name, directory.directory, verified_revision or 0, why)


def _describe_copies(
    cluster: ClusterFacts, offers: Sequence[CopyOffer], ranking: Ranking, backups: Backups
) -> Iterator[FoundCopy]:
    in_doubt = {copy.source for copy in backups.reading.find_doubtful(ranking)}
    by_source = {offer.copy.source: offer for offer in offers}
    planned = {
        *cluster.undecided,
        cluster.survivor,
        cluster.snapshot.url,
        *(source.url for source in (cluster.other_source, cluster.replay) if source),
    }
    planned |= {copy.source for copy in ranking.lacked}
    for copy in ranking.copies:
        offer = by_source[copy.source]
        source = offer.snapshot or SnapshotCandidate(copy.source)
        if offer.other_source:
            source = SnapshotCandidate(
                copy.source, recipients=source.recipients, cluster=source.cluster, is_database=source.is_database
            )
        is_compared = copy.source in planned or (copy.kind is CopyKind.MEMBER and not copy.unusable)
        reason = ranking.explain(copy)
        if cluster.unread_source and copy == ranking.chosen and cluster.must_wait_for_named_source(copy.source):
            reason = _HELD_BACK.format(cluster.unread_source.title)
        lacked = ranking.lacked_by(copy) if is_compared else []
        timings = {other.source: judge_timing(other, copy) for other in lacked}
        yield FoundCopy(
            source=copy.source,
            kind=copy.kind,
            state=copy.state,
            reason=reason,
            revision=copy.revision,
            last_write=copy.last_write,
            chosen=copy == ranking.chosen,
            count=copy.count,
            lacks=tuple(other.source for other in lacked),
            strangers=tuple(other.source for other in lacked if lineage.may_be_two_clusters(other, copy)),
            given_up=tuple(source for source, timing in timings.items() if timing is Timing.GIVEN_UP),
            older=tuple(source for source, timing in timings.items() if timing is Timing.OLDER),
            snapshot=None if copy.unusable else source,
            unplanned_host=offer.unplanned_host,
            in_doubt=copy.source in in_doubt,
        )

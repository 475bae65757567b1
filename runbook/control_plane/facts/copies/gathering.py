"""Gather every copy of the data for the ranking: the members' disks, set-aside directories, backups and logs."""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace

from runbook.control_plane.facts.copies import disk_copies, old_data, orphan_logs, run_records
from runbook.control_plane.facts.copies.backups import Backups
from runbook.control_plane.facts.copies.disk_copies import CopyOffer, SetAsideDirectory
from runbook.control_plane.facts.records.etcd import ClusterFacts
from runbook.hosts.programs.host_config import ETCD_PREFIX
from runbook.snapshots.members.recovery.disks import Disk
from runbook.snapshots.sources.copies.copy import Copy, Presence
from runbook.snapshots.sources.copies.given_up import withhold_if_given_up
from runbook.snapshots.sources.copies.ranking import Ranking, rank
from runbook.snapshots.sources.foreign.belonging import OTHER_CA

_NEW_CA = "it does not contain the hosts' CA, so it is from another cluster, or from before the CA was replaced"


@dataclass(frozen=True)
class CopyLocations:
    """All that may hold the cluster's data. The members' ``disks`` were judged. Deletions count from ``since``."""

    disks: Sequence[Disk]
    set_aside: Sequence[SetAsideDirectory]
    backups: Backups
    prefix: str = ETCD_PREFIX
    since: float = 0.0
    deep: bool = False
    """Whether a directory is read even if its position shows that another copy continues it."""


@dataclass(frozen=True)
class GatheredCopies:
    """Every copy that may matter. ``aside`` has those of the directories again. ``logs`` have lost their databases."""

    offers: list[CopyOffer]
    aside: dict[SetAsideDirectory, CopyOffer]
    logs: list[Disk]


def gather_copies(
    cluster: ClusterFacts, locations: CopyLocations, offer_named: Callable[[], Iterable[CopyOffer]] = tuple
) -> GatheredCopies:
    """Read the copies, and withhold those that a run has replaced or given up. Raises OSError for this machine."""
    offers, aside = _read_offers(cluster, locations, offer_named)
    offers = _apply_ca_and_run_records(offers, locations.backups)
    logs = [] if cluster.dispute or cluster.survivor else orphan_logs.find_member_logs(cluster, locations.disks)
    offers += _offer_with_orphan_log(offers, logs, locations)
    return GatheredCopies(withhold_given_up(offers, locations.backups), aside, logs)


def _read_offers(
    cluster: ClusterFacts, locations: CopyLocations, offer_named: Callable[[], Iterable[CopyOffer]]
) -> tuple[list[CopyOffer], dict[SetAsideDirectory, CopyOffer]]:
    """Read all that may matter. Return every copy, and those of the directories again."""
    backups = locations.backups
    members = list(disk_copies.offer_member_data(cluster, locations.disks))
    survivor = next((offer.disk for offer in members if offer.copy.source == cluster.survivor), None)
    known = [offer.copy for offer in members]
    continuing = None if locations.deep or cluster.began_empty else known
    aside = disk_copies.offer_set_aside_data(
        locations.set_aside, backups.wanted, backups.records, survivor, continuing, locations.prefix
    )
    known += [offer.copy for offer in aside.values()]
    backups.read_store(known, is_restore_due=not cluster.is_viable)
    named = list(offer_named())
    backups.read_hosts([*known, *(offer.copy for offer in named)])
    if not backups.reading.wants_only_later:
        backups.reading.look_for_restores(backups.with_runbook_copies(known), samples=cluster.serves_its_data)
    others = [*aside.values(), *named, *backups.offers()]
    if any(offer.copy.unusable in ("", OTHER_CA) for offer in others):
        members = list(disk_copies.offer_member_data(cluster, locations.disks, locations.prefix))
    if cluster.serves_its_data and cluster.survivor and members:
        serving = members[0].copy
        others = [
            offer
            for offer in others
            if offer.disk or not old_data.was_saved_meanwhile(offer.copy, serving, locations.disks)
        ]
    return _drop_duplicates([*members, *others]), aside


def _apply_ca_and_run_records(offers: Sequence[CopyOffer], backups: Backups) -> list[CopyOffer]:
    """Add what the hosts' CA and the runs' records say of each copy."""
    copies = [offer.copy for offer in offers]
    fitting = [copy for copy in copies if not (copy.unusable or copy.withheld)]
    copies = [_reconsider_other_ca(copy, fitting) for copy in copies]
    copies = list(
        run_records.withhold_replaced_by_repairs(copies, [offer.copy for offer in offers if offer.is_kept_by_run])
    )
    return [replace(offer, copy=copy) for offer, copy in zip(offers, backups.records.mark_copies(copies), strict=True)]


def withhold_given_up(offers: Sequence[CopyOffer], backups: Backups) -> list[CopyOffer]:
    """Withhold the copies with writes that a recorded restore has given up."""
    return [replace(offer, copy=withhold_if_given_up(offer.copy, backups.forks)) for offer in offers]


def _reconsider_other_ca(copy: Copy, fitting: Sequence[Copy]) -> Copy:
    """Return the copy as withheld instead of unusable, if only its CA suggests that it is of another cluster.

    The copy stays unusable if its UID also differs from the UID of the data that fits.
    """
    if copy.unusable != OTHER_CA:
        return copy
    uids = {other.uid for other in fitting if other.evidence >= copy.evidence}
    if uids and copy.uid not in uids:
        return copy
    return replace(copy, unusable="", withheld=copy.withheld or _NEW_CA)


def _offer_with_orphan_log(
    offers: Sequence[CopyOffer], logs: Sequence[Disk], locations: CopyLocations
) -> list[CopyOffer]:
    by_source = {offer.copy.source: offer for offer in offers}
    usable = [copy for copy in rank_offers(offers).copies if not copy.unusable] if logs else []
    usable.sort(key=lambda copy: (copy.presence is not Presence.NAMED, bool(copy.withheld)))
    bases = [by_source[copy.source] for copy in usable if not by_source[copy.source].unplanned_host]
    continued = orphan_logs.apply_to_best_base(logs, bases, locations.disks, locations.prefix)
    return [continued] if continued else []


def rank_offers(offers: Sequence[CopyOffer]) -> Ranking:
    """Rank the copies of these offers."""
    return rank([offer.copy for offer in offers])


def _drop_duplicates(offers: Sequence[CopyOffer]) -> list[CopyOffer]:
    by_source: dict[str, CopyOffer] = {}
    for offer in offers:
        by_source.setdefault(offer.copy.source, offer)
    return list(by_source.values())

"""What a store with snapshots of runbook has for a restore: the last snapshot of each history, and the shipped log."""

import contextlib
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from functools import partial
from typing import Any

from runbook.base import age_keys
from runbook.control_plane.facts.copies import candidates
from runbook.control_plane.facts.copies.disk_copies import CopyOffer
from runbook.control_plane.facts.copies.snapshot_series import SnapshotSeries
from runbook.control_plane.facts.records.etcd import OtherSource
from runbook.control_plane.facts.records.snapshot import SnapshotCandidate
from runbook.hosts.programs.identity import EMPTY, NOT_KUBERNETES, OTHER
from runbook.plan.fork import NO_FORKS, Forks
from runbook.plan.recovery_url import with_option
from runbook.plan.snapshot_url import LATEST
from runbook.snapshots.members.followed import restoring, segment
from runbook.snapshots.members.followed.as_copies import IntactLog, backup_of, follow_log, read_snapshot
from runbook.snapshots.members.recovery.moment import rfc3339
from runbook.snapshots.sources import selection
from runbook.snapshots.sources.copies import in_store, late_arrivals, lineage
from runbook.snapshots.sources.copies.copy import (
    Copy,
    CopyKind,
    CopyState,
    copy_from_sidecar,
    with_misfits,
    without_kubeadm,
)
from runbook.snapshots.sources.copies.reading import ReadBackup
from runbook.snapshots.sources.foreign.belonging import OTHER_CA, WantedCluster
from runbook.snapshots.sources.opening import held_copy
from runbook.snapshots.sources.signatures import list_unsigned_rivals
from runbook.snapshots.stores import catalogue, cluster_names
from runbook.snapshots.stores.base import Store, StoreTrouble
from runbook.snapshots.stores.sealing import Unsealable
from runbook.snapshots.stores.sidecar import Sidecar, cluster_of, is_name

SMALL_SNAPSHOT_BYTES = 16 << 20
"""Bytes of a snapshot that is read in any case: its metadata file does not show a restore without a bump."""
_NEWEST_SIDECARS = 100
"""So many metadata files are read. Among older ones, only the last restore is sought."""
_OTHER_CA = "its metadata file names a different CA than the hosts have"


@dataclass(frozen=True)
class RunbookStore:
    """``given`` is the ``--snapshot``, if that names this very store."""

    store: Store
    wanted: WantedCluster
    given: SnapshotCandidate | None = None
    with_log: bool = True
    withheld: str = ""
    forks: Forks = NO_FORKS

    def read_catalogue(self) -> catalogue.Catalogue:
        """Read as much of the store's content as most choices need. Raises StoreTrouble."""
        return catalogue.read_newest(self.store, datetime.now(UTC), at_least=_NEWEST_SIDECARS)

    def offers(self, listed: catalogue.Catalogue, known: Sequence[Copy]) -> Iterator[CopyOffer]:
        """Yield its copies. A large one that a ``known`` copy continues stays unread. Raises StoreTrouble."""
        now = datetime.now(UTC)
        # A log that a fork has given up is offered too, so the bases are found without the store's records.
        listed = replace(selection.read_past_given_up(self.store, listed, self.forks, now), fork_records=())
        name = (self.given and self.given.cluster) or cluster_names.find_name_by_cas(
            listed.items, self.wanted.fingerprints
        )
        good = selection.find_usable(self.store, listed, None, now, name)
        newest = good[0]
        selection.require_no_gap(self.store, listed, newest, None)
        disks = [copy for copy in known if copy.kind is not CopyKind.BACKUP and not (copy.unusable or copy.abandoned)]
        if newest.stored.size <= SMALL_SNAPSHOT_BYTES:
            known = ()
        series = SnapshotSeries(good, partial(self._offer_snapshot, cluster=name, known=known))
        ends = series.find_history_ends()
        last_present = series.find_newest(lambda sidecar: not self._is_given_up(sidecar))
        if last_present and last_present not in ends:
            ends.append(last_present)
        for late in late_arrivals.find_late_snapshots(listed, newest)[: late_arrivals.MAX_COMPARED]:
            series.offer(late)
        # Otherwise ?latest may mean another tool's file, or an earlier snapshot.
        files = in_store.StoreFiles.from_store(self.store)
        has_newer_unsigned = any(one.sort_key > newest.sort_key for one in list_unsigned_rivals(listed, newest))
        is_newest_meant = not (files.backups or files.unsigned or has_newer_unsigned or self._is_given_up(newest))
        first = series.offer(newest)
        if self.given and first.snapshot and is_newest_meant and not _is_behind_a_disk(first.copy, disks):
            series.offers[newest.name] = self._offer_as_given(first, first.snapshot, newest)
        yield from series.offers.values()
        for last in ends:
            # Every log that may continue the snapshot is offered. The ranking says whether it does.
            (base,) = restoring.find_bases(
                self.store, name, "", listed=series.up_to(last, listed), continues=lambda *_: True
            )
            if base.segments:
                base_offer = series.offers.get(base.sidecar.name) or series.judge(base.sidecar)
                is_latest = is_newest_meant and last is newest
                if base_offer.snapshot:
                    yield from self._offer_shipped_log(base, series.offer(last), known, disks, is_latest)
                else:
                    yield base_offer
        suspects = _find_last_of_other_clusters(cluster_names.snapshots_of_cluster(listed.items, name) or ())
        yield from map(series.judge, suspects)
        yield from self._offer_passed_over([item for item in listed.items if item.sidecar not in suspects], series)
        yield from self._offer_unread(listed, newest.cluster)

    def _is_given_up(self, sidecar: Sidecar) -> bool:
        return bool(selection.judge_by_forks(self.store, sidecar, self.forks).withheld)

    def _offer_unread(self, listed: catalogue.Catalogue, cluster: str) -> Iterator[CopyOffer]:
        """Yield one entry for the snapshots whose metadata files were not read."""
        names = {entry.name for entry in self.store.entries() if is_name(entry.name)}
        names -= {item.name for item in listed.items}
        if unread_names := [name for name in names if cluster_of(name) == cluster]:
            why = f"by its name, it is older than the store's newest {_NEWEST_SIDECARS} snapshots"
            yield CopyOffer(
                Copy(
                    f"{self.store.url}/{max(unread_names)}",
                    state=CopyState.UNREAD,
                    unusable=why,
                    count=len(unread_names),
                )
            )

    def _offer_passed_over(
        self, items: Sequence[catalogue.CatalogueItem], series: SnapshotSeries
    ) -> Iterator[CopyOffer]:
        """Yield each snapshot that is not good, and one entry for the good ones that were not needed."""
        for item in items:
            if item.is_good:
                continue
            state = _state_of_unusable(item)
            remark = "it may have newer writes" if _may_be_newer(item, series.good[0]) else ""
            why = item.why or "it is not verified"
            yield CopyOffer(Copy(f"{self.store.url}/{item.name}", state=state, unusable=why, remark=remark))
        if older := [sidecar for sidecar in series.good if sidecar.name not in series.offers]:
            why = "its store has a later snapshot of the same history"
            yield CopyOffer(replace(copy_from_sidecar(self._url(older[0]), older[0]), unusable=why, count=len(older)))

    def _url(self, sidecar: Sidecar) -> str:
        return backup_of(self.store, sidecar).url()

    def _offer_snapshot(self, sidecar: Sidecar, cluster: str, known: Sequence[Copy]) -> CopyOffer:
        """Judge a snapshot by its content if this machine can decrypt it, and else by its metadata file."""
        url = self._url(sidecar)
        copy = copy_from_sidecar(url, sidecar)
        source = candidates.describe_sidecar(url, sidecar)
        objection = self.wanted.find_objection_to_uid(copy.uid)
        is_certain = bool(copy.uid and self.wanted.uids)
        is_needed = not (objection or _is_overtaken(copy, known))
        read_file = self._read(sidecar) if is_needed else None
        lacks_key = bool(source.recipients and age_keys.describe_missing_identity(source.recipients))
        is_unfetched = is_needed and not (read_file or lacks_key)
        if is_unfetched:
            shows_why = self.store.command_line("verify", sidecar.name)
            remark = f"it could not be downloaded, so only its metadata file was compared; `{shows_why}` shows why"
            copy = replace(copy, remark=remark)
        if read_file:
            copy = read_file.copy
            if read_file.opened:
                opened_source = candidates.describe_opened(read_file.opened)
                source = replace(source, members=opened_source.members, damage=opened_source.damage)
                is_certain = self.wanted.is_certain(read_file.opened.content)
                objection = self.wanted.find_objection(read_file.opened.content)
        doubt = _OTHER_CA if not is_certain and self.wanted.has_other_ca(sidecar.fingerprints) else ""
        copy = with_misfits(copy, self.wanted)
        if sidecar.suspect:
            copy = replace(
                copy,
                remark="it is marked as suspect: the good snapshots in its store are from a different cluster",
            )
        if self.given:  # the hosts may have been built anew for this store's cluster
            copy = replace(copy, doubt=objection or doubt)
        else:
            copy = replace(copy, unusable=copy.unusable or objection, withheld=self.withheld or doubt)
        copy = copy if self.wanted.by_kubeadm else without_kubeadm(copy)
        owner_warnings = in_store.warnings_about_strange_owner(self.store, sidecar.name) if self.given else ()
        doubts = [source.damage, *(warning.saw for warning in owner_warnings)]
        source = replace(source, cluster=cluster, damage="; ".join(filter(None, doubts)))
        return CopyOffer(copy, source if copy.unusable in ("", OTHER_CA) else None, is_unfetched=is_unfetched)

    def _offer_as_given(self, offer: CopyOffer, source: SnapshotCandidate, newest: Sidecar) -> CopyOffer:
        """Let the plan name the store, as the user has: a snapshot that is saved meanwhile is better, or suspect."""
        url = f"{self.store.url}?{LATEST}"
        held_copy.add_alias(source.url, url)
        hints = candidates.describe_sidecar(url, newest, is_latest=True).hints
        source = replace(source, url=url, sha256="", hints=hints)
        return replace(offer, copy=replace(offer.copy, source=url), snapshot=source)

    def _offer_shipped_log(
        self,
        base: restoring.BaseSnapshot,
        newest: CopyOffer,
        known: Sequence[Copy],
        disks: Sequence[Copy],
        is_latest: bool,
    ) -> Iterator[CopyOffer]:
        """Yield the log with all of its writes. If a fork has given up its end, also yield the part before that."""
        end = self._find_log_end(base, known)
        is_latest = is_latest and not _is_behind_a_disk(end.copy, disks)
        stopped = base.stop_at_fork(self.forks)
        if stopped.cut and not stopped.is_given_up and (end.copy.revision or 0) > stopped.cut.revision:
            is_latest = False
            at_fork = stopped.shorten_to_cut(segment.Header(at=end.shipped_at, revision=end.copy.revision or 0))
            yield from self._offer_log_end(stopped, IntactLog(stopped.copy_at(at_fork), at_fork.at), newest, is_latest)
        yield from self._offer_log_end(base, end, newest, is_latest)

    def _offer_log_end(
        self, base: restoring.BaseSnapshot, end: IntactLog, newest: CopyOffer, is_latest: bool
    ) -> Iterator[CopyOffer]:
        """Yield the part of the log that is intact, if it goes beyond the ``newest`` snapshot of its history."""
        is_latest = is_latest and lineage.continues_its_log(end.copy, newest.copy)
        url = f"{self.store.url}?latest" if is_latest else f"{self.store.url}?latest&name={base.sidecar.name}"
        loses = f"every change since {rfc3339(end.shipped_at)}, where the shipped log ends"
        if base.cut:
            loses = f"every change after revision {base.cut.revision}, where {base.cut.fork} has cut the history"
        elif end.fault:
            loses += f", because {end.fault}"
            yield CopyOffer(Copy(url, state=CopyState.DAMAGED, unusable=end.fault))
        if not end.copy.is_ahead_of(newest.copy):
            return
        if end.fault or not is_latest:
            url = with_option(url, f"until={end.copy.revision}")
        withheld = newest.copy.withheld or ("" if self.with_log else f"?{LATEST} leaves the shipped log out")
        if not self.given and (
            strange := in_store.warnings_about_strange_owner(self.store, base.sidecar.name, of_log=True)
        ):
            withheld = withheld or strange[0].saw
        copy = replace(end.copy, source=url, evidence=newest.copy.evidence, withheld=withheld, doubt=newest.copy.doubt)
        copy = replace(with_misfits(copy, self.wanted), unusable=newest.copy.unusable)
        what = f"the shipped log brings the snapshot forward to revision {copy.revision}"
        yield CopyOffer(copy, newest.snapshot, OtherSource(copy.source, copy.revision, what, loses))

    def _find_log_end(self, base: restoring.BaseSnapshot, known: Sequence[Copy]) -> IntactLog:
        with contextlib.suppress(Unsealable, StoreTrouble):
            last = segment.newest_header(self.store, base.segments)
            if last and _is_overtaken(base.copy_at(last), known):
                return IntactLog(base.copy_at(last), last.at)
        return follow_log(base, self._read(base.sidecar), _load_age_identities(base.sidecar))

    def _read(self, sidecar: Sidecar) -> ReadBackup | None:
        return read_snapshot(self.store, sidecar, _load_age_identities(sidecar))


def _is_behind_a_disk(backup: Copy, disks: Sequence[Copy]) -> bool:
    """Return True if a plan must name this backup, because `run` refuses to choose a backup over a newer disk."""
    return any(disk.is_ahead_of(backup) for disk in disks)


def _state_of_unusable(item: catalogue.CatalogueItem) -> CopyState:
    if item.is_suspect:
        return CopyState.VERIFIED
    return CopyState.DAMAGED if item.sidecar and item.why and not item.is_unsigned else CopyState.UNREAD


def _load_age_identities(sidecar: Sidecar) -> Sequence[Any]:
    with contextlib.suppress(age_keys.NoKey, OSError):
        return age_keys.identities_from_environment() if sidecar.stored.recipients else ()
    return ()


def _may_be_newer(item: catalogue.CatalogueItem, newest: Sidecar) -> bool:
    """Return True unless a snapshot that is passed over is empty, another cluster's, or older than the newest one."""
    if cluster_of(item.name) != newest.cluster:
        return False
    if not item.sidecar:
        return item.name > newest.name
    return item.sidecar.suspect not in (EMPTY, NOT_KUBERNETES) and item.sidecar.sort_key > newest.sort_key


def _find_last_of_other_clusters(items: Sequence[catalogue.CatalogueItem]) -> list[Sidecar]:
    """Return the last suspect snapshot of each other cluster. The hosts may have been built anew under the schedule."""
    sidecars = [item.sidecar for item in items if item.sidecar and item.is_suspect and item.sidecar.suspect == OTHER]
    sidecars.sort(key=lambda sidecar: sidecar.sort_key, reverse=True)
    return selection.find_history_ends(sidecars) if sidecars else []


def _is_overtaken(copy: Copy, known: Sequence[Copy]) -> bool:
    """Return True if a known copy that can be used continues the log of this copy.

    A metadata file has no Raft index, so only a bump and the cluster ID distinguish its snapshot from data that a
    restore has given up.
    """
    for later in known:
        has_same_cluster_id = copy.raft.cluster_id == later.raft.cluster_id != ""
        is_comparable = not later.is_restored or (copy.is_restored and has_same_cluster_id)
        if is_comparable and not (later.unusable or later.withheld) and lineage.continues_its_log(later, copy):
            return True
    return False

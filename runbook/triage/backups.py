"""The backups that compete for a restore: those in the store that was named, and those that the hosts have.

A plan names another tool's file and its checksum, so a backup that cron writes in the meantime cannot take its place.
"""

from __future__ import annotations

import posixpath
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from functools import cached_property

from runbook.base.text import plural, some
from runbook.cluster import writers
from runbook.discovery import stored_snapshot
from runbook.etcd_files.format.content import Content
from runbook.model.snapshot_url import parse_reference
from runbook.planfile.locations import check_store_url
from runbook.sources import earlier_backups
from runbook.sources.copies import in_store
from runbook.sources.copies.copy import Copy, State
from runbook.sources.copies.in_store import Shelf
from runbook.sources.copies.reading import Lead, Reading
from runbook.sources.copies.search import Hit, Listing
from runbook.sources.foreign import names
from runbook.sources.foreign.belonging import UNPROVEN, Wanted
from runbook.sources.opening.opener import Opened
from runbook.sources.opening.stored import Backup
from runbook.sources.selection import find, newest_good
from runbook.stores.base import Store, StoreTrouble
from runbook.stores.sidecar import Sidecar, is_name
from runbook.survey.facts.snapshot import Searched, Source
from runbook.triage import positions
from runbook.triage.disk_copies import UNPLANNED, Offer
from runbook.triage.own_snapshots import OwnStore
from runbook.triage.run_records import Records

NAMED = "you have named another snapshot"


@dataclass(frozen=True)
class Host:
    """What the search has found on one host. ``unplanned``: its address, if no plan can have it."""

    name: str
    files: Listing
    data: Listing = field(default_factory=Listing)
    unplanned: str = ""

    def withheld(self, hit: Hit) -> str:
        """Return why only a person may choose this copy; "" if triage may."""
        if hit.exposed:
            return f"{writers.NOT_CHOSEN} ({hit.exposed})"
        return UNPLANNED if self.unplanned else ""

    def searched(self) -> Iterator[Searched]:
        """Yield the places with what they have, and the limits."""
        hits = [*self.files.hits, *self.data.hits]
        for place in sorted({hit.path for hit in hits if hit.what == "place"}):
            hits_inside = [hit for hit in hits if f"{hit.path}/".startswith(f"{place}/")]
            files = [hit for hit in hits_inside if hit.what in ("file", "kept")]
            likely = sum(1 for hit in files if names.is_likely(hit.entry))
            counts = {"possible backup": likely, "other file": len(files) - likely}
            saw = [plural(count, noun) for noun, count in counts.items() if count]
            saw += [f"etcd's data in {hit.path}" for hit in hits_inside if hit.what == "data"]
            yield Searched(f"host://{self.name}{place}", ", ".join(saw))
        for limit in dict.fromkeys((*self.files.gaps(self.name), *self.data.gaps(self.name))):
            yield Searched(f"host://{self.name}", limit=limit)


class Backups:
    """Reads each backup at most once in a triage. ``given`` is the ``--snapshot``, and ``store_at`` opens a URL."""

    def __init__(self, given: Source, hosts: Sequence[Host], store_at: Callable[[str], Store], wanted: Wanted) -> None:
        self.given = given
        self.hosts = hosts
        self.wanted = wanted
        self._store_at = store_at
        self.reading = Reading(
            wanted.objection, wanted.by_kubeadm, goes_on=True, wanted=wanted, glance=positions.glance
        )
        self.searched: list[Searched] = []
        self._runbook_offers: dict[str, list[Offer]] = {}
        self._host_by_backup: dict[Backup, Host] = {}
        self._kept_by_runs: set[Backup] = set()
        self._named: Store | None = None
        self._has_read_hosts = False

    @property
    def is_named(self) -> bool:
        """Whether the user has chosen the snapshot, by its name or its time."""
        store = self.given.store
        if store:
            return store.option.startswith("at=")
        return bool(self.given.url)

    @cached_property
    def records(self) -> Records:
        """Those of the host with the last swap. Another one may have been absent."""
        of_hosts = (Records.of(host.data.every("swap")) for host in self.hosts)
        return max(of_hosts, key=lambda records: records.at, default=Records())

    def before(self, revision: int) -> Source | None:
        """Return the best backup from before a revision in the store that was named."""
        if not self._named or self.is_named:
            return None
        match earlier_backups.before(self._named, revision, self.given.cluster, self.wanted):
            case Sidecar() as sidecar:
                url = earlier_backups.url_of(self._named, sidecar)
                return replace(stored_snapshot.of_sidecar(url, sidecar), cluster=self.given.cluster)
            case Opened() as opened:
                return stored_snapshot.source_of(opened)
        return None

    def read_store(self, known: Sequence[Copy] = ()) -> None:
        """Read the store that was named, if there is one. ``known`` are the copies on disks."""
        state = self.given.store
        if not state or state.trouble or self._named:
            return
        try:
            self._named = store = self._store_at(state.url)
            shelf = Shelf.of(store, self.wanted)
            if self.is_named:
                self._read_at_its_time(shelf, state.option)
                return
            for folder in shelf.own:
                runbook_store = OwnStore(self._store_at(f"{state.url}/{folder}") if folder else store, self.wanted)
                runbook_store = replace(
                    runbook_store, given=None if folder else self.given, with_log=state.option == "latest"
                )
                self._read_runbook_store(runbook_store, known)
            shelf.read(self.reading, self.with_own(known))
            saw = [plural(len(shelf.backups), "file of another tool", "files of other tools")]
            saw += [f"snapshots of runbook in {folder or '.'}/" for folder in shelf.own]
            limits = (*in_store.about_unsearched(shelf.unsearched()), *in_store.missing_disks(store))
            self.searched.append(Searched(state.url, ", ".join(saw)))
            self.searched += [Searched(state.url, limit=limit.saw) for limit in limits]
        except StoreTrouble as error:
            self.searched.append(Searched(state.url, limit=f"--snapshot is not used: {error}"))
            self.given = Source(store=state)

    def _read_at_its_time(self, shelf: Shelf, option: str) -> None:
        if self.given.unread:
            reference = parse_reference(f"{shelf.store.url}?{option}")
            has_runbook_snapshot = self.given.revision  # a snapshot of runbook is from before that time too
            now = datetime.now(UTC)
            if (
                has_runbook_snapshot
                and not find(shelf.store, reference, now, self.given.cluster, wanted=self.wanted).entry
            ):
                return
            best, choice = newest_good(shelf, reference.moment, objection=self.wanted.objection)
            source = stored_snapshot.source_of(best.intact, [warning.saw for warning in choice.warnings()])
            self.given = replace(source, store=self.given.store)

    def read_hosts(self, known: Sequence[Copy] = ()) -> None:
        """Read what the hosts have outside the store that was named."""
        if self._has_read_hosts:
            return
        self._has_read_hosts = True
        leads = []
        kept = set()
        store_prefix = f"{self._named.url}/" if self._named and not self.is_named else None
        for host in sorted(self.hosts, key=lambda host: bool(host.unplanned)):
            self.searched += host.searched()
            urls = {hit: f"host://{host.name}{hit.path}" for hit in host.files.every("file")}
            files = [hit for hit, url in urls.items() if not (store_prefix and url.startswith(store_prefix))]
            self._read_runbook_stores_on(host, files, known)
            others = (hit for hit in files if names.may_be_backup(hit.path) and not _is_runbook_snapshot(hit))
            leads += [self._make_lead(host, hit) for hit in others if urls[hit] != self.given.url]
            # A restore has staged the same file on every host.
            leads += [self._make_lead(host, hit) for hit in host.data.every("kept") if (hit.path, hit.size) not in kept]
            kept |= {(hit.path, hit.size) for hit in host.data.every("kept") if not hit.exposed}
        self.reading.add(list({lead.backup: lead for lead in leads}.values()), self.with_own(known))

    def _make_lead(self, host: Host, hit: Hit) -> Lead:
        directory = posixpath.dirname(hit.path)
        while check_store_url(f"host://{host.name}{directory}") and directory.count("/") > 1:
            directory = posixpath.dirname(directory)
        entry = replace(hit.entry, name=posixpath.relpath(hit.path, directory))
        backup = Backup(self._store_at(f"host://{host.name}{directory}"), entry)
        self._host_by_backup[backup] = host
        if hit.what == "kept":
            self._kept_by_runs.add(backup)
        withheld = NAMED if self.is_named and hit.what != "kept" else ""
        return Lead(
            backup,
            host.withheld(hit) or withheld,
            names.is_likely(hit.entry) and not hit.exposed,
            is_needed=hit.path == self.records.snapshot,
        )

    def _read_runbook_stores_on(self, host: Host, files: Sequence[Hit], known: Sequence[Copy]) -> None:
        for folder in sorted({posixpath.dirname(hit.path) for hit in files if _is_runbook_snapshot(hit)}):
            reasons = [
                host.withheld(hit)
                for hit in files
                if _is_runbook_snapshot(hit) and posixpath.dirname(hit.path) == folder
            ]
            withheld = max(reasons) or (NAMED if self.is_named else "")
            store = self._store_at(f"host://{host.name}{folder}")
            self._read_runbook_store(OwnStore(store, self.wanted, withheld=withheld), known, host.unplanned)

    def _read_runbook_store(self, runbook_store: OwnStore, known: Sequence[Copy], unplanned: str = "") -> None:
        try:
            self._runbook_offers[runbook_store.store.url] = [
                replace(offer, unplanned_host=unplanned) for offer in runbook_store.offers(known)
            ]
        except StoreTrouble as error:
            self.searched.append(
                Searched(runbook_store.store.url, limit=f"{runbook_store.store.url} is not used: {error}")
            )

    def with_own(self, known: Sequence[Copy]) -> list[Copy]:
        """Return these copies, and those in the stores of runbook that were read."""
        return [*known, *(offer.copy for offers in self._runbook_offers.values() for offer in offers)]

    def offers(self) -> Iterator[Offer]:
        """Yield what was read, and then one entry for the unread files of each series."""
        yield from (offer for offers in self._runbook_offers.values() for offer in offers)
        shown = self.reading.copies
        for read_file in self.reading.read:
            if read_file.copy not in shown:
                continue
            host = self._host_by_backup.get(read_file.backup)
            source = None
            is_kept = read_file.backup in self._kept_by_runs
            if read_file.opened:
                doubts = () if is_kept else self._find_doubts(read_file.copy.source, read_file.opened.content)
                source = replace(
                    stored_snapshot.source_of(read_file.opened, doubts), searched=bool(host) and not is_kept
                )
            yield Offer(read_file.copy, source, unplanned_host=host.unplanned if host else "", is_kept=is_kept)
        yield from map(Offer, (*self.reading.continued(), *self.reading.unread()))

    def _find_doubts(self, url: str, content: Content) -> list[str]:
        return [] if self.wanted.is_certain(content) else [f"nothing proves that {url} is of this cluster: {UNPROVEN}"]

    def passed_over(self, named: Sequence[Copy]) -> Iterator[str]:
        """Yield the warnings about files that are passed over, unless the verdict has ``named`` them as newer."""
        read = {read_file.backup.place for read_file in self.reading.read if read_file.copy in named}
        if self._has_read_hosts:
            for host in self.hosts:
                yield from (*host.files.strangers(host.name, read), *host.data.strangers(host.name, read))
        for offers in self._runbook_offers.values():
            unusable = [offer.copy for offer in offers if offer.copy.unusable]
            if skipped := [copy for copy in unusable if copy.state is State.DAMAGED or copy.remark]:
                yield f"skipped {some([f'{copy.source} ({copy.unusable})' for copy in skipped], 2)}"

    def strange_owner(self, copy: Copy) -> list[str]:
        """Return a warning if a stranger has put this file into the store that was named."""
        read_file = self.reading.of(copy)
        if not read_file or read_file.backup in self._host_by_backup:
            return []
        try:
            return [
                warning.saw for warning in in_store.strange_owner(read_file.backup.store, read_file.backup.entry.name)
            ]
        except StoreTrouble as error:
            return [error.what]


def _is_runbook_snapshot(hit: Hit) -> bool:
    return is_name(posixpath.basename(hit.path))

"""The backups that compete for a restore: those in the store that was named, and those that the hosts have.

A plan names another tool's file and its checksum, so a backup that cron writes in the meantime cannot take its place.
"""

import contextlib
import posixpath
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from functools import cached_property
from urllib.parse import unquote

from runbook.base.text import list_first_few, plural
from runbook.control_plane.facts.copies import candidates, positions
from runbook.control_plane.facts.copies.disk_copies import HOST_NOT_IN_PLAN, CopyOffer
from runbook.control_plane.facts.copies.own_snapshots import RunbookStore
from runbook.control_plane.facts.copies.run_records import SwapRecord
from runbook.control_plane.facts.records.snapshot import SearchedPlace, SnapshotCandidate, UnreadSource, is_part_of
from runbook.hosts.programs import writers
from runbook.plan.file.locations import check_store_url
from runbook.plan.fork import NO_FORKS, Forks, UnusedRecord
from runbook.plan.recovery_url import parse_recovery
from runbook.plan.snapshot_url import parse_reference
from runbook.snapshots.etcd_files.format.content import Content
from runbook.snapshots.members.followed import restoring
from runbook.snapshots.sources import earlier_backups
from runbook.snapshots.sources.copies import in_store
from runbook.snapshots.sources.copies.copy import Copy, CopyState
from runbook.snapshots.sources.copies.given_up import AllGivenUp, warn_of_unused_records
from runbook.snapshots.sources.copies.in_store import StoreFiles
from runbook.snapshots.sources.copies.ranking import Ranking
from runbook.snapshots.sources.copies.reading import BackupLead, BackupReader, ReadBackup
from runbook.snapshots.sources.copies.search import Hit, Listing
from runbook.snapshots.sources.foreign import encrypted, names
from runbook.snapshots.sources.foreign.belonging import UNPROVEN, WantedCluster
from runbook.snapshots.sources.opening.opener import OpenedSnapshot
from runbook.snapshots.sources.opening.stored import Backup
from runbook.snapshots.sources.selection import NoneFits, choose_foreign_backup, find, read_forks
from runbook.snapshots.sources.signatures import Unsigned
from runbook.snapshots.stores import fork_records
from runbook.snapshots.stores.base import Store, StoreTrouble
from runbook.snapshots.stores.sidecar import Sidecar, is_name

ANOTHER_SNAPSHOT_NAMED = "you have named another snapshot"


@dataclass(frozen=True)
class SearchedHost:
    """What the search has found on one host. ``unplanned_address``: its address, if no plan can have it."""

    name: str
    files: Listing
    data: Listing = field(default_factory=Listing)
    unplanned_address: str = ""

    def why_withheld(self, hit: Hit) -> str:
        """Return why only a person may choose this copy; "" if triage may."""
        if hit.exposed:
            return f"{writers.NOT_CHOSEN} ({hit.exposed})"
        return HOST_NOT_IN_PLAN if self.unplanned_address else ""

    def describe_search(self) -> Iterator[SearchedPlace]:
        """Yield the places with what they have, and the limits."""
        hits = [*self.files.hits, *self.data.hits]
        for place in sorted({hit.path for hit in hits if hit.kind == "place"}):
            hits_inside = [hit for hit in hits if f"{hit.path}/".startswith(f"{place}/")]
            files = [hit for hit in hits_inside if hit.kind in ("file", "kept")]
            likely = sum(1 for hit in files if names.is_likely(hit.entry))
            counts = {"possible backup": likely, "other file": len(files) - likely}
            saw = [plural(count, noun) for noun, count in counts.items() if count]
            saw += [f"etcd's data in {hit.path}" for hit in hits_inside if hit.kind == "data"]
            yield SearchedPlace(f"host://{self.name}{place}", ", ".join(saw))
        slow_places = (*self.files.slow_places, *self.data.slow_places)
        for limit in dict.fromkeys((*self.files.describe_gaps(self.name), *self.data.describe_gaps(self.name))):
            yield SearchedPlace(f"host://{self.name}", limit=limit, slow_places=slow_places)


class Backups:
    """Reads each backup at most once in a triage. ``given`` is the ``--snapshot``, and ``store_at`` opens a URL.

    ``local_forks`` are those of this machine's runs.
    """

    def __init__(
        self,
        given: SnapshotCandidate,
        hosts: Sequence[SearchedHost],
        store_at: Callable[[str], Store],
        wanted: WantedCluster,
        local_forks: Forks = NO_FORKS,
    ) -> None:
        self.given = given
        self.hosts = hosts
        self.wanted = wanted
        self._store_at = store_at
        self.reading = BackupReader(
            wanted.find_objection,
            wanted.by_kubeadm,
            goes_on=True,
            wanted=wanted,
            position_reader=positions.peek_at_backup,
        )
        self.reading.forks = self._add_forks_on_hosts(local_forks)
        self.searched: list[SearchedPlace] = []
        self._runbook_offers: dict[str, list[CopyOffer]] = {}
        self._host_by_backup: dict[Backup, SearchedHost] = {}
        self._eligible_on_hosts: set[Backup] = set()
        self._kept_by_runs: set[Backup] = set()
        self._named_store: Store | None = None
        self._has_read_hosts = False
        self.has_files_in_store = False
        """Whether the store that was named has any file, or a place that was not searched."""
        self.unreadable = given.unreadable if not given.store or given.store.trouble else None
        """Set if the named source cannot be read. A store that answers is tried again by :meth:`read_store`."""

    @property
    def is_named(self) -> bool:
        """Whether the user has chosen the snapshot, by its name or its time, and something is known of it."""
        if self.unreadable and not self.given.recipients:  # without its key, a snapshot still has its metadata file
            return False
        store = self.given.store
        if store:
            return store.option.startswith("at=")
        return bool(self.given.url)

    @property
    def forks(self) -> Forks:
        """The forks that are on record on this machine, on the hosts, and in the stores that were read."""
        return self.reading.forks

    def _add_forks_on_hosts(self, forks: Forks) -> Forks:
        for host in self.hosts:
            for hit in host.data.hits_of_kind("fork"):
                if hit.exposed:
                    continue
                directory, name = posixpath.split(hit.path)
                try:
                    store = self._store_at(f"host://{host.name}{directory}")
                    forks = fork_records.add_records(forks, store, [replace(hit.entry, name=name)])
                except StoreTrouble as error:
                    unused = UnusedRecord(f"host://{host.name}{hit.path}", f"cannot be read ({error.what})")
                    forks = forks.add((), [unused])
        return forks

    @cached_property
    def records(self) -> SwapRecord:
        """The record of the last swap that any host shows.

        The hosts can differ, because one of them may have been absent from the last swap.
        """
        of_hosts = (SwapRecord.from_markers(host.data.hits_of_kind("swap")) for host in self.hosts)
        return max(of_hosts, key=lambda records: records.at, default=SwapRecord())

    def find_before_revision(self, revision: int) -> SnapshotCandidate | None:
        """Return the best backup from before a revision in the store that was named."""
        if not self._named_store or self.is_named:
            return None
        match earlier_backups.find_before(self._named_store, revision, self.given.cluster, self.wanted):
            case Sidecar() as sidecar:
                url = earlier_backups.url_of(self._named_store, sidecar)
                return replace(candidates.describe_sidecar(url, sidecar), cluster=self.given.cluster)
            case OpenedSnapshot() as opened:
                return candidates.describe_opened(opened)
        return None

    def read_store(self, known: Sequence[Copy] = (), *, is_restore_due: bool = False) -> None:
        """Read the store that was named, if there is one. ``known`` are the copies on disks."""
        state = self.given.store
        if not state or state.trouble or self._named_store:
            return
        try:
            self._named_store = store = self._store_at(state.url)
            shelf = StoreFiles.from_store(store, self.wanted)
            if self.is_named:
                self._read_at_its_time(shelf, state.option)
                return
            for folder in shelf.runbook_folders:
                runbook_store = RunbookStore(self._store_at(f"{state.url}/{folder}") if folder else store, self.wanted)
                runbook_store = replace(
                    runbook_store, given=None if folder else self.given, with_log=state.option == "latest"
                )
                self._read_runbook_store(runbook_store, known)
            shelf.read(self.reading, self.with_runbook_copies(known))
            if is_restore_due and not (self.reading.copies or self._runbook_offers):
                shelf.read(self.reading)  # dates alone must not let another copy win over a named source
            saw = [plural(len(shelf.backups), "file of another tool", "files of other tools")]
            saw += [f"runbook's snapshots in {folder or '.'}/" for folder in shelf.runbook_folders]
            unsearched = shelf.find_unsearched()
            missing_disks = in_store.warnings_about_missing_disks(store)
            limits = (*in_store.warnings_about_unsearched(unsearched), *missing_disks)
            self.has_files_in_store = bool(shelf.nonempty_folders or unsearched)
            if missing_disks:
                self.unreadable = UnreadSource(state.url, missing_disks[0].saw)
            if unsigned := self._find_newer_unsigned(store, state.option):
                self.unreadable = UnreadSource(unsigned.url, str(unsigned))
            self.searched.append(SearchedPlace(state.url, ", ".join(saw)))
            self.searched += [SearchedPlace(state.url, limit=limit.saw) for limit in limits]
        except StoreTrouble as error:
            self.searched.append(SearchedPlace(state.url, limit=f"the named backup is not used: {error}"))
            self.given = SnapshotCandidate(store=state)
            self.unreadable = UnreadSource(state.url, str(error))

    def _find_newer_unsigned(self, store: Store, option: str) -> Unsigned | None:
        """Return why a restore of the store's latest data would be refused for a missing signature, if it would."""
        if not store.signed_by:
            return None
        cluster = self.given.cluster
        try:
            with contextlib.suppress(NoneFits, AllGivenUp):
                if option == "latest":
                    restoring.find_bases_of_any_tool(store, cluster, "", known=self.forks)
                else:
                    find(store, parse_reference(f"{store.url}?{option}"), datetime.now(UTC), cluster, known=self.forks)
        except Unsigned as unsigned:
            return unsigned
        return None

    def list_data_directories(self, host: SearchedHost) -> list[Hit]:
        """Return the copies of a ``member`` directory on a host: those that were found, and those that were named."""
        hits = {hit.path: hit for hit in host.data.hits_of_kind("data")}
        in_use = [f"{node.paths.data_dir}/member" for node in self.wanted.members if node.name == host.name]
        for path in self.list_named_directories(f"host://{host.name}"):
            if path not in in_use:
                hits[path] = Hit(path, kind="data")
        return list(hits.values())

    def is_in_named_store(self, offer: CopyOffer) -> bool:
        """Return True for a copy in the store that was named. A directory on a host has a ``member://`` source."""
        source = offer.copy.source
        if offer.disk and source.startswith("member://") and (recovery := parse_recovery(source)):
            source = f"host://{offer.disk.name}{recovery.member_dir}" if recovery.member_dir else ""
        elif offer.disk:
            source += "member"  # the user may have named that, and not the data directory
        return bool(self.given.store and is_part_of(source, self.given.store.url))

    def list_named_directories(self, machine: str) -> list[str]:
        """Return the copies of a ``member`` directory in the named store, if its URL begins with ``machine``."""
        state = self.given.store
        if not state or state.trouble or self.is_named or not state.url.startswith(f"{machine}/"):
            return []
        top = state.url.removeprefix(machine)
        try:
            store = self._store_at(state.url)
            paths = [f"{unquote(top)}/{entry.name}" for entry in store.tree()]
        except StoreTrouble:  # read_store reports it
            return []
        if store.signed_by and any(is_name(posixpath.basename(path)) for path in paths):
            return []  # whoever can write to the backups could have put such a directory among them
        return [path.removesuffix("/snap/db") for path in paths if path.endswith("/snap/db")]

    def _read_at_its_time(self, shelf: StoreFiles, option: str) -> None:
        if self.given.unread:
            reference = parse_reference(f"{shelf.store.url}?{option}")
            has_runbook_snapshot = self.given.revision  # a snapshot of runbook is from before that time too
            now = datetime.now(UTC)
            if (
                has_runbook_snapshot
                and not find(shelf.store, reference, now, self.given.cluster, wanted=self.wanted).entry
            ):
                return
            best, choice = choose_foreign_backup(shelf, reference.moment, objection=self.wanted.find_objection)
            source = candidates.describe_opened(best.usable_snapshot, [warning.saw for warning in choice.warnings()])
            self.given = replace(source, store=self.given.store)

    def read_hosts(self, known: Sequence[Copy] = ()) -> None:
        """Read what the hosts have outside the store that was named."""
        if self._has_read_hosts:
            return
        self._has_read_hosts = True
        leads = []
        kept = set()
        store_prefix = f"{self._named_store.url}/" if self._named_store and not self.is_named else None
        for host in sorted(self.hosts, key=lambda host: bool(host.unplanned_address)):
            self.searched += host.describe_search()
            urls = {hit: f"host://{host.name}{hit.path}" for hit in host.files.hits_of_kind("file")}
            files = [hit for hit, url in urls.items() if not (store_prefix and url.startswith(store_prefix))]
            self._read_runbook_stores_on(host, files, known)
            others = (hit for hit in files if names.may_be_backup(hit.path, hit.size) and not _is_runbook_snapshot(hit))
            leads += [self._make_lead(host, hit) for hit in others if urls[hit] != self.given.url]
            # A restore has staged the same file on every host.
            leads += [
                self._make_lead(host, hit) for hit in host.data.hits_of_kind("kept") if (hit.path, hit.size) not in kept
            ]
            kept |= {(hit.path, hit.size) for hit in host.data.hits_of_kind("kept") if not hit.exposed}
        self.reading.add(list({lead.backup: lead for lead in leads}.values()), self.with_runbook_copies(known))

    def find_newer_encrypted(self, ranking: Ranking) -> ReadBackup | None:
        """Return another tool's encrypted snapshot on a host, if its name or date is newer than the chosen copy."""
        for file in self.reading.find_newer_unread(ranking):
            is_snapshot = file.unopened and encrypted.has_name_and_size_of_snapshot(file.backup.entry)
            if is_snapshot and file.backup in self._eligible_on_hosts:
                return file
        return None

    def _make_lead(self, host: SearchedHost, hit: Hit) -> BackupLead:
        directory = posixpath.dirname(hit.path)
        while check_store_url(f"host://{host.name}{directory}") and directory.count("/") > 1:
            directory = posixpath.dirname(directory)
        entry = replace(hit.entry, name=posixpath.relpath(hit.path, directory))
        backup = Backup(self._store_at(f"host://{host.name}{directory}"), entry)
        self._host_by_backup[backup] = host
        if hit.kind == "kept":
            self._kept_by_runs.add(backup)
        withheld = ANOTHER_SNAPSHOT_NAMED if self.is_named and hit.kind != "kept" else ""
        withheld = host.why_withheld(hit) or withheld
        if not withheld:
            self._eligible_on_hosts.add(backup)
        return BackupLead(
            backup,
            withheld,
            names.is_likely(hit.entry) and not hit.exposed,
            is_needed=hit.path == self.records.snapshot,
        )

    def _read_runbook_stores_on(self, host: SearchedHost, files: Sequence[Hit], known: Sequence[Copy]) -> None:
        for folder in sorted({posixpath.dirname(hit.path) for hit in files if _is_runbook_snapshot(hit)}):
            reasons = [
                host.why_withheld(hit)
                for hit in files
                if _is_runbook_snapshot(hit) and posixpath.dirname(hit.path) == folder
            ]
            withheld = max(reasons) or (ANOTHER_SNAPSHOT_NAMED if self.is_named else "")
            store = self._store_at(f"host://{host.name}{folder}")
            self._read_runbook_store(RunbookStore(store, self.wanted, withheld=withheld), known, host.unplanned_address)

    def _read_runbook_store(self, runbook_store: RunbookStore, known: Sequence[Copy], unplanned: str = "") -> None:
        try:
            store = runbook_store.store
            listed = runbook_store.read_catalogue()
            if not runbook_store.withheld:  # a place that is not trusted has no say
                self.reading.forks = read_forks(store, listed, self.forks)
            offers = replace(runbook_store, forks=self.forks).offers(listed, known)
            self._runbook_offers[store.url] = [replace(offer, unplanned_host=unplanned) for offer in offers]
        except StoreTrouble as error:
            url = runbook_store.store.url
            self.searched.append(SearchedPlace(url, limit=f"{url} is not used: {error}"))
            is_in_named_store = self.given.store and is_part_of(url, self.given.store.url)
            if is_in_named_store and not isinstance(error, NoneFits):
                self.unreadable = UnreadSource(url, str(error))

    def with_runbook_copies(self, known: Sequence[Copy]) -> list[Copy]:
        """Return these copies, and those in the stores of runbook that were read."""
        return [*known, *(offer.copy for offers in self._runbook_offers.values() for offer in offers)]

    def offers(self) -> Iterator[CopyOffer]:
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
                    candidates.describe_opened(read_file.opened, doubts), searched=bool(host) and not is_kept
                )
            yield CopyOffer(
                read_file.copy, source, unplanned_host=host.unplanned_address if host else "", is_kept_by_run=is_kept
            )
        yield from map(CopyOffer, (*self.reading.continued(), *self.reading.unread()))

    def _find_doubts(self, url: str, content: Content) -> list[str]:
        return (
            [] if self.wanted.is_certain(content) else [f"nothing proves that {url} is from this cluster: {UNPROVEN}"]
        )

    def describe_passed_over(self, named: Sequence[Copy]) -> Iterator[str]:
        """Yield the warnings about files that are passed over, unless the verdict has ``named`` them as newer."""
        yield from (warning.saw for warning in warn_of_unused_records(self.forks))
        read = {read_file.backup.place for read_file in self.reading.read if read_file.copy in named}
        if self._has_read_hosts:
            for host in self.hosts:
                yield from (
                    *host.files.describe_untrusted(host.name, read),
                    *host.data.describe_untrusted(host.name, read),
                )
        for offers in self._runbook_offers.values():
            unusable = [offer.copy for offer in offers if offer.copy.unusable]
            if skipped := [copy for copy in unusable if copy.state is CopyState.DAMAGED or copy.remark]:
                yield f"skipped {list_first_few([f'{copy.source} ({copy.unusable})' for copy in skipped], 2)}"

    def describe_strange_owner(self, copy: Copy) -> list[str]:
        """Return a warning if a stranger has put this file into the store that was named."""
        read_file = self.reading.file_of(copy)
        if not read_file or read_file.backup in self._host_by_backup:
            return []
        try:
            return [
                warning.saw
                for warning in in_store.warnings_about_strange_owner(
                    read_file.backup.store, read_file.backup.entry.name
                )
            ]
        except StoreTrouble as error:
            return [error.what]


def _is_runbook_snapshot(hit: Hit) -> bool:
    return is_name(posixpath.basename(hit.path))

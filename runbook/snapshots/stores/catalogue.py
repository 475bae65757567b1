"""List the contents of a store: each snapshot with its sidecar, the newest good snapshot first."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime, timedelta
from functools import cached_property, partial

from runbook.base.background import run_in_thread
from runbook.hosts.programs.identity import describe_mismatch
from runbook.snapshots.stores.base import NotThere, Store, StoreEntry, StoreTrouble
from runbook.snapshots.stores.fork_records import is_name_in_store
from runbook.snapshots.stores.hold import is_hold
from runbook.snapshots.stores.sidecar import (
    BUNDLE_SUFFIX,
    MAX_BYTES,
    NOT_SIGNED,
    SUFFIX,
    LaterSidecar,
    NoSidecar,
    Sidecar,
    base_of,
    cluster_of,
    is_name,
    is_signed,
    time_in_name,
)
from runbook.snapshots.stores.sidecar_cache import SidecarCache

EVIDENCE_MARK = ".drill."
"""In the name of each file that a drill writes."""
CLOCK_TOLERANCE = timedelta(minutes=5)
"""Tolerated clock difference: a snapshot may be dated this far in the future."""

RECENT_COUNT = 16
"""How many of a cluster's newest snapshots :func:`read_newest` always reads."""

_MAX_FAILURES = 3
"""After so many failed reads in a row, the older sidecars are not asked for: each may take ten seconds."""
_NEVER = datetime.min.replace(tzinfo=UTC)


@dataclass(frozen=True)
class CatalogueItem:
    """A file in a store that is, or may be, a snapshot.

    ``why`` describes the problem with it, "" if there is no problem. ``is_future_dated``: the problem is a date in the
    future. ``is_suspect``: the only problem is that the snapshot is of an empty or foreign cluster.
    ``is_from_later_release``: this program cannot read the sidecar, because a later release wrote it.
    """

    entry: StoreEntry
    sidecar: Sidecar | None = None
    why: str = ""
    trouble: StoreTrouble | None = field(default=None, kw_only=True, compare=False)
    """Why the store did not deliver the sidecar."""
    is_future_dated: bool = False
    is_suspect: bool = False
    is_from_later_release: bool = False
    is_unsigned: bool = field(default=False, kw_only=True)
    """True if the snapshot lacks the signature that the store requires."""
    is_misdated: bool = False
    """True if the snapshot is dated in the future, although a good snapshot has later writes.

    Then the snapshot's date is wrong, and this machine's clock is right.
    """

    @property
    def name(self) -> str:
        """The file name in the store."""
        return self.entry.name

    @property
    def is_good(self) -> bool:
        """True if store and sidecar show no problem, and the snapshot was once read in full and verified."""
        return not self.why and self.sidecar is not None and bool(self.sidecar.verified)


@dataclass(frozen=True)
class Catalogue:
    """The contents of a store. ``orphans`` are sidecars without a snapshot, ``foreign`` are files of other tools."""

    items: tuple[CatalogueItem, ...]
    orphans: tuple[Sidecar, ...] = ()
    foreign: tuple[str, ...] = ()
    logs: Mapping[str, Sequence[StoreEntry]] = field(default_factory=dict)
    """The segments of each followed log, oldest first, by the name of its base snapshot."""
    bundled: frozenset[str] = frozenset()
    """The names of the snapshots and orphans whose bundles are there."""
    unread: int = 0
    """How many snapshots are not among the ``items``, because their sidecars were not asked for."""
    bundle_sizes: Mapping[str, int] = field(default_factory=dict)
    """The size in bytes that the store lists for each bundle, by the name of its snapshot."""
    fork_records: tuple[StoreEntry, ...] = ()
    """The files in which restores have recorded what they gave up."""

    @cached_property
    def _not_good(self) -> list[CatalogueItem]:
        return [item for item in self.items if not item.is_good]

    def segments(self, base: str) -> list[str]:
        """Return the names of a snapshot's segments, oldest first."""
        return [entry.name for entry in self.logs.get(base, ())]

    def unreadable(
        self, cluster: str, since: datetime | None = None, until: datetime | None = None
    ) -> list[CatalogueItem]:
        """Return the snapshots of ``cluster`` ("": of any) whose sidecar the store did not deliver, newest first.

        Only the names show the cluster, and whether a snapshot is in the period.
        """
        items = [item for item in self.items if item.trouble and cluster in ("", cluster_of(item.name))]
        items.sort(key=lambda item: _time_in_name(item.name), reverse=True)
        return [item for item in items if _is_in_period(_time_in_name(item.name), since, until)]

    def newest_with_log(self, cluster: str) -> CatalogueItem | None:
        """Return the cluster's newest snapshot that has a log, even if the snapshot is damaged."""
        bases = [
            (item.sidecar, item)
            for item in self.items
            if item.sidecar and item.name in self.logs and not item.is_future_dated
        ]
        bases.sort(key=lambda pair: pair[0].sort_key, reverse=True)
        return next((item for sidecar, item in bases if sidecar.cluster == cluster), None)

    def suspects(self, cluster: str, since: datetime | None) -> list[Sidecar]:
        """Return the suspect snapshots of ``cluster`` ("": of any) that were taken since a time, newest first."""
        sidecars = (
            item.sidecar
            for item in self.items
            if item.is_suspect and item.sidecar and cluster in ("", item.sidecar.cluster)
        )
        return [sidecar for sidecar in sidecars if since is None or sidecar.taken_at >= since]

    def from_later_release(
        self, cluster: str, since: datetime | None = None, until: datetime | None = None
    ) -> list[CatalogueItem]:
        """Return a later release's snapshots of ``cluster`` ("": of any) in a period, newest first, by their names."""
        items = [
            item for item in self._not_good if item.is_from_later_release and cluster in ("", cluster_of(item.name))
        ]
        dated = [(time_in_name(item.name), item) for item in items]
        return [item for at, item in dated if at is None or _is_in_period(at, since, until)]

    def faulty(self, cluster: str, after: datetime, until: datetime | None = None) -> list[CatalogueItem]:
        """Return the incomplete, damaged or unverified snapshots of ``cluster`` in a period, newest first."""
        items = (item for item in self._not_good if _is_at_fault(item) and cluster_of(item.name) == cluster)
        dated = [(_time_in_name(item.name), item) for item in items]
        dated.sort(key=lambda pair: pair[0], reverse=True)
        return [item for at, item in dated if after < at <= (until or at)]

    def newest(self, cluster: str = "") -> CatalogueItem | None:
        """Return the newest good snapshot of ``cluster`` ("": of any cluster), or None."""
        good = (item for item in self.items if item.is_good and item.sidecar and cluster in ("", item.sidecar.cluster))
        return next(good, None)


def read(store: Store, now: datetime, cache: SidecarCache | None = None) -> Catalogue:
    """Read the store's list and all sidecars. A problem with a sidecar is reported on its snapshot.

    ``now`` must have a time zone. Raises StoreTrouble if the store fails before a cluster's newest good snapshot is
    known. Whoever selects a snapshot must still look for newer ones that are :meth:`Catalogue.unreadable`.
    """
    reader = _Reader(store, now, cache)
    reader.read(reader.snapshots)
    if cache:
        cache.save()
    return reader.catalogue(reader.lone_sidecars())


def read_newest(store: Store, now: datetime, until: datetime | None = None, *, at_least: int = 0) -> Catalogue:
    """Read a catalogue of only the snapshots that can decide ``?latest``, or the choice for the time ``until``.

    Unlike with :func:`read`, the number of sidecars that are read does not grow with the store. The result is of no use
    for pruning. It has ``at_least`` so many of each cluster's newest snapshots.
    """
    reader = _Reader(store, now)
    _read_deciding(reader, until, at_least)
    return reader.catalogue(reader.lone_sidecars()[:RECENT_COUNT])


def read_overview(store: Store, now: datetime) -> Catalogue:
    """Read the catalogue of :func:`read_newest`, and also the base of every log.

    The snapshots that date a frozen cluster's data are read too.
    """
    reader = _Reader(store, now)
    _read_deciding(reader, None, 0)
    for series in reader.series:
        reader.read([entry for entry in series if entry.name in reader.logs])
        reader.read_until(series, lambda sidecar: not sidecar.leaderless)
        _read_last_write(reader, series)
    return reader.catalogue(reader.lone_sidecars()[:RECENT_COUNT])


def _read_deciding(reader: _Reader, until: datetime | None, at_least: int) -> None:
    for series in reader.series:
        reader.read(series[:at_least])
        _read_end(reader, series)
        if until:
            _read_end(reader, [entry for entry in series if _time_in_name(entry.name) <= until])
        if len(reader.series) > 1:  # the CAs show whose a name is, and a pushed file may have none
            reader.read_until(series, lambda sidecar: bool(sidecar.fingerprints))
        reader.read([max(series, key=lambda entry: entry.modified_at)])  # a clock that was behind gave it an old name
        _read_last_restore(reader, series)


def read_period(store: Store, now: datetime, cluster: str, since: datetime, until: datetime) -> Catalogue:
    """Read a catalogue of only one cluster's snapshots from ``since`` to ``until``."""
    reader = _Reader(store, now)
    in_period = [entry for entry in reader.snapshots if since <= _time_in_name(entry.name) <= until]
    reader.read([entry for entry in in_period if cluster_of(entry.name) == cluster])
    return reader.catalogue(())


def _read_end(reader: _Reader, series: Sequence[StoreEntry]) -> None:
    """Read back to a good snapshot, and to two good bases: a moment just after a base may be in the previous log."""
    reader.read(series[:RECENT_COUNT])
    reader.read_until(series)
    bases = [entry for entry in series if entry.name in reader.logs]
    if newest := reader.read_until(bases):
        reader.read_until([entry for entry in bases if entry.name < newest.name])


def _read_last_restore(reader: _Reader, series: Sequence[StoreEntry]) -> None:
    """Find the end of the previous history by bisection. It may have writes that the newest snapshot lacks."""
    if present := reader.read_until(series):
        _read_border(
            reader,
            series,
            lambda sidecar: sidecar.revision <= present.revision and sidecar.cluster_id in ("", present.cluster_id),
        )


def _read_last_write(reader: _Reader, series: Sequence[StoreEntry]) -> None:
    """Find the first snapshot with the newest one's revision, if the one before the newest has it too."""
    newest = reader.read_until(series)
    previous = reader.read_until(series, lambda sidecar: sidecar != newest)
    if newest and previous and newest.has_same_revision(previous):
        _read_border(reader, series, newest.has_same_revision)


def _read_border(reader: _Reader, series: Sequence[StoreEntry], is_recent: Callable[[Sidecar], bool]) -> None:
    """Read the good snapshots on both sides of the place where the recent ones end, and the oldest good one."""
    waiting = list(series)
    position = len(waiting) - 1  # the oldest first: most stores have one history
    has_oldest = False
    while waiting:
        (item,) = reader.read([waiting[position]])
        if not (item.is_good and item.sidecar):
            del waiting[position]
        else:
            has_oldest = True
            waiting = waiting[position + 1 :] if is_recent(item.sidecar) else waiting[:position]
        position = len(waiting) // 2 if has_oldest else len(waiting) - 1


def _is_in_period(at: datetime, since: datetime | None, until: datetime | None) -> bool:
    return (since or at) <= at <= (until or at)


def _is_at_fault(item: CatalogueItem) -> bool:
    """Return True unless something else than the snapshot explains why it is not good."""
    return item.is_misdated or not (
        item.is_suspect or item.is_future_dated or item.is_from_later_release or item.trouble
    )


def _time_in_name(name: str) -> datetime:
    return time_in_name(name) or _NEVER


class _Reader:
    """A store's list, and the sidecars that were read so far. ``snapshots`` has the newest name first."""

    def __init__(self, store: Store, now: datetime, cache: SidecarCache | None = None) -> None:
        self._store = store
        self._now = now
        self._cache = cache
        self._files = {entry.name: entry for entry in store.entries()}
        self._items: dict[str, CatalogueItem] = {}
        self._failures: list[StoreTrouble] = []
        self._clusters_with_good: set[str] = set()
        self.snapshots = [entry for entry in self._files.values() if is_name(entry.name)]
        self.snapshots.sort(key=lambda entry: (_time_in_name(entry.name), entry.name), reverse=True)
        by_cluster: dict[str, list[StoreEntry]] = {}
        for entry in self.snapshots:
            by_cluster.setdefault(cluster_of(entry.name), []).append(entry)
        self.series = list(by_cluster.values())
        self.logs: dict[str, list[StoreEntry]] = {}
        for name in sorted(self._files):
            if base := base_of(name):
                self.logs.setdefault(base, []).append(self._files[name])

    def read(self, entries: Sequence[StoreEntry]) -> list[CatalogueItem]:
        """Read these snapshots' sidecars, in order, so that no old file keeps a newer snapshot from being found."""
        waiting = [entry for entry in entries if entry.name not in self._items]
        reads: list[Callable[[], CatalogueItem]] = []
        for number, entry in enumerate(waiting):
            if len(self._failures) >= _MAX_FAILURES:
                self._note_failure(entry, self._failures[-1])
                continue
            reads += map(self._start_reading, waiting[len(reads) : number + self._store.parallel_requests])
            try:
                self._items[entry.name] = reads[number]()
            except StoreTrouble as error:
                self._note_failure(entry, error)
                continue
            self._failures.clear()
            if self._items[entry.name].is_good:
                self._clusters_with_good.add(cluster_of(entry.name))
        return [self._items[entry.name] for entry in entries]

    def read_until(self, entries: Sequence[StoreEntry], fits: Callable[[Sidecar], bool] = bool) -> Sidecar | None:
        """Return the first good snapshot that fits. Each batch is about as large as all earlier ones."""
        start = 0
        while batch := entries[start : 2 * start + 1]:
            for item in self.read(batch):
                if item.is_good and item.sidecar and fits(item.sidecar):
                    return item.sidecar
            start += len(batch)
        return None

    def lone_sidecars(self) -> list[str]:
        """Return the names of the sidecars without a snapshot, the newest first."""
        names = []
        for name, entry in self._files.items():
            snapshot = name.removesuffix(SUFFIX)
            if snapshot not in self._files and is_name(snapshot) and entry.size <= MAX_BYTES:
                names.append(name)
        return sorted(names, key=lambda name: _time_in_name(name.removesuffix(SUFFIX)), reverse=True)

    def catalogue(self, lone_sidecars: Sequence[str]) -> Catalogue:
        """Return what was read, with these sidecars as orphans."""
        orphans = [sidecar for name in sorted(lone_sidecars) if (sidecar := _read_orphan(self._store, name))]
        names = [entry.name for entry in self.snapshots] + [orphan.name for orphan in orphans]
        bundled = frozenset(name for name in names if name + BUNDLE_SUFFIX in self._files)
        known = set()
        for name in names:
            known.update([name, name + SUFFIX, name + BUNDLE_SUFFIX])
        for log in self.logs.values():
            known.update(entry.name for entry in log)
        records = tuple(entry for entry in self._files.values() if is_name_in_store(entry.name))
        known.update(entry.name for entry in records)
        foreign = [name for name in self._files if not (name in known or EVIDENCE_MARK in name or is_hold(name))]
        items = _with_misdated(_sort_by_state(list(self._items.values())))
        unread = len(self.snapshots) - len(items)
        bundle_sizes = {name: self._files[name + BUNDLE_SUFFIX].size for name in bundled}
        return Catalogue(
            tuple(items), tuple(orphans), tuple(foreign), self.logs, bundled, unread, bundle_sizes, records
        )

    def _start_reading(self, entry: StoreEntry) -> Callable[[], CatalogueItem]:
        """Start a read, and return the function that waits for it."""
        file = self._files.get(entry.name + SUFFIX)
        work = partial(_read_item, self._store, self._cache, entry, file, self._now)
        if self._store.parallel_requests == 1 or not file or (self._cache and self._cache.get(file)):
            return work
        return run_in_thread(work).result

    def _note_failure(self, entry: StoreEntry, error: StoreTrouble) -> None:
        if not error.concerns_one_file:
            if cluster_of(entry.name) not in self._clusters_with_good:
                raise error
            self._failures.append(error)
        why = (
            error.what
            if len(self._failures) <= _MAX_FAILURES
            else "the store has already failed on several newer files"
        )
        self._items[entry.name] = CatalogueItem(entry, None, f"unreadable metadata file: {why}", trouble=error)


def _with_misdated(items: Sequence[CatalogueItem]) -> list[CatalogueItem]:
    """Mark the snapshots from the future that their cluster's newest good one overtakes. The good ones come first."""
    newest: dict[str, Sidecar] = {}
    marked = list(items)
    for position, item in enumerate(items):
        if not item.sidecar:
            continue
        if item.is_good:
            newest.setdefault(item.sidecar.cluster, item.sidecar)
        elif item.is_future_dated and (good := newest.get(item.sidecar.cluster)) and good.overtakes(item.sidecar):
            why = f"dated in the future ({item.sidecar.at}), although {good.name} has a higher revision"
            marked[position] = replace(item, why=why, is_misdated=True)
    return marked


def _read_item(
    store: Store, cache: SidecarCache | None, entry: StoreEntry, file: StoreEntry | None, now: datetime
) -> CatalogueItem:
    """Read a snapshot's sidecar, and return the catalogue's item with any reason against using the snapshot.

    ``file`` is the sidecar as the store lists it, or None if there is none.
    """
    without_sidecar = CatalogueItem(
        entry, None, "no metadata file (.json): the upload was interrupted, or the file was removed"
    )
    if file is None:
        return without_sidecar
    if file.size > MAX_BYTES:
        return CatalogueItem(entry, None, f"the metadata file has {file.size} bytes, so runbook did not write it")
    try:
        sidecar = cache.read(file) if cache else Sidecar.from_json(store.read_small(file.name, MAX_BYTES))
    except NotThere:
        return without_sidecar  # removed in the meantime
    except LaterSidecar as error:
        return CatalogueItem(entry, None, str(error), is_from_later_release=True)
    except NoSidecar as error:
        return CatalogueItem(entry, None, f"invalid metadata file: {error}")
    if fault := _describe_fault(entry, sidecar):
        return CatalogueItem(entry, sidecar, fault)
    if store.signed_by and not is_signed(sidecar, store.signed_by):
        return CatalogueItem(entry, sidecar, NOT_SIGNED, is_unsigned=True)
    if sidecar.suspect:
        return CatalogueItem(
            entry, sidecar, f"suspect: a snapshot of {describe_mismatch(sidecar.suspect)}", is_suspect=True
        )
    if sidecar.taken_at > now + CLOCK_TOLERANCE:
        return CatalogueItem(
            entry, sidecar, f"dated in the future ({sidecar.at}): a clock is wrong", is_future_dated=True
        )
    return CatalogueItem(entry, sidecar)


def _describe_fault(entry: StoreEntry, sidecar: Sidecar) -> str:
    if sidecar.name != entry.name:
        return f"the metadata file belongs to another snapshot, {sidecar.name}"
    if sidecar.damaged:
        return f"damaged: {sidecar.damaged}"
    if sidecar.stored.size != entry.size:
        return f"the file has {entry.size} bytes, but {sidecar.stored.size} according to its metadata file"
    return ""


def _read_orphan(store: Store, name: str) -> Sidecar | None:
    """Read a sidecar without a snapshot. Return None if it is not one of runbook's."""
    try:
        sidecar = Sidecar.from_json(store.read_small(name, MAX_BYTES))
    except NoSidecar, StoreTrouble:
        return None
    return sidecar if sidecar.name + SUFFIX == name else None


def _sort_by_state(items: Sequence[CatalogueItem]) -> list[CatalogueItem]:
    """Sort by state (good, not verified, faulty), the newest first within each."""
    newest = sorted(
        items, key=lambda item: item.sidecar.sort_key if item.sidecar else (_NEVER, 0, item.name), reverse=True
    )
    return sorted(newest, key=lambda item: (bool(item.why), not item.is_good))

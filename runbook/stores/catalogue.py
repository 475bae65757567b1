"""List the contents of a store: each snapshot with its sidecar, the newest good snapshot first."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta

from runbook.cluster.identity import described
from runbook.stores.base import Entry, NotThere, Store, StoreTrouble
from runbook.stores.sidecar import (
    BUNDLE,
    MAX_BYTES,
    SUFFIX,
    LaterSidecar,
    NoSidecar,
    Sidecar,
    base_of,
    cluster_of,
    is_name,
    named_time,
)

EVIDENCE = ".drill."
"""In the name of each file that a drill writes."""
AHEAD = timedelta(minutes=5)
"""Tolerated clock difference: a snapshot may be dated this far in the future."""

_FAILURES = 3
"""After so many failed reads in a row, the older sidecars are not asked for: each may take ten seconds."""
_NEVER = datetime.min.replace(tzinfo=UTC)


@dataclass(frozen=True)
class Item:
    """A file in a store that is, or may be, a snapshot.

    ``why`` describes the problem with it, "" if there is no problem. ``ahead``: the problem is a date in the future.
    ``suspect``: the only problem is that the snapshot is of an empty or foreign cluster. ``later``: this program cannot
    read the sidecar, because a later release wrote it.
    """

    entry: Entry
    sidecar: Sidecar | None = None
    why: str = ""
    trouble: StoreTrouble | None = field(default=None, kw_only=True, compare=False)
    """Why the store did not deliver the sidecar."""
    ahead: bool = False
    suspect: bool = False
    later: bool = False

    @property
    def name(self) -> str:
        """The file name in the store."""
        return self.entry.name

    @property
    def good(self) -> bool:
        """True if store and sidecar show no problem, and the snapshot was once read in full and verified."""
        return not self.why and self.sidecar is not None and bool(self.sidecar.verified)


@dataclass(frozen=True)
class Catalogue:
    """The contents of a store. ``orphans`` are sidecars without a snapshot, ``foreign`` are files of other tools."""

    items: tuple[Item, ...]
    orphans: tuple[Sidecar, ...] = ()
    foreign: tuple[str, ...] = ()
    logs: Mapping[str, Sequence[Entry]] = field(default_factory=dict)
    """The segments of each followed log, oldest first, by the name of its base snapshot."""
    bundled: frozenset[str] = frozenset()
    """The names of the snapshots and orphans whose bundles are there."""

    def segments(self, base: str) -> list[str]:
        """Return the names of a snapshot's segments, oldest first."""
        return [entry.name for entry in self.logs.get(base, ())]

    def unreadable(self, cluster: str, since: datetime | None = None, until: datetime | None = None) -> list[Item]:
        """Return the snapshots of ``cluster`` ("": of any) whose sidecar the store did not deliver, newest first.

        Only the names show the cluster, and whether a snapshot is in the period.
        """
        own = [(_dated(i.name), i) for i in self.items if i.trouble and cluster in ("", cluster_of(i.name))]
        own.sort(key=lambda pair: pair[0], reverse=True)
        return [item for at, item in own if (since or at) <= at <= (until or at)]

    def followed(self, cluster: str) -> Item | None:
        """Return the cluster's newest snapshot that has a log, even if the snapshot is damaged."""
        own = [(i.sidecar, i) for i in self.items if i.sidecar and i.name in self.logs and not i.ahead]
        own.sort(key=lambda pair: pair[0].order, reverse=True)
        return next((item for sidecar, item in own if sidecar.cluster == cluster), None)

    def suspects(self, cluster: str, since: datetime | None) -> list[Sidecar]:
        """Return the suspect snapshots of ``cluster`` ("": of any) that were taken since a time, newest first."""
        own = (i.sidecar for i in self.items if i.suspect and i.sidecar and cluster in ("", i.sidecar.cluster))
        return [sidecar for sidecar in own if since is None or sidecar.taken >= since]

    def unread(self, cluster: str, since: datetime | None = None, until: datetime | None = None) -> list[Item]:
        """Return a later release's snapshots of ``cluster`` ("": of any) in a period, newest first, by their names."""
        own = [(named_time(i.name), i) for i in self.items if i.later and cluster in ("", cluster_of(i.name))]
        return [item for at, item in own if at is None or (since or at) <= at <= (until or at)]

    def faulty(self, cluster: str, after: datetime, until: datetime | None = None) -> list[Item]:
        """Return the incomplete, damaged or unverified snapshots of ``cluster`` in a period, newest first."""
        bad = (i for i in self.items if not (i.good or i.suspect or i.ahead or i.later or i.trouble))
        own = [(_dated(i.name), i) for i in bad if cluster_of(i.name) == cluster]
        own.sort(key=lambda pair: pair[0], reverse=True)
        return [item for at, item in own if after < at <= (until or at)]

    def newest(self, cluster: str = "") -> Item | None:
        """Return the newest good snapshot of ``cluster`` ("": of any cluster), or None."""
        good = (i for i in self.items if i.good and i.sidecar and cluster in ("", i.sidecar.cluster))
        return next(good, None)


def read(store: Store, now: datetime) -> Catalogue:
    """Read the store's list and all sidecars. A problem with a sidecar is reported on its snapshot.

    ``now`` must have a time zone. Raises StoreTrouble if the store fails before a cluster's newest good snapshot is
    known. Whoever selects a snapshot must still look for newer ones that are :meth:`Catalogue.unreadable`.
    """
    entries = store.entries()
    sizes = {e.name: e.size for e in entries}
    ours = [e for e in entries if is_name(e.name)]
    theirs = {e.name + SUFFIX for e in ours}
    lone = [e.name for e in entries if e.name.endswith(SUFFIX) and is_name(e.name[: -len(SUFFIX)])]
    lone = [name for name in lone if name not in theirs and sizes[name] <= MAX_BYTES]
    items = _items(store, ours, sizes, now)
    orphans = [s for name in lone if (s := _orphan(store, name))]
    known = {e.name for e in ours} | theirs | {o.name + SUFFIX for o in orphans}
    named = (*(e.name for e in ours), *(o.name for o in orphans))
    bundled = frozenset(name for name in named if name + BUNDLE in sizes)
    known |= {name + BUNDLE for name in bundled}
    logs: dict[str, list[Entry]] = {}
    for entry in sorted(entries, key=lambda e: e.name):
        if base := base_of(entry.name):
            logs.setdefault(base, []).append(entry)
            known.add(entry.name)
    foreign = [e.name for e in entries if e.name not in known and EVIDENCE not in e.name]
    return Catalogue(tuple(_sorted(items)), tuple(orphans), tuple(foreign), logs, bundled)


def _dated(name: str) -> datetime:
    return named_time(name) or _NEVER


def _items(store: Store, ours: Sequence[Entry], sizes: Mapping[str, int], now: datetime) -> list[Item]:
    """Read the sidecars, newest first, so that no old file keeps a newer snapshot from being found."""
    items: list[Item] = []
    failures: list[StoreTrouble] = []
    order = sorted(ours, key=lambda e: (_dated(e.name), e.name), reverse=True)
    asked: list[Future[Item]] = []
    with ThreadPoolExecutor(store.at_once) as pool:
        for number, entry in enumerate(order):
            try:
                if len(failures) >= _FAILURES:
                    raise failures[-1]
                for one in order[len(asked) : number + store.at_once]:
                    asked.append(pool.submit(_item, store, one, sizes.get(one.name + SUFFIX), now))
                items.append(asked[number].result())
                failures.clear()
            except StoreTrouble as error:
                if not error.of_one_file:
                    if not any(item.good and cluster_of(item.name) == cluster_of(entry.name) for item in items):
                        raise
                    failures.append(error)
                why = error.what if len(failures) <= _FAILURES else "the store failed on several newer ones"
                items.append(Item(entry, None, f"unreadable metadata file: {why}", trouble=error))
    return items


def _item(store: Store, entry: Entry, octets: int | None, now: datetime) -> Item:
    """``octets`` is the size of the sidecar in bytes, None if there is no sidecar."""
    bare = Item(entry, None, "no metadata file (.json): the upload was interrupted, or the file was removed")
    if octets is None:
        return bare
    if octets > MAX_BYTES:
        return Item(entry, None, f"the metadata file has {octets} bytes, so runbook did not write it")
    try:
        sidecar = Sidecar.from_json(store.read_small(entry.name + SUFFIX, MAX_BYTES))
    except NotThere:
        return bare  # removed in the meantime
    except LaterSidecar as error:
        return Item(entry, None, str(error), later=True)
    except NoSidecar as error:
        return Item(entry, None, f"invalid metadata file: {error}")
    if wrong := _wrong(entry, sidecar):
        return Item(entry, sidecar, wrong)
    if sidecar.suspect:
        return Item(entry, sidecar, f"suspect: a snapshot of {described(sidecar.suspect)}", suspect=True)
    ahead = sidecar.taken > now + AHEAD
    return Item(entry, sidecar, f"dated in the future ({sidecar.at}): a clock is wrong" if ahead else "", ahead)


def _wrong(entry: Entry, sidecar: Sidecar) -> str:
    if sidecar.name != entry.name:
        return f"the metadata file belongs to another snapshot, {sidecar.name}"
    if sidecar.damaged:
        return f"damaged: {sidecar.damaged}"
    if sidecar.stored.size != entry.size:
        return f"the file has {entry.size} bytes, but {sidecar.stored.size} according to its metadata file"
    return ""


def _orphan(store: Store, name: str) -> Sidecar | None:
    """Read a sidecar without a snapshot. Return None if it is not one of runbook's."""
    try:
        sidecar = Sidecar.from_json(store.read_small(name, MAX_BYTES))
    except (NoSidecar, StoreTrouble):
        return None
    return sidecar if sidecar.name + SUFFIX == name else None


def _sorted(items: Sequence[Item]) -> list[Item]:
    """Sort by state (good, not verified, faulty), the newest first within each."""
    newest = sorted(items, key=lambda i: i.sidecar.order if i.sidecar else (_NEVER, 0, i.name), reverse=True)
    return sorted(newest, key=lambda i: (bool(i.why), not i.good))

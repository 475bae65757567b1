"""Select a snapshot from a store: by name, the newest verified one, or the newest verified one before a time.

The sidecar is written last, so a snapshot without a readable sidecar is never selected as the newest. The same applies
to a snapshot that is suspect, that was never verified, or that was taken in the future because a clock was wrong.
Other tools' backups in the store are read, and ranked with it (``copies``).
"""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from functools import partial

from runbook.base import formats
from runbook.base.text import duration, some, utc
from runbook.etcd_files.format.content import Content
from runbook.model.plan import ChoiceWarning
from runbook.model.snapshot_url import PACKED_SUFFIXES, SEALED_SUFFIXES, SnapshotReference
from runbook.sources.copies import before_a_time, in_store, lineage
from runbook.sources.copies.copy import Copy, of_sidecar
from runbook.sources.copies.in_store import Choice, Shelf
from runbook.sources.copies.reading import Read, Reading
from runbook.sources.foreign import names
from runbook.sources.foreign.belonging import Wanted
from runbook.stores import catalogue, cluster_names
from runbook.stores.base import Entry, NotThere, Store, StoreTrouble
from runbook.stores.sidecar import MAX_BYTES, SUFFIX, LaterSidecar, NoSidecar, Sidecar, is_name

_MOUNT = "mount the disk, and try again"
_MAX_LISTED = 3
"""How many snapshots the message lists if none fits."""


class NoneFits(StoreTrouble):
    """The store has no snapshot that fits the request; ``what`` describes what it has instead."""


@dataclass(frozen=True)
class Found:
    """A snapshot in a store: ``size`` in bytes as stored. ``sidecar`` is None for another tool's file.

    ``taken`` is when the snapshot was taken; for another tool's file, its last write, or else its date.
    """

    name: str
    sidecar: Sidecar | None = None
    size: int = 0
    taken: datetime | None = None
    among: catalogue.Catalogue | None = field(default=None, compare=False, repr=False)
    """The store's content, if the snapshot was not requested by name."""
    entry: Entry | None = field(default=None, compare=False, repr=False)
    """Another tool's file as the store lists it."""
    chosen: Choice | None = field(default=None, compare=False, repr=False)
    """How another tool's file was chosen, if it was not requested by name."""
    beside: tuple[ChoiceWarning, ...] = field(default=(), compare=False, repr=False)
    """What the comparison with the store's other copies has shown, if a snapshot of runbook was chosen."""
    overtaken: Sidecar | None = field(default=None, compare=False, repr=False)
    """The newest snapshot of runbook, if another tool's file is later."""

    @property
    def sha256(self) -> str:
        """SHA-256 of the plain file in hex, from the sidecar; "" without a sidecar."""
        return self.sidecar.sha256 if self.sidecar else ""

    @property
    def stamp(self) -> str:
        """The size and the time of another tool's file, which change if it is overwritten; "" with a sidecar."""
        return f"{self.entry.size} {int(self.entry.at.timestamp())}" if self.entry else ""

    @property
    def plain_size(self) -> int:
        """The size of the plain file in bytes."""
        return self.sidecar.size if self.sidecar else self.size


def sidecar_of(store: Store, name: str) -> Sidecar:
    """Return a snapshot's sidecar. Raises NotThere, or NoneFits if it is invalid or another snapshot's."""
    try:
        sidecar = Sidecar.from_json(store.read_small(name + SUFFIX, MAX_BYTES))
    except LaterSidecar as error:
        raise NoneFits(f"{store.url}/{name} is {error}", formats.UPGRADE, "later-release") from None
    except NoSidecar as error:
        if not is_name(name):  # a script may keep the output of `snapshot status` under that name
            raise NotThere(f"{store.url}/{name} has no metadata file", "") from None
        do = "use another snapshot, or unpack this one by hand (age, zstd) and store it with `runbook snapshot push`"
        raise NoneFits(f"{store.url}/{name}{SUFFIX} cannot be read: {error}", do) from None
    if sidecar.name != name:
        do = "use another snapshot: one of the two files was renamed or replaced"
        raise NoneFits(f"{store.url}/{name}{SUFFIX} belongs to another snapshot, {sidecar.name}", do)
    return sidecar


def find(
    store: Store,
    reference: SnapshotReference,
    now: datetime,
    cluster: str = "",
    *,
    own_only: bool = False,
    needs_bundle: bool = False,
    listed: catalogue.Catalogue | None = None,
    wanted: Wanted | None = None,
) -> Found:
    """Return the requested snapshot, as of ``now``. Of runbook's snapshots, only the sidecars are read.

    If several clusters share the store, only the snapshots of ``cluster`` count. With ``own_only``, no other tool's
    backup is read. With ``needs_bundle``, none is chosen over a snapshot of runbook.
    ``listed`` is the store's content, if the caller has read it. ``wanted`` is as in ``Shelf``.

    Raises:
        NoneFits: no snapshot fits, or the cluster is unclear; the message lists what exists.
        StoreTrouble: the store did not answer, or gave an invalid answer.
    """
    if reference.name:
        return _named(store, reference.name)
    with store.one_listing():
        listed = listed or catalogue.read_newest(store, now, reference.moment)
        store_files = None if own_only else Shelf.of(store, wanted)
        return _choose(store, reference, now, cluster, listed, store_files, needs_bundle=needs_bundle)


def _choose(
    store: Store,
    reference: SnapshotReference,
    now: datetime,
    cluster: str,
    listed: catalogue.Catalogue,
    store_files: Shelf | None,
    *,
    needs_bundle: bool,
) -> Found:
    if store_files and only_others_count(store_files, listed):
        best, choice = newest_good(store_files, reference.moment, listed=listed)
        return _select_foreign(best.backup.entry, choice)
    if (
        store_files
        and reference.moment
        and (earlier := _find_before_all_own(store_files, listed, reference.moment, cluster))
    ):
        return earlier
    if store_files and not (listed.items or listed.orphans):
        _require_all_searched(store_files)
    good = usable(store, listed, reference.moment, now, cluster)
    newest = good[0]
    refuse_gap(store, listed, newest, reference.moment)
    selected = Found(newest.name, newest, newest.stored.size, newest.taken, listed)
    if not store_files:
        return selected
    choice = beside_own(store_files, good, needs_bundle=needs_bundle, until=reference.moment)
    if choice.chosen:
        return replace(_select_foreign(choice.chosen.backup.entry, choice), among=listed, overtaken=newest)
    return replace(selected, beside=choice.warnings())


def _find_before_all_own(
    store_files: Shelf, listed: catalogue.Catalogue, until: datetime, cluster: str
) -> Found | None:
    """Return another tool's backup from before a time, if all snapshots of runbook are later."""
    items = cluster_names.of_cluster(listed.items, cluster) or ()
    good = [item.sidecar for item in items if item.good and item.sidecar]
    if (
        not (store_files.backups and good)
        or any(sidecar.taken <= until for sidecar in good)
        or listed.unreadable("", None, until)
    ):
        return None
    first = min(good, key=lambda sidecar: sidecar.order)
    best, choice = newest_good(store_files, until, objection=partial(of_another_cluster, first))
    return _select_foreign(best.backup.entry, choice)


def of_another_cluster(sidecar: Sidecar, content: Content) -> str:
    """Return why a backup is not of the cluster of a snapshot of runbook; "" if nothing shows that."""
    uid = sidecar.identity.uid if sidecar.identity else ""
    return f"it is of another cluster than {sidecar.name}" if uid and content.identity.uid != uid else ""


def only_others_count(store_files: Shelf, listed: catalogue.Catalogue) -> bool:
    """Return True if a store has other tools' backups, and no snapshot of runbook that is or may be good."""
    return bool(store_files.backups) and not any(
        item.good or item.trouble or item.later or item.ahead for item in listed.items
    )


def ends(good: Sequence[Sidecar]) -> list[Sidecar]:
    """Return the newest of a cluster's snapshots, and each one that the next does not continue."""
    copies = [of_sidecar(sidecar.name, sidecar) for sidecar in good]
    end_names = {good[0].name}
    for later, earlier in itertools.pairwise(copies):
        if not lineage.continues_its_log(later, earlier):
            end_names.add(earlier.source)
    return [sidecar for sidecar in good if sidecar.name in end_names]


def beside_own(
    store_files: Shelf,
    good: Sequence[Sidecar],
    log: Copy | None = None,
    *,
    needs_bundle: bool = False,
    until: datetime | None = None,
) -> Choice:
    """Rank a store's other copies up to a time with runbook's newest snapshot, or with the end of its ``log``."""
    newest, *older = (of_sidecar(f"{store_files.store.url}/{sidecar.name}", sidecar) for sidecar in ends(good))
    newest = log or newest
    older = [copy for copy in older if lineage.have_one_uid(copy, newest)]
    why = "it has a higher revision, but was taken earlier: before a restore, or from a member that was further"
    known = [newest, *(replace(copy, withheld=why) for copy in older if copy.revision > newest.revision)]

    def objection(content: Content) -> str:
        return of_another_cluster(good[0], content) or _describe_too_new(until, None, content)

    def doubt(content: Content) -> str:
        return f"it may have writes after {utc(until)}" if until and not content.renewed else ""

    withheld = "" if newest.uid else f"nothing shows that it is of the same cluster as {good[0].name}"
    reading = Reading(objection, doubt=doubt, wanted=store_files.wanted)
    store_files = store_files.up_to(until)
    store_files.read(reading, known, "it has no bundle for new machines" if needs_bundle else withheld)
    choice = Choice(reading, reading.ranked(known))
    if choice.chosen:
        return replace(choice, of_the_place=_warn_of_store(store_files, choice.chosen, until))
    return replace(choice, of_the_place=_warn_of_unseen(store_files))


def _find_unsearched(store_files: Shelf) -> list[str]:
    """A folder with snapshots of runbook is a store of its own."""
    return [*store_files.unsearched(), *(f"{folder}/" for folder in store_files.own if folder)]


def _warn_of_unseen(store_files: Shelf) -> tuple[ChoiceWarning, ...]:
    return (
        *in_store.about_unsearched(_find_unsearched(store_files)),
        *before_a_time.about_unfetched(store_files.unfetched),
    )


def _warn_of_store(store_files: Shelf, chosen: Read, until: datetime | None) -> tuple[ChoiceWarning, ...]:
    store = store_files.store
    return (
        *_warn_of_unseen(store_files),
        *in_store.missing_disks(store),
        *in_store.strange_owner(store, chosen.backup.entry.name),
        *before_a_time.about_the_date(chosen, until),
    )


def _require_all_searched(store_files: Shelf) -> None:
    """Raise NoneFits if a store that looks empty may have backups that were not seen."""
    store = store_files.store
    if disks := store.missing_disks():
        raise NoneFits(f"{store.url} has no snapshot; {'; '.join(disks)}", _MOUNT)
    if places := _find_unsearched(store_files):
        what = f"{store.url} has no snapshot, but these folders or links were not searched: {some(places, _MAX_LISTED)}"
        raise NoneFits(what, in_store.NAME_ONE)


def _describe_too_new(until: datetime | None, revision: int | None, content: Content) -> str:
    """Return why a backup is after this time or revision, or "". A name may have only the day, or local time."""
    if until and content.renewed > until.timestamp():
        return f"it has writes after {utc(until)}"
    return f"it has writes after revision {revision}" if revision and content.revision > revision else ""


def newest_good(
    store_files: Shelf,
    until: datetime | None,
    revision: int | None = None,
    listed: catalogue.Catalogue | None = None,
    objection: Callable[[Content], str] = lambda _: "",
) -> tuple[Read, Choice]:
    """Return the best of other tools' backups that is not after that time or revision. Raises StoreTrouble."""
    store = store_files.store
    reading = Reading(
        lambda content: _describe_too_new(until, revision, content) or objection(content), wanted=store_files.wanted
    )
    try:
        store_files = store_files.up_to(until)
        store_files.read(reading)
    except OSError as error:
        raise StoreTrouble(f"cannot read the backups in {store.url}: {error}", "no partial copy was kept") from error
    choice = Choice(reading, reading.ranked())
    faulty = some([f"{item.name} ({item.why or 'not verified'})" for item in listed.items]) if listed else ""
    if not (best := choice.chosen):
        what = f"{store.url} has no usable backup{f' taken up to {utc(until)}' if until else ''}"
        saw = in_store.faults(reading.skipped(choice.ranking) or reading.read)
        hidden = (warning.saw for warning in _warn_of_unseen(store_files))
        parts = (f"{what}: {saw}" if saw else what, faulty, *hidden, *store.missing_disks())
        raise NoneFits("; ".join(filter(None, parts)), "look for backups in another place")
    rivals = [copy.source for copy in choice.ranking.newer if not lineage.have_one_uid(copy, best.copy)]
    if rivals and best.backup not in store_files.at_home:
        what = f"the folders of {store.url} have backups of several clusters: {some([best.copy.source, *rivals])}"
        raise NoneFits(what, "name this cluster's folder")
    warnings = _warn_of_store(store_files, best, until)
    if faulty:
        do = f"look at `{store.typed('list')}`: newer data may still be usable"
        warnings += (ChoiceWarning("newer-faulty", f"passing over the snapshots of runbook: {faulty}", do),)
    return best, replace(choice, of_the_place=warnings)


def _select_foreign(entry: Entry, choice: Choice | None = None) -> Found:
    written = choice.chosen.copy.last_write if choice and choice.chosen else 0
    taken = datetime.fromtimestamp(written, UTC) if written else names.taken(entry)
    return Found(entry.name, None, entry.size, taken, entry=entry, chosen=choice)


def usable(
    store: Store, listed: catalogue.Catalogue, until: datetime | None, now: datetime, cluster: str
) -> list[Sidecar]:
    """Return the cluster's good snapshots up to a time, newest first. Raises NoneFits instead of returning none."""
    items = cluster_names.of_cluster(listed.items, cluster)
    if items is None:
        raise NoneFits(f"{store.url} has {cluster_names.several(listed.items)}", cluster_names.CHOOSE)
    good = [
        item.sidecar for item in items if item.good and item.sidecar and (until is None or item.sidecar.taken <= until)
    ]
    if not good and (hidden := [item for item in listed.unreadable("", None, until) if item in items]):
        raise _unreadable_error(hidden[0], "")
    if not good:
        raise _none_verified_error(store, listed, items, until, now, cluster)
    ahead = [item.name for item in items if item.ahead and not item.misdated]
    if ahead and until is None:  # if the clock here is behind, an old snapshot would look like the newest
        what = f"{store.url} has {ahead[0]}, which is from the future according to this machine's clock ({utc(now)})"
        raise NoneFits(
            what, "compare `date -u` on this machine and where snapshots are taken, or choose a snapshot by name"
        )
    return sorted(good, key=lambda sidecar: sidecar.order, reverse=True)


def _none_verified_error(
    store: Store,
    listed: catalogue.Catalogue,
    items: Sequence[catalogue.Item],
    until: datetime | None,
    now: datetime,
    cluster: str,
) -> NoneFits:
    before = f" taken up to {utc(until)}" if until else ""
    what = f"{store.url} has no verified snapshot{before}; {_describe_existing(items, now)}"
    do = f"choose a snapshot by name, or verify one: {store.typed('verify', 'NAME')}"
    if listed.unread(cluster, None, until):
        do = formats.UPGRADE
    if disks := store.missing_disks():
        what, do = "; ".join((what, *disks)), f"{_MOUNT}; or {do}"
    return NoneFits(what, do)


def refuse_gap(store: Store, listed: catalogue.Catalogue, chosen: Sidecar, until: datetime | None) -> None:
    """Raise StoreTrouble if a snapshot with an unreadable sidecar may fit better than the chosen one."""
    aliases = sorted(cluster_names.names_of(listed.items, chosen.cluster))
    if hidden := [item for name in aliases for item in listed.unreadable(name, chosen.taken, until)]:
        raise _unreadable_error(hidden[0], f"; or name the older snapshot from {chosen.at}: {store.url}/{chosen.name}")


def _unreadable_error(item: catalogue.Item, otherwise: str) -> StoreTrouble:
    cause = item.trouble or StoreTrouble(item.why, "")
    return StoreTrouble(
        f"{item.name} may be the snapshot that was asked for: {cause.what}", cause.do + otherwise, cause.reason
    )


def _named(store: Store, name: str) -> Found:
    try:
        sidecar = sidecar_of(store, name)
        return Found(name, sidecar, sidecar.stored.size, sidecar.taken)
    except NotThere:
        entries = {entry.name: entry for entry in store.entries()}
    if name not in entries:
        entries = {entry.name: entry for entry in store.tree()}
    if name not in entries:
        raise _no_such_name_error(store, name, list(entries))
    if name.endswith(SEALED_SUFFIXES if is_name(name) else ".age"):
        what = f"{store.url}/{name} has no metadata file ({name}{SUFFIX}), so it cannot be verified"
        raise NoneFits(
            what, "put the metadata file back, or unpack the snapshot by hand (age, zstd) and use the unpacked file"
        )
    return _select_foreign(entries[name])


def _no_such_name_error(store: Store, name: str, existing: Sequence[str]) -> NoneFits:
    snapshots = [other for other in existing if other.endswith((".db", ".age", *PACKED_SUFFIXES))]
    near = snapshots or [other for other in existing if "." not in other]
    offer = f"there are {some(sorted(near, reverse=True), _MAX_LISTED)}" if near else "it has no snapshot at all"
    do = f"list its snapshots: {store.typed('list')}"
    if "." not in name:
        do += f"; or, if {name} is a folder of snapshots, use its newest one: {store.url}/{name}?latest=verified"
    return NoneFits(f"{store.url} has no {name}; {offer}", do)


def _describe_existing(items: Sequence[catalogue.Item], now: datetime) -> str:
    """List the existing snapshots, for the message that none fits."""
    if not items:
        return "it has no snapshot made by runbook, so check its prefix"
    return f"there are {some([f'{item.name} ({described(item, now)})' for item in items], _MAX_LISTED)}"


def described(item: catalogue.Item, now: datetime) -> str:
    """Return the age and state of a snapshot, or the problem with it."""
    words: Iterable[str] = (item.why,)
    if item.sidecar and not item.why:
        verified = "verified" if item.sidecar.verified else "not verified"
        words = (aged(item.sidecar.taken, now), verified, f"of {item.sidecar.cluster}")
    return ", ".join(words)


def aged(taken: datetime, now: datetime) -> str:
    """Return how long ago a snapshot was taken, as text."""
    seconds = (now - taken).total_seconds()
    if seconds < 0:
        return f"taken {duration(-seconds)} in the future"
    days = int(seconds // 86400)
    return f"{days} d old" if days > 2 else f"{duration(seconds)} old"

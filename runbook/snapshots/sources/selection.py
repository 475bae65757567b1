"""Select a snapshot from a store: by name, the newest verified one, or the newest verified one before a time.

The sidecar is written last, so a snapshot without a readable sidecar is never selected as the newest. The same applies
to a snapshot that is suspect, that was never verified, or that was taken in the future because a clock was wrong.
Other tools' backups in the store are read, and ranked with it (``copies``).
"""

import itertools
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from functools import partial

from runbook.base import formats
from runbook.base.text import duration, list_first_few, utc
from runbook.plan.file.sources import store_file_url
from runbook.plan.fork import NO_FORKS, Forks
from runbook.plan.plan import ChoiceWarning
from runbook.plan.snapshot_url import PACKED_SUFFIXES, SEALED_SUFFIXES, SnapshotReference
from runbook.snapshots.etcd_files.format.content import Content
from runbook.snapshots.sources import signatures
from runbook.snapshots.sources.copies import before_a_time, in_store, late_arrivals, lineage, newer_unread
from runbook.snapshots.sources.copies.copy import Copy, copy_from_sidecar
from runbook.snapshots.sources.copies.given_up import (
    AllGivenUp,
    warn_of_given_up,
    warn_of_unused_records,
    withhold_if_given_up,
)
from runbook.snapshots.sources.copies.in_store import StoreChoice, StoreFiles
from runbook.snapshots.sources.copies.reading import BackupReader, ReadBackup
from runbook.snapshots.sources.foreign import names
from runbook.snapshots.sources.foreign.belonging import WantedCluster
from runbook.snapshots.stores import catalogue, cluster_names, fork_records
from runbook.snapshots.stores.base import NotThere, Store, StoreEntry, StoreTrouble
from runbook.snapshots.stores.sidecar import MAX_BYTES, SUFFIX, LaterSidecar, NoSidecar, Sidecar, is_name

_MOUNT = "mount the disk, and try again"
_MAX_LISTED = 3
"""How many snapshots the message lists if none fits."""


class NoneFits(StoreTrouble):
    """The store has no snapshot that fits the request; ``what`` describes what it has instead."""


class MaybeNewerUnreadable(StoreTrouble):
    """A snapshot whose metadata file cannot be read may fit better than the ``older`` one, which ``offers`` has."""

    def __init__(self, unreadable: StoreTrouble, store: Store, older: Sidecar) -> None:
        url = store_file_url(store.url, older.name)
        self.repair = unreadable.do
        self.offers = {url: f"takes the older snapshot from {older.at}"}
        do = f"{unreadable.do}; or name the older snapshot from {older.at}: {url}"
        super().__init__(unreadable.what, do, unreadable.reason)


@dataclass(frozen=True)
class SelectedSnapshot:
    """A snapshot in a store: ``size`` in bytes as stored. ``sidecar`` is None for another tool's file.

    ``taken`` is when the snapshot was taken; for another tool's file, its last write, or else its date.
    """

    name: str
    sidecar: Sidecar | None = None
    size: int = 0
    taken: datetime | None = None
    listing: catalogue.Catalogue | None = field(default=None, compare=False, repr=False)
    """The store's content, if the snapshot was not requested by name."""
    entry: StoreEntry | None = field(default=None, compare=False, repr=False)
    """Another tool's file as the store lists it."""
    choice: StoreChoice | None = field(default=None, compare=False, repr=False)
    """How another tool's file was chosen, if it was not requested by name."""
    warnings: tuple[ChoiceWarning, ...] = field(default=(), compare=False, repr=False)
    """What the comparison with the store's other copies has shown, if a snapshot of runbook was chosen."""
    overtaken: Sidecar | None = field(default=None, compare=False, repr=False)
    """The newest snapshot of runbook, if another tool's file is later."""
    forks: Forks = field(default=NO_FORKS, compare=False, repr=False)
    """The forks that the choice has respected."""

    @property
    def sha256(self) -> str:
        """SHA-256 of the plain file in hex, from the sidecar; "" without a sidecar."""
        return self.sidecar.sha256 if self.sidecar else ""

    @property
    def stamp(self) -> str:
        """The size and the time of another tool's file, which change if it is overwritten; "" with a sidecar."""
        return f"{self.entry.size} {int(self.entry.modified_at.timestamp())}" if self.entry else ""

    @property
    def plain_size(self) -> int:
        """The size of the plain file in bytes."""
        return self.sidecar.size if self.sidecar else self.size


def read_sidecar(store: Store, name: str) -> Sidecar:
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
    wanted: WantedCluster | None = None,
    known: Forks = NO_FORKS,
) -> SelectedSnapshot:
    """Return the requested snapshot, as of ``now``. Of runbook's snapshots, only the sidecars are read.

    If several clusters share the store, only the snapshots of ``cluster`` count. With ``own_only``, no other tool's
    backup is read. With ``needs_bundle``, none is chosen over a snapshot of runbook.
    ``listed`` is the store's content, if the caller has read it. ``wanted`` is as in ``StoreFiles``.
    ``known`` are the forks that are on record outside the store.

    Raises:
        Unsigned: the requested snapshot, or a newer file, lacks the signature that the store requires.
        NoneFits: no snapshot fits, or the cluster is unclear; the message lists what exists.
        StoreTrouble: the store did not answer, or gave an invalid answer.
    """
    if reference.name:
        selected = _select_by_name(store, reference.name)
        signatures.require_signed(store, selected.name, selected.sidecar)
        return selected
    with store.cached_listing():
        listed = listed or catalogue.read_newest(store, now, reference.moment)
        forks = NO_FORKS if reference.moment else read_forks(store, listed, known)
        listed = read_past_given_up(store, listed, forks, now)
        store_files = None if own_only else replace(StoreFiles.from_store(store, wanted), forks=forks)
        return _choose(store, reference, now, cluster, listed, store_files, forks, needs_bundle=needs_bundle)


def read_forks(store: Store, listed: catalogue.Catalogue, known: Forks = NO_FORKS) -> Forks:
    """Return the ``known`` forks, and those that the store has on record. Raises StoreTrouble.

    If the store requires signatures, its further forks are unconfirmed. That needs a caller which knows the members,
    and so could ask them. Any other one restores no cluster, and names what it passes over.
    """
    forks = fork_records.add_records(known, store, listed.fork_records)
    return forks.doubting_those_beyond(known) if store.signed_by and known.peer_urls else forks


def read_past_given_up(store: Store, listed: catalogue.Catalogue, forks: Forks, now: datetime) -> catalogue.Catalogue:
    """Return the whole catalogue if a cluster's newest snapshot was given up, because any older one may be the best."""
    newest = (listed.newest(cluster) for cluster in {item.sidecar.cluster for item in listed.items if item.sidecar})
    is_given_up = any(item and item.sidecar and judge_by_forks(store, item.sidecar, forks).withheld for item in newest)
    return catalogue.read(store, now) if listed.unread and is_given_up else listed


def judge_by_forks(store: Store, sidecar: Sidecar, forks: Forks) -> Copy:
    """Describe a snapshot of runbook. It is withheld if a fork has given up some of its writes."""
    return withhold_if_given_up(copy_from_sidecar(f"{store.url}/{sidecar.name}", sidecar), forks)


def choose_instead_of_given_up(
    store_files: StoreFiles | None, newest: Sidecar, passed_over: AllGivenUp
) -> tuple[ReadBackup, StoreChoice]:
    """Return another tool's backup in place of runbook's own, which were all given up. Otherwise raise that error."""
    if not store_files or not store_files.backups:
        raise passed_over
    if not copy_from_sidecar(newest.name, newest).uid:  # nothing could show that another file is of the same cluster
        raise passed_over
    try:
        best, choice = choose_foreign_backup(store_files, None, objection=partial(describe_other_cluster, newest))
    except NoneFits, AllGivenUp:
        raise passed_over from None
    warnings = warn_of_given_up(passed_over.copies, best.copy.last_write)
    return best, replace(choice, store_warnings=(*warnings, *choice.store_warnings))


def _choose(
    store: Store,
    reference: SnapshotReference,
    now: datetime,
    cluster: str,
    listed: catalogue.Catalogue,
    store_files: StoreFiles | None,
    forks: Forks,
    *,
    needs_bundle: bool,
) -> SelectedSnapshot:
    if store_files and only_others_count(store_files, listed):
        best, choice = choose_foreign_backup(store_files, reference.moment, listed=listed)
        return _select_foreign(best.backup.entry, choice)
    if (
        store_files
        and reference.moment
        and (earlier := _find_before_all_own(store_files, listed, reference.moment, cluster))
    ):
        return earlier
    if store_files and not (listed.items or listed.orphans):
        signatures.require_no_newer_foreign_file(store_files, until=reference.moment)
        _require_all_searched(store_files)
    usable = find_usable(store, listed, reference.moment, now, cluster)
    copies = [judge_by_forks(store, sidecar, forks) for sidecar in usable]
    given_up = [copy for copy in copies if copy.withheld]
    good = [sidecar for sidecar, copy in zip(usable, copies, strict=True) if not copy.withheld]
    if not good:
        others = None if needs_bundle else store_files
        best, choice = choose_instead_of_given_up(others, usable[0], AllGivenUp(store.url, given_up))
        return _select_foreign(best.backup.entry, choice)
    newest = good[0]
    require_no_gap(store, listed, newest, reference.moment)
    _require_no_newer_unsigned(store, listed, store_files, newest, reference.moment)
    signatures.require_confirmed(store, forks, partial(_find_newest_kept, store, listed, now, cluster))
    warnings = (*warn_of_given_up(given_up, newest.taken_at.timestamp()), *warn_of_unused_records(forks))
    selected = SelectedSnapshot(newest.name, newest, newest.stored.size, newest.taken_at, listed, forks=forks)
    if not store_files:
        return replace(selected, warnings=warnings)
    choice = rank_with_own(store_files, good, needs_bundle=needs_bundle, until=reference.moment)
    choice = replace(choice, store_warnings=(*warnings, *choice.store_warnings))
    if choice.chosen:
        return replace(
            _select_foreign(choice.chosen.backup.entry, choice), listing=listed, overtaken=newest, forks=forks
        )
    return replace(selected, warnings=choice.warnings())


def _find_newest_kept(store: Store, listed: catalogue.Catalogue, now: datetime, cluster: str, forks: Forks) -> str:
    """Return the URL of the newest snapshot that these forks have not given up; "" if there is none."""
    usable = find_usable(store, read_past_given_up(store, listed, forks, now), None, now, cluster)
    kept = (sidecar for sidecar in usable if not judge_by_forks(store, sidecar, forks).withheld)
    return next((store_file_url(store.url, sidecar.name) for sidecar in kept), "")


def _require_no_newer_unsigned(
    store: Store, listed: catalogue.Catalogue, files: StoreFiles | None, chosen: Sidecar, until: datetime | None
) -> None:
    signed_source = store_file_url(store.url, chosen.name)
    for unsigned in signatures.list_unsigned_rivals(listed, chosen, until):
        if unsigned.sort_key > chosen.sort_key:
            raise signatures.Unsigned(store, unsigned.name, signed_source)
    if files:
        signatures.require_no_newer_foreign_file(files, chosen.taken_at.timestamp(), signed_source, until)


def _find_before_all_own(
    store_files: StoreFiles, listed: catalogue.Catalogue, until: datetime, cluster: str
) -> SelectedSnapshot | None:
    """Return another tool's backup from before a time, if all snapshots of runbook are later."""
    items = cluster_names.snapshots_of_cluster(listed.items, cluster) or ()
    good = [item.sidecar for item in items if item.is_good and item.sidecar]
    if (
        not (store_files.backups and good)
        or any(sidecar.taken_at <= until for sidecar in good)
        or listed.unreadable("", None, until)
    ):
        return None
    first = min(good, key=lambda sidecar: sidecar.sort_key)
    best, choice = choose_foreign_backup(store_files, until, objection=partial(describe_other_cluster, first))
    return _select_foreign(best.backup.entry, choice)


def describe_other_cluster(sidecar: Sidecar, content: Content) -> str:
    """Return why a backup is not of the cluster of a snapshot of runbook; "" if nothing shows that."""
    uid = sidecar.identity.uid if sidecar.identity else ""
    return f"it is from a different cluster than {sidecar.name}" if uid and content.identity.uid != uid else ""


def only_others_count(store_files: StoreFiles, listed: catalogue.Catalogue) -> bool:
    """Return True if a store has other tools' backups, and no snapshot of runbook that is or may be good."""
    return bool(store_files.backups) and not any(
        item.is_good or item.trouble or item.is_from_later_release or item.is_future_dated for item in listed.items
    )


def find_history_ends(good: Sequence[Sidecar]) -> list[Sidecar]:
    """Return the newest of a cluster's snapshots, and each one that the next does not continue."""
    copies = [copy_from_sidecar(sidecar.name, sidecar) for sidecar in good]
    end_names = {good[0].name}
    for later, earlier in itertools.pairwise(copies):
        if not lineage.continues_its_log(later, earlier):
            end_names.add(earlier.source)
    return [sidecar for sidecar in good if sidecar.name in end_names]


def rank_with_own(
    store_files: StoreFiles,
    good: Sequence[Sidecar],
    log: Copy | None = None,
    *,
    needs_bundle: bool = False,
    until: datetime | None = None,
) -> StoreChoice:
    """Rank a store's other copies up to a time with runbook's newest snapshot, or with the end of its ``log``."""
    newest, *older = (
        copy_from_sidecar(f"{store_files.store.url}/{sidecar.name}", sidecar) for sidecar in find_history_ends(good)
    )
    newest = log or newest
    older = [copy for copy in older if lineage.have_one_uid(copy, newest)]
    why = (
        "it has a higher revision, but was taken earlier, either before a restore or from a member that was further "
        "ahead"
    )
    known = [newest, *(replace(copy, withheld=why) for copy in older if copy.is_ahead_of(newest))]

    def objection(content: Content) -> str:
        return describe_other_cluster(good[0], content) or _describe_too_new(until, None, content)

    def doubt(content: Content) -> str:
        return f"it may have writes after {utc(until)}" if until and not content.renewed else ""

    withheld = "" if newest.uid else f"nothing shows that it is from the same cluster as {good[0].name}"
    reading = BackupReader(objection, doubt=doubt, wanted=store_files.wanted, forks=store_files.forks)
    store_files = store_files.up_to(until)
    store_files.read(reading, known, "it has no bundle for new machines" if needs_bundle else withheld)
    choice = StoreChoice(reading, reading.rank(known))
    pinned = f"{log.source}&until={log.revision}" if log else store_file_url(store_files.store.url, good[0].name)
    newer_unread.require_none(choice, pinned, until)
    if choice.chosen:
        return replace(choice, store_warnings=_warn_of_store(store_files, choice.chosen, until))
    late = [] if until else late_arrivals.find_late_files(choice, newest)
    late_warnings = late_arrivals.warn_of_late_copies(late, good[0].name)
    return replace(choice, store_warnings=(*late_warnings, *_warn_of_unseen(store_files)))


def _find_unsearched(store_files: StoreFiles) -> list[str]:
    """Return the folders and links of the store that were not searched, but may hide backups.

    A folder with snapshots of runbook is among them, because it is a store of its own.
    """
    return [*store_files.find_unsearched(), *(f"{folder}/" for folder in store_files.runbook_folders if folder)]


def _warn_of_unseen(store_files: StoreFiles) -> tuple[ChoiceWarning, ...]:
    return (
        *in_store.warnings_about_unsearched(_find_unsearched(store_files)),
        *before_a_time.warnings_about_unfetched(store_files.unfetched),
    )


def _warn_of_store(store_files: StoreFiles, chosen: ReadBackup, until: datetime | None) -> tuple[ChoiceWarning, ...]:
    store = store_files.store
    return (
        *_warn_of_unseen(store_files),
        *in_store.warnings_about_missing_disks(store),
        *in_store.warnings_about_strange_owner(store, chosen.backup.entry.name),
        *before_a_time.warnings_about_later_date(chosen, until),
    )


def _require_all_searched(store_files: StoreFiles) -> None:
    """Raise NoneFits if a store that looks empty may have backups that were not seen."""
    store = store_files.store
    if disks := store.missing_disks():
        raise NoneFits(f"{store.url} has no snapshot; {'; '.join(disks)}", _MOUNT)
    if places := _find_unsearched(store_files):
        what = (
            f"{store.url} has no snapshot, but these folders or links were not searched: "
            f"{list_first_few(places, _MAX_LISTED)}"
        )
        raise NoneFits(what, in_store.NAME_ONE)


def _describe_too_new(until: datetime | None, revision: int | None, content: Content) -> str:
    """Return why a backup is after this time or revision, or "". A name may have only the day, or local time."""
    if until and content.renewed > until.timestamp():
        return f"it has writes after {utc(until)}"
    return f"it has writes after revision {revision}" if revision and content.revision > revision else ""


def choose_foreign_backup(
    store_files: StoreFiles,
    until: datetime | None,
    revision: int | None = None,
    listed: catalogue.Catalogue | None = None,
    objection: Callable[[Content], str] = lambda _: "",
    *,
    is_base: bool = False,
) -> tuple[ReadBackup, StoreChoice]:
    """Return the best of other tools' backups that is not after that time or revision. Raises StoreTrouble.

    With ``is_base``, a log will continue the backup up to the moment, so an older backup loses nothing.
    """
    store = store_files.store
    reading = BackupReader(
        lambda content: _describe_too_new(until, revision, content) or objection(content),
        wanted=store_files.wanted,
        forks=store_files.forks,
    )
    try:
        store_files = store_files.up_to(until)
        store_files.read(reading)
    except OSError as error:
        raise StoreTrouble(f"cannot read the backups in {store.url}: {error}", "no partial copy was kept") from error
    choice = StoreChoice(reading, reading.rank())
    if not (revision or (is_base and choice.chosen)):  # no date tells whether an unread file is from before a revision
        newer_unread.require_none(choice, until=until)
    faulty = list_first_few([f"{item.name} ({item.why or 'not verified'})" for item in listed.items]) if listed else ""
    if not (best := choice.chosen):
        if given_up := [copy for copy in choice.ranking.copies if copy.abandoned and not copy.unusable]:
            raise AllGivenUp(store.url, given_up)
        what = f"{store.url} has no usable backup{f' taken up to {utc(until)}' if until else ''}"
        saw = in_store.describe_faults(reading.find_skipped(choice.ranking) or reading.read)
        hidden = (warning.saw for warning in _warn_of_unseen(store_files))
        parts = (f"{what}: {saw}" if saw else what, faulty, *hidden, *store.missing_disks())
        raise NoneFits("; ".join(filter(None, parts)), "look for backups in another place")
    rivals = [copy.source for copy in choice.ranking.lacked if not lineage.have_one_uid(copy, best.copy)]
    if rivals and best.backup not in store_files.top_level_backups:
        what = (
            f"the folders of {store.url} have backups of several clusters: "
            f"{list_first_few([best.copy.source, *rivals])}"
        )
        raise NoneFits(what, "name this cluster's folder")
    warnings = (*_warn_of_store(store_files, best, until), *warn_of_unused_records(store_files.forks))
    if faulty:
        do = f"look at `{store.command_line('list')}`: newer data may still be usable"
        warnings += (ChoiceWarning("newer-faulty", f"skipping runbook's own snapshots: {faulty}", do),)
    return best, replace(choice, store_warnings=warnings)


def _select_foreign(entry: StoreEntry, choice: StoreChoice | None = None) -> SelectedSnapshot:
    written = choice.chosen.copy.last_write if choice and choice.chosen else 0
    taken = datetime.fromtimestamp(written, UTC) if written else names.time_taken(entry)
    return SelectedSnapshot(entry.name, None, entry.size, taken, entry=entry, choice=choice)


def find_usable(
    store: Store, listed: catalogue.Catalogue, until: datetime | None, now: datetime, cluster: str
) -> list[Sidecar]:
    """Return the cluster's good snapshots up to a time, newest first. Raises NoneFits instead of returning none."""
    items = cluster_names.snapshots_of_cluster(listed.items, cluster)
    if items is None:
        raise NoneFits(f"{store.url} has {cluster_names.describe_clusters(listed.items)}", cluster_names.HOW_TO_CHOOSE)
    good = [
        item.sidecar
        for item in items
        if item.is_good and item.sidecar and (until is None or item.sidecar.taken_at <= until)
    ]
    if not good and (hidden := [item for item in listed.unreadable("", None, until) if item in items]):
        raise _unreadable_error(hidden[0])
    if not good and (unsigned := signatures.list_unsigned(items, until)):
        raise signatures.Unsigned(store, unsigned[0].name)
    if not good:
        raise _none_verified_error(store, listed, items, until, now, cluster)
    ahead = [item.name for item in items if item.is_future_dated and not item.is_misdated]
    if ahead and until is None:  # if the clock here is behind, an old snapshot would look like the newest
        what = f"{store.url} has {ahead[0]}, which is from the future according to this machine's clock ({utc(now)})"
        raise NoneFits(
            what, "compare `date -u` on this machine and where snapshots are taken, or choose a snapshot by name"
        )
    return sorted(good, key=lambda sidecar: sidecar.sort_key, reverse=True)


def _none_verified_error(
    store: Store,
    listed: catalogue.Catalogue,
    items: Sequence[catalogue.CatalogueItem],
    until: datetime | None,
    now: datetime,
    cluster: str,
) -> NoneFits:
    before = f" taken up to {utc(until)}" if until else ""
    what = f"{store.url} has no verified snapshot{before}; {_describe_existing(items, now)}"
    do = f"choose a snapshot by name, or verify one: {store.command_line('verify', 'NAME')}"
    if listed.from_later_release(cluster, None, until):
        do = formats.UPGRADE
    if disks := store.missing_disks():
        what, do = "; ".join((what, *disks)), f"{_MOUNT}; or {do}"
    return NoneFits(what, do)


def require_no_gap(store: Store, listed: catalogue.Catalogue, chosen: Sidecar, until: datetime | None) -> None:
    """Raise StoreTrouble if a snapshot with an unreadable sidecar may fit better than the chosen one."""
    aliases = sorted(cluster_names.all_names_of(listed.items, chosen.cluster))
    if hidden := [item for name in aliases for item in listed.unreadable(name, chosen.taken_at, until)]:
        raise MaybeNewerUnreadable(_unreadable_error(hidden[0]), store, chosen)


def _unreadable_error(item: catalogue.CatalogueItem) -> StoreTrouble:
    cause = item.trouble or StoreTrouble(item.why, "")
    return StoreTrouble(f"{item.name} may be the snapshot that was asked for: {cause.what}", cause.do, cause.reason)


def _select_by_name(store: Store, name: str) -> SelectedSnapshot:
    try:
        sidecar = read_sidecar(store, name)
        return SelectedSnapshot(name, sidecar, sidecar.stored.size, sidecar.taken_at)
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
    offer = (
        f"there are {list_first_few(sorted(near, reverse=True), _MAX_LISTED)}" if near else "it has no snapshot at all"
    )
    do = f"list its snapshots: {store.command_line('list')}"
    if "." not in name:
        do += f"; or, if {name} is a folder of snapshots, use its newest one: {store.url}/{name}?latest=verified"
    return NoneFits(f"{store.url} has no {name}; {offer}", do)


def _describe_existing(items: Sequence[catalogue.CatalogueItem], now: datetime) -> str:
    """List the existing snapshots, for the message that none fits."""
    if not items:
        return "it has no snapshot made by runbook, so check its prefix"
    return (
        f"there are {list_first_few([f'{item.name} ({describe_snapshot(item, now)})' for item in items], _MAX_LISTED)}"
    )


def describe_snapshot(item: catalogue.CatalogueItem, now: datetime) -> str:
    """Return the age and state of a snapshot, or the problem with it."""
    words: Iterable[str] = (item.why,)
    if item.sidecar and not item.why:
        verified = "verified" if item.sidecar.verified else "not verified"
        words = (describe_age(item.sidecar.taken_at, now), verified, f"of {item.sidecar.cluster}")
    return ", ".join(words)


def describe_age(taken: datetime, now: datetime) -> str:
    """Return how long ago a snapshot was taken, as text."""
    seconds = (now - taken).total_seconds()
    if seconds < 0:
        return f"taken {duration(-seconds)} in the future"
    days = int(seconds // 86400)
    return f"{days} d old" if days > 2 else f"{duration(seconds)} old"

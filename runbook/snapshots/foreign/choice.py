"""Choose among other tools' backups. No sidecar vouches for them, so they are read, newest first, until one is good.

The copy of the chosen file is kept, without a name, until a download takes it over: it travels only once.
"""

from __future__ import annotations

import atexit
import contextlib
import os
import posixpath
from collections.abc import Callable, Generator, Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import IO

from runbook.base.errors import Refused
from runbook.base.packing import HEAD, packing
from runbook.base.text import plural
from runbook.cluster.identity import SYSTEM_NAMESPACES, Profile, Stage
from runbook.model.plan import ChoiceWarning
from runbook.planfile.sources import url_of
from runbook.snapshots import scratch
from runbook.snapshots.catalogue import Catalogue
from runbook.snapshots.foreign import names
from runbook.snapshots.foreign.unpacking import BadArchive, NoSnapshot, Unpacked, unpack
from runbook.snapshots.format.bolt import NotBolt
from runbook.snapshots.format.content import Content, read_open
from runbook.snapshots.format.integrity import SnapshotDamaged, SnapshotFacts, inspect_open, refuse_part
from runbook.snapshots.sealing import PIECE, Unsealable
from runbook.snapshots.sidecar import is_name
from runbook.snapshots.stores.base import Entry, NotThere, Store

EMPTY = "it is of an empty cluster"
UNSEARCHED = "folders-unsearched"
STRANGE_OWNER = "strange-owner"
NAME_ONE = "if one has this cluster's backups, name it instead; for a link, name its target, and mount that if need be"
_NAMED = 5
"""How many skipped files a message names."""


@dataclass(frozen=True)
class Backup:
    """A file in a store that may hold a snapshot."""

    store: Store
    entry: Entry

    @property
    def place(self) -> str:
        """Where it is, for messages."""
        return f"{self.store.url}/{self.entry.name}"

    def pieces(self) -> Generator[bytes, None, None]:
        """Yield the file. Raises Unsealable if its size is not the listed one, so that no store can fill the disk."""
        came, size = 0, self.entry.size
        for piece in self.store.read(self.entry.name):
            came += len(piece)
            if came > size:
                raise Unsealable(f"the store sent more than the {size} bytes that it lists")
            yield piece
        if came != size:
            raise Unsealable(f"the download is incomplete: {came} of {size} bytes")


@dataclass(frozen=True)
class Intact:
    """A backup that was read to its end."""

    backup: Backup
    facts: SnapshotFacts
    content: Content
    unpacked: Unpacked = field(repr=False)

    @property
    def url(self) -> str:
        """The URL that names exactly this file."""
        return url_of(self.backup.store.url, self.backup.entry.name, plain=not self.unpacked.packing)


@dataclass(frozen=True)
class Skipped:
    """A backup that cannot be used. ``unrelated``: it holds something else, and its name promised no snapshot."""

    backup: Backup
    why: str
    unrelated: bool = False


@dataclass(frozen=True)
class Choice:
    """The newest good backup, if there is one, and the newer ones."""

    chosen: Intact | None
    skipped: tuple[Skipped, ...] = ()
    unsearched: tuple[str, ...] = ()
    missing_disks: tuple[ChoiceWarning, ...] = ()
    strange_owner: tuple[ChoiceWarning, ...] = ()

    def passed_over(self) -> str:
        """Name the skipped files with their faults."""
        return some([f"{one.backup.entry.name} ({one.why})" for one in self.skipped])

    def warnings(self) -> tuple[ChoiceWarning, ...]:
        """Return the warnings about the skipped files, and about the places that were not searched."""
        found = []
        if self.skipped:
            saw = f"skipped {plural(len(self.skipped), 'newer backup')}: {self.passed_over()}"
            do = "if you have a good copy of a newer backup, name that instead"
            found.append(ChoiceWarning("newer-faulty", saw, do))
        if self.unsearched:
            saw = f"these folders or links were not searched, and may have newer backups: {some(self.unsearched)}"
            found.append(ChoiceWarning(UNSEARCHED, saw, NAME_ONE))
        return (*found, *self.missing_disks, *self.strange_owner)


def some(words: Sequence[str]) -> str:
    """Name the first few, and count the rest."""
    more = f", and {len(words) - _NAMED} more" if len(words) > _NAMED else ""
    return ", ".join(words[:_NAMED]) + more


@dataclass
class Copy:
    """The plain copy of a backup, and the ``urls`` that mean it in this process."""

    intact: Intact
    file: IO[bytes]
    urls: set[str]


_kept: list[Copy] = []
"""At most one, because a copy takes as much room as the database."""


def is_empty(content: Content) -> bool:
    """Return True if nothing shows that a snapshot's cluster was ever set up."""
    return Profile(content.identity, content.kinds).stage is not Stage.SET_UP


def may_be_young(content: Content) -> bool:
    """Return True if somebody has at least created a namespace."""
    return bool(set(content.namespaces) - SYSTEM_NAMESPACES)


def listed(store: Store, found: Catalogue | None = None) -> list[Backup]:
    """Return a store's backups, newest first; none if it has runbook's own. Raises StoreTrouble."""
    has_own = bool(found.items or found.orphans) if found else any(is_name(one.name) for one in store.entries())
    if has_own:
        return []
    return [Backup(store, entry) for entry in in_reach(store) if names.may_be_backup(entry.name)]


def in_reach(store: Store) -> list[Entry]:
    """Return the files of a store and of its dated folders, newest first. Other folders may be of other clusters."""
    own = (entry for entry in store.tree() if "/" not in entry.name or names.has_date(posixpath.dirname(entry.name)))
    entries = [entry for entry in own if not is_name(posixpath.basename(entry.name))]
    return sorted(entries, key=names.order_among(entries), reverse=True)


def unsearched(store: Store, backups: Iterable[Backup]) -> tuple[str, ...]:
    """Return the folders and links that may have backups beside these. Raises StoreTrouble."""
    known = {"lost+found", *(one.entry.name.partition("/")[0] for one in backups)}
    folders = (f"{name}/" for name in store.folders() if name not in known and not names.has_date(name))
    return tuple(sorted(filter(names.may_be_backup, (*folders, *store.unfollowed_links()))))


def missing_disks(store: Store) -> tuple[ChoiceWarning, ...]:
    """Return the warnings about a store's disks that are not mounted, whoever wrote it. Raises StoreTrouble."""
    do = "note the date of the newest backup there, mount the disk, and compare"
    return tuple(ChoiceWarning(UNSEARCHED, saw, do) for saw in store.missing_disks())


def strange_owner(store: Store, name: str) -> tuple[ChoiceWarning, ...]:
    """Return a warning if somebody else has put this file into a store that the user has named. Raises StoreTrouble."""
    if not (owner := store.strange_owner(name)):
        return ()
    saw = f"{store.url}/{name} is owned by the user {owner}, who is not root, the login, "
    saw += "or the owner of that directory or of etcd's data"
    return (ChoiceWarning(STRANGE_OWNER, saw, "if you do not trust that account with the cluster, name another file"),)


def choose(backups: Iterable[Backup], objection: Callable[[Content], str] = lambda _: "") -> Choice:
    """Return the first backup that is intact, not of an empty cluster, and without an ``objection``.

    A cluster that has only namespaces of its own may be young, or empty with clients that went on writing. It is taken
    if there is no better one. Raises StoreTrouble and OSError, which say nothing against a file.
    """
    skipped: list[Skipped] = []
    doubtful: Choice | None = None
    for backup in backups:
        one = read(backup)
        if isinstance(one, Skipped):
            skipped.append(one)
        elif is_empty(one.content):
            if not doubtful and may_be_young(one.content) and not objection(one.content):
                doubtful = _choice(one, skipped)
            skipped.append(Skipped(backup, EMPTY))
        elif why := objection(one.content):
            skipped.append(Skipped(backup, why))
        else:
            return _choice(one, skipped)
    if not (doubtful and doubtful.chosen and kept(doubtful.chosen.backup)):
        release()
    return doubtful or _choice(None, skipped)


def _choice(chosen: Intact | None, skipped: Iterable[Skipped]) -> Choice:
    """Leave out the unrelated files. One that is called like the chosen backup is a backup that has failed."""
    good = chosen.backup.entry.name if chosen else ""
    failed = (one for one in skipped if not one.unrelated or names.are_alike(one.backup.entry.name, good))
    return Choice(chosen, tuple(failed))


def read(backup: Backup) -> Intact | Skipped:
    """Like :func:`opened`, but return a fault of the file. Raises StoreTrouble and OSError."""
    try:
        one = opened(backup)
    except NoSnapshot as error:
        return Skipped(backup, error.found, bool(backup.entry.size) and not names.promises_snapshot(backup.entry.name))
    except (BadArchive, SnapshotDamaged) as error:
        return Skipped(backup, error.found)
    except Refused as error:
        return Skipped(backup, error.message)
    if not one.facts.has_trailer:
        return Skipped(backup, "it has no checksum at its end, so it is used only if you name it")
    return Skipped(backup, f"it lacks {one.content.lacks}") if one.content.lacks else one


def opened(backup: Backup) -> Intact:
    """Download, unpack and verify a backup, and keep its copy. Raises Refused, StoreTrouble and OSError."""
    if copy := kept(backup):
        return copy.intact
    release()
    name = backup.entry.name
    refuse_part(Path(name))
    with contextlib.ExitStack() as held:
        file = held.enter_context(scratch.room(0))
        try:
            unpacked = _download(backup, file)
            facts = inspect_open(Path(name), file.fileno(), allow_missing_trailer=True)
            one = Intact(backup, replace(facts, path=backup.place), read_open(file.fileno()), unpacked)
        except NotBolt as error:
            raise BadArchive(backup.place, f"its database {error}", reference="snapshot-invalid") from error
        except (Unsealable, NotThere) as error:
            raise BadArchive(backup.place, "it changed while it was read", reference="snapshot-invalid") from error
        _kept.append(Copy(one, file, {one.url}))
        held.pop_all()
    return one


def _download(backup: Backup, into: IO[bytes]) -> Unpacked:
    """Any other file than a ``.db`` is streamed, because its first bytes may show that it is none."""
    if backup.entry.name.endswith(".db") and backup.store.copy_compressed(backup.entry.name, into):
        if not packing(os.pread(into.fileno(), HEAD, 0)):
            return Unpacked()
        with scratch.room(backup.entry.size) as packed:
            scratch.write(from_the_start(into), packed, scratch.place())
            into.truncate(into.seek(0))
            return unpack(from_the_start(packed), backup.place, into, scratch.place())
    with contextlib.closing(backup.pieces()) as pieces:
        return unpack(pieces, backup.place, into, scratch.place(), only_snapshots=True)


def from_the_start(file: IO[bytes]) -> Iterator[bytes]:
    """Yield a whole open file in pieces."""
    file.seek(0)
    yield from iter(lambda: file.read(PIECE), b"")


def kept(backup: Backup) -> Copy | None:
    """Return the copy of this backup, unless the file has changed since."""
    for copy in _kept:
        own = copy.intact.backup
        if (own.place, own.entry.size, own.entry.at) == (backup.place, backup.entry.size, backup.entry.at):
            return copy
    return None


def also_known_as(url: str) -> None:
    """Let another URL mean the copy that was just opened."""
    for copy in _kept:
        copy.urls.add(url)


def is_kept(url: str) -> bool:
    """Return True if this URL needs no download."""
    return any(url in copy.urls for copy in _kept)


def reopened(url: str) -> IO[bytes] | None:
    """Open the copy that this URL means, if it is kept."""
    for copy in _kept:
        if url in copy.urls:
            file = os.fdopen(os.dup(copy.file.fileno()), "rb")
            file.seek(0)
            return file
    return None


@atexit.register
def release() -> None:
    """Give up the copy."""
    while _kept:
        _kept.pop().file.close()

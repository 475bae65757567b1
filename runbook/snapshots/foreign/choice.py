"""Choose among other tools' backups. No sidecar vouches for them, so they are read until one is good."""

from __future__ import annotations

import posixpath
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass

from runbook.base.text import plural
from runbook.cluster.identity import SYSTEM_NAMESPACES
from runbook.model.plan import ChoiceWarning
from runbook.snapshots.catalogue import Catalogue
from runbook.snapshots.foreign import names
from runbook.snapshots.format.content import Content
from runbook.snapshots.opening import held_copy
from runbook.snapshots.opening.flaws import NO_KEYS, NO_SNAPSHOT, Flaw, Use, is_empty
from runbook.snapshots.opening.opener import Opened, open_candidate
from runbook.snapshots.opening.stored import Backup
from runbook.snapshots.sidecar import is_name
from runbook.snapshots.stores.base import Entry, Store

EMPTY = "it is of an empty cluster"
UNSEARCHED = "folders-unsearched"
STRANGE_OWNER = "strange-owner"
NAME_ONE = "if one has this cluster's backups, name it instead; for a link, name its target, and mount that if need be"
_NAMED = 5
"""How many skipped files a message names."""


@dataclass(frozen=True)
class Intact:
    """A backup that was read to its end."""

    backup: Backup
    opened: Opened

    @property
    def content(self) -> Content:
        """What it holds."""
        return self.opened.content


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
            if doubtful and doubtful.chosen:
                doubtful.chosen.opened.release()
            return _choice(one, skipped)
        if not (doubtful and doubtful.chosen is one):
            held_copy.release(backup.place)
    return doubtful or _choice(None, skipped)


def _choice(chosen: Intact | None, skipped: Iterable[Skipped]) -> Choice:
    """Leave out the unrelated files. One that is called like the chosen backup is a backup that has failed."""
    good = chosen.backup.entry.name if chosen else ""
    failed = (one for one in skipped if not one.unrelated or names.are_alike(one.backup.entry.name, good))
    return Choice(chosen, tuple(failed))


def read(backup: Backup) -> Intact | Skipped:
    """Open a backup, or return why it cannot be chosen. Raises StoreTrouble and OSError."""
    one = open_candidate(backup)
    if isinstance(one, Flaw):
        is_other = one.id == NO_SNAPSHOT and bool(backup.entry.size) and not names.promises_snapshot(backup.entry.name)
        return Skipped(backup, one.found, is_other)
    flaw = one.obstacle(Use.TRUST)
    if flaw and flaw.id != NO_KEYS:
        one.release()
        return Skipped(backup, flaw.found)
    return Intact(backup, one)

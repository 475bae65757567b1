"""Other tools' backups in a store or directory that was named, with its folders."""

import posixpath
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from functools import partial

from runbook.base.text import list_first_few, plural
from runbook.plan.fork import NO_FORKS, Forks
from runbook.plan.plan import ChoiceWarning
from runbook.plan.snapshot_url import PACKED_SUFFIXES
from runbook.snapshots.etcd_files.format.content import Content
from runbook.snapshots.sources.copies import before_a_time, lineage
from runbook.snapshots.sources.copies.copy import Copy, describe_copy
from runbook.snapshots.sources.copies.ranking import Ranking, find_history_ends
from runbook.snapshots.sources.copies.reading import BackupLead, BackupReader, ReadBackup
from runbook.snapshots.sources.copies.timing import Timing
from runbook.snapshots.sources.foreign import names
from runbook.snapshots.sources.foreign.belonging import WantedCluster
from runbook.snapshots.sources.newer_places import UNSEARCHED
from runbook.snapshots.sources.opening.stored import Backup
from runbook.snapshots.stores.base import Store, StoreTrouble
from runbook.snapshots.stores.sidecar import is_name

OLDER_HISTORY = "older-history"
STRANGE_OWNER = "strange-owner"
NAME_ONE = (
    "if one of them contains this cluster's backups, name it as the source. For a link, name its target, and mount "
    "the target if necessary"
)


@dataclass(frozen=True)
class StoreFiles:
    """A store's files. ``backups`` are other tools', by their dates the newest first."""

    store: Store
    backups: tuple[Backup, ...]
    runbook_folders: tuple[str, ...]
    """The folders with snapshots of runbook; "" for the store itself. Each of them is a store."""
    nonempty_folders: frozenset[str]
    """The first part of each file's path."""
    wanted: WantedCluster
    """The hosts for which a backup is chosen. They tell their cluster from a clone."""
    unfetched: tuple[str, ...] = ()
    """The backups that :meth:`up_to` has left out by their dates alone, each with the store's trouble."""
    forks: Forks = NO_FORKS
    """The forks that the choice must respect. There are none if the user has named a file or a moment."""
    unsigned: tuple[Backup, ...] = ()
    """If the store requires a signature, it has no ``backups``. These are the likely ones that it would have."""

    @classmethod
    def from_store(cls, store: Store, wanted: WantedCluster | None = None) -> StoreFiles:
        """List a store. Raises StoreTrouble, but not for the folders beside snapshots of runbook."""
        try:
            entries = store.tree()
        except StoreTrouble:
            entries = store.entries()
            if not any(is_name(entry.name) for entry in entries):
                raise
            store.unlisted = tuple(store.folders())
        runbook_snapshots = {entry.name for entry in entries if is_name(posixpath.basename(entry.name))}
        others = [
            entry
            for entry in entries
            if entry.name not in runbook_snapshots and names.may_be_backup(entry.name, entry.size)
        ]
        others.sort(key=names.make_sort_key(others), reverse=True)
        folders, filled = (
            set(map(posixpath.dirname, runbook_snapshots)),
            frozenset(entry.name.partition("/")[0] for entry in entries),
        )
        backups = tuple(Backup(store, entry) for entry in others)
        files = cls(store, backups, tuple(sorted(folders)), filled, wanted or WantedCluster())
        if not store.signed_by:
            return files
        likely = tuple(backup for backup in files.top_level_backups if names.is_likely(backup.entry))
        return replace(files, backups=(), unsigned=likely)

    @property
    def is_foreign(self) -> bool:
        """Whether it has backups, and none of runbook. No shipped log continues those."""
        return bool(self.backups) and "" not in self.runbook_folders

    @property
    def top_level_backups(self) -> list[Backup]:
        """The backups in the store itself and in its dated folders. Other folders may be of other clusters."""
        return self.backups_near("")

    def backups_near(self, name: str) -> list[Backup]:
        """Return the backups in the same part of the store as this file."""
        return [backup for backup in self.backups if _top_folder(backup.entry.name) == _top_folder(name)]

    def up_to(self, until: datetime | None) -> StoreFiles:
        """Leave out the backups that are dated after a time, unless their content is from before it. Raises OSError."""
        if not until:
            return self
        later = before_a_time.LaterFiles(until)
        misdated = later.find_misdated([backup for backup in self.backups if backup.taken > until])
        backups = tuple(backup for backup in self.backups if backup.taken <= until or backup in misdated)
        return replace(self, backups=backups, unfetched=tuple(later.unfetched))

    def find_unsearched(self) -> list[str]:
        """Return the folders and links that may hide backups. An empty folder may be a mount point."""
        all_folders = self.store.folders()
        empty = (
            name
            for name in all_folders
            if name.startswith(".") or not (name in self.nonempty_folders or names.has_date(name))
        )
        folders = {f"{name}/" for name in (*empty, *self.store.unlisted) if name != "lost+found"}
        places = (*folders, *self.store.unfollowed_links())
        return sorted(name for name in places if names.may_hide_backups(name))

    def read(self, reading: BackupReader, known: Sequence[Copy] = (), withheld: str = "") -> None:
        """Read what may be the best backup. Raises StoreTrouble and OSError."""
        likely = {backup for backup in self.backups if names.is_likely(backup.entry)}
        likely |= {
            backup
            for backup in self.top_level_backups
            if backup.entry.name.endswith(PACKED_SUFFIXES) or not (likely or known)
        }
        folders: dict[str, list[BackupLead]] = {"": []}
        for backup in self.backups:
            folders.setdefault(_top_folder(backup.entry.name), []).append(
                BackupLead(backup, withheld, backup in likely)
            )
        reading.add(folders.pop(""), known)
        if top_level_best := reading.rank(known).chosen:
            leads = [lead for folder_leads in folders.values() for lead in folder_leads]
            reading.add(
                leads,
                known,
                partial(
                    _judge_in_folder,
                    top_level_best,
                    reading.file_of(top_level_best),
                    knows_hosts=bool(reading.wanted.cas),
                ),
            )
        else:
            for leads in folders.values():
                reading.add(leads, on_their_own=True)


def _top_folder(name: str) -> str:
    folder = posixpath.dirname(name)
    first = folder.partition("/")[0]
    is_dated = names.has_date(first) or (names.has_date(folder) and not any(map(str.isalpha, first)))
    return "" if is_dated else first


def _judge_in_folder(
    top_level_best: Copy, file: ReadBackup | None, copy: Copy, content: Content, *, knows_hosts: bool
) -> Copy:
    """Judge a backup in a folder. A cluster that was built from a snapshot has its UID, but other members."""
    if not lineage.have_one_uid(copy, top_level_best) and copy.evidence <= top_level_best.evidence:
        why = f"it is from a different cluster than {top_level_best.source}"
        may_be_rebuilt = knows_hosts and not copy.misfits
        return replace(copy, withheld=why) if may_be_rebuilt else replace(copy, unusable=why)
    peer_urls = (
        {url for member in file.opened.content.members for url in member.peer_urls} if file and file.opened else None
    )
    if peer_urls and peer_urls.isdisjoint(url for member in content.members for url in member.peer_urls):
        return replace(
            copy, withheld=f"it has different members than {top_level_best.source}, so it may be from a cloned cluster"
        )
    return copy


@dataclass(frozen=True)
class StoreChoice:
    """How the copies of one store were ranked."""

    reading: BackupReader
    ranking: Ranking
    store_warnings: tuple[ChoiceWarning, ...] = ()

    @property
    def chosen(self) -> ReadBackup | None:
        """The best copy, if it is another tool's file."""
        return self.reading.file_of(self.ranking.chosen)

    @property
    def effort(self) -> str:
        """How many files were compared; "" if all were."""
        unread = sum(copy.count for copy in self.reading.unread())
        return f"{plural(len(self.reading.read), 'file')} read, {unread} unread" if unread else ""

    def warnings(self) -> tuple[ChoiceWarning, ...]:
        """Return the warnings about what was passed over, and about the places that were not searched."""
        newer = warnings_about_newer(self.ranking.newer, self.ranking)
        return (
            *warnings_about_skipped(self.reading, self.ranking),
            *newer,
            *warnings_about_older_histories(self.ranking),
            *warnings_about_clones(self.ranking),
            *self.store_warnings,
        )


def warnings_about_skipped(reading: BackupReader, ranking: Ranking) -> Iterator[ChoiceWarning]:
    """Yield the warnings about files that claim to be newer than the chosen copy, and were of no use or not read."""
    if skipped := [file for file in reading.find_skipped(ranking) if file.copy.unusable]:
        saw = (
            f"skipped {plural(len(skipped), 'newer backup' if ranking.chosen else 'backup')}: "
            f"{describe_faults(skipped)}"
        )
        yield ChoiceWarning("newer-faulty", saw, "if you have a good copy of a newer backup, name that instead")
    yield from warnings_about_deltas(reading.deltas, ranking.chosen)
    for saw in reading.describe_limits():
        yield ChoiceWarning("backups-unread", saw, "if you know the newest file, name it instead")


def warnings_about_deltas(deltas: Sequence[Backup], chosen: Copy | None) -> Iterator[ChoiceWarning]:
    """Yield a warning if another tool's delta files go beyond the chosen copy."""
    ends = {delta.place: names.delta_end(delta.entry.name) for delta in deltas}
    reached = chosen.revision if chosen else None
    if newer := [place for place, end in ends.items() if reached is None or end > reached]:
        last = max(newer, key=ends.__getitem__)
        saw = f"runbook does not apply {plural(len(newer), 'delta file')} of etcd-backup-restore, "
        saw += f"with newer writes up to revision {ends[last]}; the last is {last}"
        do = "to keep those writes, let that tool restore them into a directory, and name that directory as the source"
        yield ChoiceWarning("newer-deltas", saw, do)


def describe_faults(skipped: Sequence[ReadBackup]) -> str:
    """Name files with the reasons against them."""
    return list_first_few(
        [f"{file.backup.entry.name} ({file.copy.unusable or file.copy.withheld})" for file in skipped]
    )


def warnings_about_newer(newer: Sequence[Copy], ranking: Ranking) -> Iterator[ChoiceWarning]:
    """Yield a warning if usable copies may have writes from after the last write of the chosen one."""
    if newer:
        named = [
            f"{describe_copy(copy.source, copy.revision, copy.last_write)}: {ranking.explain(copy)}" for copy in newer
        ]
        yield ChoiceWarning(
            "newer-copy",
            f"newer writes may be in {list_first_few(named, 3)}",
            "to use such a file, name it as the source",
        )


def warnings_about_older_histories(ranking: Ranking) -> Iterator[ChoiceWarning]:
    """Yield a warning about the histories that have ended earlier, unless a restore has given them up."""
    if ends := find_history_ends(ranking.lacked_with(Timing.OLDER)):
        named = list_first_few([describe_copy(copy.source, copy.revision, copy.last_write) for copy in ends], 3)
        saw = f"the chosen data may lack the writes of an older history, which are in {named}"
        yield ChoiceWarning(OLDER_HISTORY, saw, "to use such a file, name it as the source")


def warnings_about_clones(ranking: Ranking) -> Iterator[ChoiceWarning]:
    """Yield a warning if only a date has chosen between backups that may be of two clusters."""
    chosen = ranking.chosen
    others = [rival.source for rival in ranking.rivals if chosen and lineage.may_be_two_clusters(rival, chosen)]
    if chosen and others:
        saw = (
            f"{chosen.source} was chosen only by its date, and may be from a different cluster than "
            f"{list_first_few(others, 3)}"
        )
        yield ChoiceWarning("several-clusters", saw, "name this cluster's file or folder")


def warnings_about_unsearched(places: Sequence[str]) -> Iterator[ChoiceWarning]:
    """Yield a warning if there are such places."""
    if places:
        saw = f"these folders or links were not searched, and may have newer backups: {list_first_few(places)}"
        yield ChoiceWarning(UNSEARCHED, saw, NAME_ONE)


def warnings_about_missing_disks(store: Store) -> tuple[ChoiceWarning, ...]:
    """Return the warnings about a store's disks that are not mounted, whoever wrote it. Raises StoreTrouble."""
    do = "note the date of the newest backup there, mount the disk, and compare"
    return tuple(ChoiceWarning(UNSEARCHED, saw, do) for saw in store.missing_disks())


def warnings_about_strange_owner(store: Store, name: str, *, of_log: bool = False) -> tuple[ChoiceWarning, ...]:
    """Return a warning if somebody else has put this file into a store that the user has named. Raises StoreTrouble."""
    if not (owner := store.untrusted_owner(name, of_log=of_log)):
        return ()
    file = f"a part of the shipped log of {store.url}/{name}" if of_log else f"{store.url}/{name}"
    saw = f"{file} is owned by the user {owner}, who is not root, the login, "
    saw += "or the owner of that directory or of etcd's data"
    return (ChoiceWarning(STRANGE_OWNER, saw, "if you do not trust that account with the cluster, name another file"),)

"""Open the sources of an undelete, each once, and take the deletions of an object from them."""

from __future__ import annotations

import contextlib
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property, partial
from pathlib import Path
from typing import IO, TextIO
from urllib.parse import quote, unquote

from runbook.base import scratch
from runbook.base.background import beside
from runbook.base.errors import NotFound
from runbook.cluster.host_config import ETCD_PREFIX
from runbook.cluster.identity import KUBE_SYSTEM
from runbook.etcd_files.format.bolt import Database, NotBolt
from runbook.etcd_files.objects.cleaning import at
from runbook.etcd_files.objects.decoding import Json
from runbook.etcd_files.objects.encryption import EncryptionKey
from runbook.etcd_files.objects.index import Index, Wanted, label
from runbook.etcd_files.objects.lookup import resolved
from runbook.hosts.connecting import enter_lab
from runbook.members.recovery import early_copy
from runbook.members.recovery.disks import host_disks
from runbook.members.recovery.rebuild import opened, readable
from runbook.model.object_name import parse_object
from runbook.model.plan import Plan, StoreLocation
from runbook.model.recovery_url import BEFORE_DELETE, FRESHEST
from runbook.model.repairs import Undelete
from runbook.model.snapshot_url import LATEST
from runbook.model.step import RunInputs, Target
from runbook.operate import recovered_copy
from runbook.planfile import load as planfile
from runbook.sources import earlier_backups
from runbook.sources.foreign import belonging
from runbook.stores.host import HostFiles
from runbook.stores.registry import open_store
from runbook.undelete import parcel, recent, selection, sight
from runbook.undelete.deletion import Deletion, captured
from runbook.undelete.history import History
from runbook.undelete.parcel import Note
from runbook.undelete.reading import Reader
from runbook.view.progress import waiting

OWN_HISTORY = "etcd's own history"
_MEMBERS = f"member://{FRESHEST}"
_MAKE_SURE = "make sure that this is the data that you want"
_OF_THE_END = ("minority", "shortened", "skew", "uncertain")
"""Doubts about the newest writes and their times. The moment before a deletion that was found is not among them."""
_EARLIER = 8
"""So many earlier backups of a store are tried for an object that its latest one lacks."""
_MOST = 4
"""So many deletions of one object are saved. A controller may have made it anew any number of times."""


def _from_earlier(deletion: Deletion, entry: Undelete) -> Deletion:
    saw = f"the latest backup lacks {entry.target}, so it is taken from {deletion.about.source}"
    deletion.about.notes.append(vars(Note("earlier-backup", saw, _MAKE_SURE)))
    deletion.about.source = entry.source
    return deletion


@dataclass
class Sources:
    """The copies have no name, and end with ``held``. ``keys`` grow by those of a snapshot's bundle."""

    plan: Plan
    keys: list[EncryptionKey]
    held: contextlib.ExitStack
    stream: TextIO
    reader: Reader
    _open: dict[str, History] = field(default_factory=dict)
    _doubts: dict[History, list[Note]] = field(default_factory=dict)
    _taken: dict[tuple[int, bytes], Deletion] = field(default_factory=dict)
    _searched: History | None = None
    """The members' own data that reaches furthest back among those that were used."""

    def recent(self, namespace: str, chosen: Sequence[Deletion]) -> Deletion | None:
        """Return a namespace's deletions, if etcd's history was read and has more than these. Raises Refused."""
        if not self._searched:
            return None
        with readable():
            deletion = recent.captured(namespace, chosen, self._searched, self.reader.object)
        if deletion:
            deletion.about.notes = self._notes(self._searched)
        return deletion

    def find(self, entry: Undelete) -> list[Deletion]:
        """Return the deletions that have an entry's objects, the newest first. Raises Refused and UsageError."""
        try:
            return self._find(entry)
        except NotFound as error:
            source = entry.source
            for _ in range(_EARLIER):
                if not (source := self._backup_before(source, entry)):
                    raise
                with contextlib.suppress(NotFound):
                    return [_from_earlier(one, entry) for one in self._find(replace(entry, source=source))]
            error.message += f"; nor is it in the {_EARLIER} backups back to {source}: name an older one"
            raise

    def _backup_before(self, source: str, entry: Undelete) -> str:
        """Return the backup before one that was opened, if the entry leaves the choice to its store; else ""."""
        place, _, option = entry.source.partition("?")
        if option not in ("latest", LATEST) or source not in self._open:
            return ""
        store = open_store(StoreLocation(place, entry.store_endpoint, entry.store_region), self.plan)
        with contextlib.closing(store) if isinstance(store, HostFiles) else contextlib.nullcontext():
            revision = self._open[source].database.revision()
            wanted = belonging.Wanted(self.plan.members)
            earlier = earlier_backups.before(store, revision, self.plan.name, wanted)
            return earlier_backups.url_of(store, earlier) if earlier else ""

    def _find(self, entry: Undelete) -> list[Deletion]:
        name, shown = parse_object(entry.target), entry.source or OWN_HISTORY
        try:
            with readable():
                history, revision = (self._history(entry.source, entry), 0) if entry.source else self._before(entry)
                (index,) = resolved([Index(shown, history.database, Wanted((name,)), self.keys, revision)])
                keys, index = index.named(*index.wanted.names), index.of(Wanted())
                if entry.source:
                    return [self._of_source(entry, index, keys, history)]
                # Two API groups may have an object of that kind and name.
                key = next((one for one in keys if history.goes_after(one, index.revision)), keys[0])
                return self._of_history(index, key, history)
        except NotFound as error:
            if error.reference == "object-not-found":  # it may have spelt out the short name of a kind
                error.wanted = entry.target
            raise

    def _of_source(self, entry: Undelete, index: Index, keys: list[bytes], history: History) -> Deletion:
        found = captured(index, keys, self.reader.object)
        found.about.source, found.about.target = entry.source, entry.target
        found.about.notes = self._notes(history)
        theirs = selection.readable(self.reader.object, index, f"{ETCD_PREFIX}{KUBE_SYSTEM}".encode())["metadata"]
        ours = at(self.reader.current(f"/api/v1{KUBE_SYSTEM}"), ("metadata", "uid"))
        do = "decline, unless you mean to create that cluster's objects and Secrets here"
        if not (ours and theirs.get("uid")):
            saw = f"it is unknown whether {entry.source} is of this cluster: the UIDs of kube-system cannot be compared"
            found.about.notes.append(vars(Note("unknown-cluster", saw, _MAKE_SURE)))
        elif ours != theirs["uid"]:
            saw = f"{entry.source} is of another cluster: its kube-system has the UID {theirs['uid']}, and not {ours}"
            found.about.notes.append(vars(Note(parcel.OTHER_CLUSTER, saw, do)))
        return found

    def _of_history(self, index: Index, key: bytes, history: History) -> list[Deletion]:
        found: list[Deletion] = []
        while key in index.live:
            before, root = selection.origin(index, key, self.reader.object, history)
            whole = self._whole(before, root, history)
            found.append(whole if key in whole.objects else self._whole(index, key, history))
            if not (revision := history.earlier(key, before.revision)):
                break
            if len(found) == _MOST:
                saw = f"etcd has still earlier deletions of {label(key)}, which are not saved"
                do = f"for the next one, add --snapshot '{_MEMBERS}?until={revision}'"
                found[0].about.notes.append(vars(Note("more-deletions", saw, do)))
                break
            index = index.at(revision)
        return found

    def _whole(self, index: Index, root: bytes, history: History) -> Deletion:
        if (index.revision, root) not in self._taken:
            self._taken[index.revision, root] = captured(index, [root], self.reader.object, history)
            self._taken[index.revision, root].about.notes = self._notes(history)
        return self._taken[index.revision, root]

    def _notes(self, history: History) -> list[Json]:
        of_moment = (Note(one["id"], one["saw"], _MAKE_SURE) for one in history.account.notes if one["do"])
        return [vars(note) for note in (*self._doubts.get(history, ()), *of_moment)]

    def _before(self, entry: Undelete) -> tuple[History, int]:
        """All entries share one copy of the members' data. The last resort also tries what runs have kept."""
        early = self._early
        history = self._history(_MEMBERS, entry)
        self._searched = self._searched or history
        if revision := history.before(entry.target):
            return history, revision
        if early and early.compacted() < history.database.compacted():
            history = History(early, self.keys)
            if revision := history.before(entry.target):
                saw = f"etcd has just compacted, so {entry.target} is from one member alone, and was not compared"
                self._doubts[history] = [Note("early-copy", saw, _MAKE_SURE)]
                self._searched = history
                return history, revision
        return self._history(f"{_MEMBERS}?until={quote(BEFORE_DELETE + entry.target, safe=':/')}", entry), 0

    @cached_property
    def _early(self) -> Database | None:
        """One serving member's database, if it is large."""
        via = sight.host_of(self.plan, RunInputs()).node
        member = Target(self.plan, RunInputs(), via if via.is_member else self.plan.members[0])

        def copied(file: IO[bytes]) -> bool:
            enter_lab(self.plan)
            with host_disks([member]) as (disk,):
                return early_copy.take(disk, file, len(self.plan.members))

        # The search on all members reports these errors. Only the thread enters a lab, which reaches no store.
        with contextlib.suppress(NotBolt, OSError), waiting.busy(self.stream, f"reading the data of {member.name}"):
            file = self.held.enter_context(scratch.room(0))
            return opened(file) if beside(partial(copied, file)).result() else None
        return None

    def _history(self, source: str, entry: Undelete) -> History:
        if source not in self._open:
            url, hosts, (path, mark, query) = source, self.plan, source.partition("?")
            if path.endswith((".yaml", ".yml")):
                url, hosts = (
                    f"{_MEMBERS}{mark}{query}",
                    planfile.load_hosts(Path(unquote(path.removeprefix("file://")))),
                )
            store = StoreLocation("", entry.store_endpoint, entry.store_region)
            copy = self.held.enter_context(recovered_copy.built(url, hosts, store, None, self.stream, self.keys))
            doubts = {saw: about for saw, about in copy.warnings.items() if entry.source or about not in _OF_THE_END}
            self.keys += copy.bundled_keys()
            self._open[source] = History(opened(self.held.enter_context(copy.path.open("rb"))), self.keys)
            self._doubts[self._open[source]] = [Note(about, saw, _MAKE_SURE) for saw, about in doubts.items()]
        return self._open[source]

"""Open the sources of an undelete, each once, and find the revision at which an object was still whole."""

from __future__ import annotations

import contextlib
from dataclasses import dataclass, field
from functools import cached_property, partial
from pathlib import Path
from typing import IO, TextIO
from urllib.parse import quote, unquote

from runbook.base.errors import NotFound, Refused
from runbook.hosts.connecting import enter_lab
from runbook.model.object_name import parse_object
from runbook.model.plan import Plan, Recovery, StoreLocation
from runbook.model.recovery_url import BEFORE_DELETE, FRESHEST
from runbook.model.repairs import Undelete
from runbook.model.step import RunInputs, Target
from runbook.planfile import load as planfile
from runbook.restore import recovered_copy
from runbook.snapshots import scratch
from runbook.snapshots.format.bolt import Database, NotBolt
from runbook.snapshots.format.reader import beside
from runbook.snapshots.objects.encryption import EncryptionKey, decrypt
from runbook.snapshots.objects.index import Index, Wanted
from runbook.snapshots.objects.lookup import resolved
from runbook.snapshots.recovery import early_copy, moment
from runbook.snapshots.recovery.account import RecoveryReport
from runbook.snapshots.recovery.disks import host_disks
from runbook.snapshots.recovery.keyspace import Keyspace
from runbook.snapshots.recovery.rebuild import opened, readable
from runbook.undelete import sight
from runbook.undelete.parcel import Note
from runbook.view.progress import waiting

_MEMBERS = f"member://{FRESHEST}"
_MAKE_SURE = "make sure that this is the data that you want"
_OF_THE_END = ("minority", "shortened", "skew", "uncertain")
"""Doubts about the newest writes and their times. The moment before a deletion that was found is not among them."""


@dataclass(frozen=True)
class Found:
    """The keys that an entry means. ``named``: it names one object, and not a whole kind."""

    index: Index
    keys: list[bytes]
    named: bool


@dataclass
class Sources:
    """The copies have no name, and end with ``held``. ``keys`` grow by those of a snapshot's bundle."""

    plan: Plan
    keys: list[EncryptionKey]
    held: contextlib.ExitStack
    stream: TextIO
    notes: list[Note] = field(default_factory=list)
    _open: dict[str, Database] = field(default_factory=dict)

    def find(self, entry: Undelete) -> Found:
        """Return an entry's objects. Raises Refused and UsageError."""
        wanted, name = Wanted((parse_object(entry.target),)), entry.source or "etcd's own history"
        try:
            with readable():
                database, revision = (self._database(entry.source, entry), 0) if entry.source else self._before(entry)
                (index,) = resolved([Index(name, database, wanted, self.keys, revision)])
        except NotFound as error:
            if error.reference == "object-not-found":  # it may have spelt out the short name of a kind
                error.wanted = entry.target
            raise
        self.notes.append(Note("source", f"{entry.target} as of revision {index.revision}, from {name}"))
        (meant,) = index.wanted.names
        return Found(index, index.named(meant), meant.single)

    def _before(self, entry: Undelete) -> tuple[Database, int]:
        """Several entries share one copy of the members' data. Only a search for one also tries what runs have kept."""
        until = f"{BEFORE_DELETE}{entry.target}"
        if self.plan.repair[1:]:
            early = self._early
            database = self._database(_MEMBERS, entry)
            if revision := self._revision(database, until):
                return database, revision
            if early and early.compacted() < database.compacted() and (revision := self._revision(early, until)):
                saw = f"etcd has just compacted, so {entry.target} is from one member alone, and was not compared"
                self.notes.append(Note("early-copy", saw, _MAKE_SURE))
                return early, revision
        return self._database(f"{_MEMBERS}?until={quote(until, safe=':/')}", entry), 0

    def _revision(self, database: Database, until: str) -> int:
        """Return 0 if the database lacks that moment."""
        window, account = moment.Window(max(1, database.compacted()), database.revision(), ()), RecoveryReport()
        how = Recovery(until=until, decrypt=partial(decrypt, keys=self.keys))
        with contextlib.suppress(Refused), scratch.room(0) as spool:
            revision, _ = moment.find(Keyspace(database, spool), window, how, account)
            self.notes += (Note(note["id"], note["saw"], _MAKE_SURE) for note in account.notes if note["do"])
            return revision
        return 0

    @cached_property
    def _early(self) -> Database | None:
        """One serving member's database, if it is large. A search for a single entry takes its own."""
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

    def _database(self, source: str, entry: Undelete) -> Database:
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
            self.notes += (Note(about, saw, _MAKE_SURE) for saw, about in doubts.items())
            self.keys += copy.bundled_keys()
            self._open[source] = opened(self.held.enter_context(copy.path.open("rb")))
        return self._open[source]

"""Open the sources of an undelete or a revert, each once, and take the deletions of an object from them."""

import contextlib
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property, partial
from pathlib import Path
from typing import IO, TextIO
from urllib.parse import quote, unquote

from runbook.base import scratch
from runbook.base.background import await_result, run_in_thread
from runbook.base.errors import NotFound, Refused
from runbook.base.state_directory import DELETIONS_DAYS
from runbook.base.text import list_briefly, visible
from runbook.hosts.connecting import enter_lab
from runbook.hosts.programs.host_config import ETCD_PREFIX
from runbook.hosts.programs.identity import KUBE_SYSTEM
from runbook.operate.snapshots import readable_copy
from runbook.operate.view.progress import waiting
from runbook.plan import note_ids
from runbook.plan.file import load as planfile
from runbook.plan.object_name import parse_object
from runbook.plan.plan import Plan, StoreLocation
from runbook.plan.recovery_url import BEFORE_DELETE, MEMBERS_URL, parse_recovery
from runbook.plan.repairs import Undelete
from runbook.plan.snapshot_url import LATEST
from runbook.plan.step import RunInputs, Target
from runbook.revert.apply import cluster_objects
from runbook.revert.deletions import recent, selection
from runbook.revert.deletions.deletion import Deletion, capture
from runbook.revert.deletions.history import DeletionHistory
from runbook.revert.deletions.reading import ObjectReader
from runbook.revert.parcel.parcel import ParcelNote
from runbook.snapshots.comparison.hazards import grants_access
from runbook.snapshots.etcd_files.format.bolt import Database, NotBolt
from runbook.snapshots.etcd_files.objects.cleaning import field_at
from runbook.snapshots.etcd_files.objects.decoding import Json
from runbook.snapshots.etcd_files.objects.encryption import EncryptionKey
from runbook.snapshots.etcd_files.objects.index import Index, WantedKeys, label
from runbook.snapshots.etcd_files.objects.lookup import resolve_names
from runbook.snapshots.members.recovery import early_copy, serving_copy
from runbook.snapshots.members.recovery.disks import open_host_disks
from runbook.snapshots.members.recovery.rebuild import open_database, refusing_damage
from runbook.snapshots.sources import earlier_backups
from runbook.snapshots.sources.foreign import belonging
from runbook.snapshots.stores.host import HostStore
from runbook.snapshots.stores.registry import open_store

OWN_HISTORY = "etcd's own history"
_VERIFY_ADVICE = "make sure that this is the data that you want"
_LOG_END_WARNING_IDS = ("minority", "shortened", "skew", "uncertain")
"""Doubts about the newest writes and their times. The moment before a deletion that was found is not among them."""
_MAX_EARLIER_BACKUPS = 8
"""So many earlier backups of a store are tried for an object that its latest one lacks."""
_MAX_DELETIONS_PER_OBJECT = 4
"""So many deletions of one object are saved. A controller may have made it anew any number of times."""


def _mark_as_from_earlier_backup(deletion: Deletion, entry: Undelete) -> Deletion:
    problem = f"the latest backup lacks {entry.target}, so it is taken from {deletion.metadata.source}"
    deletion.metadata.notes.append(vars(ParcelNote("earlier-backup", problem, _VERIFY_ADVICE)))
    deletion.metadata.source = entry.source
    return deletion


def _is_bare_backup(source: str) -> bool:
    """Return True if the source is a backup that no log brings forward to a moment."""
    recovery = parse_recovery(source)
    return not (recovery and (recovery.until or recovery.member))


def _describe_bare_backup(deletion: Deletion) -> ParcelNote:
    target = deletion.metadata.target
    access = sorted(label(key) for key, saved in deletion.objects.items() if saved.is_taken and grants_access(key))
    saw = f"{target} comes back as a backup has it, so the changes between that backup and the deletion are missing"
    do = "make those changes again"
    if access:
        do += f", above all if a password was changed or access was revoked in these: {list_briefly(access)}"
    return ParcelNote(note_ids.BARE_BACKUP, saw, do, access)


@dataclass
class DeletionSources:
    """The sources that one command has opened. Their data is in files without a name, which end with ``stack``."""

    plan: Plan
    keys: list[EncryptionKey]
    """The keys for encryption at rest. Those in a snapshot's bundle are added when that snapshot is opened."""
    secret: bytes
    """It opens the copies that this machine has saved of this cluster's objects."""
    stack: contextlib.ExitStack
    stream: TextIO
    ask: cluster_objects.Ask
    saves_copies: bool = True
    saved_paths: list[Path] = field(default_factory=list)
    """The copies that have this command's objects."""
    _open_histories: dict[str, DeletionHistory] = field(default_factory=dict)
    _warnings: dict[DeletionHistory, list[ParcelNote]] = field(default_factory=dict)
    _captured: dict[tuple[int, bytes], Deletion] = field(default_factory=dict)
    _may_use_one_member: bool = True
    _longest_history: DeletionHistory | None = None
    """The members' own data that reaches furthest back among those that were used."""

    def describe_saved_copies(self) -> str:
        """Return the line that says where the objects are saved; "" if they are not."""
        paths = list(dict.fromkeys(self.saved_paths))
        if not paths:
            return ""
        return f"Saved for {DELETIONS_DAYS} days, encrypted: {paths[0] if len(paths) == 1 else paths[0].parent}"

    def reach(self, revision: int) -> None:
        """Forget the copy of the members' data if it ends before this revision, so that it is fetched again."""
        history = self._open_histories.get(MEMBERS_URL)
        if history and history.database.revision() < revision:
            del self._open_histories[MEMBERS_URL]

    @cached_property
    def reader(self) -> ObjectReader:
        """The reader of the objects in all sources."""
        return ObjectReader(self.ask, cluster_objects.host_of(self.plan, RunInputs()))

    def warn(self, text: str) -> None:
        """Print a warning about the search."""
        print(visible(f"warning: {text}"), file=self.stream)

    def find_recent_deletions(self, namespace: str, chosen: Sequence[Deletion]) -> Deletion | None:
        """Return a namespace's deletions, if etcd's history was read and has more than these. Raises Refused."""
        if not self._longest_history:
            return None
        with refusing_damage():
            deletion = recent.capture(namespace, chosen, self._longest_history, self.reader.object)
        if deletion:
            deletion.metadata.notes = self.notes_for(self._longest_history)
        return deletion

    def find_deletions(self, entry: Undelete) -> list[Deletion]:
        """Return the deletions that have an entry's objects, the newest first. Raises Refused and UsageError."""
        try:
            return self._find_in_source(entry)
        except NotFound as error:
            source = entry.source
            for _ in range(_MAX_EARLIER_BACKUPS):
                if not (source := self._find_previous_backup(source, entry)):
                    raise
                with contextlib.suppress(NotFound):
                    return [
                        _mark_as_from_earlier_backup(deletion, entry)
                        for deletion in self._find_in_source(replace(entry, source=source))
                    ]
            error.message += f"; nor is it in the {_MAX_EARLIER_BACKUPS} backups back to {source}: name an older one"
            raise

    def is_absent(self, entry: Undelete) -> bool:
        """Return True if the members' data shows that the entry's object does not exist now."""
        wanted = WantedKeys((parse_object(entry.target),))
        try:
            with refusing_damage():
                history = self.open_history(MEMBERS_URL, entry)
                resolve_names([Index(OWN_HISTORY, history.database, wanted, self.keys)])
        except Refused as error:
            return isinstance(error, NotFound)
        return False

    def _find_previous_backup(self, source: str, entry: Undelete) -> str:
        """Return the backup before one that was opened, if the entry leaves the choice to its store; else ""."""
        store_url, _, option = entry.source.partition("?")
        if option not in ("latest", LATEST) or source not in self._open_histories:
            return ""
        store = open_store(StoreLocation(store_url, entry.store_endpoint, entry.store_region), self.plan)
        with contextlib.closing(store) if isinstance(store, HostStore) else contextlib.nullcontext():
            revision = self._open_histories[source].database.revision()
            criteria = belonging.WantedCluster(self.plan.members)
            previous_backup = earlier_backups.find_before(store, revision, self.plan.name, criteria)
            return earlier_backups.url_of(store, previous_backup) if previous_backup else ""

    def _find_in_source(self, entry: Undelete) -> list[Deletion]:
        name = parse_object(entry.target)
        source_label = entry.source or OWN_HISTORY
        try:
            with refusing_damage():
                if entry.source:
                    history = self.open_history(entry.source, entry)
                    revision = 0
                else:
                    history, revision = self._find_state_before_deletion(entry)
                (index,) = resolve_names(
                    [Index(source_label, history.database, WantedKeys((name,)), self.keys, revision)]
                )
                keys, index = list(index.find_keys(*index.wanted.names)), index.with_wanted(WantedKeys())
                if entry.source:
                    return [self._capture_from_backup(entry, index, keys, history)]
                # Two API groups may have an object of that kind and name.
                key = next(
                    (
                        candidate_key
                        for candidate_key in keys
                        if history.is_deleted_after(candidate_key, index.revision)
                    ),
                    keys[0],
                )
                return self._capture_from_history(index, key, history)
        except NotFound as error:
            if error.reference == "object-not-found":  # it may have spelt out the short name of a kind
                error.wanted = entry.target
            raise

    def _capture_from_backup(
        self, entry: Undelete, index: Index, keys: list[bytes], history: DeletionHistory
    ) -> Deletion:
        deletion = capture(index, keys, self.reader.object)
        deletion.metadata.source = entry.source
        deletion.metadata.target = entry.target
        deletion.metadata.notes = [*self.notes_for(history), *self.list_cluster_doubts(index, entry.source)]
        if _is_bare_backup(entry.source):
            deletion.metadata.notes.append(vars(_describe_bare_backup(deletion)))
        return deletion

    def list_cluster_doubts(self, index: Index, source: str) -> list[Json]:
        """Return a note unless the source proves to belong to this cluster."""
        key = f"{ETCD_PREFIX}{KUBE_SYSTEM}".encode()
        source_uid = selection.read_or_empty(self.reader.object, index, key)["metadata"].get("uid")
        cluster_uid = field_at(self.reader.current(f"/api/v1{KUBE_SYSTEM}"), ("metadata", "uid"))
        if not (cluster_uid and source_uid):
            problem = (
                f"it is unknown whether {source} belongs to this cluster: the UIDs of kube-system cannot be compared"
            )
            return [vars(ParcelNote(note_ids.UNKNOWN_CLUSTER, problem, _VERIFY_ADVICE))]
        if cluster_uid != source_uid:
            problem = (
                f"{source} belongs to another cluster: its kube-system has the UID {source_uid}, and not {cluster_uid}"
            )
            remedy = "decline, unless you mean to create that cluster's objects and Secrets here"
            return [vars(ParcelNote(note_ids.OTHER_CLUSTER, problem, remedy))]
        return []

    def _capture_from_history(self, index: Index, key: bytes, history: DeletionHistory) -> list[Deletion]:
        deletions: list[Deletion] = []
        while key in index.live:
            origin_index, root = selection.find_origin(index, key, self.reader.object, history)
            root_deletion = self._capture_with_dependents(origin_index, root, history)
            deletions.append(
                root_deletion if key in root_deletion.objects else self._capture_with_dependents(index, key, history)
            )
            if not (revision := history.revision_before_key(key, origin_index.revision)):
                break
            if len(deletions) == _MAX_DELETIONS_PER_OBJECT:
                problem = f"etcd has still earlier deletions of {label(key)}, which are not saved"
                remedy = f"for the next one, add --snapshot '{MEMBERS_URL}?until={revision}'"
                deletions[0].metadata.notes.append(vars(ParcelNote("more-deletions", problem, remedy)))
                break
            index = index.at_revision(revision)
        return deletions

    def _capture_with_dependents(self, index: Index, root: bytes, history: DeletionHistory) -> Deletion:
        if (index.revision, root) not in self._captured:
            self._captured[index.revision, root] = capture(index, [root], self.reader.object, history)
            self._captured[index.revision, root].metadata.notes = self.notes_for(history)
        return self._captured[index.revision, root]

    def notes_for(self, history: DeletionHistory) -> list[Json]:
        """Return the doubts about a source that was opened."""
        recovery_notes = (
            ParcelNote(fields["id"], fields["saw"], _VERIFY_ADVICE) for fields in history.report.notes if fields["do"]
        )
        return [vars(note) for note in (*self._warnings.get(history, ()), *recovery_notes)]

    def _find_state_before_deletion(self, entry: Undelete) -> tuple[DeletionHistory, int]:
        """Return a history that has the entry's object before its deletion, and the revision of that state.

        All entries share one copy of the members' data. The last resort is to build the state before the deletion,
        which also tries the data that runs have kept. The returned revision is then 0.
        """
        early_database = None if self._open_serving_history() else self._early_database
        history = self.open_history(MEMBERS_URL, entry)
        self._longest_history = self._longest_history or history
        if revision := history.revision_before(entry.target):
            return history, revision
        if early_database and early_database.compacted() < history.database.compacted():
            history = DeletionHistory(early_database, self.keys)
            if revision := history.revision_before(entry.target):
                problem = (
                    f"etcd has just compacted, so {entry.target} was read from one member only, and was not compared "
                    "with the other members"
                )
                self._warnings[history] = [ParcelNote("early-copy", problem, _VERIFY_ADVICE)]
                self._longest_history = history
                return history, revision
        return self.open_history(f"{MEMBERS_URL}?until={quote(BEFORE_DELETE + entry.target, safe=':/')}", entry), 0

    @cached_property
    def _early_database(self) -> Database | None:
        """One serving member's database, if it is large."""
        api_node = cluster_objects.host_of(self.plan, RunInputs()).node
        member = Target(self.plan, RunInputs(), api_node if api_node.is_member else self.plan.members[0])

        def copy_database(file: IO[bytes]) -> bool:
            enter_lab(self.plan)
            with open_host_disks([member]) as (disk,):
                return early_copy.take(disk, file, len(self.plan.members))

        # The search on all members reports these errors. Only the thread enters a lab, which reaches no store.
        with (
            contextlib.suppress(NotBolt, OSError),
            waiting.showing_activity(self.stream, f"reading the data of {member.name}"),
        ):
            file = self.stack.enter_context(scratch.create_file(0))
            return open_database(file) if run_in_thread(partial(copy_database, file)).result() else None
        return None

    def _open_serving_history(self) -> bool:
        """Open the data of one serving member as etcd's own history. Return False if that copy would not do."""
        members = [Target(self.plan, RunInputs(), node) for node in self.plan.members]

        def copy_database(file: IO[bytes]) -> Database | None:
            enter_lab(self.plan)  # only this thread, because no store is reached from a lab's network
            return serving_copy.take(members, file)

        if self._may_use_one_member and MEMBERS_URL not in self._open_histories:
            with contextlib.suppress(OSError), waiting.showing_activity(self.stream, "reading etcd's data"):
                file = self.stack.enter_context(scratch.create_file(0))
                if database := await_result(run_in_thread(partial(copy_database, file))):
                    self._open_histories[MEMBERS_URL] = DeletionHistory(database, self.keys)
            self._may_use_one_member = MEMBERS_URL in self._open_histories
        return self._may_use_one_member

    def open_history(self, source: str, entry: Undelete, *, rounds_up: bool = False) -> DeletionHistory:
        """Return the data of a source. ``rounds_up`` is for a time in its ``until=``. Raises Refused and UsageError."""
        if source == MEMBERS_URL:
            self._open_serving_history()
        if rounds_up or source not in self._open_histories:
            url = source
            hosts_plan = self.plan
            (path, separator, query) = source.partition("?")
            if path.endswith((".yaml", ".yml")):
                url = f"{MEMBERS_URL}{separator}{query}"
                hosts_plan = planfile.load_hosts(Path(unquote(path.removeprefix("file://"))))
            store = StoreLocation("", entry.store_endpoint, entry.store_region)
            age_key = Path(entry.identity_file) if entry.identity_file else None
            snapshot = self.stack.enter_context(
                readable_copy.readable_snapshot(
                    url,
                    hosts_plan,
                    readable_copy.StoreAccess(store, age_key),
                    self.stream,
                    self.keys,
                    rounds_up=rounds_up,
                )
            )
            warnings = {
                problem: warning_id
                for problem, warning_id in snapshot.warnings.items()
                if entry.source or warning_id not in _LOG_END_WARNING_IDS
            }
            self.keys += snapshot.read_bundled_keys()
            self._open_histories[source] = DeletionHistory(
                open_database(self.stack.enter_context(snapshot.path.open("rb"))), self.keys
            )
            self._warnings[self._open_histories[source]] = [
                ParcelNote(warning_id, problem, _VERIFY_ADVICE) for problem, warning_id in warnings.items()
            ]
        return self._open_histories[source]

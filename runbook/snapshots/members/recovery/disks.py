"""Read a member's data directory, on its host or as a copy on this machine. Nothing is written there."""

import base64
import contextlib
import os
import threading
from collections.abc import Callable, Generator, Iterator, Sequence
from concurrent.futures import wait
from dataclasses import dataclass, replace
from enum import StrEnum
from functools import partial
from pathlib import Path, PurePosixPath
from typing import IO
from urllib.parse import urlsplit

from runbook.base import scratch
from runbook.base.background import run_in_thread
from runbook.base.errors import Refused
from runbook.hosts.address import Address
from runbook.hosts.connection import WINDOW_SIZE, borrow, release
from runbook.hosts.programs import identity
from runbook.hosts.programs.clients import etcdctl
from runbook.hosts.upload import SourceError
from runbook.plan.host_paths import is_within
from runbook.plan.step import Command, Result, Target
from runbook.snapshots.etcd_files.format.bolt import Database, NotBolt
from runbook.snapshots.etcd_files.format.bolt_writer import write_snapshot
from runbook.snapshots.etcd_files.format.position import Position, is_blank, position_of
from runbook.snapshots.etcd_files.format.verification import verified_changes
from runbook.snapshots.etcd_files.wal import records
from runbook.snapshots.etcd_files.wal.entries import Entries
from runbook.snapshots.etcd_files.wal.log_end import end_of_next_record, judge_holes
from runbook.snapshots.etcd_files.wal.reader import WalReader
from runbook.snapshots.etcd_files.wal.summary import Log, LogTail
from runbook.snapshots.members import remote_reader
from runbook.snapshots.members.recovery import comparison
from runbook.snapshots.members.recovery.byte_sources import ByteSource, LocalSource, StreamedSource, is_host_lost
from runbook.snapshots.members.recovery.candidate import Candidate, started_empty
from runbook.snapshots.members.recovery.fingerprint import Fingerprint
from runbook.snapshots.members.recovery.keyspace import Keyspace
from runbook.snapshots.members.recovery.rebuild import open_database, refusing_damage
from runbook.snapshots.members.recovery.stored_values import StoredValues
from runbook.snapshots.members.remote_database import ask_position, parse_position
from runbook.snapshots.members.remote_reader import Unanswered, Unreadable
from runbook.snapshots.stores.copying import shared_copy
from runbook.snapshots.stores.copying.host_files import HostFiles
from runbook.snapshots.stores.copying.wire import CannotSend

BLOCK = 1 << 20
_ZEROS = bytes(BLOCK)
ATTEMPTS = 3
"""A running member changes its files while they are read."""
ALL_FILES = -1
"""For ``read_log``: skip no file, not even a damaged one that the database does not need."""
_ONE_KEYSPACE = threading.Lock()
"""Databases are copied side by side, but verified in turn: all keys of one are in memory meanwhile."""
_NOT_COPIED = (Unreadable, SourceError, OSError)


class DatabaseChanging(Unreadable):
    """A running etcd wrote to the database while it was read. That is no sign of damage."""


class _NoEntries(Unreadable):
    """The log has no valid entry before its end, or before its first damage."""


class DiskState(StrEnum):
    """What is known about a member's data."""

    VERIFIED = "verified"
    DAMAGED = "damaged"
    UNKNOWN = "unknown"


@dataclass(frozen=True)
class DiskVerdict:
    """Whether etcd can start on a disk, with all of its data. ``fault_id`` is an ID, and ``why`` its explanation."""

    state: DiskState
    fault_id: str = ""
    why: str = ""
    fingerprint: Fingerprint | None = None


class Disk:
    """One member's data: the directory ``snap_dir`` with its database, and ``wal_dir`` with its log.

    ``read_error`` says what could not be read, and ``is_host_silent`` that its host did not answer.

    The figures in ``position`` belong together only if ``is_position_consistent``. ``is_changing``: the database could
    not be read, because etcd kept writing to it. ``old_damage`` is in a file of the log that the database does not need
    any more; etcd reads that file at its start anyway. ``is_log_shortened``: the log's last file lacks the zeros that
    etcd preallocates.
    """

    cluster_setup = identity.BY_KUBEADM
    peer_urls: frozenset[str] = frozenset()
    """Those of the member that is meant to run on it, if they are known."""

    def __init__(self, name: str, source: ByteSource, snap_dir: str, wal_dir: str) -> None:
        self._source, self._snap_dir, self._wal_dir = source, snap_dir, wal_dir
        self.allows_threads = source.allows_threads
        self.name, self.read_error, self.is_host_silent = name, "", False
        self.position, self.is_position_consistent, self.is_changing = Position(), False, False
        self.log: Log | None = None
        self.entries = Entries()
        self.old_damage, self.is_log_shortened = "", False
        self.cluster_identity: identity.ClusterMarks | None = None
        self.serves = False
        self.is_detached = False
        """Whether no running etcd uses these files, so that none may be asked about them."""
        self.is_skimmed = False
        """Whether its database is left unread, and its log may be only the end."""
        self.continues_logs_of: frozenset[str] = frozenset()
        self._database_name = "db"
        self._fingerprint: Fingerprint | None = None
        self._contradicted: dict[Disk, bool] = {}

    @property
    def applied(self) -> int:
        """The index of the last log entry in the database; 0 if unknown."""
        return self.position.applied

    @property
    def revision(self) -> int:
        """The database's revision; 0 if unknown."""
        return self.position.revision

    @property
    def compacted(self) -> int:
        """The revision of the database's last compaction."""
        return self.position.compacted

    @property
    def copied_from(self) -> str:
        """The peer URL of the member whose log this is, if the database lists this host as another one; else ""."""
        members = self.position.members
        own_ids = [
            member_id
            for member_id, peer in members.items()
            if peer.name == self.name and peer.peer_urls & self.peer_urls
        ]
        if not (own_ids and self.log) or self.log.node_id in own_ids or self.log.node_id not in members:
            return ""
        return min(members[self.log.node_id].peer_urls, default="")

    @property
    def database_path(self) -> str:
        """The database's file."""
        return f"{self._snap_dir}/{self._database_name}"

    def log_paths(self) -> list[str]:
        """Return the log's files, the oldest first. Raises Unreadable."""
        return [f"{self._wal_dir}/{name}" for name in sorted(self._list_wal_files())]

    def candidate(self) -> Candidate:
        """Return what was read, for the election."""
        candidate = Candidate(
            self.name, self.log, self.entries, self.position, self.read_error, self.is_log_shortened, self.cluster_setup
        )
        return replace(
            candidate,
            cluster_identity=self.cluster_identity,
            serves=self.serves,
            continues_logs_of=self.continues_logs_of,
            is_copied=bool(self.copied_from),
        )

    def read_cluster_identity(self) -> None:
        """Read which cluster the database holds, if it can be read. That takes a copy of it."""
        if self.cluster_identity or self.is_host_silent or self.is_skimmed or self.revision <= 1:
            return
        with contextlib.suppress(Refused, *_NOT_COPIED), self._open_keyspace() as keyspace:
            self.cluster_identity = keyspace.marks(self.cluster_setup)

    def read_fingerprint(self) -> Fingerprint | None:
        """Return the checksums of the database, if it can be read. That takes a copy, unless it was verified."""
        if not (self._fingerprint or self.is_host_silent or self.is_skimmed):
            with contextlib.suppress(Refused, *_NOT_COPIED), self._open_keyspace() as keyspace:
                self._fingerprint = keyspace.fingerprint(self.compacted)
        return self._fingerprint

    def may_contradict(self, other: Disk) -> bool:
        """Return True if the database may have other writes than another member's log. That takes a copy of it."""
        if other not in self._contradicted:
            self._contradicted[other] = self.is_host_silent or self._may_contradict(other.entries)
        return self._contradicted[other]

    def _may_contradict(self, entries: Entries) -> bool:
        try:
            with self._open_keyspace() as keyspace:
                return comparison.may_contradict(keyspace, entries)
        except (Refused, *_NOT_COPIED):  # a salvage can get writes out of a damaged database too
            return True

    @contextlib.contextmanager
    def _open_keyspace(self) -> Iterator[Keyspace]:
        with scratch.create_file(0) as copy, scratch.create_file(0) as spool, refusing_damage():
            self._copy_without_quorum(copy)
            yield Keyspace(open_database(copy), spool)

    def has_grown(self, applied: int) -> bool:
        """Return True if a copy that ends at this entry shows that a running etcd went on since the first look."""
        return self.is_changing or 0 < self.applied < applied

    def read_position(self) -> None:
        """Read how far the database is."""
        try:
            if position := self._read_position_in_one_request():
                self.position, self.is_position_consistent, self.is_changing, self.read_error = (
                    position,
                    True,
                    False,
                    "",
                )
                return
            for _ in range(ATTEMPTS):
                database, fault = self._open_database(), ""
                try:
                    self.position = position_of(database)
                except NotBolt as error:
                    fault = f"the database {error}"
                unchanged = self._open_database().meta.txid == database.meta.txid
                self.is_position_consistent, self.is_changing = (
                    unchanged and not fault,
                    not unchanged and not self.revision,
                )
                if self.is_changing:
                    self.read_error = "the database changed while it was read"
                else:
                    self.read_error = fault if unchanged else ""
                if unchanged:
                    return
        except NotBolt as error:
            self.read_error = f"the database {error}"
        except Unreadable as error:
            self.read_error, self.is_host_silent = str(error), isinstance(error, Unanswered)

    def revision_now(self) -> int:
        """Return the revision that a running etcd has reached since the database was read; 0 if that is unknown."""
        with contextlib.suppress(Unreadable):
            if not self.is_host_silent and (position := self._read_position_in_one_request()):
                return position.revision
        return 0

    def _read_position_in_one_request(self) -> Position | None:
        """Return the position of one commit, if there is a faster way than page by page."""
        return None

    def is_blank(self) -> bool:
        """Return True if there is no usable log, and a database that has never held anything. Both were read."""
        try:
            return not (self.is_host_silent or self.log or self.applied) and is_blank(self._open_database())
        except NotBolt, Unreadable:
            return False

    def read_log(self, after: int = 0) -> None:
        """Read the log, without files that end before the entry ``after``. Raises OSError for this machine's disk."""
        self._read_log_with_retries(after)
        if started_empty(self.candidate()):  # the database may be older than the log
            self.read_cluster_identity()

    def _read_log_with_retries(self, after: int) -> None:
        damage, damaged_after = "", 0
        if self.is_host_silent:
            return
        for _ in range(ATTEMPTS):
            try:
                self.is_host_silent = False
                names = sorted(self._list_wal_files())
                begun = [number for number, name in enumerate(names) if remote_reader.first_index(name) <= after]
                skipped = names[: max(begun, default=0)]
                log = self._load_entries(names[len(skipped) :])
                if log.tail is LogTail.CORRUPT and not after:
                    # It may be in a file that the database does not need, or be a record that etcd was just writing.
                    after, damage, damaged_after = self.applied, log.why, log.last_index
                if log.tail is not LogTail.CORRUPT and max(self._list_wal_files(), default="") == names[-1]:
                    self.old_damage = damage if skipped and damaged_after < log.first_index else ""
                    return
            except (Unreadable, SourceError) as error:
                self.log, self.is_host_silent = None, is_host_lost(error)
                replaces_reason = self.applied or self.is_host_silent or not self.read_error
                self.read_error = str(error) if replaces_reason else self.read_error
                if isinstance(error, Unanswered):
                    return
                if isinstance(error, _NoEntries) and not after:
                    after, damage = self.applied, str(error)

    def summarize_log(self, upto: int | None = None, certain_upto: int | None = None) -> Log:
        """Return the figures of the log, and keep no entry. The arguments are those of :class:`WalReader`.

        Raises Unreadable and SourceError.
        """
        names = sorted(self._list_wal_files())
        for attempts_left in reversed(range(ATTEMPTS)):
            try:
                log, _ = self._feed_wal_files(names, WalReader(upto, certain_upto))
            except Unreadable as error:
                if is_host_lost(error) or not attempts_left:
                    raise
                names_before, names = names, sorted(self._list_wal_files())
                if names == names_before:
                    raise
            else:  # a running etcd begins new files, and removes old ones
                names_before, names = names, sorted(self._list_wal_files())
                if names[-1:] == names_before[-1:]:
                    break
        if not log.end.file:
            raise Unreadable(f"{self._wal_dir}: {log.why or 'there is no write-ahead log'}")
        return log

    def take_log(self, log: Log, size: int) -> Log:
        """Take the log whose entries were read, whole or only at its end, and see whether the database fits it.

        Its last file has at least ``size`` bytes. Raises Unreadable.
        """
        self.is_log_shortened = log.tail is not LogTail.CORRUPT and (
            size <= log.end.offset or size < self._find_end_of_torn_record(log)
        )
        if log.snapshot_index > self.applied:
            self._take_leaders_snapshot(log.snapshot_index)
        if log.last_index < self.applied:
            log = replace(log, tail=LogTail.CORRUPT, why=log.why or "the log ends before the database does")
        self.log = log
        return log

    def _take_leaders_snapshot(self, index: int) -> None:
        """Use the database file that the leader has sent for this index, if that file has reached the index.

        A member logs the leader's snapshot before it renames the file. etcd finishes the renaming at its next start.
        """
        before = (
            self._database_name,
            self.position,
            self.is_position_consistent,
            self.is_changing,
            self.read_error,
            self.is_host_silent,
        )
        self._database_name = f"{index:016x}.snap.db"
        self.read_position()
        if self.applied < index:
            (
                self._database_name,
                self.position,
                self.is_position_consistent,
                self.is_changing,
                self.read_error,
                self.is_host_silent,
            ) = before

    def verify(self, compacted_revision: int | None = None) -> DiskVerdict:
        """Copy the database, and check it and the log. Both were read. Raises OSError for this machine's disk.

        With the members' last compaction as ``compacted_revision``, a verified database gets a fingerprint.
        """
        if self.is_skimmed and not self.is_host_silent:
            return DiskVerdict(DiskState.UNKNOWN)
        try:
            if self.is_host_silent:
                raise Unanswered(self.read_error)
            applied, fingerprint = self._verify_database(compacted_revision)
        except DatabaseChanging as error:
            return DiskVerdict(DiskState.UNKNOWN, "changed-while-read", str(error))
        except (Unreadable, SourceError) as error:
            return DiskVerdict(DiskState.UNKNOWN, "not-read", str(error))
        except Refused as error:
            return DiskVerdict(DiskState.DAMAGED, "database-damaged", error.message)
        return self.judge_log(applied, fingerprint)

    def judge_log(self, applied: int, fingerprint: Fingerprint | None = None) -> DiskVerdict:
        """Judge what was read of the log, beside a sound database that ends at the entry ``applied``."""
        log = self.log
        if not log:
            return DiskVerdict(DiskState.DAMAGED, "no-log", self.read_error)
        if log.tail is LogTail.CORRUPT:
            return DiskVerdict(DiskState.DAMAGED, "log-damaged", log.why)
        if self.old_damage:
            return DiskVerdict(DiskState.DAMAGED, "old-log-damaged", self.old_damage)
        if applied < log.snapshot_index:
            why = f"the database ends at entry {applied}, but the member has a snapshot of entry {log.snapshot_index}"
            return DiskVerdict(DiskState.DAMAGED, "database-behind-snap-file", why)
        return DiskVerdict(DiskState.VERIFIED, fingerprint=fingerprint)

    def _verify_database(self, compacted_revision: int | None) -> tuple[int, Fingerprint | None]:
        """Return the index of its last entry and its fingerprint, and keep its marks. Raises Refused for damage."""
        with (
            scratch.create_file(0) as copy,
            scratch.create_file(0) as spool,
            refusing_damage(),
            contextlib.ExitStack() as stack,
        ):
            self.copy_database(copy)
            stack.enter_context(_ONE_KEYSPACE)
            database = open_database(copy)
            comparison.require_logged_term(database, self.log)
            if database.has_auth_enabled():  # then the log does not show which requests were refused
                for _ in verified_changes(database):
                    pass  # reading them verifies them
                return database.applied(), None
            keyspace = Keyspace(database, spool, compacted_revision)
            if self.log and database.term() <= self.log.last_term:
                comparison.verify_end_against_log(keyspace, self.entries, grown=self.has_grown(keyspace.applied))
                comparison.require_logged_values(keyspace, self.entries)
            self._fingerprint = None if compacted_revision is None else keyspace.fingerprint(compacted_revision)
            self.cluster_identity = keyspace.marks(self.cluster_setup)
            return database.applied(), self._fingerprint

    def _load_entries(self, names: Sequence[str]) -> Log:
        self.entries.truncate(0)
        with self._source.cache_reads():
            log, size = self._feed_wal_files(names, WalReader(sink=self.entries))
            if not log.last_index:
                raise _NoEntries(log.why or "there is no write-ahead log")
            if log.tail is not LogTail.WHOLE or not self._source.sends_zeros:
                log = judge_holes(log, self._read_wal_file(log.end.file))
            return self.take_log(log, size)

    def _feed_wal_files(self, names: Sequence[str], reader: WalReader) -> tuple[Log, int]:
        """Feed these files to a reader, up to any damage. Also return the bytes that it has needed of the last one."""
        size = 0
        for name in names:
            reader.begin(name)
            size = 0
            with contextlib.closing(self._read_wal_file(name)) as blocks:
                for block in blocks:
                    size += len(block)
                    if not reader.feed(block):
                        break
            reader.finish()
            if reader.is_broken:
                break
        try:
            return reader.log(names), size
        except ValueError as error:
            raise Unreadable(f"{self._wal_dir}: {error}") from None

    def _find_end_of_torn_record(self, log: Log) -> int:
        """Return where the torn record would end; 0 if there is none."""
        if log.tail is not LogTail.TORN:
            return 0
        return end_of_next_record(
            log, self._source.read(f"{self._wal_dir}/{log.end.file}", log.end.offset, records.HEADER)
        )

    def close(self) -> None:
        """Remove the copy of the log."""
        self.entries.close()

    def release_link(self) -> None:
        """End the use of the disk's host, if it has one. What was read stays open."""

    def is_cached(self) -> bool:
        """Return True if most of its database need not travel again."""
        return False

    def has_quorum(self) -> bool:
        """Return True if the member runs, and its cluster commits."""
        return False

    def _copy_without_quorum(self, out: IO[bytes]) -> None:
        """Copy the database of a member that may have no quorum."""
        self.copy_database(out)

    def copy_database(self, out: IO[bytes]) -> None:
        """Write a consistent copy of the database. Raises Unreadable, SourceError, NotBolt and OSError."""
        for _ in range(ATTEMPTS):
            before = self._open_database().meta.txid
            out.seek(0)
            out.truncate(0)
            self.copy_raw_database(out)
            if before == self._open_database().meta.txid:
                return
        raise DatabaseChanging(f"a running etcd writes to {self.database_path}")

    def raw_wal_files(self) -> Iterator[tuple[str, bytes]]:
        """Yield name and content of each file of the log, unchecked. Raises Unanswered, SourceError and OSError."""
        try:
            names = sorted(self._list_wal_files())
        except Unanswered:
            raise
        except Unreadable:
            return
        for name in names:
            with self._source.cache_reads():
                blocks = [_ZEROS if block == _ZEROS else block for block in self._read_wal_file(name)]
            while len(blocks) > 1 and blocks[-2] is _ZEROS and blocks[-1] == _ZEROS[: len(blocks[-1])]:
                blocks.pop()  # most of what etcd has preallocated
            yield name, b"".join(blocks)

    def copy_raw_database(self, out: IO[bytes]) -> None:
        """Write the database's file, however damaged; nothing if there is none. Raises SourceError and OSError."""
        with contextlib.suppress(FileNotFoundError):
            out.writelines(self._source.read_blocks(self.database_path))
        out.flush()

    def _open_database(self) -> Database:
        return self._source.open_database(self.database_path)

    def _list_wal_files(self) -> list[str]:
        return list(self._source.list_wal_files(self._wal_dir))

    def _read_wal_file(self, name: str) -> Generator[bytes]:
        return self._source.read_blocks(f"{self._wal_dir}/{name}")


class CopiedDisk(Disk):
    """A directory on this machine with ``member``. A separate WAL directory belongs in ``member/wal`` or ``wal``."""

    def __init__(self, directory: Path, name: str = "") -> None:
        logs = directory / ("wal" if (directory / "wal").is_dir() else "member/wal")
        super().__init__(name or str(directory), LocalSource(), str(directory / "member/snap"), str(logs))


class HostDisk(Disk):
    """A node's data directory, over its own SSH connection, with at most ``window`` bytes in flight.

    ``member_dir`` names data that was set aside: a directory with ``snap`` and ``wal``. No running etcd is asked then.
    ``wal_dir`` names its log, if that is elsewhere.
    """

    def __init__(self, target: Target, window: int = WINDOW_SIZE, *, member_dir: str = "", wal_dir: str = "") -> None:
        self._target, self._paths, self._no_quorum = target, target.node.paths, False
        self._link = borrow(Address.from_ssh(target.name, target.node.host, target.node.ssh), window)
        self._is_link_released = False
        self.files = HostFiles(self._link)
        self.stream = StreamedSource(self.files)
        member = member_dir or f"{self._paths.data_dir}/member"
        logs = (wal_dir if member_dir else self._paths.wal_dir) or f"{member}/wal"
        super().__init__(target.name, self.stream, f"{member}/snap", logs)
        self.cluster_setup, self.peer_urls = identity.setup_of(target.plan), frozenset(target.node.peer_urls)
        self.is_detached = bool(member_dir)
        self._open_twin = partial(type(self), target, window, member_dir=member_dir, wal_dir=wal_dir)
        self._other_wal_dirs: list[str] = []
        if member_dir and not wal_dir and self._paths.wal_dir:  # where a repair and a restore put a separate log
            parent = PurePosixPath(member_dir).parent
            if parent.name.startswith("."):
                self._other_wal_dirs = [f"{parent}/wal", f"{self._paths.wal_dir}/{parent.name}"]
            elif member_dir.endswith("/member") and is_within(self._paths.wal_dir, self._paths.data_dir):
                # A copy of the whole data directory. The log beside a `member.bak` belongs to other data.
                self._other_wal_dirs = [f"{parent}{self._paths.wal_dir.removeprefix(self._paths.data_dir)}"]

    def close(self) -> None:
        """End the use of the host, and close the disk."""
        self.release_link()
        super().close()

    def release_link(self) -> None:
        """Let the next user have the connection, or drop it."""
        if not self._is_link_released:
            self._is_link_released = True
            release(self._link)

    def _read_position_in_one_request(self) -> Position | None:
        path = self.database_path
        with contextlib.suppress(SourceError):
            return ask_position(self.ask, path) or parse_position(self.files.run_task("position", path))
        return None

    def is_cached(self) -> bool:
        """True if a shared copy of this host's database exists, so that most of it need not be downloaded again."""
        return shared_copy.has_database(self._link.address.host)

    def copy_over_second_link(self, out: IO[bytes], *, even_if_serving: bool) -> None:
        """Copy the database over a second connection, while another thread uses this disk."""
        with contextlib.closing(self._open_twin()) as twin:
            twin.is_detached = self.is_detached
            if not twin.has_quorum() or even_if_serving:
                twin.copy_database(out)

    def has_quorum(self) -> bool:
        """True if the member answers a linearizable read, which needs a quorum.

        Unlike `endpoint health`, such a read also works during an alarm.
        """
        if self.is_detached:
            return False
        self._no_quorum = not self.ask(etcdctl(self._target, "get", "health", "--keys-only", timeout=4, early=True)).ok
        return not self._no_quorum

    def assume_no_quorum(self) -> None:
        """Note that the member was seen not to serve, which spares the wait of :meth:`has_quorum`."""
        self._no_quorum = True

    def download(self, path: str, out: IO[bytes]) -> None:
        """Replace the content of ``out`` with a file of the host. Raises SourceError and OSError."""
        self.files.download(path, out)

    def download_keys(self, path: str, prefixes: Sequence[str], out: IO[bytes]) -> None:
        """Write a database to ``out`` that has the current keys with these prefixes.

        If the host cannot send only these keys, the whole database is downloaded.
        """
        try:
            rows = self.files.run_task("newest", path, *prefixes)
            write_snapshot(out, {b"key": ((base64.b64decode(name), base64.b64decode(stored)) for name, stored in rows)})
        except CannotSend:
            self.download(path, out)

    def copy_database(self, out: IO[bytes]) -> None:
        """Ask a running etcd, or copy the file, which is consistent if nothing was committed meanwhile.

        Without quorum the file comes first: a member that started without quorum accepts a request, but never answers.
        """
        methods = (
            (self._try_file_copy, self._try_etcd_snapshot)
            if self._no_quorum
            else (self._try_etcd_snapshot, self._try_file_copy)
        )
        is_copied = self._try_file_copy(out) if self.is_detached else any(method(out) for method in methods)
        if not is_copied:
            raise DatabaseChanging("etcd writes to its database, and gives no snapshot; use a snapshot with until=")
        shared_copy.note_database(self._link.address.host)

    def _copy_without_quorum(self, out: IO[bytes]) -> None:
        if not self._try_file_copy(out):
            self.copy_database(out)

    def copy_raw_database(self, out: IO[bytes]) -> None:
        """Download the database file to ``out``, however damaged it is. Write nothing if it is missing or empty."""
        if not self.ask(Command(("test", "!", "-s", self.database_path), changes=False)).ok:
            self.download(self.database_path, out)
        out.flush()

    def _try_file_copy(self, out: IO[bytes]) -> bool:
        """Copy the file, and return True if etcd committed nothing meanwhile.

        Each commit changes one of the first two pages. The size is compared too, because a commit just before those
        pages were copied may have made the file longer.
        """
        for _ in range(ATTEMPTS):
            file = self.files.download(self.database_path, out)
            length = min(2 * open_database(out).meta.page_size, file.size)
            unchanged = self.files.read(file.path, 0, length) == os.pread(out.fileno(), length, 0)
            if unchanged and self.files.measure([file.path]) == [file]:
                return True
        return False

    def _try_etcd_snapshot(self, out: IO[bytes]) -> bool:
        paths, address = self._paths, urlsplit(self._target.node.client_urls[0]).netloc
        size = 0
        with contextlib.suppress(SourceError):  # etcd may run on a file that was removed
            size = self.files.measure([self.database_path])[0].used
        return self.files.snapshot((address, paths.etcd_ca, paths.etcd_cert, paths.etcd_key), size, out)

    def ask(self, command: Command) -> Result:
        """Put a read-only question to the host."""
        return self.files.ask(command)

    def _list_wal_files(self) -> list[str]:
        for directory in self._other_wal_dirs:
            with contextlib.suppress(Unreadable):
                if names := list(self.stream.list_wal_files(directory)):
                    self._wal_dir = directory
                    return names
        return super()._list_wal_files()


def in_parallel[D: "Disk", T](disks: Sequence[D], work: Callable[[D], T]) -> list[T]:
    """Return the result for each disk."""
    if not all(disk.allows_threads for disk in disks):
        return [work(disk) for disk in disks]
    futures = [run_in_thread(partial(work, disk)) for disk in disks]
    wait(futures)  # after an error, the caller may use the disks again
    return [future.result() for future in futures]


def read_whole_logs(disks: Sequence[Disk], member: str = "", *, even_if_serving: bool = True, after: int = 0) -> None:
    """Read all logs, for a caller that then copies a database: that of ``member``, if this names one. Raises OSError.

    Without ``even_if_serving``, the caller needs no database of a cluster with quorum. ``after`` is for ``read_log``.
    """
    remote = [disk for disk in disks if isinstance(disk, HostDisk)]
    with contextlib.ExitStack() as stack:
        if stored := [disk for disk in remote if disk.applied]:
            best = max(stored, key=lambda disk: (disk.name == member, disk.is_cached(), disk.applied))
            values = StoredValues(partial(best.copy_over_second_link, even_if_serving=even_if_serving))
            stack.callback(values.close)
            for disk in remote:
                disk.stream.values = values
                stack.callback(setattr, disk.stream, "values", None)
        in_parallel(disks, lambda disk: disk.read_log(after))


@contextlib.contextmanager
def open_host_disks(
    nodes: Sequence[Target], window: int = WINDOW_SIZE, member_dir: str = ""
) -> Iterator[list[HostDisk]]:
    """Yield the disks of these nodes, with the positions of their databases."""
    with contextlib.ExitStack() as stack:
        disks = [
            stack.enter_context(contextlib.closing(HostDisk(target, window, member_dir=member_dir))) for target in nodes
        ]
        in_parallel(disks, Disk.read_position)
        yield disks

"""Find the writes that members have taken since a snapshot was built from their data. Read-only.

The logs are asked, not the servers: etcd may be down again, and its database lags behind what it has acknowledged. The
account says where each log ended, so only what follows is read: one round trip, if nothing was written. The checksums
chain, so a record that continues there also proves that it is still the same log, and not a wiped node's new one.
"""

import contextlib
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from runbook.hosts.programs.identity import BY_KUBEADM, Setup
from runbook.plan.recovery_report import RecoveryReport
from runbook.plan.step import Command, Result
from runbook.plan.transport import Hosts
from runbook.snapshots.etcd_files.format.object_names import CONSTANTLY_WRITTEN_KEYS, name_of
from runbook.snapshots.etcd_files.wal import records, requests
from runbook.snapshots.etcd_files.wal.reader import ZEROS_AFTER_END, WalReader
from runbook.snapshots.etcd_files.wal.summary import LogTail, RecordBoundary
from runbook.snapshots.etcd_files.wal.writes import printable_key
from runbook.snapshots.members import remote_reader
from runbook.snapshots.members.recovery import migrations
from runbook.snapshots.members.recovery.byte_sources import CommandSource
from runbook.snapshots.members.recovery.candidate import started_empty
from runbook.snapshots.members.recovery.disks import ALL_FILES, Disk
from runbook.snapshots.members.recovery.raft_order import Standing
from runbook.snapshots.members.remote_reader import PIECE_BYTES, Unanswered, Unreadable

_WRITING_REQUESTS = (requests.PUT, requests.DELETE, requests.TXN, requests.REVOKE)
_FIRST_PIECE_BYTES = 2 * ZEROS_AFTER_END
"""Bytes in the first request."""


@dataclass(frozen=True)
class LaterWrites:
    """One member's writes since. ``names`` are the first objects. ``silent``: why its host did not answer."""

    writes: int = 0
    names: tuple[str, ...] = ()
    silent: str = ""


@dataclass(frozen=True)
class _ReportedDisks:
    """What an account says about the members. ``end`` has term and index of the last entry that was used."""

    disks: Mapping[str, Mapping[str, Any]]
    end: tuple[int, int]
    revision: int
    cluster_id: str
    setup: Setup

    @classmethod
    def from_report(cls, report: RecoveryReport, setup: Setup) -> _ReportedDisks:
        """Read what the recovery report says about each disk. It may lack a cluster ID and a position."""
        disks = migrations.read_disks(report)
        winner = disks.get(report.member, {})
        end = (winner.get("term", 0), max(winner.get("index", 0), report.last_index))
        return cls(disks, end, report.revision, winner.get("cluster_id", ""), setup)


@dataclass
class _WriteCollector:
    """The writing entries after ``end``, by index, each with its first key. A sink for a reader."""

    end: tuple[int, int]
    entries: list[tuple[int, bytes]] = field(default_factory=list)

    def add(self, entry: records.RaftEntry) -> None:
        if entry.kind != records.NORMAL:
            # With --force-new-cluster, a member that was behind goes on from its own last entry.
            self.end = min(self.end, (entry.term, entry.index))
        elif (entry.term, entry.index) > self.end:
            self.take(entry.index, entry.data)

    def take(self, index: int, data: bytes) -> None:
        with contextlib.suppress(IndexError, ValueError, RecursionError):  # etcd could not apply it either
            kind, body = requests.parse_request(data)
            if kind in _WRITING_REQUESTS:
                keys = (write.get(requests.KEY, b"") for _, write in requests.possible_writes(kind, body))
                self.entries.append((index, next(keys, b"")))

    def truncate(self, last: int) -> None:
        while self.entries and self.entries[-1][0] > last:
            self.entries.pop()

    def summarize(self, least: int = 0) -> LaterWrites:
        keys = dict.fromkeys(key for _, key in self.entries if key and not key.startswith(CONSTANTLY_WRITTEN_KEYS))
        return LaterWrites(max(least, len(self.entries)), tuple(printable_key(name_of(key)) for key in list(keys)[:3]))


def find_later_writes(
    hosts: Hosts, places: Mapping[str, tuple[str, str]], report: RecoveryReport, setup: Setup = BY_KUBEADM
) -> dict[str, LaterWrites]:
    """Return the members of the account's history that have later writes, and those whose hosts do not answer.

    ``places`` has each member's data directory and the directory of its log. A write counts once it is in a log: etcd
    does not record in time whether it has acknowledged one. Raises OSError for this machine's disk.
    """
    reported = _ReportedDisks.from_report(report, setup)
    noted = {name: reported.disks.get(name, {}) for name in places}
    asked = {name: data for name, data in noted.items() if data.get("standing") not in (Standing.EMPTY, Standing.OTHER)}
    ends = {name: RecordBoundary(data["index"], *data["end"]) for name, data in asked.items() if "end" in data}
    commands = {name: [remote_reader.command(remote_reader.LIST_SCRIPT, places[name][1])] for name in asked}
    for name, end in ends.items():
        commands[name].append(_piece_command(places[name][1], end.file, end.offset, _FIRST_PIECE_BYTES))
    by_member = {}
    for name, answers in (hosts.ask(commands) if commands else {}).items():
        try:
            by_member[name] = _find_on_member(hosts, name, places[name], answers, ends.get(name), reported)
        except Unanswered as error:
            by_member[name] = LaterWrites(silent=str(error))
    return {name: later for name, later in by_member.items() if later.writes or later.silent}


def _find_on_member(
    hosts: Hosts,
    name: str,
    place: tuple[str, str],
    answers: Sequence[Result],
    end: RecordBoundary | None,
    reported: _ReportedDisks,
) -> LaterWrites:
    """Return the writes that one member has logged since the report was made. Raises Unanswered."""
    writes = _WriteCollector(reported.end)
    try:
        files = sorted(remote_reader.parse_sizes(answers[0], place[1]))
        if end and end.file in files and _read_continuation(hosts, name, place[1], files, end, answers[1], writes):
            return writes.summarize()
    except Unanswered:
        raise
    except Unreadable as error:
        if end and answers[0].code != remote_reader.NO_DIRECTORY and not writes.entries:
            return LaterWrites(silent=str(error))  # it had a log, which may have grown
        files = []
    if writes.entries or not files:
        return writes.summarize()
    data, logs = place
    with contextlib.closing(Disk(name, CommandSource(hosts, name), f"{data}/member/snap", logs)) as disk:
        disk.cluster_setup = reported.setup
        return _find_on_whole_disk(disk, reported)


def _piece_command(directory: str, file: str, offset: int, length: int) -> Command:
    return remote_reader.command(remote_reader.PIECE_SCRIPT, directory, file, str(offset + 1), str(length))


def _read_continuation(
    hosts: Hosts,
    name: str,
    directory: str,
    files: Sequence[str],
    end: RecordBoundary,
    first: Result,
    writes: _WriteCollector,
) -> bool:
    """Read the log after ``end``. Return False if something else follows there. Raises Unreadable."""
    reader = WalReader(sink=writes)
    reader.resume(end)
    answer, offset, length = first, end.offset, _FIRST_PIECE_BYTES
    for file in files[files.index(end.file) :]:
        if file != end.file:
            reader.begin(file)
            offset, length = 0, PIECE_BYTES
            (answer,) = hosts.ask({name: [_piece_command(directory, file, offset, length)]})[name]
        while _feed_piece(reader, answer, file, length):
            offset, length = offset + length, PIECE_BYTES
            (answer,) = hosts.ask({name: [_piece_command(directory, file, offset, length)]})[name]
        reader.finish()
        if reader.is_broken:
            break
    return reader.log(files).tail is not LogTail.CORRUPT


def _feed_piece(reader: WalReader, answer: Result, file: str, length: int) -> bool:
    """Return True if the reader needs more, and the file may have more. Raises Unreadable."""
    data = remote_reader.decode_piece(remote_reader.require_output(answer, file), file)
    return reader.feed(data) and len(data) == length


def _find_on_whole_disk(disk: Disk, reported: _ReportedDisks) -> LaterWrites:
    """Return a member's later writes by reading its whole log. Raises Unanswered.

    This is for a log that was unreadable when the report was made, or that is now damaged or replaced.
    """
    disk.read_position()
    disk.read_log(ALL_FILES)
    if disk.is_host_silent:
        raise Unanswered(disk.read_error)
    noted, candidate, writes = reported.disks.get(disk.name, {}), disk.candidate(), _WriteCollector(reported.end)
    if disk.log and reported.cluster_id not in ("", f"{disk.log.cluster_id:x}"):
        return LaterWrites()
    if "end" in noted or "index" not in noted:
        if started_empty(candidate):
            return LaterWrites()
    elif candidate.is_log_intact and candidate.log_end < (noted["term"], noted["index"]):
        return LaterWrites()
    if candidate.log_end > reported.end:
        for index, data in disk.entries.between(reported.end[1], disk.entries.last):
            writes.take(index, data)
    # A later leader has replaced the end of the log that the snapshot was built from, so its entries are all new.
    is_replaced = candidate.log_end > reported.end and candidate.log_end[1] <= reported.end[1]
    return writes.summarize(max(int(is_replaced), disk.revision - max(reported.revision, noted.get("revision", 0))))

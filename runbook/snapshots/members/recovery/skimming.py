"""Look at large disks without copying them: at the position of the database, and at the end of the log.

That shows whether the members share one history. It verifies no data, so anything unusual is a reason to read all.
"""

import contextlib
import itertools
import posixpath
from collections.abc import Sequence
from dataclasses import dataclass, replace

from runbook.base.shell import load
from runbook.hosts.programs.identity import KUBE_SYSTEM
from runbook.hosts.upload import SourceError
from runbook.snapshots.etcd_files.format.protobuf import fields, parse_uid_and_creation
from runbook.snapshots.etcd_files.wal import log_end, records, requests
from runbook.snapshots.etcd_files.wal.summary import LogTail
from runbook.snapshots.members.recovery.candidate import LogRelation, relate_logs, started_empty
from runbook.snapshots.members.recovery.disks import ATTEMPTS, DiskState, HostDisk
from runbook.snapshots.members.remote_reader import Unanswered, Unreadable, command, first_index
from runbook.snapshots.stores.copying.host_files import HostFile

FIND = load(__file__, "find_bytes", "skimming.FIND")
FIND_ZEROS = load(__file__, "find_zeros", "skimming.FIND_ZEROS")
_SEARCH_TIMEOUT = 600.0
"""Seconds for a search through 8 GB on a slow disk."""


@dataclass(frozen=True)
class DiskSize:
    """The bytes in use, and whether they are too many to copy without a reason."""

    database: int
    log: int
    is_large: bool


def measure_disk(disk: HostDisk, small: int) -> DiskSize:
    """Measure a disk. It is large if log and database have at least ``small`` bytes after compression."""
    database: list[HostFile] = []
    log: list[HostFile] = []
    if not disk.is_host_silent:
        missing = contextlib.suppress(Unreadable, SourceError)  # reading the disk then shows what is wrong
        with missing:
            database = disk.files.measure([disk.database_path], small)
        with missing:
            log = disk.files.measure(disk.log_paths(), small - sum(file.compressed_size for file in database))
    packed = sum(file.compressed_size for file in (*database, *log))
    return DiskSize(sum(file.used for file in database), sum(file.used for file in log), packed >= small)


def skim(disk: HostDisk, *, serves: bool) -> bool:
    """Read the end of the log. Return True if it is intact, and fits the database, whose position was read."""
    disk.is_skimmed = True
    attempts = ATTEMPTS if serves else 1
    for _ in range(0 if disk.is_host_silent else attempts):
        try:
            if _read_end(disk, serves):
                return bool(disk.applied) and (serves or _is_ordinary(disk))
        except (Unreadable, SourceError, OSError) as error:
            disk.read_error, disk.is_host_silent = disk.read_error or str(error), isinstance(error, Unanswered)
        disk.log = None
    return False


def _is_ordinary(disk: HostDisk) -> bool:
    """Apply the rules for a whole log to the end of a stopped member's."""
    return disk.judge_log(disk.applied).state is DiskState.VERIFIED and not disk.is_log_shortened


def _read_end(disk: HostDisk, serves: bool) -> bool:
    """Read only the end of the member's log into the disk. Return True if that end is intact and long enough.

    A member that serves has gone on since its position was read, so its log need not reach back to that position.
    """
    files = {posixpath.basename(file.path): file for file in disk.files.measure(disk.log_paths()[-2:])}
    lengths = {name: file.used for name, file in files.items()}
    for log in log_end.read_longer_ends(
        lengths, lambda name, *part: disk.files.read(files[name].path, *part), disk.entries
    ):
        if log.tail is LogTail.CORRUPT:
            return False
        if _find_last_request(disk, log.last_index) and (serves or log.first_index <= disk.applied + 1):
            if not serves and _may_have_hole(disk, files[log.end.file].path, log.end.offset):
                return False
            taken = disk.take_log(log, files[log.end.file].size)
            return taken.tail is not LogTail.CORRUPT and disk.position.term <= log.last_term
    return False


def _may_have_hole(disk: HostDisk, path: str, length: int) -> bool:
    """Search the part that was not copied, too. A starting etcd takes any sector of zeros for the end of its log."""
    return disk.ask(replace(command(FIND_ZEROS, path, str(length)), timeout=_SEARCH_TIMEOUT)).out.strip() != "none"


def _find_last_request(disk: HostDisk, upto: int) -> tuple[int, int] | None:
    """Return index and ID of the last request up to that entry, or else of the next one."""
    first, last = disk.entries.first, disk.entries.last
    for index in itertools.chain(range(min(upto, last), first - 1, -1), range(max(upto, first), last + 1)):
        with contextlib.suppress(IndexError, ValueError, TypeError):
            if number := requests.request_id(disk.entries.at(index)):
                return index, number
    return None


def share_one_history(disks: Sequence[HostDisk]) -> bool:
    """Compare the logs whose ends do not overlap, on their hosts. Return False if two of them may not belong together.

    The election compares the others, and recognises the members that have started empty.
    """
    logged = [disk for disk in disks if disk.log and not started_empty(disk.candidate())]
    pairs = itertools.combinations(sorted(logged, key=lambda disk: disk.entries.last), 2)
    try:
        return all(
            _continues(newer, older)
            for older, newer in pairs
            if newer.is_skimmed or older.is_skimmed
            if relate_logs(older.candidate(), newer.candidate()) is LogRelation.UNKNOWN
        )
    except Unreadable, SourceError:
        return False


def is_of_same_history(disk: HostDisk, other: HostDisk) -> bool:
    """Return True if the ends of two logs prove one history. Afterwards, both disks can still be read whole."""
    both = (disk, other)
    try:
        for member in both:
            skim(member, serves=True)  # only the entries matter here, and not whether the database fits them
        return share_one_history(both) and relate_logs(disk.candidate(), other.candidate()) is LogRelation.SAME
    finally:
        for member in both:
            member.is_skimmed, member.continues_logs_of, member.log = False, frozenset(), None


def _continues(newer: HostDisk, older: HostDisk) -> bool:
    request = _find_last_request(older, max(older.applied, older.log.known_commit if older.log else 0))
    if not request:
        return False
    paths = [path for path in newer.log_paths() if first_index(path) <= request[0]]
    if not paths:  # purged: only the databases can show that both are of one Kubernetes cluster
        return bool(cluster := _read_kube_system(newer)) and cluster == _read_kube_system(older)
    # All bytes of a number but its last are above 127, so none of them ends a line.
    if has_request := _file_contains(newer, records.encode_varint(request[1])[:-1], paths[-1]):
        newer.continues_logs_of |= {older.name}
    return has_request


def was_set_up(disk: HostDisk) -> bool:
    """Return True if the database has, or has had, the key that a cluster which started empty lacks."""
    return _file_contains(disk, disk.cluster_setup.key.encode(), disk.database_path)


def _file_contains(disk: HostDisk, wanted: bytes, path: str) -> bool:
    return disk.ask(replace(command(FIND, "any", _escape_bytes(wanted), path), timeout=_SEARCH_TIMEOUT)).ok


def _read_kube_system(disk: HostDisk) -> object:
    """Return the namespace's UID, or its stored bytes if it is encrypted; None if it was not found."""
    key = KUBE_SYSTEM.encode()
    with contextlib.suppress(IndexError, ValueError, StopIteration, AttributeError):
        # The key is followed by the tag of its first revision.
        offset = int(disk.ask(command(FIND, "offset", _escape_bytes(key + b"\x10"), disk.database_path)).out) + len(key)
        stored = fields(disk.files.read(disk.database_path, offset, offset + 8192), cut=True)
        value = next(value for number, value in stored if number == 5)
        return parse_uid_and_creation(value)[0] or value
    return None


def _escape_bytes(data: bytes) -> str:
    return "".join(f"\\0{byte:03o}" for byte in data)

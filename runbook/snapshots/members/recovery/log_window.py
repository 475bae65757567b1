"""Fetch only the recent part of a member's log, with the few earlier entries that explain it.

The host finds where that window begins. Its bytes are verified here, as those of a whole log are. From before it, the
host sends the last version of each key that is written in the window, and the writes that can begin a long change.
"""

import base64
import contextlib
import itertools
import posixpath

from runbook.hosts.upload import SourceError
from runbook.snapshots.etcd_files.format.object_names import CONSTANTLY_WRITTEN_KEYS
from runbook.snapshots.etcd_files.wal import log_end, records
from runbook.snapshots.etcd_files.wal.entries import Entries, JoinedEntries
from runbook.snapshots.etcd_files.wal.summary import Log, LogTail
from runbook.snapshots.members.recovery.disks import HostDisk
from runbook.snapshots.members.recovery.history import LoggedWrites
from runbook.snapshots.members.recovery.log_clock import control_plane_leases
from runbook.snapshots.members.remote_reader import Unreadable

_LONG_LIVED_KEYS = r"/registry/(namespaces/|apiextensions\.k8s\.io/|(secrets|configmaps)/[^/]+/sh\.helm\.release\.v1\.)"
"""A run of Helm can last for any time, and so can the deletion of a namespace or of a definition."""
_SETTLING_SECONDS = 60
"""The window begins this much earlier, so that its clock and its revisions are known by the wanted time."""
_PIECE_BYTES = 16 << 20
_MAX_ENTRIES = 50_000_000
"""No log of etcd has more, so a larger distance between two indexes is a damaged answer."""


def find_time_of_revision(disk: HostDisk, revision: int) -> int:
    """Return about when a revision was written, at most some seconds too late; 0 if the host cannot tell."""
    order = {"revision": revision, "clocks": control_plane_leases(disk.position.member_names).pattern.decode()}
    with contextlib.suppress(SourceError, Unreadable, ValueError, TypeError):
        if not disk.is_host_silent:
            ((time,),) = disk.files.run_task("time_of_revision", *disk.log_paths(), order=order)
            return int(time)
    return 0


def read_window(disk: HostDisk, since: float, stack: contextlib.ExitStack) -> LoggedWrites | None:
    """Return all writes from the time ``since`` on, and some earlier ones, whose revisions are not exact.

    Return None if the whole log must be read: it begins after that time, it has anything unusual, or the host has no
    Python. The writes stay open as long as ``stack``. Raises OSError for this machine's disk.
    """
    if disk.is_host_silent or not disk.is_position_consistent:
        return None
    members = disk.position.member_names
    order = {
        "since": since - _SETTLING_SECONDS,
        "clocks": control_plane_leases(members).pattern.decode(),
        "long_lived": _LONG_LIVED_KEYS,
        "restless": [key.decode() for key in CONSTANTLY_WRITTEN_KEYS],
    }
    earlier, window = (stack.enter_context(contextlib.closing(Entries())) for _ in range(2))
    try:
        log = _fetch(disk, order, earlier, window)
    except SourceError, Unreadable, ValueError, TypeError, IndexError:
        return None
    if not log or log.tail is LogTail.CORRUPT or not log.first_index <= disk.applied <= log.last_index:
        return None
    last = max(disk.applied, log.known_commit)
    known_revisions = {disk.applied: disk.revision}
    writes = LoggedWrites(JoinedEntries(earlier, window), last, known_revisions, members, whole_from=window.first)
    return stack.enter_context(contextlib.closing(writes))


def _fetch(disk: HostDisk, order: object, earlier: Entries, window: Entries) -> Log | None:
    """Fetch the entries, and return the figures of the window; None if the host has found no window."""
    files = []
    for kind, *row in disk.files.run_task("window", *disk.log_paths(), order=order):
        if kind == "earlier":
            _add_after_gap(earlier, int(row[0]), base64.b64decode(row[1]))
        else:
            files.append(row)
    reader = None
    for path, first, end, head in files:
        name = posixpath.basename(path)
        pieces = (disk.files.read(path, at, min(at + _PIECE_BYTES, end)) for at in range(first, end, _PIECE_BYTES))
        if reader:
            reader.begin(name)
        elif not (reader := log_end.begin_reader(name, base64.b64decode(head), first, next(pieces, b""), window)):
            return None
        for piece in pieces:
            reader.feed(piece)
        reader.finish()
    return reader.log() if reader else None


def _add_after_gap(entries: Entries, index: int, data: bytes) -> None:
    """Add an entry, and an empty one for each entry that was left out before it."""
    first = entries.last + 1 if entries.last else index
    if not 0 <= index - first < _MAX_ENTRIES:
        raise ValueError("the entries are out of order")
    for number, content in enumerate(itertools.chain(itertools.repeat(b"", index - first), [data]), first):
        entries.add(records.RaftEntry(number, 0, records.NORMAL, content))

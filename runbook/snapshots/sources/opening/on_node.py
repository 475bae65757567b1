"""Fetch a snapshot from a host and read its contents, for ``host://``.

The whole file is transferred in one stream and then read like a local file. The host cannot read the file itself,
because it may not have Python. Transferring only the needed pages would still take nearly all of them, one round trip
each: a key's newest revision can be anywhere in the bucket ``key``. A run fetches the file in any case, to pass it on.

The copy is kept for that (``held_copy``).
"""

import re
import stat
import threading
from concurrent.futures import Future
from dataclasses import dataclass, replace
from pathlib import Path
from typing import IO

from runbook.base import scratch
from runbook.base.background import run_in_thread
from runbook.base.shell import load
from runbook.base.untrusted import parse_digits
from runbook.hosts import remote_command
from runbook.hosts.address import Address
from runbook.hosts.connection import Link
from runbook.hosts.upload import SourceError
from runbook.plan.step import Command, Result
from runbook.snapshots.etcd_files.format.bolt import MAGIC
from runbook.snapshots.etcd_files.format.content import CONTENT_ATTRIBUTES, Content, FileChanged
from runbook.snapshots.etcd_files.format.integrity import SnapshotDamaged, require_no_part_file
from runbook.snapshots.etcd_files.format.trailer import SnapshotFacts
from runbook.snapshots.sources.opening import flaws, held_copy
from runbook.snapshots.sources.opening.flaws import Flawed, Use
from runbook.snapshots.sources.opening.opener import open_snapshot
from runbook.snapshots.stores.copying.host_files import HostFiles
from runbook.snapshots.stores.copying.wire import CannotSend

GONE = 3
"""The exit code of ``LOOK_SCRIPT`` if the file does not exist."""

LOOK_SCRIPT = load(__file__, "look_at_snapshot", "on_node.LOOK")
"""Prints the mode; the attributes that change when the file is written to or replaced, as in
``content.file_attributes``, with the date repeated for its fractions; then the magic number of bbolt at offset 16."""


@dataclass(frozen=True)
class HostSnapshot:
    """A snapshot on a host's disk.

    ``address`` is the host's, as :meth:`runbook.hosts.address.Address.to_json` writes it. ``wanted`` are etcd keys.
    ``sha256`` and ``allow_missing_trailer`` are the plan's; ``sha256`` is "" if the plan has none.
    """

    address: str
    path: str
    wanted: tuple[str, ...] = ()
    sha256: str = ""
    allow_missing_trailer: bool = False


@dataclass(frozen=True)
class Fetched:
    """The properties and contents of a snapshot fetched from a host: intact, and the one that the plan means."""

    facts: SnapshotFacts
    content: Content


_UNDER_WAY: dict[HostSnapshot, Future[Fetched]] = {}
_KNOWN: dict[tuple[HostSnapshot, tuple[int, ...], int], Fetched] = {}
"""By the file's attributes and mode."""
_LOCK = threading.Lock()


def begin_fetch(snapshot: HostSnapshot) -> Future[Fetched]:
    """Start :func:`fetch`. Calls share its result while it runs; later ones ask whether the file has changed."""
    with _LOCK:
        if snapshot not in _UNDER_WAY or _UNDER_WAY[snapshot].done():
            _UNDER_WAY[snapshot] = run_in_thread(lambda: fetch(snapshot))
        return _UNDER_WAY[snapshot]


def fetch(snapshot: HostSnapshot) -> Fetched:
    """Fetch a snapshot, verify it and read it, unless this command has it already.

    Raises:
        Flawed: the file is missing, is not intact, was written to, or is not the one that the plan means.
        TimeoutError: the data stopped coming.
        OSError: the file could not be fetched, or the copy could not be read.
    """
    link = Link(Address.from_json(snapshot.address))
    path = Path(snapshot.path)
    try:
        require_no_part_file(path)
        before, mode = _stat_snapshot(link, path)
        if (known := _KNOWN.get((snapshot, before, mode))) and held_copy.path_of(known.facts.sha256):
            return known
        with held_copy.create(before[2]) as held:
            _stream(link, path, held.file, before)
            sha256, raw = snapshot.sha256 or None, snapshot.allow_missing_trailer
            opened = open_snapshot(
                held.path, Use.READ, name=snapshot.path, sha256=sha256, allow_raw=raw, wanted=snapshot.wanted
            )
            facts = replace(opened.facts, world_readable=bool(mode & stat.S_IROTH))  # the original's, not the copy's
            held.sha256 = facts.sha256
    except (SnapshotDamaged, FileChanged) as error:
        raise Flawed(snapshot.path, flaws.flaw_from_error(error)) from error
    finally:
        link.drop()
    fetched = _KNOWN[snapshot, before, mode] = Fetched(facts, replace(opened.content, touched=before))
    return fetched


def _ask(link: Link, path: Path) -> Result:
    command = Command(("sh", "-c", LOOK_SCRIPT, "runbook", str(path)), 20.0, changes=False)
    return remote_command.ask(link, [command])[0]


def _stat_snapshot(link: Link, path: Path) -> tuple[tuple[int, ...], int]:
    """Return the file's attributes and mode. Raises SnapshotDamaged if the file is not a snapshot."""
    result = _ask(link, path)
    if result.code == GONE:
        raise SnapshotDamaged(path, "missing", result.tail(), "")
    if not result.ok:
        why = result.tail() or f"the size and date of {path} cannot be read (exit code {result.code})"
        raise OSError(f"{link.address.label}: {why}")
    touched, mode, magic = _parse_stat(result.out)
    if magic != MAGIC.to_bytes(4, "little").hex():
        raise SnapshotDamaged(path, "not-bolt", "not an etcd snapshot: it has an invalid header", "")
    return touched, mode


def _parse_stat(text: str) -> tuple[tuple[int, ...], int, str]:
    """Return (device, inode, size, mtime, ctime), times in nanoseconds; the mode; and the magic number in hex."""
    line, _, magic = text.partition("\n")
    words = line.split(maxsplit=6)
    is_malformed = (
        len(words) < 7
        or None in map(parse_digits, words[:4])
        or None in (parse_digits(word, 11) for word in words[4:6])
        or set(words[0]) & {"8", "9"}
    )
    if is_malformed:
        raise OSError(f"unexpected output of stat on the host: {line[:80]!r}")
    device, inode, size, written, status = map(int, words[1:6])
    fraction = re.search(r":\d\d\.(\d{1,9})", words[6])
    # without fractions, assume the end of the second: a Lease renewed in that second is then not younger than the file
    rest = int(fraction[1].ljust(9, "0")) if fraction else 10**9 - 1
    return (device, inode, size, written * 10**9 + rest, status * 10**9), int(words[0], 8), magic.strip()


def _stream(link: Link, path: Path, copy: IO[bytes], before: tuple[int, ...]) -> None:
    """Copy the whole file. If it changed meanwhile, raise FileChanged, whatever else went wrong."""
    trouble = None
    try:
        HostFiles(link).download(str(path), copy)
    except SourceError as error:
        trouble = OSError(str(error)) if isinstance(error, CannotSend) else TimeoutError(str(error))
    with scratch.naming_local_errors(scratch.directory()):
        copy.flush()
    after = _ask(link, path)
    if after.code == GONE or (
        after.ok and _parse_stat(after.out)[0][:CONTENT_ATTRIBUTES] != before[:CONTENT_ATTRIBUTES]
    ):
        raise FileChanged("was changed or replaced while it was being fetched")
    if trouble:
        raise trouble
    if not after.ok:
        raise OSError(f"it is unknown whether {path} changed while it was being fetched: {after.tail()}")

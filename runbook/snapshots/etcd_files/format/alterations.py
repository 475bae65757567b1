"""Recognise a snapshot that was altered on its way through a terminal or a pipe.

``kubectl exec -it POD -- cat FILE`` prints a message first, turns LF into CR LF, or adds a line end. The snapshot is
still in such a file, and copying it again in the same way gives the same result.
"""

import hashlib
import os
from collections.abc import Iterator

from runbook.base.pasting import format_command
from runbook.base.text import plural
from runbook.snapshots.etcd_files.format.bolt import HEADER, MAGIC, META_PAGE, Database, NotBolt
from runbook.snapshots.etcd_files.format.file_kind import FileKind, is_text

ALTERED = "altered"
_CHECKSUM_BYTES = hashlib.sha256().digest_size
_FIRST_PAGE = HEADER.pack(0, META_PAGE, 0, 0) + MAGIC.to_bytes(4, "little")
_LONGEST_MESSAGE = 1 << 16
_ENOUGH_LINES = 4
"""A database that has this many LF bytes does not have a CR before each of them by chance."""


def find_alteration(fd: int, size: int, path: str) -> FileKind | None:
    """Return how a file that failed its checks was altered, with the command that undoes it. Raises OSError.

    None if there is no evidence of an alteration. ``path`` is the file's name in the command.
    """
    head = os.pread(fd, _LONGEST_MESSAGE, 0)
    start = head.find(_FIRST_PAGE)
    if start > 0 and is_text(head[:start]):
        return _repairable(f"the snapshot begins after {plural(start, 'byte')} of text", f"tail -c +{start + 1}", path)
    if start:
        return None
    if end := _find_end_of_snapshot(fd, size):
        line_end = " (a line end)" if os.pread(fd, 3, end) in (b"\n", b"\r\n") else ""
        saw = f"the snapshot is complete, but the file has {plural(size - end, 'byte')}{line_end} after its checksum"
        return _repairable(saw, f"head -c {end}", path)
    if lines := _count_translated_lines(fd, size):
        # Some tools also add a CR at the very end.
        pattern = r"s/\r\n/\n/" if (size - lines) % 512 in (0, _CHECKSUM_BYTES) else r"s/\r$//"
        return _repairable("every LF byte in the file was changed to CR LF", f"perl -pe '{pattern}'", path)
    return None


def _repairable(saw: str, filter_: str, path: str) -> FileKind:
    command = format_command(t"(umask 077; set -C; {filter_:shell} < {path} > repaired.db)")
    command += " && runbook snapshot verify repaired.db"
    cause = "A terminal or a script altered the file; copy snapshots with scp, or with `kubectl exec` without -t."
    return FileKind(ALTERED, saw, f"{cause} To repair a copy of this file: {command}")


def _read_blocks(fd: int, size: int) -> Iterator[bytes]:
    for offset in range(0, size, 1 << 20):
        yield os.pread(fd, min(1 << 20, size - offset), offset)


def _find_end_of_snapshot(fd: int, size: int) -> int:
    """Return the length of a snapshot with a correct checksum that ends before the file does; else 0."""
    try:
        used = Database(fd, size).meta.size
    except NotBolt:
        return 0
    stored = os.pread(fd, _CHECKSUM_BYTES, used)
    if size <= used + _CHECKSUM_BYTES or not any(stored):  # etcd's own file continues with zeros
        return 0
    digest = hashlib.sha256()
    for block in _read_blocks(fd, used):
        digest.update(block)
    return used + _CHECKSUM_BYTES if digest.digest() == stored else 0


def _count_translated_lines(fd: int, size: int) -> int:
    """Return the number of LF bytes if each of them follows a CR; else 0."""
    lines, last = 0, b""
    for block in _read_blocks(fd, size):
        count = block.count(b"\n")
        if count != (last + block).count(b"\r\n"):
            return 0
        lines, last = lines + count, block[-1:]
    return lines if lines >= _ENOUGH_LINES else 0

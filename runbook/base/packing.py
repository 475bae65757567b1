"""Recognise a compressed file or an archive by its first bytes."""

import tarfile
from pathlib import Path

HEAD_BYTES = 512
"""Bytes that are enough to tell."""
READABLE_FORMATS = ("gzip", "zstd", "xz", "bzip2", "tar", "zip")
"""The formats that runbook unpacks."""
TAR_MAGIC = b"ustar"
TAR_MAGIC_OFFSET = 257
_CHECKSUM = slice(148, 156)
_MAGIC_NUMBERS = {
    b"\x1f\x8b": "gzip",
    b"\x28\xb5\x2f\xfd": "zstd",
    # Skippable frames: pzstd begins with one, and the seekable format ends with one.
    **{bytes([first]) + b"\x2a\x4d\x18": "zstd" for first in range(0x50, 0x60)},
    b"BZh": "bzip2",
    b"\xfd7zXZ": "xz",
    b"PK\x03\x04": "zip",
    b"\x04\x22\x4d\x18": "lz4",
    b"7z\xbc\xaf\x27\x1c": "7z",
}


def detect_format(head: bytes) -> str:
    """Return the format of a packed file; "" for any other file."""
    if head.startswith(bytes(8)):  # bbolt's first page begins with its number, and a tar with a name
        return ""
    if _is_tar_header(head):  # it begins with a name, which may look like another format
        return "tar"
    format_name = next((name for magic, name in _MAGIC_NUMBERS.items() if head.startswith(magic)), "")
    if format_name:
        return format_name
    return "tar" if head.startswith(TAR_MAGIC, TAR_MAGIC_OFFSET) else ""


def _is_tar_header(head: bytes) -> bool:
    """Return True if the bytes begin with a tar header, judged by its checksum.

    The magic word cannot decide, because the header of `tar --label` and that of the oldest format lack it.
    """
    if not head[_CHECKSUM].strip(b" ")[:1].isdigit():  # tarfile takes an empty field for 0, which a signed sum can be
        return False
    try:
        tarfile.TarInfo.frombuf(head[:HEAD_BYTES], "utf-8", "replace")
    except tarfile.HeaderError:
        return False
    return True


def is_packed(path: Path) -> bool:
    """Return True for a regular file that runbook can unpack. Whoever reads it next reports why it cannot be read."""
    try:
        if not path.is_file():
            return False
        with path.open("rb") as file:
            return detect_format(file.read(HEAD_BYTES)) in READABLE_FORMATS
    except OSError, ValueError:
        return False

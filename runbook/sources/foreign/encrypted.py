"""Recognize another tool's encrypted snapshot. runbook cannot read one, so only its name, size and start can tell."""

from __future__ import annotations

import re
import zlib

from runbook.sources.foreign import names
from runbook.stores.base import StoreEntry

HEAD_BYTES = 1024
_ENCRYPTED_SUFFIX = re.compile(r"\.(age|gpg|pgp|enc|encrypted|aes)\Z", re.IGNORECASE)
_COMPRESSED_NAME = re.compile(r"\.(t?gz|t?zstd?|t?xz|t?bz2?|zip|lz4|7z|gpg|pgp)\b", re.IGNORECASE)
"""GnuPG compresses what it encrypts."""
_MAGIC_NUMBERS = (b"age-encryption.org/", b"-----BEGIN AGE ENCRYPTED FILE", b"-----BEGIN PGP MESSAGE", b"Salted__")
_SMALLEST_PLAIN_BYTES = 16 << 10
"""A database has at least four pages. An empty tar archive has 10 KiB."""
_SMALLEST_COMPRESSED_BYTES = 1 << 10


def has_encrypted_suffix(name: str) -> bool:
    """Return True if the name of a file says that it is encrypted."""
    return bool(_ENCRYPTED_SUFFIX.search(name))


def has_name_and_size_of_snapshot(entry: StoreEntry) -> bool:
    """Return True if a file is named like a snapshot, and is not too small to hold one."""
    smallest = _SMALLEST_COMPRESSED_BYTES if _COMPRESSED_NAME.search(entry.name) else _SMALLEST_PLAIN_BYTES
    return names.promises_snapshot(entry.name) and entry.size >= smallest


def is_encrypted(name: str, head: bytes) -> bool:
    """Return True if a file's first bytes are those of age, GnuPG or OpenSSL, or look as random as its name says."""
    if head.startswith(_MAGIC_NUMBERS):
        return True
    return has_encrypted_suffix(name) and len(zlib.compress(head)) > 0.9 * len(head)

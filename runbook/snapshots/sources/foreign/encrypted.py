"""Judge another tool's encrypted file. runbook cannot read it, so only its name, its size and its dates can tell."""

import posixpath
import re
from datetime import timedelta

from runbook.snapshots.sources.foreign import names
from runbook.snapshots.stores.base import StoreEntry

_COMPRESSED_NAME = re.compile(r"\.(t?gz|t?zstd?|t?xz|t?bz2?|zip|lz4|7z|gpg|pgp|asc)\b", re.IGNORECASE)
"""GnuPG compresses what it encrypts."""
_KEYS_NAME = re.compile(r"(?<![a-z])(pki|certs?|certificates?|keys?|ssl|tls|manifests)(?![a-z])", re.IGNORECASE)
_DATA_NAME = re.compile(r"snap|\.db\b", re.IGNORECASE)
_SUFFIXES = re.compile(r"(\.[a-z][a-z0-9]*)+\Z", re.IGNORECASE)
_SMALLEST_PLAIN_BYTES = 16 << 10
"""A database has at least four pages. An empty tar archive has 10 KiB."""
_SMALLEST_COMPRESSED_BYTES = 1 << 10
_SAME_JOB = timedelta(minutes=10)
"""Files whose times are this close were written by one job, or were copied together."""


def has_name_and_size_of_snapshot(entry: StoreEntry) -> bool:
    """Return True if a file is named like a snapshot, and is not too small to hold one."""
    smallest = _SMALLEST_COMPRESSED_BYTES if _COMPRESSED_NAME.search(entry.name) else _SMALLEST_PLAIN_BYTES
    return names.promises_snapshot(entry.name) and entry.size >= smallest


def is_too_small(size: int) -> bool:
    """Return True if not even a compressed snapshot fits into a file of this size."""
    return size < _SMALLEST_COMPRESSED_BYTES


def is_named_like_keys(name: str) -> bool:
    """Return True for the archive of certificates and keys that many jobs write just after each snapshot."""
    file_name = posixpath.basename(name)
    has_keys = bool(_KEYS_NAME.search(file_name))
    has_both = bool(_DATA_NAME.search(file_name) or re.search(r"etcd.*(and|with|\+)", file_name, re.IGNORECASE))
    return has_keys and not has_both


def without_suffixes(name: str) -> str:
    """Return a name without the suffixes of its formats, such as ``.db.gz.gpg``."""
    return _SUFFIXES.sub("", name)


def is_newer(entry: StoreEntry, since: float, readable: StoreEntry | None) -> bool:
    """Return True if the name or the time of an unread file is newer than the best readable copy.

    ``since`` is the date of that copy in seconds since 1970, and ``readable`` is its file if another tool wrote it.
    """
    taken, written = names.time_taken(entry), entry.modified_at
    if not readable:
        return max(taken, written).timestamp() > since
    have_dates = bool(names.parse_date(entry.name) and names.parse_date(readable.name))
    if _is_same_backup(entry, readable):
        return not have_dates and (written - _SAME_JOB).timestamp() > since
    if written - _SAME_JOB > readable.modified_at and written.timestamp() > since:
        return True
    # Two names are compared with each other, because both may be in local time.
    return taken > names.time_taken(readable) if have_dates else taken.timestamp() > since


def _is_same_backup(entry: StoreEntry, other: StoreEntry) -> bool:
    """Return True if only the suffixes differ: a job has kept the plain file, or somebody has decrypted the file."""
    return without_suffixes(entry.name) == without_suffixes(other.name)

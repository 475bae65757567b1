"""Read a host's keys from a known_hosts file as OpenSSH does (``man sshd``, "SSH_KNOWN_HOSTS FILE FORMAT").

Paramiko's own reader supports neither patterns nor ``@revoked`` and keeps only one key per type. It also offers the
server key types that are not in the file, so that a known host looks unknown.
"""

import base64
import contextlib
import hashlib
import hmac
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase
from pathlib import Path

from runbook.base.files import decode_text

AUTHORITY = "@cert-authority"
REVOKED = "@revoked"
_PRIVATE_KEY_HEADER = re.compile(rb"^-----BEGIN [A-Z0-9 ]*PRIVATE KEY-----\s*$", re.MULTILINE)
ALGORITHMS = {"ssh-rsa": ("rsa-sha2-512", "rsa-sha2-256")}
"""The signature algorithms of a key type, if their names differ from the type's."""


def is_private_key(file: Path) -> bool:
    """Return True if the file contains the first line of a private key, OpenSSH's or PEM. Raises OSError."""
    with file.open("rb") as stream:
        return bool(_PRIVATE_KEY_HEADER.search(stream.read(1 << 16)))


@dataclass(frozen=True)
class KnownKeys:
    """The keys of one host: pairs of type and blob, and the blobs that are revoked.

    ``file`` is the first file with an entry for the host, else the first of all. ``has_authority``: there is also a
    certificate authority for the host, which only ``ssh`` itself can check. ``why_unreadable``: why no file could be
    read.
    """

    file: Path
    name: str
    keys: tuple[tuple[str, bytes], ...]
    revoked: frozenset[bytes]
    has_authority: bool = False
    why_unreadable: str = ""

    @property
    def algorithms(self) -> tuple[str, ...]:
        """The algorithms to request from the server: only these keys can be compared with the file."""
        names = [name for key_type, _ in self.keys for name in ALGORITHMS.get(key_type, (key_type,))]
        return tuple(dict.fromkeys(names))

    def accepts(self, blob: bytes) -> bool:
        """Return True if this is a known key of the host that is not revoked."""
        return blob not in self.revoked and any(blob == known_blob for _, known_blob in self.keys)


@dataclass(frozen=True)
class _Entry:
    """One line of a known_hosts file. ``marker`` is "" for an ordinary key."""

    marker: str
    key_type: str
    blob: bytes


def known_hosts_option(file: Path | str) -> str:
    """Return the file as a value for ``ssh -o``. A path with a blank must be quoted, or ``ssh`` reads two paths."""
    return f'UserKnownHostsFile="{file}"' if " " in str(file) else f"UserKnownHostsFile={file}"


def format_entry_name(host: str, port: int) -> str:
    """Return the host's name in known_hosts: ``host``, or ``[host]:port`` for ports other than 22."""
    host = host.lower()
    return host if port == 22 else f"[{host}]:{port}"


def read_known_keys(files: Sequence[Path], host: str, port: int) -> KnownKeys:
    """Return all keys that the files have for the host. Malformed lines and unreadable files are skipped."""
    name = format_entry_name(host, port)
    entries: list[_Entry] = []
    files_with_entries = []
    failures = []
    for file in files:
        try:
            file_entries = list(_read_entries(file, name))
        except OSError as error:
            failures.append(error.strerror or str(error))
            continue
        if file_entries:
            entries += file_entries
            files_with_entries.append(file)
    return KnownKeys(
        file=files_with_entries[0] if files_with_entries else files[0],
        name=name,
        keys=tuple(dict.fromkeys((entry.key_type, entry.blob) for entry in entries if not entry.marker)),
        revoked=frozenset(entry.blob for entry in entries if entry.marker == REVOKED),
        has_authority=any(entry.marker == AUTHORITY for entry in entries),
        why_unreadable=failures[0] if len(failures) == len(files) else "",
    )


def does_encoding_hide_entry(file: Path, name: str) -> bool:
    """Return True if the file's encoding hides an entry for this name from ``ssh``, and so from us."""
    with contextlib.suppress(OSError):
        text = decode_text(file.expanduser().read_bytes(), "replace")
        return any(_parse_entries(text, name)) and not any(_read_entries(file, name))
    return False


def _read_entries(file: Path, name: str) -> Iterator[_Entry]:
    return _parse_entries(file.expanduser().read_text(encoding="utf-8", errors="replace"), name)


def _parse_entries(text: str, name: str) -> Iterator[_Entry]:
    for line in text.splitlines():
        fields = line.split()
        if not fields or fields[0].startswith("#"):
            continue
        marker = fields.pop(0) if fields[0].startswith("@") else ""
        if marker in ("", REVOKED, AUTHORITY) and len(fields) >= 3 and _matches(fields[0], name):
            with contextlib.suppress(ValueError):
                yield _Entry(marker, fields[1], base64.b64decode(fields[2], validate=True))


def _matches(patterns: str, name: str) -> bool:
    """Match a line's first field: a hash, or a list of patterns with ``*``, ``?`` and ``!``."""
    if patterns.startswith("|1|"):
        try:
            salt, digest = (base64.b64decode(part) for part in patterns[3:].split("|"))
        except ValueError:  # includes binascii.Error
            return False
        return hmac.compare_digest(hmac.new(salt, name.encode(), hashlib.sha1).digest(), digest)
    has_match = False
    for pattern in patterns.lower().split(","):
        # [ ] are special in fnmatch, but not in known_hosts
        glob = pattern.removeprefix("!").replace("[", "[[]")
        if fnmatchcase(name, glob):
            if pattern.startswith("!"):
                return False
            has_match = True
    return has_match

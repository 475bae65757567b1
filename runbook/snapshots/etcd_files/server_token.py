"""Check whether a server token of k3s or RKE2 opens a snapshot's bootstrap data: the cluster's CAs and keys.

That data is the value of ``/bootstrap/`` and 12 hex digits of the SHA-256 of the token's password, encrypted with that
password. Source: k3s's ``pkg/cluster/encrypt.go`` and ``storage.go``, and ``pkg/clientaccess/token.go``; RKE2 uses the
same code. No message contains a part of the token or of its hash.
"""

import base64
import hashlib
import json
import os
import re
from dataclasses import dataclass, field
from pathlib import Path

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from runbook.base.errors import Refused, UsageError
from runbook.snapshots.etcd_files.format.bolt import Database
from runbook.snapshots.etcd_files.objects.index import Index, WantedKeys

_PREFIX = b"/bootstrap/"
_MAX_FILE_BYTES = 1 << 16
"""The most bytes in a token's file."""
_BOOTSTRAP_TOKEN = re.compile(rb"[a-z0-9]{6}\.[a-z0-9]{16}")
"""A token of ``k3s token create``, with which only agents join."""
_CERTIFICATE = re.compile(rb"-----BEGIN CERTIFICATE-----([^-]+)-----END CERTIFICATE-----")


@dataclass(frozen=True)
class ServerToken:
    """``K10CA_HASH::USER:PASSWORD``, or only a password. ``whole`` is the text without the space around it."""

    whole: bytes = field(repr=False)
    password: bytes = field(repr=False)
    user: bytes = field(default=b"", repr=False)
    ca_hash: bytes = field(default=b"", repr=False)


def read(path: Path) -> ServerToken:
    """Read a token from a file or a pipe. Raises UsageError, without the path: it may be the token, by mistake."""
    try:
        with open(os.path.expanduser(path), "rb") as file:
            data = file.read(_MAX_FILE_BYTES + 1)
    except OSError as error:
        message = f"cannot read the file of --token-file: {error.strerror}"
        raise UsageError(message, reference="file-unreadable") from None
    try:
        return _parse_token(data)
    except ValueError as error:
        raise UsageError(f"the file of --token-file {error}", reference="token-invalid") from None


def _parse_token(data: bytes) -> ServerToken:
    """Parse a token as k3s does. Raises ValueError, with the rest of a sentence about the file."""
    whole = data.strip()
    if not whole:
        raise ValueError("is empty")
    if len(data) > _MAX_FILE_BYTES or b"\n" in whole:
        raise ValueError("must have one line, with only the token")
    ca_hash, is_full, login = b"", whole.startswith(b"K10"), whole.removeprefix(b"K10")
    if is_full and b"::" in login:
        ca_hash, _, login = login.partition(b"::")
    if len(ca_hash) not in (0, 64):
        raise ValueError(f"has a token with {len(ca_hash)} characters between K10 and ::, but the CA's hash has 64")
    if _BOOTSTRAP_TOKEN.fullmatch(login):
        raise ValueError("has a bootstrap token, with which agents join, and not the server token")
    if not is_full:
        return ServerToken(whole, whole)
    user, _, password = login.partition(b":")
    if not password:
        raise ValueError("has a token that begins with K10, but does not end in ::USER:PASSWORD")
    return ServerToken(whole, password, user, ca_hash)


def check(token: ServerToken, name: str, database: Database) -> tuple[str, ...]:
    """Decrypt the bootstrap data of the snapshot ``name``, and return warnings. Raises Refused and NotBolt."""
    index = Index(name, database, WantedKeys(prefix=_PREFIX), ())
    # An empty value is the lock of a first server that has not yet saved its data.
    sealed = {key: value for key in index.live if (value := index.read_stored(key)[1])}
    if not sealed:
        message = f"{name} has no bootstrap data to check the token against: is it a snapshot of k3s or RKE2?"
        raise Refused(message, reference="bootstrap-data-missing")
    # Old releases used the whole token, or none. A server still accepts both, and encrypts the data again.
    password = next(
        (candidate for candidate in (token.password, token.whole, b"") if _bootstrap_key(candidate) in sealed), None
    )
    if password is None:
        raise Refused(f"the token does not fit {name}: {_explain_mismatch(token, index)}", reference="token-mismatch")
    try:
        files = _decrypt(password, sealed[_bootstrap_key(password)])
    except ValueError, InvalidTag:
        message = f"{name} has bootstrap data for this token, but it is damaged and cannot be decrypted"
        raise Refused(message, reference="bootstrap-data-damaged") from None
    warnings = [] if password else [f"the bootstrap data of {name} is encrypted without a password, so any token fits"]
    if token.ca_hash and (hashes := _ca_hashes(files)) and token.ca_hash not in hashes:
        warnings.append(
            "the token's password fits, but its K10 part names another CA than the snapshot's: "
            "after a restore, nodes cannot join with this token; give them only its password"
        )
    return tuple(warnings)


def _bootstrap_key(password: bytes) -> bytes:
    return _PREFIX + hashlib.sha256(password).hexdigest()[:12].encode()


def _explain_mismatch(token: ServerToken, index: Index) -> str:
    if revision := dict(index.live.deletions()).get(_bootstrap_key(token.password)):
        return f"it was replaced at revision {revision}, before the snapshot was taken"
    if token.user == b"node":
        return "it is an agent token, and not the server token"
    return "it is another cluster's, or the token was rotated before or after the snapshot was taken"


def _decrypt(password: bytes, value: bytes) -> bytes:
    """Decrypt ``SALT:BASE64(NONCE, DATA)``. The salt is used as text. Raises ValueError and InvalidTag."""
    salt, _, encoded = value.partition(b":")
    data = base64.b64decode(encoded, validate=True)
    return AESGCM(hashlib.pbkdf2_hmac("sha1", password, salt, 4096, 32)).decrypt(data[:12], data[12:], None)


def _ca_hashes(files: bytes) -> set[bytes]:
    """Return the hashes by which a token may name the server CA: that of its file, or of a certificate in a chain."""
    try:
        entry = json.loads(files)["ServerCA"]
        text = base64.b64decode(entry["Content"] if isinstance(entry, dict) else entry)  # old releases have no times
        chain = [base64.b64decode(body) for body in _CERTIFICATE.findall(text)]
    except ValueError, LookupError, TypeError:
        return set()
    return {hashlib.sha256(content).hexdigest().encode() for content in (chain if len(chain) > 1 else [text])}

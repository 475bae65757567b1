"""Sign journal lines, and check their checksums and signatures.

A line is a JSON object that ends with the keys ``sum`` and ``sig``. Both cover the line without these two keys: ``sum``
is the SHA-256 in hex, ``sig`` the Ed25519 signature in base64. Each engine signs its lines with its own key. The
private key never leaves the responder's machine.

``cryptography`` is imported on first use: ``--help`` and ``validate`` do not need it.
"""

import base64
import hashlib
import json
import os
import re
from collections.abc import Mapping
from pathlib import Path
from typing import Any

lazy from cryptography.exceptions import InvalidSignature
lazy from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey, Ed25519PublicKey

from runbook.base.files import read_regular_file, replace_file

KEY_FILE = "engine.key"
"""The private key's file in the run's directory on the responder's machine, mode 0600."""
PUBLIC_KEY_FIELD = "public_key"
"""The field that introduces a public key: in the journal's first line, and in each ``adopted`` line."""
INTEGRITY_FIELDS = ("prev", "sum", "sig")
"""Fields that link and protect the lines, without information about the run."""
_PUBLIC_KEY = re.compile(r"[A-Za-z0-9+/]{43}=")
_SIGNED_LINE = re.compile(rb'(\{.*),"sum":"([0-9a-f]{64})","sig":"([A-Za-z0-9+/]{86}==)"\}', re.DOTALL)


def as_text(line: Mapping[str, Any]) -> str:
    """Return a line's JSON text, exactly as in the journal."""
    return json.dumps(line, ensure_ascii=False, separators=(",", ":"))


def is_public_key(value: object) -> bool:
    """Return True if the value has the format of a public key: 32 bytes in base64."""
    return isinstance(value, str) and _PUBLIC_KEY.fullmatch(value) is not None


class SigningKey:
    """The signing key of one engine."""

    def __init__(self, private_key: bytes) -> None:
        """Load an Ed25519 private key from its 32 bytes. Raises ValueError if they are invalid."""
        self._key: Ed25519PrivateKey = Ed25519PrivateKey.from_private_bytes(private_key)
        self.public_key = base64.b64encode(self._key.public_key().public_bytes_raw()).decode()

    @classmethod
    def create(cls, directory: Path) -> SigningKey:
        """Create a new key and save it in this directory, in place of an older one."""
        private_key = os.urandom(32)
        replace_file(directory / KEY_FILE, private_key.hex().encode() + b"\n")
        return cls(private_key)

    @classmethod
    def load(cls, directory: Path) -> SigningKey | None:
        """Return the key from this directory; None if it is missing or not readable."""
        try:
            return cls(bytes.fromhex(read_regular_file(directory / KEY_FILE).decode("ascii")))
        except OSError, ValueError:
            return None

    def sign_line(self, line: Mapping[str, Any]) -> bytes:
        """Return the line as JSON text with checksum and signature, without a newline."""
        body = as_text(line).encode()
        signature = base64.b64encode(self._key.sign(body))
        return b'%b,"sum":"%b","sig":"%b"}' % (body[:-1], hashlib.sha256(body).hexdigest().encode(), signature)


def find_checksum_fault(text: bytes) -> str | None:
    """Return the fault in the checksum of a line's text (without newline); None if it is correct."""
    match = _SIGNED_LINE.fullmatch(text)
    if match is None:
        return "the entry does not end with a checksum and a signature"
    if hashlib.sha256(match[1] + b"}").hexdigest().encode() != match[2]:
        return "the entry was changed: its checksum is wrong"
    return None


def is_signed_by(text: bytes, public_key: str) -> bool:
    """Return True if the line's text was signed with the private half of this key."""
    match = _SIGNED_LINE.fullmatch(text)
    if match is None or not is_public_key(public_key):
        return False
    try:
        key = Ed25519PublicKey.from_public_bytes(base64.b64decode(public_key))
        key.verify(base64.b64decode(match[3]), match[1] + b"}")
    except InvalidSignature, ValueError:
        return False
    return True

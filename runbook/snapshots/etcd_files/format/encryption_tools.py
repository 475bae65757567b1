"""Recognise a file that another tool has encrypted. runbook cannot read such a file, but it may be a good backup."""

import re
import zlib
from dataclasses import dataclass

HEAD_BYTES = 1024
"""Bytes that are enough to tell. A known header needs only the first 24 of them."""
_SUFFIX = re.compile(r"\.(age|gpg|pgp|asc|enc|encrypted|aes)\Z", re.IGNORECASE)
_LEAST_RANDOM_RATIO = 0.7
"""Random bytes do not shrink if they are compressed, and their base64 shrinks to three quarters."""


@dataclass(frozen=True)
class EncryptionTool:
    """A program that encrypts files. ``decrypts`` is its command from standard input to standard output."""

    name: str
    decrypts: str = ""


_OPENPGP_FIRST_PACKETS = (
    rb"(\x84.|\x85[\x00-\x10].|\xc1[\x00-\xbf]|\xc1[\xc0-\xdf].)[\x03\x06]",  # for a public key
    rb"[\x8c\xc3][\x04-\x7f]([\x04\x05][\x01-\x0d]|\x06)",  # for a passphrase
)
"""The type, the length and the version of the packet with the session key."""
_TOOLS_BY_HEADER = {
    rb"Salted__": EncryptionTool("OpenSSL", "openssl enc -d -aes-256-cbc -pbkdf2"),
    rb"U2FsdGVkX1": EncryptionTool("OpenSSL", "openssl enc -d -aes-256-cbc -pbkdf2 -a"),
    rb"age-encryption\.org/|-----BEGIN AGE ENCRYPTED": EncryptionTool("age", "age --decrypt --identity KEY_FILE"),
    b"|".join((b"-----BEGIN PGP MESSAGE", *_OPENPGP_FIRST_PACKETS)): EncryptionTool("GnuPG", "gpg --decrypt"),
}
_UNKNOWN_TOOL = EncryptionTool("an unknown tool")


def detect_tool(head: bytes, name: str = "") -> EncryptionTool | None:
    """Return the tool that has encrypted a file with these first bytes; None if the file is not encrypted.

    A file without a known header counts if its name says that it is encrypted, and its bytes look random.
    """
    for header, tool in _TOOLS_BY_HEADER.items():
        if re.match(header, head, re.DOTALL):
            return tool
    sample = head[:HEAD_BYTES]
    looks_random = len(sample) == HEAD_BYTES and len(zlib.compress(sample)) > _LEAST_RANDOM_RATIO * HEAD_BYTES
    return _UNKNOWN_TOOL if looks_random and has_encrypted_suffix(name) else None


def has_encrypted_suffix(name: str) -> bool:
    """Return True if the name of a file says that it is encrypted."""
    return bool(_SUFFIX.search(name))

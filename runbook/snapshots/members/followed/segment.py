"""One file of a followed log: a header line (JSON), a signature line (hex, or empty), and a body.

The body has committed entries, each after four bytes of length, compressed with zstd and encrypted with age. The header
is plain, because the follower must resume without a private key. It has the hashes of the body and of the previous
header, so a segment is valid at only one place of one log.
"""

import hashlib
import json
from collections.abc import Iterable, Iterator, Sequence
from compression import zstd
from dataclasses import dataclass, field, replace
from typing import Any

import pyrage

from runbook.base import formats, sshsig, untrusted
from runbook.snapshots.stores.base import NotThere, Store
from runbook.snapshots.stores.sealing import SealedStream, Unsealable

SIGNATURE_NAMESPACE = "runbook-log"
MAX_SEGMENT_BYTES = 64 << 20
"""Bytes of a segment, packed or unpacked."""
_YEAR_3000 = 32_503_680_000
_KEYS = {"last": int, "mark": str, "at": int, "revision": int, "previous": str, "body": str}
"""The keys that every header has, with their types."""


class LaterSegment(Unsealable):
    """A later release of runbook wrote the segment."""


@dataclass(frozen=True)
class Header:
    """``last`` is the index of the log's last entry so far, and ``mark`` tells that entry from one of another history.

    The log has all writes up to the time ``at`` (seconds since 1970), when the member reported ``revision``.
    ``previous`` is the :attr:`sha256` of the previous header, or of the base snapshot. ``body`` is the body's SHA-256.
    """

    last: int = 0
    mark: str = ""
    at: int = 0
    revision: int = 0
    previous: str = ""
    body: str = ""
    stored: bytes = field(default=b"", init=False, compare=False, repr=False)
    """The line that this was read from. It may have unknown keys, or no format. A changed copy does not inherit it."""

    @classmethod
    def parse(cls, line: bytes) -> Header:
        """Parse a segment's first line. Raises ValueError, and Unsealable."""
        values = untrusted.load(line)
        if not isinstance(values, dict):
            raise Unsealable("has no valid header")
        format_name = values.get(formats.KEY, str(formats.SEGMENT))
        if later_format := formats.SEGMENT.describe_if_later(format_name):
            raise LaterSegment(f"is {later_format}")
        if format_name != str(formats.SEGMENT) or any(type(values.get(key)) is not kind for key, kind in _KEYS.items()):
            raise Unsealable("is damaged")
        header = cls(**{key: values[key] for key in _KEYS})
        object.__setattr__(header, "stored", line)
        return header

    @property
    def line(self) -> bytes:
        """The bytes that are stored, hashed and signed."""
        values = {formats.KEY: str(formats.SEGMENT), **{key: getattr(self, key) for key in _KEYS}}
        return self.stored or json.dumps(values, sort_keys=True).encode()

    @property
    def sha256(self) -> str:
        """The SHA-256 of the header line, in hex."""
        return hashlib.sha256(self.line).hexdigest()


@dataclass(frozen=True)
class Segment:
    """A segment whose body matches its header."""

    header: Header
    signature: bytes
    body: bytes

    def pieces(self) -> list[bytes]:
        """Return the file."""
        return [self.header.line, b"\n", self.signature.hex().encode(), b"\n", self.body]

    def is_signed(self, keys: Sequence[sshsig.PublicKey]) -> bool:
        """Return True if one of the keys has signed."""
        return any(
            sshsig.is_valid_signature(key, self.signature, self.header.line, SIGNATURE_NAMESPACE) for key in keys
        )

    def entries(self, identities: Sequence[Any]) -> Iterator[bytes]:
        """Yield the data of each entry. Raises Unsealable."""
        try:
            packed = pyrage.decrypt(self.body, list(identities))
            plain = zstd.ZstdDecompressor().decompress(packed, MAX_SEGMENT_BYTES)
        except pyrage.DecryptError, zstd.ZstdError, OSError:
            raise Unsealable("cannot be decrypted and unpacked") from None
        end = 0
        while end < len(plain):
            start = end + 4
            end = start + int.from_bytes(plain[end:start], "big")
            if end > len(plain):
                raise Unsealable("has a truncated entry")
            yield plain[start:end]


def seal(header: Header, entries: Iterable[bytes], recipients: Sequence[str], key: sshsig.Key | None) -> Segment:
    """Encrypt the entries, complete the header, and sign it."""
    body = b"".join(SealedStream((len(data).to_bytes(4, "big") + data for data in entries), recipients))
    header = replace(header, body=hashlib.sha256(body).hexdigest())
    return Segment(header, key.sign(sshsig.signed_message(header.line, SIGNATURE_NAMESPACE)) if key else b"", body)


def read(store: Store, name: str) -> Segment:
    """Read a segment from the store, and check its header and the checksum of its body.

    Raises StoreTrouble and Unsealable. The message of Unsealable continues a sentence that begins with the name.
    """
    data = bytearray()
    try:
        for piece in store.read(name):
            data += piece
            if len(data) > MAX_SEGMENT_BYTES:
                break
        line, _, rest = bytes(data).partition(b"\n")
        header = Header.parse(line)  # first: a later format may continue in another way
        signature, body = rest.split(b"\n", 1)
        segment = Segment(header, bytes.fromhex(signature.decode()), body)
    except NotThere:
        raise Unsealable("is missing") from None
    except Unsealable:
        raise
    except ValueError:
        raise Unsealable("has no valid header") from None
    if not 0 <= segment.header.at < _YEAR_3000 or segment.header.body != hashlib.sha256(body).hexdigest():
        raise Unsealable("is damaged")
    return segment


def newest_header(store: Store, names: Sequence[str]) -> Header | None:
    """Return the header of the last readable segment. No signature is checked.

    Raises StoreTrouble, and LaterSegment: the log then goes further than any header that this program can read.
    """
    for name in reversed(names):
        try:
            return read(store, name).header
        except LaterSegment:
            raise
        except Unsealable:
            continue
    return None

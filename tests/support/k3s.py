"""The sample in k3s's formats, and zips that are wrong in one way each."""

import io
import struct
import zipfile
import zlib
from collections.abc import Callable
from pathlib import Path

SAMPLES = Path(__file__).with_name("samples")
ZIP, TOKEN = SAMPLES / "k3s/on-demand-s1-1719006129.zip", SAMPLES / "k3s/token"
PASSWORD = "only-for-tests"
with zipfile.ZipFile(ZIP) as _archive:
    PLAIN = _archive.read(ZIP.stem)


def zipped(*contents: bytes, method: int = zipfile.ZIP_DEFLATED, name: str = "snapshot") -> bytes:
    out = io.BytesIO()
    with zipfile.ZipFile(out, "w", method, compresslevel=1) as archive:
        for number, content in enumerate(contents):
            archive.writestr(f"{name}{number or ''}", content)
    return out.getvalue()


def listed_as(data: bytes, *, flags: int = 0, size: int | None = None, crc: int | None = None) -> bytes:
    """Change what a zip's list of files says about its one entry. The size is written in the form of zip64."""
    at, end = data.rindex(b"PK\x01\x02"), data.rindex(b"PK\x05\x06")
    entry, tail = bytearray(data[at:end]), bytearray(data[end:])
    entry[8] |= flags
    if crc is not None:
        struct.pack_into("<I", entry, 16, crc)
    if size is not None:
        struct.pack_into("<I", entry, 24, 0xFFFFFFFF)
        struct.pack_into("<H", entry, 30, 12)
        entry += struct.pack("<HHQ", 1, 8, size)
        struct.pack_into("<I", tail, 12, len(entry))
    return data[:at] + entry + tail


def _flipped(data: bytes, at: int) -> bytes:
    return data[:at] + bytes([data[at] ^ 1]) + data[at + 1 :]


BAD: dict[str, tuple[str, Callable[[], bytes]]] = {
    "beyond the limit": ("zip-too-large", lambda: listed_as(zipped(PLAIN), size=17 << 30)),
    "larger than its database": ("zip-too-large", lambda: listed_as(zipped(PLAIN), size=15 << 30)),
    "larger than declared": ("zip-too-large", lambda: listed_as(zipped(PLAIN + bytes(8 << 20)), size=2 << 20)),
    "a snapshot and more": (
        "zip-too-large",
        lambda: listed_as(zipped(PLAIN + bytes(8 << 20)), size=len(PLAIN), crc=zlib.crc32(PLAIN)),
    ),
    "smaller than declared": ("zip-damaged", lambda: listed_as(zipped(PLAIN), size=len(PLAIN) + 512)),
    "truncated": ("zip-damaged", lambda: ZIP.read_bytes()[:-200]),
    "flipped": ("zip-damaged", lambda: _flipped(zipped(PLAIN, method=zipfile.ZIP_STORED), 9000)),
    "two entries": ("zip-unsupported", lambda: zipped(PLAIN, b"state")),
    "a long list": ("zip-unsupported", lambda: zipped(*[b""] * 20, name="x" * 60_000)),
    "encrypted": ("zip-unsupported", lambda: listed_as(zipped(PLAIN), flags=1)),
    "bzip2": ("zip-unsupported", lambda: zipped(PLAIN, method=zipfile.ZIP_BZIP2)),
    "zeros": ("snapshot-invalid", lambda: listed_as(zipped(bytes(2 << 20)), size=15 << 30)),
    "a zip in a zip": ("snapshot-invalid", lambda: zipped(ZIP.read_bytes())),
    "a damaged snapshot": ("snapshot-invalid", lambda: zipped(_flipped(PLAIN, len(PLAIN) - 32))),
}
"""The reference of the refusal, and the zip."""

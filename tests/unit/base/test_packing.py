"""Each format is recognised whatever it holds, and a database is never taken for one."""

import bz2
import gzip
import io
import lzma
import struct
import tarfile
import zipfile

import pytest
import zstandard
from hypothesis import given, settings
from hypothesis import strategies as st

from runbook.base.packing import HEAD_BYTES, READABLE_FORMATS, detect_format
from runbook.snapshots.etcd_files.format import bolt

FIRST_PAGE = bolt.HEADER.pack(0, bolt.META_PAGE, 0, 0) + bolt.MAGIC.to_bytes(4, "little")
FEW = settings(max_examples=40, deadline=None)
NAMES = st.sampled_from(["etcd.db", "BZh91AY", "PK\x03\x04", "P*M\x18"]) | st.text("aé/.0 ", min_size=1, max_size=40)


def tar(data, name="etcd.db", form=tarfile.GNU_FORMAT):
    info = tarfile.TarInfo(name)
    info.size = len(data)
    return info.tobuf(form) + data


def zipped(data, level):
    with zipfile.ZipFile(out := io.BytesIO(), "w", zipfile.ZIP_DEFLATED if level else zipfile.ZIP_STORED) as file:
        file.writestr("etcd.db", data)
    return out.getvalue()


PACKERS = {
    "gzip": gzip.compress,
    "zstd": zstandard.compress,
    "xz": lambda data, level: lzma.compress(data, preset=level),
    "bzip2": lambda data, level: bz2.compress(data, level + 1),
    "zip": zipped,
    "tar": lambda data, _: tar(data),
    # These are only named, so their signatures stand for them.
    "lz4": lambda data, _: struct.pack("<I", 0x184D2204) + data,
    "7z": lambda data, _: bytes.fromhex("377abcaf271c") + data,
}


def unlucky(start):
    """Return a block with this start that Python's tarfile accepts, because its signed checksum is 0."""
    block = start.ljust(345, b"\0")
    while lacking := -256 - sum(memoryview(block).cast("b")):
        block += struct.pack("b", max(-128, min(127, lacking)))
    block = block.ljust(HEAD_BYTES, b"\0")
    tarfile.TarInfo.frombuf(block, "utf-8", "replace")
    return block


METAS = st.binary(min_size=60, max_size=60).map(FIRST_PAGE.__add__)
DATABASES = METAS.map(unlucky) | METAS.map(lambda meta: meta + tar(b"")[len(meta) :])


@FEW
@given(DATABASES)
def test_a_database_is_not_packed(head):
    assert detect_format(head) == ""


@pytest.mark.parametrize("name", sorted({*READABLE_FORMATS, *PACKERS}))
@FEW
@given(DATABASES | st.binary() | st.binary().map(tar), st.integers(0, 1))
def test_each_format_is_recognised(name, data, level):
    packed = PACKERS[name](data, level)
    assert detect_format(packed[:HEAD_BYTES]) == name
    if name != "tar":
        assert detect_format(unlucky(packed[:90])) == name


@FEW
@given(NAMES, st.sampled_from([tarfile.USTAR_FORMAT, tarfile.GNU_FORMAT, tarfile.PAX_FORMAT]), st.sampled_from("bB"))
def test_a_tar_may_have_any_name_a_signed_checksum_and_no_magic_word(name, form, sign):
    head = bytearray(tar(b"", name, form)[:HEAD_BYTES])
    assert detect_format(bytes(head)) == "tar"
    head[257:265], head[148:156] = bytes(8), b" " * 8
    head[148:155] = b"%6o\0" % (checksum := sum(memoryview(head).cast(sign)))
    assert checksum < 0 or detect_format(bytes(head)) == "tar"

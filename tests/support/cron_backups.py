"""Backups as people's own scripts write them."""

import bz2
import gzip
import io
import lzma
import tarfile
from datetime import UTC, datetime

import zstandard
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import Encoding

from tests.support import cluster_data


def tar(files):
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w") as archive:
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(content)
            archive.addfile(entry, io.BytesIO(content))
    return out.getvalue()


def at_revision(revision, keys=None):
    return cluster_data.snapshot_of(keys or cluster_data.real_cluster_keys(), revision)


def authority(key=None, serial=1):
    key = key or Ed25519PrivateKey.generate()
    name, now = x509.Name.from_rfc4514_string("CN=kubernetes"), datetime.now(UTC)
    return (
        x509.CertificateBuilder(name, name, key.public_key(), serial, now, now)
        .sign(key, None)
        .public_bytes(Encoding.PEM)
        .decode()
    )


def write(directory, files):
    for name, content in files.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_bytes(content)
    return directory


PACKERS = {
    "db.gz": gzip.compress,
    "db.zst": zstandard.compress,
    "db.xz": lambda data: lzma.compress(data, preset=0),
    "db.bz2": bz2.compress,
    "frames.zst": lambda data: zstandard.compress(data[:5000]) + zstandard.compress(data[5000:]),
    "tar": lambda data: tar({"pki/ca.crt": b"", "x/snapshot": data}),
    "tgz": lambda data: gzip.compress(tar({"member/snap/db": at_revision(77)[:-32], "etcd.db": data})),
    "tar.zst": lambda data: zstandard.compress(tar({"etcd.db.gz": gzip.compress(data), "README": b"hello"})),
    "db": gzip.compress,
    "with a space": gzip.compress,
}
"""By the ending of the file's name, which need not fit."""

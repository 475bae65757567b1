"""Files as other tools encrypt them: each tool's real header, and then bytes that look random."""

import base64
import gzip
import hashlib

import pyrage

from tests.support.cron_backups import tar

NOISE = hashlib.shake_256(b"noise").digest(30_000)
_OPENSSL = b"Salted__" + NOISE
_AGE = pyrage.encrypt(NOISE, [pyrage.x25519.Identity.generate().to_public()])


def armour(label, data):
    return b"-----BEGIN %s-----\n%s-----END %s-----\n" % (label, base64.encodebytes(data), label)


WITH_HEADERS = {
    "openssl.enc": _OPENSSL,
    "openssl-base64.enc": base64.encodebytes(_OPENSSL),
    "passphrase.gpg": bytes.fromhex("8c0d04090302") + NOISE,
    "rsa.gpg": bytes.fromhex("85018c03") + NOISE,
    "curve25519.gpg": bytes.fromhex("845e03") + NOISE,
    "armoured.asc": armour(b"PGP MESSAGE", NOISE),
    "binary.age": _AGE,
    "armoured.age": armour(b"AGE ENCRYPTED FILE", _AGE),
    "without-a-suffix.db": _OPENSSL,
}
"""By the ending of the file's name."""
ENCRYPTED = WITH_HEADERS | {
    "without-a-salt.enc": NOISE,
    "base64-without-a-salt.enc": base64.encodebytes(NOISE),
    "compressed.enc.gz": gzip.compress(_OPENSSL),
    "archived.tar": tar({"README": b"nightly", "etcd.db.enc": _OPENSSL}),
}

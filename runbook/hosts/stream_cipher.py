"""Encrypt what passes through a sudo that records its streams. ``scripts/cipher.sh`` is the host's side.

Every script has this process's public key. A shell whose streams are recorded makes a key pair too, and announces its
public key. Both sides derive the same secret (ECDH), which is therefore in no recording. Each transfer has the format
of ``openssl enc``, with a new salt. SSH protects the data against changes, so the cipher only has to hide it.
"""

import base64
import hashlib
import secrets
import threading
from collections.abc import Callable, Iterable, Iterator
from functools import cache

lazy from cryptography.hazmat.primitives.asymmetric import ec
lazy from cryptography.hazmat.primitives.ciphers import Cipher, CipherContext, algorithms, modes
lazy from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from runbook.base.untrusted import ParseError

_MAGIC = b"Salted__"
_SALT_BYTES = 8
_HEADER_BYTES = len(_MAGIC) + _SALT_BYTES
_POINT_BYTES = 65
"""A public key of P-256 in DER ends with its point."""
_KEY_LOCK = threading.Lock()


@cache
def _generate_private_key() -> ec.EllipticCurvePrivateKey:
    return ec.generate_private_key(ec.SECP256R1())


def _private_key() -> ec.EllipticCurvePrivateKey:
    """Return the one key of all threads. It stays in this process's memory, so nobody can decrypt a recording later."""
    with _KEY_LOCK:
        return _generate_private_key()


def public_key() -> str:
    """Return this process's public key, as PEM."""
    return _private_key().public_key().public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo).decode()


class StreamCipher:
    """The cipher of one shell on a host. Raises ParseError if the host's public key, in base64, is invalid."""

    def __init__(self, host_public_key: str) -> None:
        try:
            point = base64.b64decode(host_public_key, validate=True)[-_POINT_BYTES:]
            key = ec.EllipticCurvePublicKey.from_encoded_point(ec.SECP256R1(), point)
        except ValueError as error:
            raise ParseError("the host's public key is invalid") from error
        self._secret = base64.b64encode(_private_key().exchange(ec.ECDH(), key))

    def start_encrypting(self) -> tuple[bytes, Callable[[bytes], bytes]]:
        """Return the header of a new transfer, and the function that encrypts its pieces in turn."""
        salt = secrets.token_bytes(_SALT_BYTES)
        return _MAGIC + salt, self._make_keystream(salt).update

    def decrypt(self, pieces: Iterable[bytes]) -> Iterator[bytes]:
        """Yield the data of one transfer, as far as it has arrived. Raises ParseError if it is not encrypted."""
        remaining = iter(pieces)
        start = b""
        while len(start) < _HEADER_BYTES:
            if (piece := next(remaining, None)) is None:
                return
            start += piece
        if not start.startswith(_MAGIC):
            raise ParseError("the data is not encrypted")
        decryptor = self._make_keystream(start[len(_MAGIC) : _HEADER_BYTES])
        if first_data := start[_HEADER_BYTES:]:
            yield decryptor.update(first_data)
        yield from map(decryptor.update, remaining)

    def _make_keystream(self, salt: bytes) -> CipherContext:
        """Return the cipher of one transfer. In counter mode, encrypting and decrypting are the same operation."""
        key_and_counter = hashlib.pbkdf2_hmac("sha256", self._secret, salt, iterations=1, dklen=48)
        return Cipher(algorithms.AES(key_and_counter[:32]), modes.CTR(key_and_counter[32:])).encryptor()

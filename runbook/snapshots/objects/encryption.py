"""Decrypt what an API server encrypted at rest. Formats: k8s.io/apiserver, pkg/storage/value/encrypt."""

from __future__ import annotations

import base64
import contextlib
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path

import yaml
from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.padding import PKCS7
from nacl.exceptions import CryptoError
from nacl.secret import SecretBox

from runbook.base.errors import Refused, UsageError
from runbook.snapshots.format.tally import ENCRYPTED, plain
from runbook.snapshots.objects.decoding import CBOR, PROTOBUF

PROVIDERS = ("aescbc", "aesgcm", "secretbox")


@dataclass(frozen=True)
class EncryptionKey:
    """One key of an EncryptionConfiguration."""

    provider: str
    name: str
    secret: bytes = field(repr=False)

    def open(self, etcd_key: bytes, data: bytes) -> bytes:
        """Return the plain value. Raises ValueError, InvalidTag and CryptoError."""
        if self.provider == "secretbox":
            return SecretBox(self.secret).decrypt(data)
        if self.provider == "aesgcm":
            return AESGCM(self.secret).decrypt(data[:12], data[12:], etcd_key)
        cipher, padding = Cipher(algorithms.AES(self.secret), modes.CBC(data[:16])).decryptor(), PKCS7(128).unpadder()
        value = padding.update(cipher.update(data[16:]) + cipher.finalize()) + padding.finalize()
        if not value.startswith((PROTOBUF, CBOR, b'{"')):  # one wrong key in 256 gives a valid padding
            raise ValueError
        return value


def load_keys(config: Path) -> list[EncryptionKey]:
    """Return the keys of an EncryptionConfiguration, for all of its resources. Raises UsageError."""
    try:
        return [
            EncryptionKey(name, str(key["name"]), base64.b64decode(key["secret"]))
            for entry in yaml.safe_load(config.read_bytes())["resources"]
            for provider in entry["providers"]
            for name in PROVIDERS
            if name in provider
            for key in provider[name]["keys"]
        ]
    except (OSError, yaml.YAMLError, KeyError, TypeError, ValueError, RecursionError) as error:
        why = getattr(error, "strerror", "not a valid EncryptionConfiguration")  # a YAML error would quote a key
        raise UsageError(f"--encryption-config {config}: {why}", reference="encryption-config-invalid") from None


def decrypt(etcd_key: bytes, value: bytes, keys: Sequence[EncryptionKey]) -> bytes:
    """Return the plain value, whether it was encrypted or not. Raises Refused."""
    found = ENCRYPTED.match(value)
    if not found:
        return value
    provider, _, name = map(plain, found.groups())
    if provider == "kms":
        raise Refused(f"encrypted by the KMS plugin {name}", reference="object-needs-kms")
    why = "which --encryption-config lacks" if keys else "so --encryption-config is needed"
    for key in keys:
        if value.startswith(prefix := f"k8s:enc:{key.provider}:v1:{key.name}:".encode()):
            why = "but the key of that name does not decrypt it"
            with contextlib.suppress(ValueError, InvalidTag, CryptoError):
                return key.open(etcd_key, value[len(prefix) :])
    raise Refused(f"encrypted with the {provider} key {name}, {why}", reference="object-encrypted")

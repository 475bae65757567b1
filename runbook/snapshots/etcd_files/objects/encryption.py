"""Decrypt what an API server encrypted at rest. Formats: k8s.io/apiserver, pkg/storage/value/encrypt."""

import base64
import contextlib
import hmac
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import yaml
from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.padding import PKCS7
lazy from nacl.exceptions import CryptoError
lazy from nacl.secret import SecretBox

from runbook.base.errors import Refused, UsageError
from runbook.base.files import decode_text
from runbook.plan.file import whitespace
from runbook.snapshots.etcd_files.format.tally import ENCRYPTED, as_text
from runbook.snapshots.etcd_files.objects.decoding import CBOR, PROTOBUF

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

    def seal(self, etcd_key: bytes, value: bytes) -> bytes:
        """Return what :meth:`open` takes. The nonce follows from the content, so a snapshot can be built again."""
        nonce = hmac.digest(hmac.digest(self.secret, b"nonce of " + etcd_key, "sha256"), value, "sha256")
        if self.provider == "secretbox":
            return bytes(SecretBox(self.secret).encrypt(value, nonce[:24]))
        if self.provider == "aesgcm":
            return nonce[:12] + AESGCM(self.secret).encrypt(nonce[:12], value, etcd_key)
        cipher, padding = Cipher(algorithms.AES(self.secret), modes.CBC(nonce[:16])).encryptor(), PKCS7(128).padder()
        return nonce[:16] + cipher.update(padding.update(value) + padding.finalize()) + cipher.finalize()


def parse_providers(config: Path | bytes) -> list[dict[str, Any]]:
    """Return the providers of an EncryptionConfiguration, for all of its resources.

    Raises ValueError with the cause, which never quotes the file: it holds keys.
    """
    try:
        text = decode_text(config if isinstance(config, bytes) else config.read_bytes())
        document: Any = next(filter(None, yaml.safe_load_all(text)), None)  # an API server reads only the first one
    except OSError as error:
        raise ValueError(error.strerror) from None
    except yaml.MarkedYAMLError as error:
        mark = error.problem_mark or error.context_mark
        raise ValueError(
            _describe_syntax_error(text, mark.line + 1, mark.column + 1) if mark else "not valid YAML"
        ) from None
    except yaml.YAMLError, ValueError, RecursionError:
        raise ValueError("not a YAML text") from None
    try:
        return [dict(provider) for entry in document["resources"] for provider in entry["providers"]]
    except KeyError, TypeError, ValueError:
        raise ValueError(
            _describe_unusual_spaces(text) or "not an EncryptionConfiguration: it has no resources[].providers"
        ) from None


def _describe_syntax_error(text: str, line: int, column: int) -> str:
    tab = whitespace.find_tabs(text.splitlines(), line, column)
    return (
        f"line {line}: {tab.message}"
        if tab
        else _describe_unusual_spaces(text) or f"line {line}, column {column}: not valid YAML"
    )


def _describe_unusual_spaces(text: str) -> str:
    spaces = whitespace.find_unusual_spaces(text.splitlines())
    return f"line {spaces.lines[0]}: {spaces.message}" if spaces else ""


def load_keys(config: Path) -> list[EncryptionKey]:
    """Return the keys of an EncryptionConfiguration, for all of its resources. Raises UsageError."""
    try:
        return parse_keys(config)
    except ValueError as error:
        raise UsageError(f"--encryption-config {config}: {error}", reference="encryption-config-invalid") from None


def parse_keys(config: Path | bytes) -> list[EncryptionKey]:
    """Return the keys in an EncryptionConfiguration, given as a file or as its content.

    Raises ValueError if the configuration is invalid.
    """
    return [key for provider in parse_providers(config) for key in _keys_of(provider)]


def _keys_of(provider: dict[str, Any]) -> Iterator[EncryptionKey]:
    for name in (name for name in PROVIDERS if name in provider):
        try:
            for key in provider[name]["keys"]:
                yield EncryptionKey(name, str(key["name"]), base64.b64decode(key["secret"]))
        except KeyError, TypeError, ValueError:
            raise ValueError(f"each of the keys of {name} needs a name, and a secret in base64") from None


def decrypt(etcd_key: bytes, value: bytes, keys: Sequence[EncryptionKey]) -> bytes:
    """Return the plain value, whether it was encrypted or not. Raises Refused."""
    match = ENCRYPTED.match(value)
    if not match:
        return value
    provider, _, name = map(as_text, match.groups())
    if provider == "kms":
        raise Refused(f"encrypted by the KMS plugin {name}", reference="object-needs-kms")
    why = "which --encryption-config lacks" if keys else "so --encryption-config is needed"
    for key in keys:
        if value.startswith(prefix := f"k8s:enc:{key.provider}:v1:{key.name}:".encode()):
            why = "but the key of that name does not decrypt it"
            with contextlib.suppress(ValueError, InvalidTag, CryptoError):
                return key.open(etcd_key, value[len(prefix) :])
    raise Refused(f"encrypted with the {provider} key {name}, {why}", reference="object-encrypted")


def encrypt_like(model: bytes, stored: bytes, etcd_key: bytes, value: bytes, keys: Sequence[EncryptionKey]) -> bytes:
    """Encrypt a value with the key that opens the value ``stored`` of the key ``model``, if that is encrypted."""
    if not (prefix := ENCRYPTED.match(stored)):
        return value
    for key in keys:
        with contextlib.suppress(Refused):
            decrypt(model, stored, [key])
            return prefix[0] + key.seal(etcd_key, value)
    raise Refused("no key opens the value", reference="object-encrypted")

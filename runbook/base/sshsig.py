"""Signatures in OpenSSH's format (PROTOCOL.sshsig).

Signing, and verifying with a known key, need no other program, so they work in a minimal image. Only `ssh-keygen`
reads a file of allowed signers.
"""

import base64
import hashlib
import subprocess
import tempfile
from collections.abc import Sequence
from pathlib import Path

lazy from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
lazy from cryptography.hazmat.primitives import serialization
lazy from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey, Ed25519PublicKey

from runbook.base.errors import NextStep, Unavailable, UsageError

type Key = Ed25519PrivateKey
type PublicKey = Ed25519PublicKey
_MAGIC = b"SSHSIG"
_VERSION = (1).to_bytes(4, "big")
_ALGORITHM = b"ssh-ed25519"


def new_key(comment: str) -> tuple[bytes, bytes]:
    """Create an ed25519 key pair in OpenSSH's format: the private key, and the public key as one line."""
    key = Ed25519PrivateKey.generate()
    form = serialization.PrivateFormat.OpenSSH
    private = key.private_bytes(serialization.Encoding.PEM, form, serialization.NoEncryption())
    public = key.public_key().public_bytes(serialization.Encoding.OpenSSH, serialization.PublicFormat.OpenSSH)
    return private, public + b" " + comment.encode() + b"\n"


def sign(data: bytes, key: Key, namespace: str) -> bytes:
    """Return what `ssh-keygen -Y sign` writes."""
    return _signature_file(key.public_key().public_bytes_raw(), key.sign(signed_message(data, namespace)), namespace)


def signed_message(data: bytes, namespace: str) -> bytes:
    """Return the bytes that the key signs."""
    return _MAGIC + _encode_strings(namespace.encode(), b"", b"sha512", hashlib.sha512(data).digest())


def split_signature(signature: bytes, namespace: str) -> tuple[bytes, bytes]:
    """Return the raw public key and signature. Both are empty unless the file has exactly the form of :func:`sign`."""
    blob = _unarmor(signature)
    _, _, after_algorithm = blob.partition(_ALGORITHM)
    public = after_algorithm[4:36]  # 32 bytes, after their length
    raw = blob[-64:]
    return (public, raw) if signature == _signature_file(public, raw, namespace) else (b"", b"")


def public_keys(texts: Sequence[str]) -> list[PublicKey]:
    """Return those of a plan's SSH public keys that runbook can have signed with."""
    keys = (serialization.load_ssh_public_key(text.encode()) for text in texts if text.startswith("ssh-ed25519 "))
    return [key for key in keys if isinstance(key, Ed25519PublicKey)]


def public_text(key: Key) -> str:
    """Return the public half of a key, as a plan lists it."""
    return f"{_ALGORITHM.decode()} {base64.b64encode(_public_blob(key)).decode()}"


def is_valid_signature(key: PublicKey, raw: bytes, data: bytes, namespace: str) -> bool:
    """Return True if this key made the raw signature of the data."""
    try:
        key.verify(raw, signed_message(data, namespace))
    except InvalidSignature:
        return False
    return True


def find_signer(data: bytes, signature: bytes, allowed: bytes, namespace: str) -> str:
    """Return the principal in this allowed-signers text who signed the data, or "". Raises Unavailable."""
    blob = _unarmor(signature)
    # OpenSSH ignores text after the signature, and accepts the version 0.
    if signature != _armor(blob) or not blob.startswith(_MAGIC + _VERSION):
        return ""
    principal, _ = _verify_with_keygen(data, signature, allowed, namespace)
    if not principal:
        _require_working_keygen()
    return principal


def fingerprint(key: Key) -> str:
    """Return what `ssh-keygen -l` prints for the key."""
    return blob_fingerprint(_public_blob(key))


def blob_fingerprint(blob: bytes) -> str:
    """Return the same for a public key of any type, in SSH's binary form."""
    return "SHA256:" + base64.b64encode(hashlib.sha256(blob).digest()).decode().rstrip("=")


def _verify_with_keygen(data: bytes, signature: bytes, allowed: bytes, namespace: str) -> tuple[str, bytes]:
    """Return the principal or "", and ssh-keygen's last errors."""
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "signature").write_bytes(signature)
        Path(folder, "allowed").write_bytes(allowed)
        file_options = ("-f", f"{folder}/allowed", "-s", f"{folder}/signature")
        result = _run_keygen(b"", "find-principals", *file_options)
        for principal in result.stdout.decode(errors="replace").splitlines():
            result = _run_keygen(data, "verify", *file_options, "-n", namespace, "-I", principal)
            if result.returncode == 0:
                return principal, b""
    return "", result.stderr


def _require_working_keygen() -> None:
    """Raise Unavailable if ssh-keygen refuses a good signature. Its exit code does not tell a forgery from a fault."""
    key = Ed25519PrivateKey.generate()
    allowed = b"probe %s %s\n" % (_ALGORITHM, base64.b64encode(_public_blob(key)))
    principal, errors = _verify_with_keygen(b"", sign(b"", key, "probe"), allowed, "probe")
    if not principal:
        why = errors.decode(errors="replace").strip().partition("\n")[0] or "it gives no reason"
        raise Unavailable(f"ssh-keygen cannot verify any signature here: {why}", reference="ssh-keygen-missing")


def _run_keygen(data: bytes, *arguments: str) -> subprocess.CompletedProcess[bytes]:
    try:
        return subprocess.run(
            ["ssh-keygen", "-Y", *arguments], input=data, capture_output=True, timeout=60, check=False
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        raise Unavailable(f"cannot run ssh-keygen: {error}", reference="ssh-keygen-missing") from error


def _public_blob(key: Key) -> bytes:
    return _encode_strings(_ALGORITHM, key.public_key().public_bytes_raw())


def _encode_strings(*values: bytes) -> bytes:
    return b"".join(len(value).to_bytes(4, "big") + value for value in values)


def _signature_file(public: bytes, raw: bytes, namespace: str) -> bytes:
    fields = (_encode_strings(_ALGORITHM, public), namespace.encode(), b"", b"sha512", _encode_strings(_ALGORITHM, raw))
    return _armor(_MAGIC + _VERSION + _encode_strings(*fields))


def _unarmor(signature: bytes) -> bytes:
    try:
        return base64.b64decode(b"".join(signature.splitlines()[1:-1]))
    except ValueError:
        return b""


def _armor(blob: bytes) -> bytes:
    text = base64.b64encode(blob)
    lines = [text[offset : offset + 70] for offset in range(0, len(text), 70)]
    return b"\n".join([b"-----BEGIN SSH SIGNATURE-----", *lines, b"-----END SSH SIGNATURE-----", b""])


def load_key(file: Path) -> Key:
    """Return the Ed25519 key in an OpenSSH file without a passphrase. Raises UsageError."""
    try:
        key = serialization.load_ssh_private_key(file.read_bytes(), None)
        if isinstance(key, Ed25519PrivateKey):
            return key
        why = "the key has another type"
    except (OSError, ValueError, TypeError, UnsupportedAlgorithm) as error:
        why = getattr(error, "strerror", str(error))
    raise UsageError(
        f"cannot sign with {file}: {why}",
        reference="signing-key-invalid",
        facts="nothing was changed",
        meaning="signing needs a private Ed25519 key without a passphrase",
        next=(NextStep("ssh-keygen -t ed25519 -N '' -f FILE", "creates such a key"),),
    )

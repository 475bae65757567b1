"""Load the key that signs sidecars or evidence."""

from __future__ import annotations

from pathlib import Path

from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import load_ssh_private_key

from runbook.base.errors import NextStep, UsageError


def load_key(file: Path) -> Ed25519PrivateKey:
    """Return the Ed25519 key in an OpenSSH file without a passphrase. Raises UsageError."""
    try:
        key = load_ssh_private_key(file.read_bytes(), None)
        if isinstance(key, Ed25519PrivateKey):
            return key
        why = "the key has another type"
    except (OSError, ValueError, TypeError, UnsupportedAlgorithm) as error:
        why = getattr(error, "strerror", str(error))
    raise UsageError(
        f"cannot sign with {file}: {why}",
        reference="signing-key-invalid",
        true="nothing was changed",
        means="signing needs a private Ed25519 key without a passphrase",
        next=(NextStep("ssh-keygen -t ed25519 -N '' -f FILE", "creates such a key"),),
    )

"""The key that signs evidence, the check of a signature, and the DSSE envelope."""

import base64
import contextlib
import json
import tempfile
from collections.abc import Callable
from pathlib import Path

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey

from runbook.base.errors import UsageError
from runbook.base.files import commit_file, replace_file
from runbook.base.sshsig import Key, find_signer, fingerprint, is_valid_signature, load_key, new_key, split_signature
from runbook.engine.runs.directory import state_dir, user_at_machine

NAMESPACE = "runbook-drill"
PAYLOAD_TYPE = "application/vnd.in-toto+json"


def load_signing_key(file: Path | None, tell: Callable[[str], None]) -> Key:
    """Load the key in ``file``, or else this machine's key, which is created once. Raises UsageError."""
    try:
        return load_key(file or _ensure_local_key(tell))
    except OSError as error:
        raise UsageError(f"cannot create a signing key: {error}", reference="signing-key-invalid") from error


def local_signers_file() -> Path:
    """Return the allowed-signers file for this machine's key."""
    return state_dir() / "drill-key" / "allowed_signers"


def _ensure_local_key(tell: Callable[[str], None]) -> Path:
    signers = local_signers_file()
    if not signers.parent.exists():
        private, public = new_key(NAMESPACE)
        with tempfile.TemporaryDirectory(dir=state_dir()) as folder:
            replace_file(Path(folder, "key"), private)
            allowed_signer = f'{user_at_machine()} namespaces="{NAMESPACE}" '.encode() + public
            replace_file(Path(folder, signers.name), allowed_signer, None)
            with contextlib.suppress(OSError):  # another drill was faster
                commit_file(Path(folder), signers.parent)
                tell(f"created a signing key for this machine; an auditor needs a copy of {signers}")
    return signers.with_name("key")


def find_principal(data: bytes, signature: bytes, allowed: bytes, accepted: dict[bytes, str]) -> str:
    """Return the allowed principal who signed the statement, or "". Raises Unavailable.

    Only ssh-keygen decides whether a key is allowed. ``accepted`` remembers those keys with their principals. Their
    further signatures are verified in this process, because two programs for each statement are too slow for a fleet.
    """
    public, raw = split_signature(signature, NAMESPACE)
    if public in accepted:
        return (
            accepted[public]
            if is_valid_signature(Ed25519PublicKey.from_public_bytes(public), raw, data, NAMESPACE)
            else ""
        )
    principal = find_signer(data, signature, allowed, NAMESPACE)
    if principal and public:
        accepted[public] = principal
    return principal


def dsse_envelope(data: bytes, key: Key) -> bytes:
    """Return the envelope for in-toto's tools. The key's ID is its SSH fingerprint."""
    signature = key.sign(f"DSSEv1 {len(PAYLOAD_TYPE)} {PAYLOAD_TYPE} {len(data)} ".encode() + data)
    signed = [{"keyid": fingerprint(key), "sig": base64.b64encode(signature).decode()}]
    envelope = {"payloadType": PAYLOAD_TYPE, "payload": base64.b64encode(data).decode(), "signatures": signed}
    return json.dumps(envelope).encode()

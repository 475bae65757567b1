"""Signed sidecars: proof of who took a snapshot, for stores that others can write to."""

from __future__ import annotations

import json
from collections.abc import Sequence
from dataclasses import replace

from runbook.base import sshsig
from runbook.stores.sidecar import Sidecar

NAMESPACE = "runbook-snapshot"
SIGNED = ("at", "cluster", "cluster_id", "fingerprints", "name", "revision", "sha256", "size")
"""The fields that identify the snapshot. Others may change: `snapshot verify` updates a sidecar without the key."""


def payload(sidecar: Sidecar) -> bytes:
    """Return the bytes that are signed: compact JSON with sorted keys.

    The mark of a suspect snapshot is signed too, so that removing it breaks the signature. So is a bundle's checksum.
    """
    keys = (*SIGNED, "suspect") if sidecar.suspect else SIGNED
    bundle = {"bundle": sidecar.bundle.sha256} if sidecar.bundle else {}
    return json.dumps(
        {key: getattr(sidecar, key) for key in keys} | bundle, sort_keys=True, separators=(",", ":")
    ).encode()


def signed(sidecar: Sidecar, key: sshsig.Key) -> Sidecar:
    """Return the sidecar with its signature."""
    return replace(sidecar, signature=sshsig.sign(payload(sidecar), key, NAMESPACE).decode())


def is_signed(sidecar: Sidecar | None, keys: Sequence[str]) -> bool:
    """Return True if one of these SSH public keys signed the sidecar."""
    if sidecar is None:
        return False
    _, raw = sshsig.parts(sidecar.signature.encode(errors="replace"), NAMESPACE)
    return any(sshsig.verifies(key, raw, payload(sidecar), NAMESPACE) for key in sshsig.public_keys(keys))

"""The part of :mod:`runbook.base.references` for the snapshots of k3s and RKE2: zips and server tokens."""

from __future__ import annotations

from collections.abc import Mapping

K3S: Mapping[str, tuple[str, str]] = {
    "bootstrap-data-damaged": (
        "The token belongs to the snapshot, but the CAs and keys in the snapshot cannot be decrypted.",
        "Use another snapshot.",
    ),
    "bootstrap-data-missing": (
        "The snapshot has no CAs and keys below `/bootstrap/`, where k3s and RKE2 keep them.",
        "Leave out `--token-file` for a snapshot of another distribution.",
    ),
    "token-invalid": (
        "The file does not have a server token of k3s or RKE2.",
        "Give a copy of a server's /var/lib/rancher/k3s/server/token, or /var/lib/rancher/rke2/server/token.",
    ),
    "token-mismatch": (
        "The snapshot is intact, but k3s or RKE2 cannot restore it with this token.",
        "Find the server token that was valid when the snapshot was taken, or use a snapshot from this token's time.",
    ),
    "zip-damaged": ("The zip is truncated or damaged.", "Copy it again, or use another snapshot."),
    "zip-too-large": (
        "The zip unpacks to more than the limit, than it declares, or than the database in it needs.",
        "Use another snapshot. If you trust the zip, unpack it yourself.",
    ),
    "zip-unsupported": (
        "The zip has several entries, a password, or another compression than deflate.",
        "Unpack it yourself, and use the snapshot in it.",
    ),
}

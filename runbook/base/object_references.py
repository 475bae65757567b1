"""The part of :mod:`runbook.base.references` for ``snapshot extract`` and ``snapshot diff``."""

from __future__ import annotations

from collections.abc import Mapping

OBJECTS: Mapping[str, tuple[str, str]] = {
    "encryption-config-invalid": (
        "The file cannot be read, or is not an EncryptionConfiguration with keys in base64.",
        "Copy the file that the API server's `--encryption-provider-config` names.",
    ),
    "hosts-unknown": (
        "The source is built from the data or the log on the members' hosts.",
        "Add `--plan` with a restore plan or a backup plan of the cluster. `runbook init` writes one.",
    ),
    "object-encrypted": (
        "The API server encrypted this object, and no given key decrypts it.",
        "Give `--encryption-config` from the time of the snapshot, or leave the object out: `--skip-unreadable`.",
    ),
    "object-needs-kms": (
        "Only the KMS plugin can decrypt this object, and runbook does not talk to such plugins.",
        "Read the object in a drill at the level api (docs/objects.md), or leave it out: `--skip-unreadable`.",
    ),
    "object-not-found": (
        "The source has no object of this name.",
        "Check the name and its namespace, or use another snapshot. `runbook snapshot diff` lists what is gone.",
    ),
    "object-undecodable": (
        "The value is not a Kubernetes object, or has a format that this version of runbook does not know.",
        "Upgrade runbook, or leave the object out: `--skip-unreadable`.",
    ),
    "recovery-url-invalid": (
        "The source does not name a member or a point in time correctly.",
        "Write `member://freshest` or `member://NODE`. `?until=` takes a revision, a time or `before-delete:OBJECT`.",
    ),
}

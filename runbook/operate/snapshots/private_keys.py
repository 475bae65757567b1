"""Load the keys that decrypt a snapshot. They come from this machine's files, and are never written anywhere."""

import os
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from runbook.base.age_keys import IDENTITY_VARIABLE, read_identities
from runbook.base.errors import NextStep
from runbook.base.pasting import format_command
from runbook.operate.snapshots.unavailable import (
    SnapshotUnavailable,
    required_store_location,
    translating_store_errors,
)
from runbook.plan.plan import Snapshot
from runbook.snapshots.sources.selection import SelectedSnapshot


@dataclass(frozen=True)
class PrivateKeys:
    """The keys that decrypt a snapshot, and what an error message says about them."""

    identities: list[Any] = field(default_factory=list)
    note: str = ""


def load_keys_if_encrypted(source: Snapshot, selection: SelectedSnapshot, snapshot_url: str) -> PrivateKeys:
    """Return this machine's keys for the snapshot, and a note on them; nothing if it is not encrypted."""
    if not (selection.sidecar and selection.sidecar.stored.recipients):
        return PrivateKeys()
    recipients_note = f" for {', '.join(selection.sidecar.stored.recipients)}"
    return load_private_keys(source, snapshot_url, recipients_note, selection.name)


def load_private_keys(source: Snapshot, snapshot_url: str, recipients_note: str, name: str = "") -> PrivateKeys:
    """Read the key file that the environment or the plan names. Raises SnapshotUnavailable."""
    path_from_env = os.environ.get(IDENTITY_VARIABLE, "")
    key_file = Path(path_from_env).expanduser() if path_from_env else source.identity_file
    if key_file is None:
        raise SnapshotUnavailable(
            f"{snapshot_url} is encrypted{recipients_note}, and no private key was given to decrypt it",
            f"set spec.snapshot.identityFile or {IDENTITY_VARIABLE} to the file with the private key",
            (
                NextStep(
                    f"export {IDENTITY_VARIABLE}=FILE",
                    "FILE: an age identity (AGE-SECRET-KEY-…), or an SSH private key",
                ),
            ),
        )
    with translating_store_errors(required_store_location(source), name):
        try:
            note = f" (encrypted{recipients_note}; the private key is from {key_file})"
            return PrivateKeys(read_identities(key_file), note)
        except OSError as error:
            setting = IDENTITY_VARIABLE if path_from_env else "spec.snapshot.identityFile"
            raise SnapshotUnavailable(
                f"{snapshot_url} is encrypted, and the key file {key_file} ({setting}) cannot be read: "
                f"{error.strerror}",
                "correct the path or its permissions",
                (NextStep(format_command(t"ls -l {key_file}")),),
            ) from error

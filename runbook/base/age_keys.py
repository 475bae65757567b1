"""age keys: recipients to encrypt to, identities to decrypt with."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Any

import pyrage

from runbook.base.redaction.typed import masked

IDENTITY = "RUNBOOK_AGE_IDENTITY"
"""Environment variable with the path of the file that holds the age identities."""


class NoKey(ValueError):
    """Invalid recipient or identity. The message names the recipient or the file, never the text of an identity."""


def recipient(text: str) -> Any:
    """Parse a public key: ``age1…``, or a line as in ``~/.ssh/id_ed25519.pub``. Raises NoKey."""
    kind = pyrage.ssh.Recipient if text.startswith("ssh-") else pyrage.x25519.Recipient
    try:
        return kind.from_str(text)
    except pyrage.RecipientError as error:
        shown = f"{masked(text)!r} is not a public key of age (age1…) or SSH (ssh-…)"
        raise NoKey(f"{shown}: {error}" if text == masked(text) else shown) from None


def identities_of(path: Path) -> list[Any]:
    """Read the identities in a file: lines that begin with ``AGE-SECRET-KEY-``, or one SSH private key.

    Raises NoKey if it has no valid identity, OSError if it cannot be read.
    """
    data = path.read_bytes()
    found = []
    try:
        if b"PRIVATE KEY-----" in data:
            return [pyrage.ssh.Identity.from_buffer(data)]
        for line in data.decode("utf-8", "replace").splitlines():
            if line.strip().startswith("AGE-SECRET-KEY-"):
                found.append(pyrage.x25519.Identity.from_str(line.strip()))
    except pyrage.IdentityError as error:
        raise NoKey(f"the private key in {path} cannot be read: {error}") from None
    if not found:
        raise NoKey(f"{path} has neither an age identity (a line AGE-SECRET-KEY-…) nor an SSH private key")
    return found


def of_environment() -> list[Any]:
    """Return the identities in the file that :data:`IDENTITY` names; [] if it is not set. Raises NoKey and OSError."""
    named = os.environ.get(IDENTITY)
    return identities_of(Path(named).expanduser()) if named else []

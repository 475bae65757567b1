"""What a snapshot's file shows before its keys are read."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path

TRAILER = 32
"""The bytes of the SHA-256 at the end of a snapshot."""


@dataclass(frozen=True)
class SnapshotFacts:
    """The properties of an intact snapshot. ``path`` is its name in messages.

    ``size`` is in bytes, ``sha256`` is that of the whole file in hex, ``revision`` is the last one in the snapshot.

    ``world_readable``: any user of this machine can read the file, and with it every Secret of the cluster.
    ``page_size`` is in bytes. ``asks_for_a_login`` and ``has_alarms`` describe a cluster restored from the snapshot:
    authentication is enabled, alarms are active.
    """

    path: Path | str
    size: int
    sha256: str
    has_trailer: bool
    revision: int
    page_size: int
    asks_for_a_login: bool
    has_alarms: bool
    world_readable: bool

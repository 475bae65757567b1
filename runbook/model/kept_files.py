"""What `finish` leaves on a host, because it may be the only copy of something that nobody has agreed to lose."""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum

MANIFESTS_ENDING = ".manifests"
"""The saved manifests are kept beside the run's directory, under that directory's name with this ending."""
KEEP_NOTHING = ("nothing",)
"""In the place of the names to keep: also delete a directory that contains what was kept for an earlier run."""


class KeepReason(StrEnum):
    """Why files are kept. The value is public, in JSON and in the journal."""

    UNCOMPARED = "uncompared"
    UNACCEPTED = "unaccepted"
    OTHER_CLUSTER = "other-cluster"
    NOT_BROUGHT_BACK = "not-brought-back"
    LEFT_HALF_WAY = "left-half-way"
    EARLIER_RUN = "earlier-run"


_EXPLANATIONS = {
    KeepReason.UNCOMPARED: "runbook could not compare all of this data, so it may have writes that no other copy has",
    KeepReason.UNACCEPTED: "this data has objects from a pause or a halt of the run, and nobody agreed to lose them",
    KeepReason.OTHER_CLUSTER: "this data belongs to another or an empty cluster, and nobody agreed to lose its writes",
    KeepReason.NOT_BROUGHT_BACK: "a rollback was meant to bring this data back, but the cluster lacks writes of it",
    KeepReason.LEFT_HALF_WAY: "the run has left this node half-way, so the node may need these files to work again",
    KeepReason.EARLIER_RUN: "this directory contains data that was kept when an earlier run was closed",
}


def explain(reason: str) -> str:
    """Return why files are kept, as a sentence without a full stop. A later release may have further reasons."""
    return next((text for known, text in _EXPLANATIONS.items() if known == reason), "it may be the only copy")


@dataclass(frozen=True)
class Keep:
    """A directory that `finish` must not delete, if the host has it. ``name`` is the last part of its path."""

    host: str
    name: str
    reason: KeepReason


@dataclass(frozen=True)
class KeptPath:
    """A directory that `finish` has left on a host."""

    host: str
    path: str
    reason: str

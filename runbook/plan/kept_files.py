"""What `finish` leaves on a host, because it may be the only copy of something that nobody has agreed to lose."""

from dataclasses import dataclass
from enum import Enum, StrEnum, auto

MANIFESTS_ENDING = ".manifests"
"""The saved manifests are kept beside the run's directory, under that directory's name with this ending."""
REMOVE_EVERYTHING = ("everything",)
"""In the place of the names to remove: all directories of the run, also with what was kept there for an earlier run."""


class RemovalReason(Enum):
    """Why a directory may be removed."""

    NOTHING_LOST = auto()
    """It was compared, and has no object that the cluster lacks."""
    LOSS_ACCEPTED = auto()
    """It was compared, and somebody who could see what only it has agreed to lose that."""
    IN_QUORUM = auto()
    """Its member was a voter of the quorum that went on serving."""
    BROUGHT_BACK = auto()
    """A rollback has read it, and the cluster has all of its writes again."""
    NEVER_SERVED = auto()
    """It was restored from a snapshot, and no client could write to it."""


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
    KeepReason.UNACCEPTED: "this data has objects that no confirmation has shown, so nobody agreed to lose them",
    KeepReason.OTHER_CLUSTER: "this data belongs to another or an empty cluster, and nobody agreed to lose its writes",
    KeepReason.NOT_BROUGHT_BACK: "a rollback was meant to bring this data back, but the cluster lacks writes of it",
    KeepReason.LEFT_HALF_WAY: "the run has left this node half-way, so the node may need these files to work again",
    KeepReason.EARLIER_RUN: "this directory contains data that was kept when an earlier run was closed",
}


def explain(reason: str) -> str:
    """Return why files are kept, as a sentence without a full stop. A later release may have further reasons."""
    return next((text for known, text in _EXPLANATIONS.items() if known == reason), "it may be the only copy")


@dataclass(frozen=True)
class Verdict:
    """Why `finish` removes a directory, or why it keeps it. ``name`` is the last part of its path."""

    host: str
    name: str
    ground: RemovalReason | KeepReason


@dataclass(frozen=True)
class KeptPath:
    """A directory that `finish` has left on a host."""

    host: str
    path: str
    reason: str


@dataclass(frozen=True)
class KeptDirectory:
    """A directory that its marker on a host shows as kept for a run, since ``age`` seconds."""

    path: str
    run: str
    age: int

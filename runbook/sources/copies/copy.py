"""What is known of one copy of a cluster's data, whether it is a disk, a snapshot, or a snapshot with a log."""

from __future__ import annotations

import time
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from enum import IntEnum, StrEnum, auto

from runbook.base.text import utc
from runbook.cluster.identity import SYSTEM_NAMESPACES, Identity, Profile, Stage
from runbook.etcd_files.format.content import Content
from runbook.stores.sidecar import Sidecar

CLOCKS_DIFFER = 300
"""Seconds by which two machines may date the same moment."""


class Kind(StrEnum):
    """Where a copy is from."""

    MEMBER = "member"
    SET_ASIDE = "set-aside"
    BACKUP = "backup"


class State(StrEnum):
    """What reading a copy has shown."""

    VERIFIED = "verified"
    DAMAGED = "damaged"
    UNREAD = "unread"


class Evidence(IntEnum):
    """What shows that data is not of a cluster that has started empty. Clients can write all but the last."""

    NONE = auto()
    NAMESPACES = auto()
    WORKLOADS = auto()
    KUBEADM = auto()


@dataclass(frozen=True)
class Writes:
    """The revision of each live object, and of each deletion since ``compacted``, packed as an ``inventory``."""

    live: tuple[str, ...]
    deleted: tuple[str, ...] = ()
    compacted: int = 0


@dataclass(frozen=True)
class Copy:
    """One candidate for a restore. ``source`` is unique among them. Figures are 0 and texts are "" if unknown."""

    source: str
    kind: Kind = Kind.BACKUP
    state: State = State.VERIFIED
    revision: int = 0
    last_write: int = 0
    """In seconds since 1970: the newest Lease, or else the time in the metadata file."""
    uid: str = ""
    """That of the namespace kube-system."""
    evidence: Evidence = Evidence.KUBEADM
    writes: Writes | None = field(default=None, compare=False, repr=False)
    history: str = ""
    """A label for copies that the caller has proven to be of one history."""
    log_end: tuple[int, int] = (0, 0)
    """Term and index of its last entry. Within a ``history``, it counts before the revision."""
    unusable: str = ""
    """Why it cannot restore this cluster."""
    withheld: str = ""
    """Why only a person may choose it."""
    obeyed: str = ""
    """Why it is taken even if another copy is newer."""
    doubt: str = ""
    """Why it is taken only if no other copy may be."""
    restored: bool = False
    """Whether its history is known to begin with a restore."""
    by_clock: bool = False
    """Whether ``last_write`` is only when it was stored."""
    count: int = 1
    """How many unread files it stands for."""


def of_content(source: str, content: Content) -> Copy:
    """Describe a snapshot that was read."""
    evidence = _evidence(content.identity, content.kinds)
    if evidence is Evidence.NONE and set(content.namespaces) - SYSTEM_NAMESPACES:
        evidence = Evidence.NAMESPACES
    return Copy(
        source,
        revision=max(content.revision, content.compacted),
        last_write=believed(content.renewed),
        uid=content.identity.uid,
        evidence=evidence,
        writes=Writes(content.inventory, content.deleted, max(content.compacted, content.compacting)),
    )


def of_sidecar(source: str, sidecar: Sidecar) -> Copy:
    """Describe a good snapshot of runbook. It was read when it was stored, and has passed the test for suspects."""
    identity = sidecar.identity or Identity()
    return Copy(
        source,
        revision=sidecar.revision,
        last_write=int(sidecar.taken.timestamp()),
        by_clock=True,
        uid=identity.uid,
        evidence=max(_evidence(identity, sidecar.kinds), Evidence.NAMESPACES),
    )


def without_kubeadm(copy: Copy) -> Copy:
    """Judge a copy for hosts that kubeadm has not made. There, workloads are all the evidence that data can have."""
    return replace(copy, evidence=Evidence.KUBEADM) if copy.evidence is Evidence.WORKLOADS else copy


def described(source: str, revision: int, last_write: int) -> str:
    """Name a copy with what is known of its age."""
    known = [f"revision {revision}"] if revision else []
    if last_write:
        known.append(f"last write {utc(datetime.fromtimestamp(last_write, UTC))}")
    return f"{source} ({', '.join(known)})" if known else source


def believed(seconds: float) -> int:
    """Return 0 for a time in the future. It shows a wrong clock, and not the age of the data."""
    return int(seconds) if 0 < seconds <= time.time() + CLOCKS_DIFFER else 0


def _evidence(identity: Identity, kinds: Mapping[str, int]) -> Evidence:
    if identity.kubeadm_config:
        return Evidence.KUBEADM
    return Evidence.WORKLOADS if Profile(identity, kinds).stage is Stage.SET_UP else Evidence.NONE

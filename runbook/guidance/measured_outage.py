"""What delays a restore, from the snapshot's size and the measured line. No time comes from another cluster."""

from __future__ import annotations

from runbook.base.text import duration, size

SMALL = 32 << 20
"""Bytes up to which a snapshot's size hardly matters."""
SHORT = 31
"""Seconds below which the copy of a small snapshot is not worth a mention."""
PACKED = 0.43
"""The share that gzip leaves of the benchmark's data. Encrypted Secrets shrink less, and pods more."""
FASTER = "runbook is faster on a control plane or the bastion"


def copying(octets: int, members: int, line: float) -> float | None:
    """Return the seconds to send a snapshot that is not here yet to all members; None if the line is unknown."""
    return PACKED * octets * members / line if line else None


def is_small(octets: int, copying: float | None) -> bool:
    """Return True if neither the snapshot's size nor its copy adds much to a restore."""
    return octets <= SMALL and (copying or 0) < SHORT


def expected(octets: int, copying: float | None = None) -> str:
    """Say what precedes the outage. ``copying``: the seconds that the copy takes on this line, if known."""
    work = f"before the run stops anything, each host must receive and restore {size(octets)}"
    if copying is None:
        return work
    return f"{work}; from here, the copy takes roughly {duration(max(1, round(copying)))}"

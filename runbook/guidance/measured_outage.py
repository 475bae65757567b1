"""The outage that triage and the question predict. A test keeps these figures equal to docs/dev/figures.md."""

from __future__ import annotations

from runbook.base.text import duration, size

HEALTHY = 18
"""Seconds for which the API of a small, healthy kubeadm cluster was down."""
DEAD = 31
"""Seconds from typing ``run`` to the first answer of that cluster, after a power cut that destroyed its data."""
UNTIL_READY = "until the API servers are ready again"
OUTAGE_PER_GB, RUN_PER_GB = 2.6, 45
"""Seconds that the outage and a whole run grow by on the lab, which has no API server that loads the objects."""
SMALL = 32 << 20
"""Bytes up to which a snapshot hardly changes these figures."""
PACKED = 0.43
"""The share that gzip leaves of the benchmark's data. Encrypted Secrets shrink less, and pods more."""
FASTER = "runbook is faster on a control plane or the bastion"


def copying(octets: int, members: int, line: float) -> float | None:
    """Return the seconds to send a snapshot that is not here yet to all members; None if the line is unknown."""
    return PACKED * octets * members / line if line else None


def is_small(octets: int, copying: float | None) -> bool:
    """Return True if neither the snapshot's size nor its copy adds much to a restore."""
    return octets <= SMALL and (copying or 0) < DEAD


def expected(octets: int | None, copying: float | None = None) -> str:
    """Return the outage for a snapshot of this size. ``copying``: the seconds that it takes on this line, if known."""
    if not octets or is_small(octets, copying):
        return UNTIL_READY
    outage = duration(round(HEALTHY + OUTAGE_PER_GB * octets / 1e9))
    back = duration(round(DEAD + RUN_PER_GB * octets / 1e9 + (copying or 0)))
    line = "plus the copy to each host" if copying is None else "with the copy on this network link"
    return f"{outage} or more for {size(octets)}; a dead cluster is back about {back} after `run` begins, {line}"

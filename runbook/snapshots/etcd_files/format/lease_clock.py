"""Date data by its Leases. etcd keeps no time, and each Lease has the clock of the machine that renews it. Pure."""

import time
from collections.abc import Sequence

COUNTED_LEASES = 5
"""How many Leases count. Even a cluster of one node renews three: the kubelet's, the scheduler's, the controllers'."""
_TOLERANCE_SECONDS = 20
"""Seconds. A kubelet renews its Lease every ten."""


def agreed_time(renewals: Sequence[float]) -> float:
    """Return the latest time of the largest group that agrees; 0 without a Lease.

    ``renewals`` has one time for each Lease, in seconds since 1970, and begins with the Lease that was written last.
    """
    times = [renewed_at for renewed_at in renewals if renewed_at][:COUNTED_LEASES]
    now = time.time()

    def weight(renewed_at: float) -> tuple[int, bool, float]:
        votes = sum(1 for other in times if renewed_at - _TOLERANCE_SECONDS <= other <= renewed_at)
        return votes, renewed_at <= now + _TOLERANCE_SECONDS, renewed_at

    return max(times, key=weight, default=0.0)


def agreed_time_since_restore(renewals: Sequence[tuple[int, float]], restored_at: int) -> float:
    """Return the :func:`agreed_time` of the Leases that were renewed since a restore; of all Leases if none was.

    ``renewals`` are pairs of revision and time. The Leases that a restore has brought along agree with each other, and
    until the controllers have a leader again, they may be the majority.
    """
    renewed = [renewed_at for revision, renewed_at in renewals if revision > restored_at]
    return agreed_time(renewed) or agreed_time([renewed_at for _, renewed_at in renewals])

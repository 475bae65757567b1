"""Tell the time in a log. etcd keeps none, and each Lease has the clock of the machine that renews it.

Only the control plane's Leases count, because any worker's clock may be wrong. A log without one uses the others.
"""

import re
from collections.abc import Iterable

from runbook.snapshots.etcd_files.format.protobuf import parse_renew_time

LEASES = b"/registry/leases/"
_COMPONENTS = r"kube-system/(kube-controller-manager|kube-scheduler|(kube-)?apiserver(-[a-z0-9]+)?)"
"""Other Leases in that namespace belong to add-ons such as cert-manager, which run on workers."""
_YEAR_3000 = 32_503_680_000
_SILENCE_SECONDS = 15
"""An API server and a kubelet renew their Leases every ten seconds."""


def lease_time(key: bytes, value: bytes) -> int:
    """Return when a Lease was renewed, in seconds since 1970; 0 for other keys."""
    seconds = int(parse_renew_time(value)) if key.startswith(LEASES) else 0
    return seconds if 0 < seconds < _YEAR_3000 else 0


def control_plane_leases(members: Iterable[str]) -> re.Pattern[bytes]:
    """Return a pattern for the whole keys of the control plane's Leases.

    kubeadm names each of etcd's ``members`` after its node. The API servers and the kubelets on those nodes go on
    renewing while the controllers are down.
    """
    kubelets = [f"kube-node-lease/{re.escape(name)}" for name in sorted(set(members))]
    return re.compile(LEASES + f"({'|'.join([_COMPONENTS, *kubelets])})".encode())


class LogClock:
    """The time after the renewals so far, in seconds since 1970; 0 before the first one.

    The fastest clock decides, so the time does not jump back and forth if the clocks differ. It goes back only after
    the fastest clock was corrected, or has fallen silent. If the whole control plane falls silent, the workers' Leases
    show how much time passes, but never what time it is.
    """

    def __init__(self, members: Iterable[str]) -> None:
        self.time = 0
        self.is_of_control_plane = False
        self._control_plane_leases = control_plane_leases(members)
        self._confirmed = 0
        """The last time that was read from a Lease."""
        self._renewals: dict[bytes, tuple[int, int]] = {}
        """For each Lease that was renewed since then: its last renewal, and the seconds since its first one."""

    def take(self, key: bytes, value: bytes) -> None:
        """Take the log's next put."""
        if not (renewed_at := lease_time(key, value)):
            return
        is_of_control_plane = bool(self._control_plane_leases.fullmatch(key))
        waited = self._measure_wait(key, renewed_at)
        if self.is_of_control_plane and not is_of_control_plane:
            if waited > 2 * _SILENCE_SECONDS:
                self.time = max(self.time, self._confirmed + waited)
            return
        is_better_clock = is_of_control_plane and not self.is_of_control_plane
        if is_better_clock or renewed_at >= self._confirmed or waited > _SILENCE_SECONDS:
            self.time = self._confirmed = renewed_at
            self.is_of_control_plane = is_of_control_plane
            self._renewals = {}

    def _measure_wait(self, key: bytes, renewed_at: int) -> int:
        """Return how long a Lease has been renewed since the time was confirmed. A jump of its clock counts little."""
        previous, waited = self._renewals.get(key, (renewed_at, 0))
        waited += min(max(0, renewed_at - previous), _SILENCE_SECONDS)
        self._renewals[key] = (renewed_at, waited)
        return waited

"""The time of a write comes from the control plane's Leases."""

import contextlib
import json

import pytest

from runbook.snapshots.members.recovery.log_clock import LEASES, LogClock
from runbook.snapshots.members.recovery.moment import rfc3339
from tests.support.made_log import THEN, MadeLog

SCHEDULER = "kube-system/kube-scheduler"
API_SERVER = "kube-system/apiserver-ab12"
OTHER_API_SERVER = "kube-system/apiserver-cd34"
WORKER = "kube-node-lease/m10"


def encode_renewal(seconds: int) -> bytes:
    return json.dumps({"spec": {"renewTime": rfc3339(THEN + seconds)}}).encode()


@pytest.mark.parametrize(
    ("renewals", "seconds"),
    [
        pytest.param([(SCHEDULER, 0), (WORKER, 300)], 0, id="a worker is ahead"),
        pytest.param([(SCHEDULER, 0), (WORKER, -60)], 0, id="a worker is behind"),
        pytest.param([(WORKER, 300), (SCHEDULER, 0)], 0, id="a worker has renewed first"),
        pytest.param([(SCHEDULER, 0), ("kube-system/cert-manager-controller", 300)], 0, id="an add-on is ahead"),
        pytest.param([(SCHEDULER, 0), (WORKER, 1), (WORKER, 303)], 0, id="a worker's clock jumps"),
        pytest.param([(SCHEDULER, 0), (WORKER, 300), (API_SERVER, 9)], 9, id="the controllers are down"),
        pytest.param([(SCHEDULER, 0), ("kube-node-lease/m1", 9)], 9, id="only a member's kubelet is left"),
        pytest.param(
            [(SCHEDULER, 0), *((WORKER, seconds) for seconds in range(300, 361, 10))],
            60,
            id="a worker measures the control plane's silence",
        ),
        pytest.param([(API_SERVER, 300), (OTHER_API_SERVER, 1)], 300, id="the fastest control plane decides"),
        pytest.param(
            [(API_SERVER, 300), (API_SERVER, 10), (API_SERVER, 20), (API_SERVER, 30)], 30, id="its clock is corrected"
        ),
        pytest.param([(WORKER, 5)], 5, id="the log has no other Lease"),
    ],
)
def test_the_time_after_some_renewals(renewals: list[tuple[str, int]], seconds: int) -> None:
    clock = LogClock(["m1"])
    for lease, renewed_after in renewals:
        clock.take(LEASES + lease.encode(), encode_renewal(renewed_after))
    assert clock.time - THEN == seconds


def test_a_write_before_the_control_planes_first_renewal_does_not_keep_a_workers_time() -> None:
    log = MadeLog()
    log.put_value(f"leases/{WORKER}", encode_renewal(300))
    log.write("configmaps/shop/prices", "kubectl-edit")
    log.put_value(f"leases/{API_SERVER}", encode_renewal(2))
    with contextlib.closing(log.open()) as writes:
        assert max(event.time for event in writes) == THEN + 2

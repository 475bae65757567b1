"""The row of `history`, on a lab with one node."""

import contextlib
import os
import queue
import re
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

from benchmarks.commands.costs import Cost, Shell
from benchmarks.commands.objects import encode, make_objects
from benchmarks.commands.rows import RELEASE, Bench, Goal, Row, Trial
from runbook.lab import Lab
from runbook.lab.fill import connect_etcd
from runbook.snapshots.members.recovery.moment import rfc3339
from tests.support.driver.lab import LabDriver

WRITERS = 8
STOP_KUBERNETES = "systemctl stop kubelet; crictl stop $(crictl ps -q --name kube-)"
"""The lab's API server cannot read protobuf."""
LOG_SECONDS = 2 * 3600
RENEWAL_SECONDS = 10
LEASE = b"/registry/leases/kube-system/apiserver-benchmark"


def encode_lease(renewed_at: int) -> bytes:
    lease = {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": {"name": "apiserver-benchmark"}}
    return encode(lease | {"spec": {"holderIdentity": "m1", "renewTime": renewed_at}})


def create_objects(lab: Lab, seed: int, count: int, began_at: int) -> None:
    """Write each object in a transaction of its own, as an API server does, and renew a Lease in between.

    The renewals spread the objects over ``LOG_SECONDS``. The objects stay roughly in their order.
    """
    waiting: queue.SimpleQueue[tuple[int, bytes, bytes]] = queue.SimpleQueue()
    for number, one in enumerate(make_objects(seed, count)):
        waiting.put((began_at + number * LOG_SECONDS // count, one.key, one.value()))
    renewing = threading.Lock()
    renewed_at = lease_revision = 0

    def write(_: int) -> None:
        nonlocal renewed_at, lease_revision
        lab.enter_operator()
        with contextlib.closing(connect_etcd(lab, lab.nodes[0])) as etcd, contextlib.suppress(queue.Empty):
            while True:
                now, key, value = waiting.get_nowait()
                with renewing:
                    if now >= renewed_at + RENEWAL_SECONDS:
                        renewed_at, lease_revision = now, etcd.put_if(LEASE, encode_lease(now), lease_revision) or 0
                        assert lease_revision
                assert etcd.put_if(key, value, 0)

    with ThreadPoolExecutor(WRITERS) as pool:
        list(pool.map(write, range(WRITERS)))


def prepare_history(bench: Bench, shell: Shell, size: int) -> Iterator[Trial]:
    name = f"history-{os.getpid()}"
    with contextlib.ExitStack() as held:
        held.callback(Lab(name).down)
        lab = Lab.up(name, nodes=1)
        lab.exec("m1", ["sh", "-ec", STOP_KUBERNETES], check=True)
        # The log begins with the lab's own Leases, so its hours lie in the future, and --since is given as a time.
        began_at = int(time.time())
        create_objects(lab, bench.seed, size, began_at)
        since = rfc3339(began_at + LOG_SECONDS * 9 // 10)
        plan = LabDriver(lab, shell.home).write_plan()

        def list_changes(**program: object) -> Cost:
            cost = lab.in_operator(lambda: shell.runbook("history", plan, "--since", since, **program))
            rows = re.findall(rb"(?m)^\d", shell.read_output())
            assert 0 < len(rows) < 2 * size // 10 + 2 * WRITERS, f"history printed {len(rows)} rows"
            return cost

        yield Trial(bench.with_both_programs(list_changes))


ROWS = (
    Row(
        "history",
        prepare_history,
        50_000,
        "writes in a member's log of two hours, of which --since selects the last tenth",
        [Goal("seconds", 1 / 2, RELEASE)],
    ),
)

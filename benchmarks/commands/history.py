"""The row of `history`, on a lab with one node."""

import contextlib
import os
import queue
import re
import time
from collections.abc import Iterable, Iterator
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
HOUR = 3600
HOURS = 10
RENEWAL_SECONDS = 10


def list_writes(seed: int, count: int, began_at: int) -> Iterator[tuple[bytes, bytes]]:
    """Yield the keys and values of so many objects, spread over ``HOURS`` by the Leases between them."""
    last_renewal = None
    for number, one in enumerate(make_objects(seed, count)):
        renewal = number * HOURS * HOUR // count // RENEWAL_SECONDS
        if renewal != last_renewal:
            last_renewal = renewal
            name = f"worker-{renewal}"
            lease = {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": {"name": name}}
            lease["spec"] = {"holderIdentity": name, "renewTime": began_at + renewal * RENEWAL_SECONDS}
            yield f"/registry/leases/kube-node-lease/{name}".encode(), encode(lease)
        yield one.key, one.value()


def create_objects(lab: Lab, writes: Iterable[tuple[bytes, bytes]]) -> None:
    """Write each object in a transaction of its own, as an API server does. They stay roughly in their order."""
    waiting: queue.SimpleQueue[tuple[bytes, bytes]] = queue.SimpleQueue()
    for pair in writes:
        waiting.put(pair)

    def write(_: int) -> None:
        lab.enter_operator()
        with contextlib.closing(connect_etcd(lab, lab.nodes[0])) as etcd, contextlib.suppress(queue.Empty):
            while True:
                assert etcd.put_if(*waiting.get_nowait(), 0)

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
        create_objects(lab, list_writes(bench.seed, size, began_at))
        since = rfc3339(began_at + (HOURS - 1) * HOUR)
        plan = LabDriver(lab, shell.home).write_plan()

        def list_changes(**program: object) -> Cost:
            cost = lab.in_operator(lambda: shell.runbook("history", plan, "--since", since, **program))
            rows = re.findall(rb"(?m)^\d", shell.read_output())
            assert 0 < len(rows) < 2 * size // HOURS + 2 * WRITERS, f"history printed {len(rows)} rows"
            return cost

        yield Trial(bench.with_both_programs(list_changes))


ROWS = (
    Row(
        "history",
        prepare_history,
        50_000,
        "writes in a member's log, of which --since selects the last tenth",
        [Goal("seconds", 1 / 3, RELEASE)],
    ),
)

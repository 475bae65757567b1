"""The row of `history`, on a lab with one node."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor

from benchmarks.commands.costs import Cost, Shell, measure_call
from benchmarks.commands.objects import Stored, make_objects
from benchmarks.commands.rows import Bench, Row, Trial
from runbook.lab import Lab
from runbook.lab.fill import connect_etcd
from tests.support.driver.lab import LabDriver

WRITERS = 8
STOP_KUBERNETES = "systemctl stop kubelet; crictl stop $(crictl ps -q --name kube-)"
"""The lab's API server cannot read protobuf."""
COPY_LOG = "cat /var/lib/etcd/member/wal/*.wal"


def create_objects(lab: Lab, objects: Sequence[Stored]) -> None:
    """Write each object in a transaction of its own, as an API server does."""

    def write(share: Sequence[Stored]) -> None:
        lab.enter_operator()
        with contextlib.closing(connect_etcd(lab, lab.nodes[0])) as etcd:
            for one in share:
                assert etcd.put_if(one.key, one.value(), 0)

    with ThreadPoolExecutor(WRITERS) as pool:
        list(pool.map(write, (objects[writer::WRITERS] for writer in range(WRITERS))))


def prepare_history(bench: Bench, shell: Shell, size: int) -> Iterator[Trial]:
    name = f"history-{os.getpid()}"
    with contextlib.ExitStack() as held:
        held.callback(Lab(name).down)
        lab = Lab.up(name, nodes=1)
        lab.exec("m1", ["sh", "-ec", STOP_KUBERNETES], check=True)
        create_objects(lab, list(make_objects(bench.seed, size)))
        plan = LabDriver(lab, shell.home).write_plan()

        def list_changes(**program: object) -> Cost:
            cost = shell.runbook("history", plan, "--all", **program)
            assert cost.lines >= size, f"history printed {cost.lines} lines for {size} changes"
            return cost

        def copy_log() -> Cost:
            ssh = ["ssh", "-F", str(lab.ssh_config), "root@m1", COPY_LOG]
            return measure_call(lambda: lab.exec_bytes("operator", ssh, timeout=600).check_returncode())

        yield Trial(bench.with_both_programs(list_changes) | {"ssh cat of the log": copy_log})


ROWS = (Row("history", prepare_history, 50_000, "changes in a member's log, all listed"),)

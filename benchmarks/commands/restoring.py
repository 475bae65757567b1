"""The row of a restore with many protective edits, on a lab with one node. Its figures cover only the outage."""

import contextlib
import os
import subprocess
import time
from base64 import b64encode
from collections.abc import Iterator
from functools import partial
from itertools import batched
from pathlib import Path

from benchmarks.commands.costs import Cost, Shell
from benchmarks.commands.rows import OURS, Bench, Goal, Row, Trial
from runbook.lab import Lab
from runbook.lab.fill import connect_etcd
from runbook.operate.replay import replay
from tests.support.driver.lab import LabDriver
from tests.support.protection import build_object, store_objects

FEW, WITH_FEW = 3, "with three edits"
RUNNING = {"active": 1}
FINISHED = {"succeeded": 1, "conditions": [{"type": "Complete", "status": "True"}]}


def write_jobs(lab: Lab, count: int, status: dict) -> None:
    names = [f"report-{number}" for number in range(count)]
    jobs = {f"jobs/default/{name}": build_object("Job", name, name, {}, status, namespace="default") for name in names}
    puts = [
        {"request_put": {"key": b64encode(key).decode(), "value": b64encode(value).decode()}}
        for key, value in store_objects(jobs).items()
    ]
    with contextlib.closing(connect_etcd(lab, lab.nodes[0])) as etcd:
        for batch in batched(puts, 100, strict=False):
            etcd.call("/v3/kv/txn", {"success": batch})


def restore_with_edits(responder: LabDriver, count: int) -> Cost:
    """Restore Jobs that have finished since. Return the cost of runbook's own process during the outage."""
    responder.etcdctl("m1", "del", "--prefix", "/registry/jobs/")
    responder.lab.in_operator(partial(write_jobs, responder.lab, count, RUNNING))
    responder.snapshot.unlink(missing_ok=True)
    responder.take_snapshot()
    responder.lab.in_operator(partial(write_jobs, responder.lab, count, FINISHED))
    responder.forget_runs()
    with responder.popen("run", responder.plan, "--yes") as process, contextlib.ExitStack() as held:
        held.callback(process.kill)
        began_at, cpu_before = wait_for_step(responder, process, "StopApiServers")
        ended_at, cpu_after = wait_for_step(responder, process, "StartControllers")
        output = process.communicate()
        assert process.returncode == 0, output
    history = replay(responder.lines())
    assert len(history.edits.edits) == count
    assert history.unwritten_transactions == ()
    responder.runbook("finish", "--yes")
    return Cost(ended_at - began_at, cpu_after - cpu_before)


def wait_for_step(responder: LabDriver, process: subprocess.Popen[str], step: str) -> tuple[float, float]:
    """Return the time at which the run sends the first command of this step, and its CPU seconds until then."""
    begin = f'"event":"begin","step":"{step}"'.encode()
    while not any(begin in path.read_bytes() for path in responder.home.glob("state/runs/*/journal.jsonl")):
        assert process.poll() is None, process.communicate()
        time.sleep(0.02)
    user_ticks, system_ticks = Path(f"/proc/{process.pid}/stat").read_text().split()[13:15]
    return time.monotonic(), (int(user_ticks) + int(system_ticks)) / os.sysconf("SC_CLK_TCK")


def prepare_edits(_: Bench, shell: Shell, size: int) -> Iterator[Trial]:
    name = f"edits-{os.getpid()}"
    with contextlib.ExitStack() as held:
        held.callback(Lab(name).down)
        responder = LabDriver(Lab.up(name, nodes=1), shell.home)
        responder.is_in_lab_network = True
        responder.lab.fill(objects=40)
        responder.write_plan()
        restore = partial(restore_with_edits, responder)
        yield Trial({WITH_FEW: partial(restore, FEW), OURS: partial(restore, size)})


ROWS = (Row("edits", prepare_edits, 10_000, "Jobs that a restore edits; only its outage", [Goal("cpu", 2, WITH_FEW)]),)

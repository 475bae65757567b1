"""Drill or verify many clusters. Each gets a new process, so memory stays flat and a crash affects one cluster."""

import contextlib
import json
import pickle
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor, as_completed
from dataclasses import replace
from typing import IO, cast

from runbook.base.background import ends_within, run_in_thread
from runbook.base.errors import Refused, RunbookError, Unavailable, Unverified, UsageError
from runbook.drill.fleet import pages, worker
from runbook.drill.record import Json
from runbook.plan.drill_plan import Drill
from runbook.plan.fleet_plan import FleetCluster, Inventory
from runbook.plan.time_limit import TimeLimit, describe_limit

WORKER = (sys.executable, "-P", "-m", worker.__name__)
GRACE_SECONDS = 10.0
"""Seconds for a worker to clean up. After that it is killed, and its janitor cleans up."""
ERRORS = {kind.code: kind for kind in (RunbookError, UsageError, Refused, Unverified, Unavailable)}


def select_clusters(inventory: Inventory, labels: Sequence[str], index: int | None) -> Inventory:
    """Keep the clusters with this index and with all these labels, each ``KEY=VALUE``. Raises UsageError."""
    clusters = inventory.clusters
    if index is not None and not 0 <= index < len(clusters):
        message = f"--index: found {index}; allowed for {inventory.file}: 0 to {len(clusters) - 1}"
        raise UsageError(message, reference="fleet-no-cluster")
    with_index = [cluster for cluster in clusters if index in (None, cluster.index)]
    matching = tuple(cluster for cluster in with_index if set(labels) <= set(pages.format_labels(cluster.labels)))
    if not matching:
        message = f"--selector: no cluster matches {' and '.join(labels)}; allowed: KEY=VALUE from {inventory.file}"
        raise UsageError(message, reference="fleet-no-cluster")
    return replace(inventory, clusters=matching)


def run(inventory: Inventory, verb: str, jobs: int, tell: Callable[[str], None]) -> list[Json]:
    """Do ``verb``, drill or verify, for ``jobs`` clusters at a time. Return the results in the inventory's order."""
    stop = threading.Event()
    pool = ThreadPoolExecutor(jobs)

    def run_cluster(cluster: FleetCluster) -> Json:
        try:
            result = _run_in_worker(verb, cluster.drill, inventory.timeout, stop)
        except OSError as error:
            result = worker.make_result(
                Unavailable(f"cannot start a worker: {error}", reference="drill-machine-failed")
            )
        return {"cluster": cluster.drill.name, "index": cluster.index, "labels": dict(cluster.labels), **result}

    try:
        futures = [pool.submit(run_cluster, cluster) for cluster in inventory.clusters]
        for count, future in enumerate(as_completed(futures), 1):
            result = future.result()
            tell(f"{count}/{len(futures)} {result['cluster']}: {pages.OUTCOMES[result['exit_code']]}")
        return [future.result() for future in futures]
    finally:
        pool.shutdown(wait=False, cancel_futures=True)
        stop.set()
        pool.shutdown()


def _run_in_worker(verb: str, drill: Drill, seconds: float, stop: threading.Event) -> Json:
    deadline = time.monotonic() + seconds
    # In its own session, the worker does not get the terminal's Ctrl-C as a second signal.
    with subprocess.Popen(WORKER, stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True) as process:
        answer = run_in_thread(cast("IO[bytes]", process.stdout).read)
        with cast("IO[bytes]", process.stdin) as task:
            pickle.dump((verb, drill), task)
            task.flush()
            while not ends_within(answer, 0.1):
                if stop.is_set() or time.monotonic() > deadline:
                    break
        with contextlib.suppress(subprocess.TimeoutExpired):
            process.wait(GRACE_SECONDS)
        process.kill()
        if process.wait() == 0:
            return dict(json.loads(answer.result()))
    if time.monotonic() > deadline:
        message = f"stopped after {describe_limit(TimeLimit(seconds, 'spec.timeout'))}"
        return worker.make_result(Unavailable(message, reference="fleet-timeout"))
    message = f"the worker ended with status {process.returncode}, perhaps for lack of memory"
    return worker.make_result(Unavailable(message, reference="drill-machine-failed"))


def worst_failure(results: Sequence[Json]) -> RunbookError | None:
    """Return the error with the lowest exit code. So 8, "retry", never hides a bad backup."""
    failed = [result for result in results if result["exit_code"]]
    if not failed:
        return None
    worst = min(failed, key=lambda result: result["exit_code"])
    count = f"{len(failed)} of {len(results)} clusters did not pass; " if len(results) > 1 else ""
    return ERRORS[worst["exit_code"]](f"{count}{worst['cluster']}: {worst['error']}", reference=worst["reference"])

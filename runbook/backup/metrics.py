"""Metrics about one cluster's snapshots, for Prometheus through node_exporter's textfile collector.

The file is read back before it is written, because the time of the last success must survive a failed run.
"""

import time
from collections.abc import Mapping
from pathlib import Path

from runbook.backup.textfile import Textfile
from runbook.hosts.programs.identity import count_lasting
from runbook.plan.backup_plan import Backup
from runbook.snapshots.stores.sidecar import Sidecar

PREFIX = "runbook_snapshot_"
_SUCCESS = "last_success_timestamp_seconds"
_AGE = "age_seconds"
HELP_TEXTS = {
    "last_run_timestamp_seconds": "Time of the last attempt to take a snapshot.",
    "last_run_success": "1 if the last attempt stored and verified a snapshot, and any bundle was complete, else 0.",
    _SUCCESS: "Time when the newest stored snapshot was taken. A suspect or untrusted one does not count.",
    "suspect": "1 if the last stored snapshot is of an empty or foreign cluster, else 0.",
    "members_differ": "1 if the last attempt saw members with different data, and so pruned nothing, else 0.",
    "members_unusable": "Members of the plan that could not have given a current snapshot at the last attempt.",
    "members_unplanned": "Members of the cluster that the plan does not have.",
    "prune_blocked": "1 if a hold, a wrong clock or the store has kept the last attempt from pruning, else 0.",
    "restorable_timestamp_seconds": "At the last attempt, ?latest had all writes up to this time; 0 if it would fail.",
    "objects": "Objects in the newest snapshot, without events and leases.",
    _AGE: "Age of the newest verified snapshot when this file was written. It does not grow between two runs, so an "
    f"alert uses time() - {PREFIX}{_SUCCESS}.",
    "verified_timestamp_seconds": "Time when a snapshot was last read completely and verified.",
    "size_bytes": "Size of the newest snapshot, neither compressed nor encrypted.",
    "stored_size_bytes": "Size of the newest snapshot in the store, compressed and encrypted.",
    "revision": "etcd revision of the newest snapshot.",
    "duration_seconds": "Time needed to take and store the newest snapshot.",
}
"""Help text by metric. All are gauges with the label ``cluster``."""
_METRICS = Textfile(PREFIX, HELP_TEXTS)
file = _METRICS.file
read = _METRICS.read


def object_count(sidecar: Sidecar) -> dict[str, float]:
    """Return the number of lasting objects as a metric, if they were counted."""
    return {"objects": count_lasting(sidecar.kinds)} if sidecar.kinds else {}


def write(directory: Path, cluster: str, values: Mapping[str, float], now: float) -> None:
    """Write these values atomically and keep the previous values of other metrics. Raises OSError.

    ``now`` is in seconds since 1970. It updates the age of the newest snapshot, even if none was added.
    """
    path = file(directory, cluster)
    merged = read(path) | dict(values)
    merged.pop(_AGE, None)
    if _SUCCESS in merged:
        merged[_AGE] = round(now - merged[_SUCCESS], 3)
    _METRICS.write(path, cluster, merged)


def record(backup: Backup, values: Mapping[str, float]) -> list[str]:
    """Write the values if the plan asks for metrics. Return a warning if that fails."""
    try:
        if backup.metrics:
            write(backup.metrics, backup.name, values, time.time())
    except OSError as error:
        return [
            f"cannot write metrics to {backup.metrics} (spec.metrics), so alerts do not see this run: {error.strerror}"
        ]
    return []

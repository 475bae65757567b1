"""Metrics about one cluster's drills, for node_exporter's textfile collector."""

import time
from collections.abc import Callable
from pathlib import Path

from runbook.backup.textfile import Textfile
from runbook.drill.record import Json

METRICS = Textfile(
    "runbook_drill_",
    {
        "last_run_timestamp_seconds": "Time of the last drill.",
        "last_run_success": "1 if the last drill passed and stored its evidence. 0 also while a drill runs.",
        "last_success_timestamp_seconds": "Time of the last such drill.",
        "rto_seconds": "Recovery time in the last such drill.",
        "rpo_seconds": "Age of the data in the last such drill.",
    },
)


def begin(directory: Path, cluster: str, tell: Callable[[str], None]) -> None:
    """Record a failure in advance, so that a drill that is killed or crashes counts as failed."""
    before = METRICS.read(METRICS.file(directory, cluster))
    _write(directory, cluster, before | {"last_run_timestamp_seconds": time.time(), "last_run_success": 0}, tell)


def write(directory: Path, result: Json, tell: Callable[[str], None], *, stored: bool) -> None:
    """Record a success from a statement's predicate. ``stored``: the evidence is in the store."""
    if stored and result["result"] != "FAILED":
        values = {name: result[name] for name in ("rto_seconds", "rpo_seconds") if result[name] is not None}
        values |= dict.fromkeys(("last_run_timestamp_seconds", "last_success_timestamp_seconds"), time.time())
        _write(directory, result["cluster"], values | {"last_run_success": 1}, tell)


def _write(directory: Path, cluster: str, values: dict[str, float], tell: Callable[[str], None]) -> None:
    try:
        METRICS.write(METRICS.file(directory, cluster), cluster, values)
    except OSError as error:
        tell(f"warning: cannot write the metrics to {directory}: {error.strerror}")

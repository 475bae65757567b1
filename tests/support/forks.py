"""Recorded forks, for tests of what respects them."""

import time

from runbook.plan.fork import Fork
from runbook.snapshots.stores import fork_records

BUMP = 1_000_000_000
HOUR = 3600


def make_fork(source, *, hours_ago, first=None, run="prod-1", generation=0, **more):
    """Return a restore in place that went back to the revision ``source``."""
    at = int(time.time() - hours_ago * HOUR)
    fields = {"by": "ana@laptop", "in_place": True, **more}
    return Fork(run, generation, at, source_revision=source, first_revision=first or source + BUMP, **fields)


def write_record(directory, *forks):
    """Put one run's record into a store that is a directory."""
    path = directory / fork_records.name_in_store(forks[-1])
    path.write_bytes(fork_records.format_record(forks))
    return path

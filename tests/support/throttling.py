"""Give a host of the lab only a fraction of a core, with a cgroup."""

import contextlib
import os
from pathlib import Path

CGROUPS = Path("/sys/fs/cgroup")
PERIOD = 100_000
"""Microseconds."""


def _processes_of(lab, host):
    """Return the host's first process and all that descend from it, parents first."""
    pids = [lab.host_pid(host)]
    for pid in pids:
        for children in Path(f"/proc/{pid}/task").glob("*/children"):
            with contextlib.suppress(OSError):
                pids += map(int, children.read_text().split())
    return pids


def _move(pids, cgroup):
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            (cgroup / "cgroup.procs").write_text(str(pid))


@contextlib.contextmanager
def throttled(lab, host, cores):
    """Limit the host to this part of a core until the block ends. Yields a function that sets another limit."""
    is_v2 = (CGROUPS / "cgroup.controllers").exists()
    parent = CGROUPS if is_v2 else CGROUPS / "cpu"
    cgroup = parent / f"runbook-throttled-{os.getpid()}"

    def limit_to(cores):
        quota = round(cores * PERIOD)
        if is_v2:
            (cgroup / "cpu.max").write_text(f"{quota} {PERIOD}")
        else:
            (cgroup / "cpu.cfs_quota_us").write_text(str(quota))

    cgroup.mkdir()
    try:
        _move(_processes_of(lab, host), cgroup)
        limit_to(cores)
        yield limit_to
    finally:
        limit_to(os.cpu_count())
        while pids := (cgroup / "cgroup.procs").read_text().split():
            _move(pids, parent)
        cgroup.rmdir()

"""Run `runbook snapshot follow` on the lab, and wait for what it ships."""

from __future__ import annotations

import contextlib
import subprocess
from collections.abc import Iterator

from runbook.backup.follow.service import METRICS
from runbook.lab.errors import LabError
from tests.lab.conftest import eventually
from tests.support.lab_backups import Keeper


@contextlib.contextmanager
def following(desk: Keeper) -> Iterator[subprocess.Popen[str]]:
    """Ends with SIGKILL."""
    process = desk.popen("snapshot", "follow", desk.backup)
    try:
        yield process
    finally:
        process.kill()
        print(process.communicate()[1])


def metric(desk: Keeper, name: str) -> float:
    return METRICS.read(METRICS.file(desk.home, "test")).get(name, 0)


def shipped(desk: Keeper, host: str) -> None:
    revision = desk.revision(host)
    eventually("the store has the revision", lambda: metric(desk, "revision") >= revision)


def _put(desk: Keeper, host: str) -> str:
    with contextlib.suppress(LabError):
        return desk.etcdctl(host, "put", "era", "kept")
    return ""

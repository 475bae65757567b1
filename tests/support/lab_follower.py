"""Run `runbook snapshot follow` on the lab, and wait for what it ships."""

import contextlib
import subprocess
from collections.abc import Iterator

from runbook.backup.follow.service import METRICS
from runbook.lab.errors import LabError
from tests.support.driver.lab import LabDriver
from tests.support.patience import eventually


@contextlib.contextmanager
def running_follower(responder: LabDriver) -> Iterator[subprocess.Popen[str]]:
    """Ends with SIGKILL."""
    process = responder.popen("snapshot", "follow", responder.backup)
    try:
        yield process
    finally:
        process.kill()
        print(process.communicate()[1])


def metric(responder: LabDriver, name: str) -> float:
    return METRICS.read(METRICS.file(responder.home, "test")).get(name, 0)


def await_shipped(responder: LabDriver, host: str) -> None:
    revision = responder.revision(host)
    eventually("the store has the revision", lambda: metric(responder, "revision") >= revision)


def _put(responder: LabDriver, host: str) -> str:
    with contextlib.suppress(LabError):
        return responder.etcdctl(host, "put", "era", "kept")
    return ""

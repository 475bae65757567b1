"""A guard blocks without an answer, but that must not keep the only node of a dead cluster from being restored."""

import shlex
from pathlib import Path

import pytest

from tests.lab.faults.triage.damage import do
from tests.lab.repair_runs import on
from tests.support.driver.lab import LabDriver

pytestmark = pytest.mark.lab

HOLD_FILES = """
import contextlib, fcntl, os, signal, sys, time
signal.signal(signal.SIGIO, signal.SIG_IGN)
files = [os.open(path, os.O_RDWR) for path in sys.argv[1:]]
while True:
    for file in files:
        with contextlib.suppress(OSError):
            fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_WRLCK)
    time.sleep(0.05)
"""
"""Whoever opens a file with such a lease hangs for 45 s. Its directory can still be listed and renamed."""


@pytest.fixture
def responder(fresh_lab, tmp_path: Path) -> LabDriver:
    made = LabDriver(fresh_lab(nodes=1), tmp_path)
    made.take_snapshot()
    made.runbook("init", *made.logins(), "--snapshot", made.snapshot, "-o", made.plan, "--force")
    return made


@pytest.mark.long
def test_a_restore_works_although_reading_the_old_data_hangs(responder: LabDriver) -> None:
    do(responder, "stop m1")
    files = "/var/lib/etcd/member/snap/db /var/lib/etcd/member/wal/*.wal"
    on(responder, "m1", f"setsid python3 -c {shlex.quote(HOLD_FILES)} {files} > /dev/null 2>&1 < /dev/null &")
    on(responder, "m1", "until ! timeout 1 head -c 1 /var/lib/etcd/member/snap/db > /dev/null; do sleep 0.1; done")
    on(responder, "m1", "systemctl start kubelet")
    responder.runbook("run", responder.plan, "--yes")
    assert responder.get("m1", "era") == "kept"
    warnings = [line["saw"] for line in responder.lines() if line.get("severity") == "warns"]
    assert any("could not search all of etcd's data" in warning for warning in warnings)


def test_a_dead_container_runtime_is_the_only_reason_for_the_refusal(responder: LabDriver) -> None:
    do(responder, "stop m1")
    on(responder, "m1", "systemctl start kubelet")
    crictl = "/usr/local/sbin/crictl"
    on(responder, "m1", f"printf '#!/bin/sh\\necho no such socket >&2; exit 1\\n' > {crictl}; chmod 755 {crictl}")
    responder.runbook("run", responder.plan, "--yes", code=3)
    blocking = [line for line in responder.lines() if line.get("severity") == "blocks"]
    print(*((line["check"], line["saw"], line["do"]) for line in blocking), sep="\n")
    assert {line["check"] for line in blocking} == {"Runtime"}
    assert all(line["ignorable"] for line in blocking)

    on(responder, "m1", f"rm {crictl}")
    responder.runbook("run", responder.plan, "--yes")
    assert responder.get("m1", "era") == "kept"

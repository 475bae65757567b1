"""Run, resume and rollback each lose their terminal in the outage."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

import pytest

from runbook.lab import Lab
from tests.faults.kit import begins
from tests.lab.kit import BUMP, Desk

pytestmark = pytest.mark.lab


@pytest.mark.parametrize("transport", ["fabric", "openssh"])
def test_each_command_goes_on_to_its_end(fresh_lab: Callable[..., Lab], tmp_path: Path, transport: str) -> None:
    lab = fresh_lab(nodes=1)
    desk = Desk(lab, tmp_path)
    ssh = {"identityFile": str(lab.identity), "knownHostsFile": str(lab.known_hosts), "transport": transport}
    desk.write_plan(ssh=ssh, verify={})
    revision = desk.take_snapshot()
    run = ("run", desk.plan, "--yes")
    if transport == "fabric":
        assert desk.hang_up(run, begins("StopEtcd")) == 0
    else:
        desk.kill_at(run, begins("StopApiServers"))
        assert desk.hang_up(("resume", "--yes"), begins("StopEtcd")) == 0
    desk.assert_restored(revision + BUMP)
    rollback = ("rollback", "--discard-writes", "--yes")
    assert desk.hang_up(rollback, begins("StopEtcd"), after=len(desk.lines())) == 0
    desk.assert_old(revision)

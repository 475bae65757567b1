"""Run, resume and rollback each lose their terminal in the outage."""

from collections.abc import Callable
from pathlib import Path

import pytest

from runbook.lab import Lab
from tests.support.driver.lab import LabDriver
from tests.support.driver.witness import BUMP
from tests.support.journal_commands import begins

pytestmark = pytest.mark.lab


@pytest.mark.parametrize("transport", ["fabric", "openssh"])
def test_each_command_goes_on_to_its_end(fresh_lab: Callable[..., Lab], tmp_path: Path, transport: str) -> None:
    lab = fresh_lab(nodes=1)
    responder = LabDriver(lab, tmp_path)
    ssh = {"identityFile": str(lab.identity), "knownHostsFile": str(lab.known_hosts), "transport": transport}
    responder.write_plan(ssh=ssh, verify={})
    revision = responder.take_snapshot()
    run = ("run", responder.plan, "--yes")
    if transport == "fabric":
        assert responder.hang_up(run, begins("StopEtcd")) == 0
    else:
        responder.kill_at(run, begins("StopApiServers"))
        assert responder.hang_up(("resume", "--yes"), begins("StopEtcd")) == 0
    responder.assert_restored(revision + BUMP)
    rollback = ("rollback", "--discard-writes", "--yes")
    assert responder.hang_up(rollback, begins("StopEtcd"), after=len(responder.lines())) == 0
    responder.assert_old(revision)

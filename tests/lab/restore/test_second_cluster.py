"""The first node is wiped, and only that host and an old snapshot are named."""

import json
from pathlib import Path

import pytest

from runbook.restore.checks.preflight.unlisted_members import KEEP_APART
from tests.lab.faults.triage.damage import _change_members, do
from tests.lab.large_databases import enlarged
from tests.lab.repair_runs import members, on
from tests.support.driver.lab import LabDriver

pytestmark = pytest.mark.lab


@pytest.fixture
def responder(fresh_lab, tmp_path: Path) -> LabDriver:
    """m1 serves an empty cluster, and the others have a write that the snapshot lacks."""
    made = LabDriver(enlarged(fresh_lab()), tmp_path)
    made.take_snapshot()
    do(made, "stop m1", "wipe m1", "start_empty m1")
    made.runbook("init", *made.logins(hosts="m1"), "--snapshot", made.snapshot, "-o", made.plan, "--force")
    return made


def test_the_restore_is_refused_also_without_their_quorum_and_growing_keeps_their_data(responder: LabDriver) -> None:
    responder.runbook("run", responder.plan, "--yes", code=3)
    assert responder.blocker("Peers", "10.0.1.12")["saw"].endswith(" m1")
    do(responder, "stop m3")
    for _ in ("with curl", "with openssl"):
        responder.runbook("run", responder.plan, "--yes", code=3)
        assert responder.blocker("Peers", "10.0.1.11")["saw"].endswith(" m1"), "its own list was read"
        on(responder, "m1", 'rm -f "$(command -v curl)"')

    do(responder, "stop m2")
    responder.runbook("run", responder.plan, "--yes")
    (grow,) = responder.home.glob("state/runs/*/grow.yaml")
    responder.runbook("run", grow, "--yes", code=3)
    responder.blocker("NewerData", "era")
    blocked = [line for line in responder.lines() if line.get("severity") == "blocks"]
    assert [line["host"] for line in blocked] == ["m2", "m3"]
    for line in blocked:
        responder.paste(line["do"].rpartition(": ")[2])
    responder.runbook("run", grow, "--yes")
    assert (set(members(responder)), responder.get("m3", "era")) == ({"m1", "m2", "m3"}, "kept")


def test_a_copy_on_a_host_outside_the_cluster_goes_on_with_a_warning(responder: LabDriver) -> None:
    _change_members(responder, "m2", "remove", f"{members(responder, 'm2')['m1']['ID']:x}")
    assert KEEP_APART in responder.runbook("run", responder.plan, "--yes").stderr
    assert (responder.get("m1", "era"), responder.get("m2", "era")) == ("kept", "lost")
    assert not list(responder.home.glob("state/runs/*/grow.yaml"))
    again = json.loads(responder.runbook("preview", "--check", responder.plan, "--output=json", code=None).stdout)[
        "findings"
    ]
    assert [one["do"] for one in again if one["check"] == "Peers"] == [KEEP_APART]


def test_the_newer_data_of_hosts_that_were_left_out_can_be_restored(responder: LabDriver) -> None:
    do(responder, "stop m2 m3")
    responder.runbook("run", responder.plan, "--yes")
    assert responder.triage()["recommended"] == "investigate"
    for name in ("m2", "m3"):
        on(responder, name, "systemctl start kubelet")
    responder.runbook(
        "init", *responder.logins(), "--snapshot", "member://m2?force=true", "-o", responder.plan, "--force"
    )
    responder.runbook("run", responder.plan, "--yes")
    assert [responder.get(name, "era") for name in members(responder)] == ["lost"] * 3

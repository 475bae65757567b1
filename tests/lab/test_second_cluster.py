"""The first node is wiped, and only that host and an old snapshot are named."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from runbook.checks.preflight.unlisted_members import KEEP_APART
from tests.faults.triage.damage import _change_members, do
from tests.faults.triage.kit import Responder
from tests.lab.kit import enlarged
from tests.lab.repairkit import members, on

pytestmark = pytest.mark.lab


@pytest.fixture
def desk(fresh_lab, tmp_path: Path) -> Responder:
    """m1 serves an empty cluster, and the others have a write that the snapshot lacks."""
    made = Responder(enlarged(fresh_lab()), tmp_path)
    made.take_snapshot()
    do(made, "stop m1", "wipe m1", "start_empty m1")
    made.runbook("init", *made.logins(hosts="m1"), "--snapshot", made.snapshot, "-o", made.plan, "--force")
    return made


def test_the_restore_is_refused_also_without_their_quorum_and_growing_keeps_their_data(desk: Responder) -> None:
    desk.runbook("run", desk.plan, "--yes", code=3)
    assert desk.blocker("Peers", "10.0.1.12")["saw"].endswith(" m1")
    do(desk, "stop m3")
    for _ in ("with curl", "with openssl"):
        desk.runbook("run", desk.plan, "--yes", code=3)
        assert desk.blocker("Peers", "10.0.1.11")["saw"].endswith(" m1"), "its own list was read"
        on(desk, "m1", 'rm -f "$(command -v curl)"')

    do(desk, "stop m2")
    desk.runbook("run", desk.plan, "--yes")
    (grow,) = desk.home.glob("state/runs/*/grow.yaml")
    desk.runbook("run", grow, "--yes", code=3)
    desk.blocker("NewerData", "era")
    blocked = [line for line in desk.lines() if line.get("severity") == "blocks"]
    assert [line["host"] for line in blocked] == ["m2", "m3"]
    for line in blocked:
        desk.paste(line["do"].rpartition(": ")[2])
    desk.runbook("run", grow, "--yes")
    assert (set(members(desk)), desk.get("m3", "era")) == ({"m1", "m2", "m3"}, "kept")


def test_a_copy_on_a_host_outside_the_cluster_goes_on_with_a_warning(desk: Responder) -> None:
    _change_members(desk, "m2", "remove", f"{members(desk, 'm2')['m1']['ID']:x}")
    assert KEEP_APART in desk.runbook("run", desk.plan, "--yes").stderr
    assert (desk.get("m1", "era"), desk.get("m2", "era")) == ("kept", "lost")
    assert not list(desk.home.glob("state/runs/*/grow.yaml"))
    again = json.loads(desk.runbook("preview", "--check", desk.plan, "--output=json", code=None).stdout)["findings"]
    assert [one["do"] for one in again if one["check"] == "Peers"] == [KEEP_APART]


def test_the_newer_data_of_hosts_that_were_left_out_can_be_restored(desk: Responder) -> None:
    do(desk, "stop m2 m3")
    desk.runbook("run", desk.plan, "--yes")
    assert desk.triage()["recommended"] == "investigate"
    for name in ("m2", "m3"):
        on(desk, name, "systemctl start kubelet")
    desk.runbook("init", *desk.logins(), "--snapshot", "member://m2?force=true", "-o", desk.plan, "--force")
    desk.runbook("run", desk.plan, "--yes")
    assert [desk.get(name, "era") for name in members(desk)] == ["lost"] * 3

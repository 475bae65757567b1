"""What would prevent a rollback is said before the restore, and the advice makes the rollback possible."""

import json
from pathlib import Path

import pytest

from tests.lab.faults.triage.damage import do
from tests.lab.repair_runs import on
from tests.support.driver.lab import LabDriver

pytestmark = pytest.mark.lab
WORKSPACE, MEMBER = "/var/lib/etcd-runbook", "/var/lib/etcd/member"


def warnings(responder: LabDriver) -> list[dict]:
    found = json.loads(responder.runbook("preview", "--check", responder.plan, "--output=json", code=None).stdout)[
        "findings"
    ]
    return [one for one in found if (one["check"], one["severity"]) == ("WayBack", "warns")]


def test_a_noexec_workspace_and_damaged_old_data_get_warnings_about_the_rollback(fresh_lab, tmp_path: Path) -> None:
    responder = LabDriver(fresh_lab(nodes=1), tmp_path)
    responder.take_snapshot()
    responder.write_plan()
    on(responder, "m1", f"d={WORKSPACE}; mkdir -p -m 700 $d && mount --bind $d $d && mount -o remount,bind,noexec $d")
    (warning,) = warnings(responder)
    assert warning["do"] in responder.runbook("run", responder.plan, "--yes").stderr
    assert "noexec" in responder.runbook("rollback", "--discard-writes", code=3).stderr
    responder.paste(warning["do"].rpartition(": ")[2])
    responder.runbook("rollback", "--discard-writes")
    assert responder.get("m1", "era") == "lost"

    do(responder, "stop m1")
    assert all(one["host"] for one in warnings(responder)), "only the warning about old data is for the whole plan"
    on(responder, "m1", f"dd if=/dev/zero of={MEMBER}/snap/db bs=4096 seek=2 count=200 conv=notrunc")
    assert ["m1" in one["saw"] for one in warnings(responder) if not one["host"]] == [True]

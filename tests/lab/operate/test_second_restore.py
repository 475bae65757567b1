"""Two restores in a row, and then the loss of the disk."""

import json
import shlex
import shutil
from pathlib import Path

import pytest

from tests.support.driver.lab import LabDriver

pytestmark = pytest.mark.lab
DELETED = "/registry/configmaps/default/prices"


def test_the_way_back_through_two_restores_and_the_record_on_the_host(fresh_lab, tmp_path: Path) -> None:
    responder = LabDriver(fresh_lab(nodes=1), tmp_path)
    plan = responder.write_plan()
    responder.take_snapshot()
    responder.put(DELETED, "{}")
    responder.etcdctl("m1", "del", DELETED)
    responder.runbook("run", plan, "--yes")
    first = responder.status()["run"]
    responder.runbook("run", plan, "--yes")

    history = json.loads(responder.runbook("history", plan, "--deleted", "--output=json").stdout)
    assert DELETED in [change["key"] for change in history["changes"]]
    assert [log["begins_with_restore"] for log in history["logs"]] == [False, True, True]

    backups = tmp_path / "backups"
    backups.mkdir()
    shutil.copy(responder.snapshot, backups / "etcd-1.db")
    responder.put("era", "given up")
    responder.lab.snapshot(backups / "etcd-2.db")

    refusal = responder.runbook("rollback", first, "--discard-writes", code=3).stderr
    (advice,) = (line for line in refusal.splitlines() if "member://" in line)
    words = shlex.split(advice)
    responder.runbook(*words[words.index("run") :], "--yes")
    assert responder.get("m1", "era") == "lost"

    shutil.rmtree(tmp_path / "state")  # a colleague's machine
    responder.runbook("run", plan, "--yes", "--snapshot", f"{backups.as_uri()}?latest")
    assert responder.get("m1", "era") == "kept"

"""One plan without a login, a snapshot or a bump serves two restores."""

import json
from collections.abc import Callable
from pathlib import Path

import pytest

from runbook.lab import Lab
from tests.support.driver.lab import LabDriver
from tests.support.driver.witness import BUMP
from tests.support.journal_commands import begins

pytestmark = pytest.mark.lab


def approved_run(responder: LabDriver, source: str | Path) -> tuple[str | Path, ...]:
    dry_run = responder.runbook("run", responder.plan, "--dry-run", "--snapshot", source, "--output", "json")
    return "run", responder.plan, "--snapshot", source, "--approve", json.loads(dry_run.stdout)["digest"]


def test_one_plan_file_serves_for_two_restores(
    fresh_lab: Callable[..., Lab], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    lab = fresh_lab(nodes=1)
    responder = LabDriver(lab, tmp_path)
    monkeypatch.setenv("HOME", str(tmp_path))
    (tmp_path / ".ssh").mkdir()
    (tmp_path / ".ssh/config").write_text("User ops\n")
    (tmp_path / "smoke.sh").write_text("true\n")
    responder.write_plan(snapshot={"from": "${SNAPSHOT}"}, verify={"checks": [{"name": "smoke", "run": "sh smoke.sh"}]})
    revision = responder.take_snapshot()
    # sshd takes root's key, but no shell starts, as on a cloud image.
    lab.exec("m1", ["sed", "-i", "/^root:/s#[^:]*$#/bin/false#", "/etc/passwd"], check=True)

    first = approved_run(responder, f"member://m1?until={revision}")
    responder.put("era", "written after the preview")
    responder.runbook(*first)
    responder.assert_restored(revision + BUMP)
    responder.runbook("finish", "--yes")
    responder.forget_runs()

    # Now sshd refuses root altogether.
    lab.exec("m1", ["sed", "-i", "/^root:/s#[^:]*$#/nonexistent#", "/etc/passwd"], check=True)
    # Only the disk shows the revision that the first restore has reached.
    lab.exec("m1", ["sh", "-c", "systemctl stop kubelet; crictl pods -q | xargs -r crictl stopp"], check=True)
    responder.write_plan(snapshot={"from": "${SNAPSHOT}"}, verify={}, restore={"startKubelet": True})
    responder.kill_at(approved_run(responder, responder.snapshot), begins("SwapData"))
    responder.runbook("resume", "--plan", responder.plan)
    responder.assert_restored(revision + 2 * BUMP)
    assert responder.revision("m1") < 3 * BUMP
    responder.runbook("finish", "--yes")

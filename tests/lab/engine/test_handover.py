"""A colleague with only a checkout sees a paused run, takes it over and ends it, naming only the plan."""

import json
import shutil
from collections.abc import Callable
from pathlib import Path

import pytest

from runbook.lab import Lab
from tests.support.driver.lab import LabDriver
from tests.support.driver.witness import BUMP
from tests.support.journal_commands import begins

pytestmark = [pytest.mark.lab, pytest.mark.gate("labs")]
PLAN = "prod/plan.yaml"
MESSAGE = "Ask whether the volumes match."
STEPS = [
    {"name": "hold", "at": "before-outage", "run": "sh argo.sh pause", "undo": "sh argo.sh continue"},
    {"name": "volumes", "at": "before-controllers", "pause": MESSAGE},
    {"name": "release", "at": "after-verify", "run": "sh argo.sh continue"},
]


def list_run_files(lab: Lab) -> str:
    """With sizes and times of change, also of the lock and the directories."""
    return lab.exec("m1", ["sh", "-c", "find /var/lib/etcd-runbook* -printf '%p %s %C@\\n' | sort"], check=True).stdout


def test_three_commands_name_only_the_plan(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    lab = fresh_lab(nodes=1)
    first = LabDriver(lab, tmp_path / "first")
    first.home.mkdir()
    first.write_plan(snapshot={"from": "nightly.db"}, steps=STEPS)
    (first.home / "argo.sh").write_text('echo "$1" > argo\n')
    colleague = LabDriver(lab, tmp_path / "checkout")
    shutil.copytree(first.home, colleague.home / "prod")
    checked_out = sorted(colleague.home.rglob("*"))
    revision = first.take_snapshot()
    first.put("era", "written after the snapshot")

    first.kill_at(("run", first.plan, "--snapshot", first.snapshot, "--yes"), begins("SwapData"))
    in_outage = colleague.runbook("status", PLAN, "--exit-code", "--output", "json", cwd=colleague.home, code=5)
    assert json.loads(in_outage.stdout)["outage_running"]
    first.runbook("resume", first.plan, code=4)  # the look has locked nobody out
    first.snapshot.unlink()

    files_before = list_run_files(lab)
    status = colleague.runbook("status", PLAN, cwd=colleague.home).stdout
    assert MESSAGE in status
    assert status.endswith(f"runbook adopt {PLAN}\n")
    assert list_run_files(lab) == files_before
    assert sorted(colleague.home.rglob("*")) == checked_out

    assert MESSAGE in colleague.runbook("adopt", PLAN, cwd=colleague.home).stdout
    colleague.runbook("resume", PLAN, cwd=colleague.home)
    first.assert_restored(revision + BUMP)
    assert (colleague.home / "prod/argo").read_text() == "continue\n"

    first.runbook("finish", first.plan, "--yes", code=2)
    colleague.runbook("finish", PLAN, "--yes", cwd=colleague.home)
    first.runbook("finish", first.plan, "--yes")
    assert json.loads(first.runbook("status", "--output", "json").stdout)["closed"]

"""The three commands that protect a cluster, and then each unit's own command."""

import json
import re
import shlex
from pathlib import Path

import pytest

from tests.support.driver.lab import LabDriver
from tests.support.stock_layouts import login

pytestmark = [pytest.mark.lab, pytest.mark.long]


def test_three_commands_give_snapshots_bundles_a_log_a_drill_and_metrics(fresh_lab, tmp_path, monkeypatch):
    responder = LabDriver(fresh_lab(nodes=1), tmp_path)
    monkeypatch.setenv("RUNBOOK_CACHE_DIR", str(tmp_path / "cache"))
    places = ("--store", tmp_path / "store", "--metrics", tmp_path / "metrics")
    responder.runbook("init", "--kind=backup", *login(responder.lab), *places, "-o", responder.plan)
    responder.runbook("snapshot", "save", responder.plan)
    script = Path(responder.document("snapshot", "schedule", responder.plan, "-o", tmp_path / "units")["script"])
    # The script would install services outside the lab, so only its command for the drill is typed.
    _, *words = shlex.split(re.search(r"as_service_user (.* drill fetch-etcd .*) \|\|", script.read_text())[1])
    responder.runbook(*words)
    for service in (tmp_path / "units").glob("*.service"):
        _, *words = shlex.split(re.search("ExecStart=(.*)", service.read_text())[1])
        responder.runbook(*words, *["--once"] * ("follow" in words))
    stored = json.loads(responder.runbook("snapshot", "list", responder.plan, "--output=json").stdout)["snapshots"]
    assert {(one["encrypted"], one["bundle"]["complete"]) for one in stored} == {("age", True)}
    assert any(one["segments"] for one in stored)
    assert {file.name.split("_")[1] for file in (tmp_path / "metrics").glob("*.prom")} == {
        "snapshot",
        "follow",
        "drill",
    }

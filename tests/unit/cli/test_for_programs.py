"""What scripts and editors rely on: streams of events, exit codes, schemas, and shell completion."""

import io
import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from runbook.base.errors import UsageError
from runbook.cli.confirm import build_confirmer
from runbook.plan.finding import Finding, Severity
from tests.support.driver.fake import FakeDriver

pytestmark = pytest.mark.slow

FORMAT = {"format": "runbook/events/v1", "event": "format"}

ROOT = Path(__file__).parents[3]


@pytest.fixture
def responder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> FakeDriver:
    return FakeDriver(tmp_path, monkeypatch)


def events(text: str) -> list[dict[str, Any]]:
    first, *rest = [json.loads(line) for line in text.splitlines()]
    assert first.items() >= FORMAT.items()
    assert all(event["message"] for event in rest)
    return rest


def test_a_stream_of_events_names_its_format_and_each_event_has_a_message(responder: FakeDriver) -> None:
    done = events(responder.runbook("run", str(responder.plan_path), "--yes", "--output", "json").stdout)
    assert (done[0]["event"], done[-1]["event"], done[-1]["state"]) == ("start", "result", "complete")
    assert any("OUTAGE BEGINS" in event["message"] for event in done)
    run = done[0]["run"]
    again = events(responder.runbook("resume", run, "--output", "json").stdout)
    assert [event["exit_code"] for event in again] == [0]
    refused = events(responder.runbook("run", str(responder.plan_path), "--output", "json", code=2).stdout)
    assert [event["reference"] for event in refused] == ["no-terminal"]


def test_the_status_has_plain_commands_and_their_notes_apart(responder: FakeDriver) -> None:
    run = responder.restore()
    document = json.loads(responder.runbook("status", run.id, "--output", "json").stdout)
    assert len(document["next"]) == len(document["next_notes"]) > 1
    assert not any("#" in command for command in document["next"])
    assert any(document["next_notes"])


def test_status_can_report_the_state_of_the_run_as_its_exit_code(responder: FakeDriver) -> None:
    run = responder.restore()
    responder.runbook("status", run.id, "--exit-code", code=0)
    lines = run.journal_path.read_bytes().splitlines(keepends=True)
    cut = next(i for i, line in enumerate(run.read_lines()) if line.get("step") == "StartEtcd")
    run.journal_path.write_bytes(b"".join(lines[:cut]))
    responder.runbook(
        "status", run.id, "--exit-code", "--follow", code=4
    )  # nobody works on it, so there is nothing to follow


def test_an_unverified_run_exits_with_7(responder: FakeDriver) -> None:
    responder.findings["verify"] = [Finding("NodesReady", "m1", Severity.BLOCKS, "m1 is not ready", "wait")]
    run = responder.restore(code=7)
    responder.runbook("status", run.id, "--exit-code", code=7)


def test_the_report_is_of_the_newest_run_with_an_outage(responder: FakeDriver) -> None:
    run = responder.restore()
    responder.findings["preflight"] = [Finding("DiskSpace", "m1", Severity.BLOCKS, "full", "make room")]
    responder.runbook("run", str(responder.plan_path), "--yes", code=3)
    assert run.id in responder.runbook("report").stdout


@pytest.mark.parametrize(("kind", "title"), [("restore", "EtcdRestore"), ("backup", "EtcdBackup")])
def test_the_schema_command_prints_the_schema_of_each_kind(responder: FakeDriver, kind: str, title: str) -> None:
    schema = json.loads(responder.runbook("schema", kind).stdout)
    assert schema["properties"]["kind"]["const"] == title


@pytest.mark.parametrize("shell", ["bash", "zsh", "fish"])
def test_the_completion_command_prints_a_script_for_each_shell(responder: FakeDriver, shell: str) -> None:
    assert "_RUNBOOK_COMPLETE" in responder.runbook("completion", shell).stdout


def test_a_shell_completes_the_id_of_a_run(responder: FakeDriver) -> None:
    run = responder.restore().id
    typed = {"COMP_WORDS": f"runbook status {run[:6]}", "COMP_CWORD": "2", "_RUNBOOK_COMPLETE": "bash_complete"}
    env = {**os.environ, **typed}
    done = subprocess.run([sys.executable, "-m", "runbook"], env=env, capture_output=True, text=True, check=False)
    assert run in done.stdout


def test_a_shell_completes_the_nodes_of_the_plan(responder: FakeDriver) -> None:
    words = f"runbook run {ROOT / 'plans/ha.yaml'} --without m"
    typed = {"COMP_WORDS": words, "COMP_CWORD": "4", "_RUNBOOK_COMPLETE": "bash_complete"}
    env = {**os.environ, **typed}
    done = subprocess.run([sys.executable, "-m", "runbook"], env=env, capture_output=True, text=True, check=False)
    assert done.stdout.split() == ["plain,m1", "plain,m2", "plain,m3"]


@pytest.mark.parametrize(("answer", "good"), [("prod", True), ("yes", False), ("", False)])
def test_run_asks_for_the_plans_name(monkeypatch: pytest.MonkeyPatch, answer: str, good: bool) -> None:
    terminal = io.StringIO(f"{answer}\n")
    monkeypatch.setattr(terminal, "isatty", lambda: True)
    monkeypatch.setattr(sys, "stdin", terminal)
    ask = build_confirmer(False, expected_answer="prod")
    if good:
        ask("Restore?")
        return
    with pytest.raises(UsageError) as caught:
        ask("Restore?")
    assert caught.value.reference == "not-confirmed"

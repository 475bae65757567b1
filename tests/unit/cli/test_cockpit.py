"""What a responder is shown: how much, with which help, and while a run moves."""

import json
import re
import time
from contextlib import ExitStack
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import click
import pytest
from click.shell_completion import ShellComplete

from benchmarks.cockpit import FULL, ROOT, USUAL, commands, dead, lines, ways_out
from runbook.cli.main import cli
from runbook.engine.runs.directory import Run
from runbook.plan.finding import Severity
from tests.support.driver.fake import FakeDriver


@pytest.fixture
def responder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> FakeDriver:
    return FakeDriver(tmp_path, monkeypatch)


@pytest.mark.slow
def test_a_checked_preview_fits_on_a_page(responder: FakeDriver) -> None:
    assert lines(responder, USUAL, "preview", "--check") <= 50


@pytest.mark.slow
def test_a_refusal_is_short_and_has_the_way_out(responder: FakeDriver) -> None:
    warnings = [finding for finding in USUAL if finding.severity is Severity.WARNS]
    for found in (FULL, *dead("m3")):
        without_warnings = lines(responder, [found], "run", "--yes", code=3)
        with_warnings = lines(responder, [*USUAL, found], "run", "--yes", code=3)
        assert without_warnings <= 11
        assert with_warnings <= 11 + len(warnings), "each warning has one line"
    assert ways_out(responder, "--without m3", "m3") == "3 of 3"
    assert ways_out(responder, "runbook triage", "m2", "m3") == "3 of 3"


def test_every_command_has_an_example_and_json(responder: FakeDriver) -> None:
    for command in commands():
        assert command.epilog, command.name
        assert isinstance(command, click.Group) or any("--output" in p.opts for p in command.params), command.name
    assert re.findall(r"\d+", cli.help or "") == [*"0123456789", "10", "130"]
    assert json.loads(responder.runbook("completion", "zsh", "--output", "json").stdout)["shell"] == "zsh"


def test_lab_exec_completes_hosts_and_prints_json(responder: FakeDriver) -> None:
    lab = SimpleNamespace(
        hosts=[SimpleNamespace(name=name) for name in ("m1", "w1")], argv=lambda _, words: words, operator_env=dict
    )
    responder.patch.setattr("runbook.cli.lab.Lab", lambda _: lab)
    assert [one.value for one in ShellComplete(cli, {}, "runbook", "").get_completions(["lab", "exec"], "m")] == ["m1"]
    typed = responder.runbook("lab", "exec", "--output", "json", "m1", "--", "sh", "-c", "echo hi; exit 9", code=9)
    assert json.loads(typed.stdout) == {"host": "m1", "exit_code": 9, "stdout": "hi\n", "stderr": ""}


def start_moving_run(responder: FakeDriver) -> ExitStack:
    """A run in its outage, with an engine. Closing the stack completes the run and ends the engine."""
    run, stack = responder.restore(), ExitStack()
    whole = run.journal_path.read_bytes()
    cut = next(i for i, line in enumerate(run.read_lines()) if line.get("step") == "StartEtcd")
    run.journal_path.write_bytes(b"".join(whole.splitlines(keepends=True)[:cut]))
    stack.enter_context(run.locked())
    stack.callback(run.journal_path.write_bytes, whole)
    return stack


@pytest.mark.slow
def test_status_follows_a_moving_run(responder: FakeDriver) -> None:
    with start_moving_run(responder) as engine:
        responder.runbook("status", "--exit-code", code=5)
        responder.patch.setattr("runbook.operate.status_reading.time", SimpleNamespace(sleep=lambda _: engine.close()))
        typed = responder.runbook("status", "--follow", "--exit-code", "--output", "json")
    assert [json.loads(line)["state"] for line in typed.stdout.splitlines()] == ["outage", "complete"]


@pytest.mark.slow
@pytest.mark.parametrize("output", ["text", "json"])
def test_a_followed_status_does_not_repeat_itself(responder: FakeDriver, output: str) -> None:
    run = responder.restore()
    journal = run.journal_path.read_bytes().splitlines(keepends=True)
    cuts = [i + 1 for i, line in enumerate(run.read_lines()) if line.get("step") == "StartEtcd"]
    looks = [cuts[0], cuts[1], cuts[-1], len(journal)]
    run.journal_path.write_bytes(b"".join(journal[: cuts[0]]))

    def go_on(_: float) -> None:
        time.sleep(0.15)  # the outage's clock moves
        run.journal_path.write_bytes(b"".join(journal[: looks.pop(0)]))
        if not looks:
            engine.close()

    with ExitStack() as engine:
        engine.enter_context(run.locked())
        responder.patch.setattr("runbook.operate.status_reading.time", SimpleNamespace(sleep=go_on))
        shown = responder.runbook("status", "--follow", "--output", output).stdout
    if output == "json":
        assert len(shown.splitlines()) == 4
    else:
        assert shown.count("Type next:") == 2
        assert re.findall(r"Start etcd \(11 of 17\): (.*)", shown) == ["in progress", "done"]


@pytest.mark.slow
def test_a_run_that_completes_while_status_looks_has_not_halted(responder: FakeDriver) -> None:
    with start_moving_run(responder) as engine:

        def end_engine(_: Any) -> None:
            engine.close()

        responder.patch.setattr(Run, "find_engine_process", end_engine)
        responder.runbook("status", "--exit-code")


def test_the_cronjob_names_the_image_with_all_etcd_versions(responder: FakeDriver) -> None:
    recipe, page = (ROOT / "Containerfile").read_text(), (ROOT / "docs/install.md").read_text()
    arguments = ["ETCD_3_5", "ETCD_3_6", "ETCD_3_7"]
    assert re.findall(r"^ARG (\w+)$", recipe, re.MULTILINE) == arguments
    assert re.findall(r"--build-arg (\w+)=etcd", page) == arguments
    (image,) = re.findall(r"podman push (\S+)", page)
    assert image in responder.runbook("snapshot", "schedule", str(ROOT / "plans/backup.yaml")).stdout

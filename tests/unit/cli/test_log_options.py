"""--verbose and --log-file: what is sent to the hosts, without secrets, and never in the way."""

import io
import json
import os
import stat
from pathlib import Path

import click
import pytest

from runbook.base import debug_log
from runbook.base.redaction import MASK, Secret
from runbook.base.shell import Script
from runbook.cli.log_options import format_log_line
from runbook.cli.output import make_listener
from runbook.hosts.remote_command import log_result
from runbook.operate.view.progress.plain import PlainView
from runbook.plan.finding import Finding, Severity
from runbook.plan.step import Command, Result, Upload
from tests.support.driver.fake import FakeDriver
from tests.support.fake.tty import FakeTty
from tools.command_reference import every_command

TALK = {"run", "resume", "rollback", "finish", "preview", "adopt", "init", "diagnose"}
TALK |= {f"snapshot {verb}" for verb in ("save", "verify", "push", "fetch", "list", "prune")}
"""Commands that talk to hosts."""


@pytest.fixture
def responder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> FakeDriver:
    return FakeDriver(tmp_path, monkeypatch)


def test_every_command_that_talks_to_hosts_has_both_options() -> None:
    found = {context.command_path.removeprefix("runbook "): context.command for context in every_command()}
    for name in TALK:
        options = {word for option in found[name].params if isinstance(option, click.Option) for word in option.opts}
        assert {"--verbose", "--log-file"} <= options, name


@pytest.mark.slow
def test_the_log_file_of_a_run_is_private_and_matches_the_verbose_output(responder: FakeDriver) -> None:
    file = responder.home / "log"
    old = os.umask(0)
    try:
        typed = responder.runbook("run", str(responder.plan_path), "--yes", "--verbose", "--log-file", str(file))
    finally:
        os.umask(old)
    lines = [json.loads(line) for line in file.read_text().splitlines()]
    assert lines[0]["event"] == "started"
    assert lines[0]["typed"][:2] == ["runbook", "run"]
    assert len(lines) > 5
    assert stat.S_IMODE(file.stat().st_mode) == 0o600
    assert all(format_log_line(json.dumps(line)) in typed.stderr for line in lines)
    assert debug_log.logger() is debug_log._SILENT


def test_the_error_is_the_last_line(responder: FakeDriver) -> None:
    responder.findings["preflight"] = [Finding("DiskSpace", "m1", Severity.BLOCKS, "full", "make room")]
    file = responder.home / "log"
    file.write_text("kept\n")
    responder.runbook("run", str(responder.plan_path), "--yes", "--log-file", str(file), code=3)
    first, *_, last = file.read_text().splitlines()
    assert first == "kept"
    assert json.loads(last)["exit_code"] == 3


@pytest.mark.parametrize("file", ["/dev/full", "/no/such/directory/log", "/proc/version"])
@pytest.mark.slow
def test_a_log_that_cannot_be_written_stops_nothing(responder: FakeDriver, file: str) -> None:
    assert "complete" in responder.runbook("run", str(responder.plan_path), "--yes", "--log-file", file).stdout


def test_commands_are_logged_without_secrets_and_without_long_output() -> None:
    lines: list[str] = []
    command = Command(("sh", "-c", Script("READ", "a\nb"), Secret("hunter22")))
    with debug_log.also_logging_to(lines.append):
        log_result("m1", command, Result(0, "the whole database", seconds=0.5))
        log_result("m1", command, Result(3, err="\x1b[2Jno space"))
        log_result("m1", Upload("/tmp/x", "abc", content=b"hunter22"), Result(None, err="no answer"))
    log_result("m1", command, Result(0))
    assert len(lines) == 3
    assert "hunter22" not in "".join(lines)
    assert "database" not in "".join(lines)
    first, second, third = map(format_log_line, lines)
    assert "m1: sh -c <READ> " in first
    assert "[0]" in first
    assert "[3]" in second
    assert "no space" in second
    assert "\x1b" not in second
    assert "m1: upload /tmp/x " in third
    assert "[no answer]" in third


@pytest.mark.parametrize(
    "output",
    [
        "\x1b[1mpassword\x1b[0m: hunter22\n",
        "apiVersion: v1\ndata:\n" + "  filler: YQ==\n" * 2000 + "  db: hunter22\nkind: Secret\n",
    ],
    ids=["coloured", "a long Secret"],
)
def test_the_output_of_a_custom_step_is_masked_as_in_its_file(output: str) -> None:
    lines: list[str] = []
    with debug_log.also_logging_to(lines.append):
        log_result("m1", Command(("sh", "-c", "./hold.sh"), on_output=print), Result(1, err=output))
    (line,) = lines
    assert MASK in json.loads(line)["said"]
    assert "hunter22" not in line


def test_the_live_view_is_not_used_while_the_log_goes_to_the_terminal(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("TERM", "xterm")
    monkeypatch.delenv("NO_COLOR", raising=False)
    assert isinstance(make_listener("text", FakeTty(), io.StringIO(), redraws=False), PlainView)
    assert not isinstance(make_listener("text", FakeTty(), io.StringIO()), PlainView)

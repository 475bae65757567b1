"""Wrong command lines, bugs, and outputs that cannot take what is printed; each in a real process where it matters."""

import json
import os
import re
import stat
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from tests.support.driver.fake import FakeDriver

pytestmark = pytest.mark.slow

PLAN = Path(__file__).parents[3] / "plans/ha.yaml"


@pytest.fixture
def responder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> FakeDriver:
    return FakeDriver(tmp_path, monkeypatch)


# Wrong command lines.

WRONG = {
    "missing argument": ("run",),
    "unknown option": ("resume", "--no-such-option"),
    "unknown command": ("nothing",),
    "unknown command of a group": ("snapshot", "nothing"),
    "option before the command": ("--no-such-option",),
    "invalid value": ("rollback", "--above", "0"),
}


@pytest.mark.parametrize("case", WRONG)
@pytest.mark.parametrize(
    "option", [pytest.param(("--output", "json"), id="two words"), pytest.param(("--output=json",), id="one word")]
)
def test_a_wrong_command_line_is_an_error_like_any_other(
    responder: FakeDriver, case: str, option: tuple[str, ...]
) -> None:
    words = WRONG[case]
    *before, found = [json.loads(line) for line in responder.runbook(*words, *option, code=2).stdout.splitlines()]
    assert [line["event"] for line in before] == (["format"] if words[0] in ("run", "resume", "rollback") else [])
    assert found["event"] == "result"
    assert found["reference"] == "wrong-usage"
    assert found["exit_code"] == 2
    assert found["next"][0].endswith(" --help")
    other = json.loads(responder.runbook("status", "none", "--output", "json", code=2).stdout)
    assert set(found) == set(other)


def test_people_see_the_usage_and_no_json(responder: FakeDriver) -> None:
    typed = responder.runbook("run", "--output", "jsonl", code=2)
    assert typed.stdout == ""
    assert typed.stderr.startswith("Usage: runbook run [OPTIONS] PLAN\n")
    assert re.search(r"^Reference: +wrong-usage$", typed.stderr, re.MULTILINE)


# Real processes.


PIPES = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE}


def run_process(tmp_path: Path, *words: object, code: str = "", encoding: str = "", **streams: Any) -> Any:
    """Run the program, or this code in its place, to its end. ``streams``: other places than pipes."""
    env = {**os.environ, "RUNBOOK_STATE_DIR": str(tmp_path / "state")}
    env |= {"PYTHONIOENCODING": encoding} if encoding else {}
    argv = [sys.executable, *(("-c", code) if code else ("-m", "runbook")), *map(str, words)]
    return subprocess.run(argv, env=env, timeout=60, check=False, **{**PIPES, **streams})


def open_pipe_without_reader() -> int:
    """Return the end of a pipe that nobody reads any more."""
    reader, writer = os.pipe()
    os.close(reader)
    return writer


@pytest.mark.parametrize("encoding", ["latin-1", "utf-8"])
def test_a_character_that_the_terminal_lacks_is_escaped(tmp_path: Path, encoding: str) -> None:
    done = run_process(tmp_path, "validate", "✓.yaml", encoding=encoding)
    assert done.returncode == 2
    assert "✓.yaml".encode(encoding, "backslashreplace") in done.stdout + done.stderr


def test_a_closed_output_pipe_does_not_change_the_exit_code(tmp_path: Path) -> None:
    bad = tmp_path / "bad.yaml"
    bad.write_text("kind: EtcdRestore\n")
    for words, code in ((("preview", PLAN), 0), (("validate", bad, "--output", "json"), 2)):
        writer = open_pipe_without_reader()
        done = run_process(tmp_path, *words, stdout=writer)
        os.close(writer)
        assert done.returncode == code
        assert b"internal" not in done.stderr


def test_a_full_disk_behind_the_output_is_not_reported_as_a_bug(tmp_path: Path) -> None:
    with open("/dev/full", "w") as full:
        done = run_process(tmp_path, "runs", "--output", "json", stdout=full)
        assert done.returncode == 2
        assert b"output-unwritable" in done.stderr
        assert run_process(tmp_path, "status", "none", "--output", "json", stdout=full, stderr=full).returncode == 2
        assert run_process(tmp_path, "preview", PLAN, stderr=full).returncode == 0
    assert not list((tmp_path / "state").glob("crash-*"))


CRASH = """
import sys, runbook.cli.runs as verb
from runbook.cli.main import main
def broken(*_):
    password = "hunter22"
    raise KeyError("password: hunter22")
verb.runs.all_runs = broken
main()
"""


def test_a_bug_leaves_a_report_without_secrets(tmp_path: Path) -> None:
    done = run_process(tmp_path, "runs", code=CRASH)
    assert done.returncode == 1
    (report,) = (tmp_path / "state").glob("crash-*.log")
    assert str(report) in done.stderr.decode()
    assert stat.S_IMODE(report.stat().st_mode) == 0o600
    text = report.read_text()
    assert "Traceback" in text
    assert "in broken" in text
    assert "runbook runs" in text
    assert "hunter22" not in text + done.stderr.decode()


def test_a_bug_on_a_full_disk_is_still_shown(tmp_path: Path) -> None:
    (tmp_path / "state").write_text("not a directory")
    done = run_process(tmp_path, "runs", code=CRASH)
    assert done.returncode == 1
    assert b"KeyError" in done.stderr
    assert b"crash-" not in done.stderr


def test_a_bug_during_a_run_leaves_a_report_too(responder: FakeDriver) -> None:
    def crash(_: object) -> None:
        raise RuntimeError("token: hunter22")

    responder.patch.setattr("runbook.engine.engine.Engine.run_forward", crash)
    typed = responder.runbook("run", str(responder.plan_path), "--yes", code=1)
    (report,) = (responder.home / "state").glob("crash-*.log")
    assert str(report) in typed.stderr
    assert "RuntimeError" in report.read_text()
    assert "hunter22" not in report.read_text() + typed.stderr


def test_help_reports_that_its_output_cannot_be_written_to_a_full_disk(tmp_path: Path) -> None:
    with Path("/dev/full").open("w") as full:
        done = run_process(tmp_path, "--help", stdout=full)
    assert done.returncode == 2
    assert b"output-unwritable" in done.stderr


def test_a_long_preview_is_paged_on_a_terminal(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    pager = tmp_path / "pager"
    pager.write_text('#!/bin/sh\ncat > "$0.got"\n')
    pager.chmod(0o700)
    monkeypatch.setenv("PAGER", str(pager))
    leader, follower = os.openpty()
    with os.fdopen(leader), os.fdopen(follower) as terminal:
        assert run_process(tmp_path, "preview", "--commands", PLAN, stdin=terminal, stdout=terminal).returncode == 0
    assert (tmp_path / "pager.got").read_text().splitlines()[-1].startswith("digest: ")

"""The runs of this machine: their directories are durable, and a strange one takes no command down."""

import errno
import json
import os
import re
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from runbook.base.errors import RunbookError
from runbook.engine.runs import directory as runs
from runbook.engine.runs import signing
from tests.support.driver.in_process import invoke
from tests.support.golden import golden

GOOD = "prod-20260409t140000z-0001"


@pytest.fixture(autouse=True)
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("RUNBOOK_STATE_DIR", str(tmp_path))
    return tmp_path


@pytest.mark.slow
@pytest.mark.parametrize("stamp", ["20261399t140000z", "99999999t999999z", "20260230t250000z", "00000000t000000z"])
def test_a_run_directory_with_an_impossible_time_in_its_name_breaks_no_command(home: Path, stamp: str) -> None:
    runs.create(GOOD, b"plan", {"plan_sha256": "", "nodes": ["m1"]})
    strange = runs.create(f"prod-{stamp}-0002", b"plan", {"plan_sha256": "", "nodes": ["m1"]})
    assert {run.id for run in runs.all_runs()} == {GOOD, strange.id}
    for words in (["runs"], ["status", GOOD], ["status", strange.id]):
        assert invoke(*words).exit_code == 0


def test_a_pipe_in_place_of_the_journal_does_not_block_runs_or_status(home: Path) -> None:
    runs.create(GOOD, b"plan", {"plan_sha256": "", "nodes": ["m1"]})
    (home / "runs/pipe").mkdir()
    os.mkfifo(home / "runs/pipe/journal.jsonl")
    assert invoke("runs").exit_code == 0
    done = invoke("status", "pipe")
    assert done.exit_code == 4


def test_the_name_of_a_runs_directory_is_durable(home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    synced: list[str] = []
    real = os.fsync

    def fsync(fd: int) -> None:
        synced.append(os.readlink(f"/proc/self/fd/{fd}"))
        real(fd)

    monkeypatch.setattr(os, "fsync", fsync)
    monkeypatch.setenv("RUNBOOK_STATE_DIR", str(home / "new/state"))
    runs.create(GOOD, b"plan", {})
    assert {str(home), *(str(home / way) for way in ("new", "new/state", "new/state/runs"))} <= set(synced)
    with pytest.raises(RunbookError):
        runs.create(GOOD, b"plan", {})


def test_a_strange_directory_is_not_taken_for_a_run_that_is_meant(home: Path) -> None:
    """``status``, ``resume`` and the others mean the only run there is, and say what they left out."""
    good = runs.create(GOOD, b"plan", {"plan_sha256": "", "nodes": ["m1"]})
    runs.create("prod-20261399t140000z-0002", b"plan", {"plan_sha256": "", "nodes": ["m1"]})
    (home / "runs/pipe").mkdir()
    os.mkfifo(home / "runs/pipe/journal.jsonl")
    (home / "runs/device").mkdir()
    (home / "runs/device/journal.jsonl").symlink_to("/dev/tty")
    (home / "runs/file").touch()
    (home / "runs/loop").symlink_to("loop")
    done = invoke("status", "--output", "json")
    assert json.loads(done.stdout)["run"] == good.id
    named = [name for name in ("0002", "pipe", "device", "file", "loop") if re.search(rf"[/-]{name}\b", done.stderr)]
    assert named == ["0002", "pipe", "device"]
    golden(*sorted(done.stderr.splitlines()))


@pytest.mark.parametrize("name", ["journal.jsonl", "lock", "plan.yaml", "plan.resumed.yaml", signing.KEY_FILE])
@pytest.mark.parametrize("verb", ["status", "runs", "report", "resume"])
def test_a_pipe_in_place_of_any_file_of_a_run_blocks_no_command(home: Path, name: str, verb: str) -> None:
    run = runs.create(GOOD, b"plan", {"plan_sha256": "", "nodes": ["m1"], "plan_base": "/"})
    (run.path / name).unlink(missing_ok=True)
    os.mkfifo(run.path / name)
    done = invoke(verb) if verb == "runs" else invoke(verb, GOOD)
    assert done.exit_code != 1, done.output


def test_an_unreadable_run_of_another_user_is_listed_with_the_reason(
    home: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Begun with sudo, with this user's home: its directory cannot be looked into."""
    runs.create(GOOD, b"plan", {"plan_sha256": "", "nodes": ["m1"]})
    other = runs.create("prod-20260409t150000z-0002", b"plan", {"plan_sha256": "", "nodes": ["m1"]})
    real, opened = os.stat, os.open

    def closed(path: Any, *args: Any, call: Callable[..., Any], **options: Any) -> Any:
        if str(path).startswith(f"{other.path}/"):
            raise PermissionError(errno.EACCES, "Permission denied", str(path))
        return call(path, *args, **options)

    monkeypatch.setattr(os, "stat", partial(closed, call=real))
    monkeypatch.setattr(os, "open", partial(closed, call=opened))
    done = invoke("runs", "--output", "json")
    told = {run["run"]: run.get("why", "") for run in json.loads(done.stdout)["runs"]}
    assert "Permission denied" in told[other.id]
    assert not told[GOOD]

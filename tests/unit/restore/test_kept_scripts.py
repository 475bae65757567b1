"""What `finish` has kept for one run survives the scripts of a later run."""

import subprocess

import pytest

from runbook.plan.kept_files import REMOVE_EVERYTHING
from runbook.repair import scripts as repair_scripts
from runbook.restore import scripts


def run_script(text, *arguments):
    argv = ["sh", "-c", text, "runbook", *map(str, arguments)]
    return subprocess.run(argv, check=True, capture_output=True, text=True).stdout


def create_kept_directory(parent, file):
    kept = parent / ".first.old"
    kept.mkdir(parents=True)
    (kept / "kept-by-finish").touch()
    (kept / file).write_text("the only copy")


@pytest.mark.parametrize(
    ("names", "is_kept"),
    [
        pytest.param((".second.old",), True, id="a plain finish"),
        pytest.param(REMOVE_EVERYTHING, False, id="with --discard-kept"),
    ],
)
def test_a_data_directory_that_was_set_aside_whole_is_kept_with_what_it_contains(tmp_path, names, is_kept):
    old = tmp_path / ".second.old"
    create_kept_directory(old, "db")
    output = run_script(scripts.SWEEP, tmp_path / "etcd", "", "second", tmp_path / "work/second", tmp_path, *names)
    assert (old / ".first.old/db").exists() is is_kept
    assert output.split() == ([str(old)] if is_kept else [])


def test_a_repair_moves_a_kept_log_out_of_the_directory_that_etcd_deletes(tmp_path):
    data, wal = tmp_path / "data", tmp_path / "wal"
    create_kept_directory(wal, "0.wal")
    run_script(repair_scripts.SET_ASIDE, data, wal, data / ".second.1.old", tmp_path / "marker")
    assert (data / ".first.old/wal/0.wal").read_text() == "the only copy"


def test_data_is_removed_only_if_it_is_named(tmp_path):
    for ending in ("old", "back-1.old", "discarded", "open-7.old", "restored", "back-1.source"):
        (tmp_path / f".run.{ending}").mkdir()
        (tmp_path / f".run.{ending}/db").touch()
    output = run_script(scripts.SWEEP, tmp_path, "", "run", tmp_path / "work/run", "", ".run.old")
    kept = {str(tmp_path / f".run.{ending}") for ending in ("back-1.old", "discarded", "open-7.old")}
    assert set(output.split()) == kept
    assert set(map(str, tmp_path.iterdir())) == kept

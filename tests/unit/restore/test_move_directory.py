"""The script of ``strategy: new-directory``, with a real shell, on states that the crash sweep cannot reach."""

import subprocess
import sys

import pytest

from runbook.restore import scripts

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="the script needs the programs of a Linux host")


def unretire(planned, new, generation):
    words = ("unretire", planned, new, planned, "run.2", generation)
    subprocess.run(["sh", "-c", scripts.MOVE_DIRECTORY, "runbook", *words], check=True)


def test_the_restored_data_returns_without_the_disk_of_the_old_path(tmp_path):
    planned, new, generation = tmp_path / "etcd", tmp_path / "etcd-run", tmp_path / "generation"
    (tmp_path / ".run.2.old/member").mkdir(parents=True)
    planned.symlink_to("missing-disk/etcd")
    generation.mkdir()
    for marker in ("from-new", "moving", "had-data"):
        (generation / marker).touch()
    unretire(planned, new, generation)
    assert (new / "member").is_dir()


def test_the_old_path_stays_blocked_if_a_rollback_stopped_at_its_first_marker(tmp_path):
    """Those releases write ``moving`` before ``from-new``."""
    planned, new, generation = tmp_path / "etcd", tmp_path / "etcd-run", tmp_path / "generation"
    (new / "member").mkdir(parents=True)
    planned.write_text("the blocker")
    generation.mkdir()
    (generation / "moving").touch()
    unretire(planned, new, generation)
    assert str(new) in planned.read_text()
    assert (new / "member").is_dir()

"""The scripts that tell from a member's log whether clients have written since a position."""

import subprocess

import pytest

from runbook.restore import scripts
from runbook.restore.actions.outage_questions import ANY_OBJECT, ONLY_LEASES
from tests.support.wal import LogFiles, proto, put

PREALLOCATED = 1 << 16
REVOKE = proto((9, proto((1, 0x1234))))
OBJECT = "/registry/configmaps/default/a"


def ask(script, *arguments):
    return subprocess.check_output(["sh", "-c", script, "runbook", *arguments], text=True).split()


def save(log, directory):
    """Write in place, as etcd does, so that each file keeps its inode."""
    for name, data in log.files.items():
        (directory / name).write_bytes(data.ljust(PREALLOCATED, b"\0"))


@pytest.fixture
def log(tmp_path):
    files = LogFiles().cut().entry(1, 1, put(OBJECT)).cut(2).entry(2, 1, put(OBJECT, "\0" * 300))
    save(files, tmp_path)
    return files


@pytest.mark.parametrize(
    ("happen", "is_written"),
    [
        pytest.param(lambda log: log, False, id="nothing"),
        pytest.param(lambda log: log.entry(3, 1, REVOKE), False, id="a lease expires"),
        pytest.param(lambda log: log.entry(3, 2).state(2, 1, 3), False, id="an election"),
        pytest.param(lambda log: log.cut(3).entry(3, 1, REVOKE), False, id="a new file without a write"),
        pytest.param(lambda log: log.entry(3, 1, put("/calico/a")), False, id="another program's key"),
        pytest.param(lambda log: log.entry(3, 1, put(OBJECT)), True, id="an object"),
        pytest.param(lambda log: log.entry(3, 1, put("/own/masterleases/a")), True, id="below another prefix"),
        pytest.param(lambda log: log.cut(3).entry(3, 1, put(OBJECT)), True, id="in a new file"),
        pytest.param(lambda log: log.entry(3, 1, put(OBJECT)).cut(4), True, id="before a new file"),
    ],
)
def test_only_a_write_after_the_saved_log_position_counts(tmp_path, log, happen, is_written):
    position = ask(scripts.LOG_POSITION, tmp_path)
    save(happen(log), tmp_path)
    assert ask(scripts.LOG_WRITES, tmp_path, ANY_OBJECT, *position) == ["written"] * is_written


def test_without_a_position_the_whole_log_counts(tmp_path, log):
    assert ask(scripts.LOG_WRITES, tmp_path, ANY_OBJECT) == ["written"]


def test_beside_the_runs_own_edits_only_the_lease_of_an_api_server_counts(tmp_path, log):
    assert ask(scripts.LOG_WRITES, tmp_path, ONLY_LEASES) == []
    save(log.entry(3, 1, put("/registry/masterleases/10.0.1.10")), tmp_path)
    assert ask(scripts.LOG_WRITES, tmp_path, ONLY_LEASES) == ["written"]


def test_a_log_that_is_half_moved_away_shows_no_write(tmp_path, log):
    position = ask(scripts.LOG_POSITION, tmp_path)
    (tmp_path / log.name).unlink()
    assert ask(scripts.LOG_WRITES, tmp_path, ANY_OBJECT, *position) == []


def test_another_log_with_the_same_names_counts_whole(tmp_path, log):
    position = ask(scripts.LOG_POSITION, tmp_path)
    other = tmp_path / "other"
    other.mkdir()
    save(log, other)
    assert ask(scripts.LOG_WRITES, other, ANY_OBJECT, *position) == ["written"]


def test_a_member_without_data_has_no_position_and_no_write(tmp_path):
    assert ask(scripts.LOG_POSITION, tmp_path / "gone") == []
    assert ask(scripts.LOG_WRITES, tmp_path / "gone", ANY_OBJECT) == []

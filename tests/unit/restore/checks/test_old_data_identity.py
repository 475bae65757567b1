"""Other files in a stopped member's directory are news. What etcd does to its own files is not."""

import fcntl
import subprocess

import pytest

from runbook.plan.step import Result
from runbook.restore.checks.preflight.rollback_requirements import IDENTITY_SCRIPT, parse_old_data

HEAD = b"h" * 56


@pytest.fixture
def member(tmp_path):
    for name in ("snap/db", "wal/0-0.wal"):
        path = tmp_path / "member" / name
        path.parent.mkdir(parents=True)
        path.write_bytes(HEAD)
    return tmp_path / "member"


def seen(member):
    out = subprocess.check_output(["sh", "-c", IDENTITY_SCRIPT, "runbook", member.parent, ""], text=True)
    return parse_old_data(Result(0, out), Result(0))


@pytest.mark.parametrize(
    ("name", "content", "is_new"),
    [
        ("wal/0-0.wal", HEAD + b"a vote", False),
        ("wal/0.tmp", b"", False),
        ("snap/db", b"a commit", False),
        ("wal/0-0.wal", b"another member's", True),
        ("wal/1-9.wal", HEAD, True),
    ],
)
def test_only_a_write_that_a_stopped_etcd_would_not_make_counts_as_new_data(member, name, content, is_new):
    earlier = seen(member)
    (member / name).write_bytes(content)
    assert seen(member).is_new_since(earlier) == is_new


@pytest.mark.parametrize("etcd_runs", [False, True])
def test_a_replaced_database_counts_as_new_data_unless_a_running_etcd_has_defragmented_it(member, etcd_runs):
    earlier = seen(member)
    with (member / "copy").open("wb") as database:
        (member / "copy").replace(member / "snap/db")
        if etcd_runs:
            fcntl.flock(database, fcntl.LOCK_EX)
        assert seen(member).is_new_since(earlier) != etcd_runs

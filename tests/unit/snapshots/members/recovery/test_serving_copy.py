"""One member's database stands for the cluster only if all members confirm it."""

import json
import tempfile
from dataclasses import dataclass

import pytest

from runbook.plan.step import Result, RunInputs, Target
from runbook.snapshots.members.recovery import serving_copy
from tests.support import repair_plans
from tests.support.snapshot_file import keyspace


@dataclass
class Member:
    """Stands for a host's disk. The cluster has the revision 3."""

    member_id: int
    cluster_id: int = 7
    hash: int = 100
    compacted: int = -1
    copied_revision: int = 3
    fails_at: str = "nothing"
    allows_threads = False

    def ask(self, command):
        if self.fails_at in command.argv:
            return Result(1, err="context deadline exceeded")
        header = {"cluster_id": self.cluster_id, "member_id": self.member_id, "revision": 3}
        if "get" in command.argv:
            return Result(0, json.dumps({"header": header}))
        assert "--rev=3" in command.argv
        body = {"header": header, "hash": self.hash, "compact_revision": self.compacted}
        return Result(0, json.dumps([{"Endpoint": "own", "HashKV": body}]))

    def copy_database(self, out):
        out.write(keyspace([(revision, b"/registry/key", b"value") for revision in range(2, self.copied_revision + 1)]))

    def close(self):
        pass

    def __hash__(self):
        return id(self)


def find_copied_revision(monkeypatch, *members):
    plan = repair_plans.plan("undelete: namespace/shop", nodes=len(members))
    disks = iter(members)
    monkeypatch.setattr(serving_copy, "HostDisk", lambda _: next(disks))
    with tempfile.TemporaryFile() as file:
        database = serving_copy.take([Target(plan, RunInputs(), node) for node in plan.members], file)
        return database and database.revision()


def test_the_first_member_is_copied_if_all_agree(monkeypatch):
    assert find_copied_revision(monkeypatch, Member(1, copied_revision=5), Member(2), Member(3)) == 5


@pytest.mark.parametrize(
    "members",
    [
        pytest.param([Member(1)], id="no second member"),
        pytest.param([Member(1, fails_at="get"), Member(2), Member(3)], id="no quorum"),
        pytest.param([Member(1), Member(2), Member(3, fails_at="hashkv")], id="a member does not answer"),
        pytest.param([Member(1, hash=101), Member(2), Member(3)], id="the first has other data"),
        pytest.param([Member(1), Member(2), Member(3, hash=101)], id="the last has other data"),
        pytest.param([Member(1), Member(2, compacted=2), Member(3)], id="a compaction in between"),
        pytest.param([Member(1), Member(2), Member(3, cluster_id=8)], id="another cluster"),
        pytest.param([Member(1), Member(1), Member(1)], id="all hosts reach the same member"),
        pytest.param([Member(1, copied_revision=2), Member(2), Member(3)], id="the copy lacks a write"),
    ],
)
def test_no_copy_is_taken_in_doubt(monkeypatch, members):
    assert find_copied_revision(monkeypatch, *members) is None

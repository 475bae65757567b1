"""The database of a member that was forced into a new cluster, without the part of its log that shows that."""

from __future__ import annotations

import contextlib
import json
from dataclasses import dataclass

import pytest

from runbook.base.errors import Refused
from runbook.model.plan import Recovery
from runbook.snapshots.recovery.disks import CopiedDisk
from runbook.snapshots.recovery.sources import from_members
from runbook.snapshots.wal import records
from runbook.survey.cause import Cure
from runbook.triage.member_data import judge
from tests.support.members import noted
from tests.support.snapshot_file import keyspace
from tests.support.wal import CLUSTER, Files, put
from tests.unit.snapshots.recovery.test_election import CONFIG, THREE, url
from tests.unit.triage.sketches import cluster, decide

FORK = 20


@dataclass(frozen=True)
class Host:
    """``log`` and ``database`` are their last entries; 0 if they are gone."""

    history: str
    log: int = 0
    database: int = 0
    term: int = 2
    removed: tuple[int, ...] = ()

    def key(self, index):
        if index == 5:
            return CONFIG
        return f"/{self.history if index > FORK else 'common'}/{index}"

    def write(self, place, node):
        for name in ("snap", "wal"):
            (place / "member" / name).mkdir(parents=True)
        if self.log:
            files = Files(CLUSTER, node).cut().snap(0, 0)
            for voter in THREE:
                files.change(voter, 1, records.ADD_NODE, voter)
            for index in range(4, self.log + 1):
                files.entry(index, 2, put(self.key(index)))
            files.state(2, 0, self.log)
            for name, data in files.files.items():
                (place / "member/wal" / name).write_bytes(data + bytes(8192))
        if self.database:
            voters = (voter for voter in THREE if voter not in self.removed)
            members = {b"%x" % one: json.dumps({"id": one, "peerURLs": [url(one)]}).encode() for one in voters}
            keys = [(index - 2, self.key(index).encode(), b"v") for index in range(4, self.database + 1)]
            meta = {b"consistent_index": self.database.to_bytes(8, "big"), b"term": self.term.to_bytes(8, "big")}
            removed = {b"%x" % one: b"removed" for one in self.removed}
            (place / "member/snap/db").write_bytes(keyspace(keys, meta=meta, members=members, members_removed=removed))


@contextlib.contextmanager
def disks_of(place, hosts):
    with contextlib.ExitStack() as held:
        disks = []
        for node, host in enumerate(hosts, 1):
            host.write(place / f"m{node}", node)
            disks.append(held.enter_context(contextlib.closing(CopiedDisk(place / f"m{node}", f"m{node}"))))
            disks[-1].read_position()
        yield disks


def recover(place, *hosts):
    with disks_of(place, hosts) as disks, (place / "built.db").open("w+b") as out:
        return from_members(disks, Recovery(member="freshest"), out)


LOG, DATABASE = Host("old", log=25), Host("old", database=25)


@pytest.mark.parametrize(
    "hosts",
    [
        (Host("forced", 15, 40, 3), LOG, LOG),
        (Host("forced", 15, 40, 2), LOG, LOG),
        (Host("forced", 15, 23, 3), LOG, LOG),
        (Host("forced", 15, 40, 3, removed=(2, 3)), LOG),
        (Host("forced", 0, 40, 3, removed=(2,)), DATABASE, DATABASE),
    ],
    ids=["majority", "equal term", "lower index", "removals and one log", "a removal and no log"],
)
def test_evidence_of_another_history_is_a_dispute(tmp_path, hosts):
    with pytest.raises(Refused) as refused:
        recover(tmp_path, *hosts)
    assert refused.value.reference == "members-disagree"


@pytest.mark.parametrize(("log", "other"), [(0, LOG), (15, LOG), (0, DATABASE)])
def test_without_evidence_the_other_member_is_named(tmp_path, log, other):
    assert noted(recover(tmp_path, Host("forced", log, 40, 3), other))["passed-over"] == {"names": ["m2"]}


def test_a_database_that_the_log_continues_passes_nobody_over(tmp_path):
    account = recover(tmp_path, Host("old", 15, 22), LOG, LOG)
    assert (account.revision, account.complete, "passed-over" in noted(account)) == (23, True, False)


def test_the_database_that_a_majority_overrules_is_named(tmp_path):
    account = recover(tmp_path, Host("forced", 15, 40, 3), Host("old", 25, 25), Host("old", 25, 25))
    assert (account.revision, noted(account)["passed-over"]) == (23, {"names": ["m1"]})


def test_equal_databases_pass_nobody_over(tmp_path):
    assert "passed-over" not in noted(recover(tmp_path, DATABASE, DATABASE, DATABASE))


@pytest.mark.parametrize("removed", [(), (2, 3)])
def test_triage_recommends_no_source_that_the_run_refuses(tmp_path, removed):
    with disks_of(tmp_path, (Host("forced", 15, 40, 3, removed), LOG, LOG)) as disks:
        for disk in disks:
            disk.read_log()
        judged = judge(cluster("killed killed killed"), disks, {}, 0)
    assert decide(judged)[0].id is Cure.INVESTIGATE
    assert judged.histories == (("m1",), ("m2", "m3"))

"""Writes after a snapshot was built, on the disks of real members, read with the scripts that run on a host."""

import json
import shutil
from collections.abc import Mapping, Sequence
from dataclasses import asdict
from typing import Any

import pytest

from runbook.plan.recovery_report import RecoveryReport
from runbook.plan.step import Command, Result
from runbook.restore.checks.runner import run_locally
from runbook.snapshots.members.recovery.later_writes import find_later_writes
from tests.support.members import Member, cluster, recover

pytestmark = pytest.mark.slow
KUBEADM, PRECIOUS = "/registry/configmaps/kube-system/kubeadm-config", "/registry/secrets/default/precious"
FORMATS = pytest.mark.parametrize("released", [False, True], ids=["this account", "an account of 0.2.0"])


class Here:
    def __init__(self, *silent: str) -> None:
        self.silent, self.rounds = silent, 0

    def ask(self, asks: Mapping[str, Sequence[Command]]) -> dict[str, tuple[Result, ...]]:
        self.rounds += 1
        return {h: tuple(Result(None) if h in self.silent else run_locally(c) for c in asks[h]) for h in asks}


def built(members: Sequence[Member], *, released: bool = False) -> dict[str, Any]:
    """Fill the cluster, kill it, and build the snapshot."""
    for key in (KUBEADM, "/registry/pods/a/b"):
        members[0].put(key)
    for member in members:
        member.wait()
    for member in members:
        member.kill()
    account: dict[str, Any] = json.loads(json.dumps(asdict(recover(members))))
    if released:
        del account["last_index"]
        for note in account["notes"]:
            note["data"] = {k: v for k, v in note["data"].items() if k not in ("standing", "cluster_id", "end")}
    return account


def later(members: Sequence[Member], account: Mapping[str, Any], hosts: Any = None) -> dict[str, Any]:
    places = {m.name: (str(m.data), str(m.data / "member/wal")) for m in members}
    return {
        name: (found.writes, found.names)
        for name, found in find_later_writes(hosts or Here(), places, RecoveryReport.from_stored(account)).items()
    }


def start(members: Sequence[Member], everyone: Sequence[Member], *flags: str) -> None:
    for member in members:
        member.start(everyone, *flags)
    for member in members:
        member.wait()


@FORMATS
@pytest.mark.parametrize("count", [1, 3])
def test_a_write_just_before_etcd_dies_again_is_found(count: int, released: bool) -> None:
    with cluster(count) as members:
        account = built(members, released=released)
        assert later(members, account) == {}
        back = members[: count // 2 + 1]
        start(back, members, "--backend-batch-interval=1h")
        assert later(members, account) == {}, "an election is no write"
        back[0].put(PRECIOUS)
        expected = {member.name: (1, ("secrets/default/precious",)) for member in back}
        assert later(members, account) == expected
        for member in back:
            member.kill()
        assert later(members, account) == expected


def test_an_unchanged_cluster_costs_one_round_trip_and_a_silent_host_is_named() -> None:
    with cluster(3) as members:
        account, hosts = built(members), Here()
        assert (later(members, account, hosts), hosts.rounds) == ({}, 1)
        assert later(members, account, Here("m2")) == {"m2": (0, ())}


@pytest.mark.parametrize("count", [1, 3])
def test_a_node_that_is_wiped_meanwhile_has_no_writes_of_this_history(count: int) -> None:
    """It has the old IDs if it was alone, and soon a higher term, index and revision."""
    with cluster(count) as members:
        account, wiped = built(members), members[0]
        shutil.rmtree(wiped.data)
        assert later(members, account) == {}
        for _ in range(3):
            start([wiped], [wiped])
            for number in range(10):
                wiped.put(f"/registry/pods/a/{number}")
            wiped.kill()
        assert later(members, account) == {}


def test_a_member_that_could_not_be_read_is_asked_too() -> None:
    with cluster(3) as members:
        account = built(members)
        for note in account["notes"]:
            if note["id"] == "disk" and note["data"]["name"] != account["member"]:
                note["data"] = {"name": note["data"]["name"], "revision": 0, "standing": "no-log"}
        others = [member for member in members if member.name != account["member"]]
        assert later(members, account) == {}
        start(others, members)
        others[0].put(PRECIOUS)
        assert set(later(members, account)) == {member.name for member in others}


def test_a_write_to_a_lagging_member_that_was_forced_into_a_new_cluster_is_found() -> None:
    with cluster(3) as members:
        members[0].put(KUBEADM)
        (behind := members[2]).wait()
        behind.kill()
        members[0].wait()
        for number in range(20):
            members[0].put(f"/registry/pods/a/{number}")
        members[0].kill()
        members[1].kill()
        account = json.loads(json.dumps(asdict(recover(members))))
        start([behind], members, "--force-new-cluster")
        behind.put(PRECIOUS)
        assert later(members, account) == {"m3": (1, ("secrets/default/precious",))}

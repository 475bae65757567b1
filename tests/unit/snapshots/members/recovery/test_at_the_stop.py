"""The final count, on the disks of real members that were killed."""

import contextlib
import json
import os
import shutil
from dataclasses import replace
from pathlib import Path

import pytest

from runbook.snapshots.comparison.changes import Changes
from runbook.snapshots.comparison.summary import summarize
from runbook.snapshots.members.recovery import at_the_stop
from runbook.snapshots.members.recovery.disks import HostDisk
from tests.support.final_count import count, stop
from tests.support.golden import golden
from tests.support.members import Member, b64, cluster, notes_by_id, recover
from tests.support.shell_host import ShellHost, target

pytestmark = [pytest.mark.slow, pytest.mark.sampled]
ENDED = json.dumps({"status": {"conditions": [{"type": "Complete", "status": "True"}]}})


def build_key(name: str) -> bytes:
    return f"/registry/{name}".encode()


def fill(member: Member, *, kubeadm: bool = True) -> int:
    member.put("/registry/jobs/shop/old", ENDED)
    names = ("jobs/shop/bill", "serviceaccounts/shop/ci", "secrets/shop/token", "pods/shop/web", "leases/a/b")
    for name in (*names, *["configmaps/kube-system/kubeadm-config"] * kubeadm):
        revision = member.put(f"/registry/{name}")
    return revision


def go_on(member: Member) -> Changes:
    """Write, and return what a restore to before that undoes."""
    member.put("/registry/jobs/shop/bill", ENDED)
    member.put("/registry/leases/a/b", "renewed")
    member.put("/registry/pods/shop/brief")
    for name in ("jobs/shop/old", "serviceaccounts/shop/ci", "secrets/shop/token", "pods/shop/brief"):
        member.delete(f"/registry/{name}")
    member.put("/registry/serviceaccounts/shop/ci")
    member.put("/registry/configmaps/shop/last")
    deleted = [build_key("jobs/shop/old"), build_key("secrets/shop/token"), build_key("serviceaccounts/shop/ci")]
    bill = [build_key("jobs/shop/bill")]
    return Changes([build_key("configmaps/shop/last"), build_key("serviceaccounts/shop/ci")], bill, deleted, bill)


def start_empty(member: Member, writes: int) -> None:
    shutil.rmtree(member.data)
    member.start([member])
    member.wait()
    for number in range(writes):
        member.put(f"/registry/configmaps/default/{number % 4}")
    member.kill()


@pytest.mark.parametrize("kubeadm", [pytest.param(True, id="with kubeadm"), pytest.param(False, id="without kubeadm")])
def test_every_write_up_to_the_stop_is_counted_also_after_a_compaction(kubeadm: bool) -> None:
    with cluster(3, "3.5", "--backend-batch-interval=1h") as members:
        fill(members[0], kubeadm=kubeadm)
        snapshot = members[0].snapshot()
        truth = go_on(members[0])
        members[0].call("kv/compaction", revision=members[0].state()[0], physical=True)
        members[0].call("kv/put", key=b64("/registry/configmaps/shop/zz"))
        stop(members)
        loss = count(members, snapshot)
        assert loss.changes
        assert set(loss.changes.created) == {*truth.created, build_key("configmaps/shop/zz")}
        assert loss.changes.changed == truth.changed
        assert loss.changes.deleted == truth.deleted
        assert loss.changes.unfinished_jobs == truth.unfinished_jobs
        assert loss.why == ""
        assert loss.other_clusters == []


def test_the_log_counts_before_the_question_as_the_old_data_does_afterwards() -> None:
    with cluster() as members:
        revision = fill(members[0])
        truth = go_on(members[0])
        stop(members)
        account = recover(members, revision)
        assert notes_by_id(account)["changes"] == summarize(truth)
        assert count(members, members[0].box.directory / "built.db", account).changes == truth


@pytest.mark.parametrize("writes", [pytest.param(3, id="few writes"), pytest.param(130, id="many writes")])
def test_the_writes_to_a_wiped_node_are_counted_apart(writes: int) -> None:
    with cluster(3) as members:
        fill(members[0])
        stop(members)
        start_empty(members[0], writes)
        account = recover(members)
        loss = count(members, members[0].box.directory / "built.db", account)
        assert loss.changes == Changes()
        assert loss.why == ""
        (other,) = loss.other_clusters
        assert other.hosts == ["m1"]
        assert other.writes == writes
        assert len(other.keys) == min(4, writes)


@pytest.mark.parametrize("writes", [pytest.param(3, id="few writes"), pytest.param(130, id="many writes")])
def test_without_the_old_data_the_loss_is_unknown(writes: int) -> None:
    with cluster() as members:
        fill(members[0])
        snapshot = members[0].snapshot()
        stop(members)
        start_empty(members[0], writes)
        loss = count(members, snapshot)
        assert loss.changes is None
        assert loss.why
        assert [one.writes for one in loss.other_clusters] == [writes]


def test_one_disk_of_three_gives_a_lower_bound_and_a_damaged_one_is_passed_over() -> None:
    with cluster(3) as members:
        fill(members[0])
        snapshot = members[0].snapshot()
        truth = go_on(members[0])
        stop(members)
        (members[0].data / "member/snap/db").write_bytes(b"damaged")
        loss = count(members, snapshot)
        assert loss.changes == truth
        assert loss.why == ""
        for member in members[:2]:
            shutil.rmtree(member.data)
        loss = count(members, snapshot)
        assert loss.changes == truth
        assert loss.member == "m3"
        assert loss.why


def test_the_writes_in_restored_data_that_was_set_aside_are_not_called_lost() -> None:
    with cluster(3) as members:
        fill(members[0])
        stop(members)
        account, built = recover(members[1:2]), members[0].box.directory / "built.db"
        for member in members[1:]:
            shutil.move(member.data, f"{member.data}.bak")
        plain, aside = (count(members, built, account, set_aside=aside).why for aside in (False, True))
        assert "m2, m3" in plain
        assert "m2, m3" not in aside
        for kept, why in ((True, aside), (False, plain)):
            notes = [*account.notes, {"id": "uncertain", "data": {"kept": kept}}]
            assert count(members, built, replace(account, notes=notes), set_aside=True).why == why
        shutil.rmtree(members[0].data)
        golden(aside, count(members, built, account, set_aside=True).why)


@pytest.mark.parametrize("in_order", [True, False], ids=["stopped in good order", "writes only in the logs"])
def test_the_hosts_send_no_database_if_they_have_python(in_order: bool, tmp_path: Path, monkeypatch) -> None:
    with cluster(3, "3.5", "--backend-batch-interval=1h") as members, contextlib.ExitStack() as held:
        fill(members[0])
        for number in range(20):
            members[0].put(f"/registry/secrets/shop/{number}", os.urandom(100_000).hex())
        snapshot = held.enter_context(members[0].snapshot().open("rb"))
        truth = go_on(members[0])
        for member in members if in_order else ():
            member.wait()
            member.snapshot()  # it commits
        stop(members)
        for equipment in ("all", "no-python"):
            host = ShellHost(monkeypatch, tmp_path, equipment)
            disks = [HostDisk(target(m.data, m.name), member_dir=f"{m.data}/member") for m in members]
            for disk in disks:
                held.callback(disk.close)
            loss = at_the_stop.count_without_logs(disks, lambda: snapshot)
            assert bool(loss) == (in_order and equipment == "all")
            if not loss:
                at_the_stop.read_ends(disks)
                host.spent()
                loss = at_the_stop.count_loss(disks, lambda: snapshot)
            assert loss.changes == truth
            assert loss.why == ""
            assert (host.spent() < 1_000_000) == (equipment == "all")


def test_the_writes_of_the_chosen_history_are_not_called_lost() -> None:
    with cluster(2) as members:
        one, two = members
        fill(one)
        one.call("lease/grant", TTL=600)  # the next entry records the commit
        for member in members:
            member.wait()
            member.snapshot()
        stop(members)
        for member, writes in ((one, 1), (two, 5)):
            member.start([member], "--force-new-cluster")
            member.wait()
            for number in range(writes):
                member.put(f"/registry/configmaps/{member.name}/{number}")
            member.snapshot()
            member.kill()
        account, built = recover(members, member="m1", force=True), one.box.directory / "built.db"
        loss = count(members, built, account)
        assert loss.member == "m2"
        assert len(loss.changes.created) == 5
        assert "m1" not in loss.why
        one.start([one])
        one.wait()
        one.put("/registry/configmaps/m1/late")
        one.kill()
        assert count(members, built, account).why == "any writes that m1 took after the restored data was read"


def test_another_cluster_is_not_compared_with_the_snapshot() -> None:
    with cluster() as (member,):
        member.put("/registry/namespaces/kube-system", "one UID")
        fill(member)
        snapshot = member.snapshot()
        member.kill()
        shutil.rmtree(member.data)
        member.start([member])
        member.wait()
        member.put("/registry/namespaces/kube-system", "another UID")
        fill(member)
        go_on(member)
        member.kill()
        loss = count([member], snapshot)
        assert loss.changes is None
        (other,) = loss.other_clusters
        assert other.hosts == ["m1"]
        assert other.is_set_up is True


@pytest.mark.parametrize("second", ["ran", "voter", "learner"])
def test_a_member_that_never_ran_had_no_writes(second: str) -> None:
    with cluster(2) as members:
        one, two = members
        if second != "ran":
            stop(members)
            shutil.rmtree(one.data)
            one.start([one])
            one.wait()
        fill(one)
        one.snapshot()  # it commits
        if second != "ran":
            one.call("cluster/member/add", peerURLs=["http://127.0.0.1:9"], isLearner=second == "learner")
        else:
            two.kill()
        one.kill()
        shutil.rmtree(two.data)
        account = recover(members)
        loss = count(members, one.box.directory / "built.db", account)
        assert account.complete == (second != "ran")
        assert bool(loss.why) == (second == "ran")


def test_the_log_leaves_out_what_the_control_plane_keeps_itself() -> None:
    with cluster() as members:
        members[0].put("/registry/minions/m1")
        revision = fill(members[0])
        for name in ("pods/kube-system/etcd-m1", "pods/kube-system/etcd-backup", "endpointslices/default/kubernetes"):
            members[0].put(f"/registry/{name}")
        stop(members)
        assert recover(members, revision).lost == {"created": 1, "changed": 0, "deleted": 0}

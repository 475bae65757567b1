"""What the databases add to the election: whether a cluster is empty, and which cluster it is."""

from dataclasses import replace
from pathlib import Path

import pytest

from runbook.base import scratch
from runbook.base.errors import Refused
from runbook.hosts.programs.identity import BY_KUBEADM, ClusterMarks
from runbook.operate.late_rollback.rollback_source import SetAsideData
from runbook.snapshots.etcd_files.format.bolt_writer import write_snapshot
from runbook.snapshots.etcd_files.wal.requests import PUT
from runbook.snapshots.members.recovery.disks import CopiedDisk
from runbook.snapshots.members.recovery.election import elect, make_ballot
from runbook.snapshots.members.recovery.keyspace import ENCRYPTED, Keyspace
from runbook.snapshots.members.recovery.raft_order import Standing
from runbook.snapshots.members.recovery.rebuild import open_database
from tests.support.wal import proto
from tests.support.written_disks import KeptEntries, member, wiped

IN_USE = ClusterMarks("a", workloads=True)


@pytest.mark.parametrize(
    ("database", "snapshot", "result"),
    [
        (ClusterMarks("a"), ClusterMarks(), "empty"),
        (ClusterMarks("a"), ClusterMarks("a", revision=9), "empty"),
        (ClusterMarks("a", set_up=True), ClusterMarks("b", set_up=True, revision=9000), "real"),
        (IN_USE, ClusterMarks(), "suspected"),
        (IN_USE, replace(IN_USE, revision=9), "real"),
        (IN_USE, replace(IN_USE, revision=9000), "real"),
        (IN_USE, ClusterMarks("b", workloads=True, revision=9000), "suspected"),
        (IN_USE, ClusterMarks("b", set_up=True, revision=9), "empty"),
        (IN_USE, ClusterMarks("b", set_up=True, revision=9000), "empty"),
    ],
)
def test_a_complete_log_without_the_cluster_setup_is_judged_by_its_database(
    database: ClusterMarks, snapshot: ClusterMarks, result: str
) -> None:
    field = make_ballot([replace(wiped(), cluster_identity=database, shows_setup=database.set_up)], snapshot)
    assert ("empty" if field.emptied else "suspected" if field.suspected else "real") == result


@pytest.mark.parametrize("marks", [ClusterMarks("a"), IN_USE])
def test_an_empty_majority_loses_to_the_last_real_disk(marks: ClusterMarks) -> None:
    new = [replace(member(n, 900, 9, history="masterleases"), cluster_identity=marks, serves=True) for n in (1, 2)]
    chosen = elect([*new, member(3, 50, configured=True)])
    assert (chosen.winner, chosen.dispute, chosen.standing["m1"]) == ("m3", "", Standing.EMPTY)


@pytest.mark.parametrize(("uid", "histories"), [("a", ()), ("b", (("m2", "m1"), ("m3",)))])
def test_a_database_without_its_log_is_judged_by_its_uid(uid: str, histories: tuple) -> None:
    logs = [replace(member(n, 90 + n), cluster_identity=ClusterMarks("a", set_up=True)) for n in (1, 2)]
    last = replace(member(3, 50), log=None, entries=KeptEntries(), cluster_identity=ClusterMarks(uid, set_up=True))
    assert elect([*logs, last]).histories == histories
    named = elect([*logs, last], "m1")
    assert (named.dispute, named.standing["m3"]) == ("", Standing.OTHER if histories else Standing.NO_LOG)


@pytest.mark.parametrize("marks", [ClusterMarks("a"), ClusterMarks("a", set_up=True)], ids=["empty", "built anew"])
def test_a_rollback_takes_no_new_cluster_for_a_database_that_it_cannot_restore(marks: ClusterMarks) -> None:
    new = [replace(member(n, 90, history="masterleases"), cluster_identity=marks) for n in (1, 2)]
    last = replace(member(3, 50), log=None, entries=KeptEntries(), cluster_identity=ClusterMarks("b", set_up=True))
    disks = [CopiedDisk(Path("/nonexistent"), one.name) for one in (*new, last)]
    for disk, one in zip(disks, (*new, last), strict=True):
        disk.close()
        disk.log, disk.entries, disk.position, disk.cluster_identity = (
            one.log,
            one.entries,
            one.database,
            one.cluster_identity,
        )
    with pytest.raises(Refused) as caught:
        SetAsideData(disks, []).choose_source()
    assert caught.value.reference == "members-disagree"


def test_an_encrypted_kube_system_identifies_its_cluster_until_it_is_written_again() -> None:
    def uid(*values: bytes) -> str:
        with scratch.create_file(0) as empty, scratch.create_file(0) as spool:
            write_snapshot(empty, {b"key": ()})
            keyspace = Keyspace(open_database(empty), spool)
            for value in values:
                keyspace.apply(proto((PUT, proto((1, b"/registry/namespaces/kube-system"), (2, ENCRYPTED + value)))))
            return keyspace.marks(BY_KUBEADM).uid

    assert uid(b"one") == uid(b"one") != uid(b"other")
    assert not uid(b"one", b"other")

"""Triage's judgement of the disks and the last words of real etcd processes."""

import json
import shutil
from collections.abc import Sequence

import pytest

from runbook.base.errors import Refused
from runbook.base.untrusted import Untrusted
from runbook.control_plane.facts.cause import Cure
from runbook.control_plane.facts.copies import orphan_logs
from runbook.control_plane.facts.copies.disk_copies import CopyOffer
from runbook.control_plane.facts.exits import find_exit_cause
from runbook.control_plane.facts.records.etcd import COPIED, EMPTIED, MemberDataState
from runbook.control_plane.facts.records.snapshot import SnapshotCandidate
from runbook.control_plane.supervisors.static_pods.observer import parse_exit
from runbook.hosts.programs.identity import BY_KUBEADM, BY_WORKLOADS, Setup
from runbook.operate.late_rollback.rollback_source import SetAsideData
from runbook.snapshots.etcd_files.wal import records
from runbook.snapshots.sources.copies.copy import Copy
from runbook.triage.report import TriageReport
from runbook.triage.ways.replace_member import find_members_to_replace
from tests.support import members as real
from tests.support.built_snapshots import read_built_keys
from tests.support.driver.in_process import invoke
from tests.support.forced_survivor import force_the_third, overtake_the_third
from tests.support.patience import eventually
from tests.support.real_member_triage import CONFIG, judge_members, stop
from tests.support.series import EVERY
from tests.unit.triage.sketches import cluster, decide, situation

pytestmark = [pytest.mark.slow, pytest.mark.sampled]


def cause(member: real.Member, *flags: str) -> str:
    log = member.box.log_path(member.name)
    log.write_text("")
    member.start([member], *flags)
    code = member.process.wait(60)
    return find_exit_cause(parse_exit(Untrusted({"exitCode": code}, "status"), log.read_text())).cause.id


@pytest.mark.parametrize("series", EVERY)
def test_etcds_own_fatal_messages_are_known(series: str) -> None:
    with real.cluster(1, series, "--snapshot-count=5") as (members,):
        members.put("/marker", "M" * 2000)
        early = members.snapshot().read_bytes()[:-32]
        for _ in range(30):
            members.put("/key")
        stop(members)
        assert cause(members, "--no-such-flag") == "flag-invalid"
        assert cause(members, "--listen-peer-urls=http://192.0.2.1:2380") == "address-missing"
        database, (log,) = members.data / "member/snap/db", members.data.glob("member/wal/*.wal")
        whole = database.read_bytes()
        database.write_bytes(b"x" * len(whole))
        assert cause(members) == "database-damaged"
        assert judge_members([members], "killed").members[0].data is MemberDataState.DAMAGED
        if series == "3.5":
            database.write_bytes(early)
            assert cause(members) == "database-damaged"
            cluster_facts = judge_members([members], "killed")
            assert (cluster_facts.members[0].fault, decide(cluster_facts)[0].id) == (
                "database-behind-snap-file",
                Cure.SURVIVOR,
            )
        database.write_bytes(whole)
        with log.open("r+b") as file:
            file.seek(file.read(100_000).index(b"M" * 2000) + 1000)
            file.write(b"x")
        assert cause(members) == "log-damaged"


def test_a_wrong_value_below_the_compaction_is_outvoted_also_by_a_stopped_member() -> None:
    with real.cluster(3) as members:
        for key, value in ((CONFIG, "v"), ("/balance", "GOODVALUE"), ("/later", "v")):
            revision = members[0].put(key, value)
        members[0].call("kv/compaction", revision=revision, physical=True)
        for member in members:
            member.wait()
        stop(*members)
        assert {member.data for member in judge_members(members, "killed killed killed").members} == {
            MemberDataState.INTACT
        }
        database = members[2].data / "member/snap/db"
        database.write_bytes(database.read_bytes().replace(b"GOODVALUE", b"EVILVALUE"))
        cluster_facts = judge_members(members, "killed up up", m2=True, m3=True)
        assert (
            decide(cluster_facts)[0].id,
            [member.name for member in find_members_to_replace(situation(cluster_facts))],
        ) == (Cure.REPLACE, ["m3"])
        shutil.rmtree(members[0].data)
        cluster_facts = judge_members(
            members, "killed up up", m2=True
        )  # without a third database, the log shows which one is wrong
        assert (decide(cluster_facts)[0].id, [member.data for member in cluster_facts.members[1:]]) == (
            Cure.SURVIVOR,
            [MemberDataState.INTACT, MemberDataState.DAMAGED],
        )


def test_a_copy_of_another_members_data_is_never_started_and_makes_no_majority() -> None:
    with real.cluster(3) as members:
        members[0].put(CONFIG)
        for member in members:
            member.wait()
        stop(*members)
        shutil.rmtree(members[1].data)
        shutil.copytree(members[0].data, members[1].data)
        cluster_facts = judge_members(members, "up killed up", m1=True, m3=True)
        assert [member.fault for member in cluster_facts.members] == ["", COPIED, ""]
        assert (
            decide(cluster_facts)[0].id,
            [member.name for member in find_members_to_replace(situation(cluster_facts))],
        ) == (Cure.REPLACE, ["m2"])
        shutil.rmtree(members[0].data)
        cluster_facts = judge_members(members, "killed killed killed")
        assert (decide(cluster_facts)[0].id, cluster_facts.complete) == (Cure.SURVIVOR, False)


def test_a_cluster_is_empty_only_if_it_never_had_kubeadms_config_map() -> None:
    with real.cluster(1) as (members,):
        members.put("/registry/namespaces/kube-system")
        members.snapshot()
        assert judge_members([members], "up", m1=False).members[0].data is MemberDataState.EMPTY
        assert judge_members([members], "killed").members[0].data is MemberDataState.EMPTY
        members.put(CONFIG)
        members.delete(CONFIG)
        stop(members)
        first, second, *_ = decide(judge_members([members], "up", m1=False))
        assert first.id is Cure.UNDELETE
        assert second.source == f"member://freshest?until=before-delete:{CONFIG}"
        shutil.rmtree(members.data / "member/wal")
        cluster_facts = judge_members([members], "killed")
        assert (cluster_facts.members[0].fault, decide(cluster_facts)[0].id, cluster_facts.other_source.revision) == (
            "no-log",
            Cure.SURVIVOR,
            4,
        )


@pytest.mark.parametrize("series", EVERY)
def test_a_member_whose_data_was_emptied_is_empty_and_not_damaged(series: str) -> None:
    with real.cluster(3, series) as members:
        members[0].put("/registry/configmaps/kube-system/kubeadm-config")
        wiped = members[2]
        wiped.wait()
        wiped.kill()
        shutil.rmtree(wiped.data)
        wiped.start(members)
        assert wiped.process.wait(60)  # the others know it as a member that has started before
        assert (wiped.data / "member/snap/db").stat().st_size
        stop(*members[:2])
        cluster_facts = judge_members(members, "up up killed")
        assert (cluster_facts.members[2].data, cluster_facts.members[2].fault, decide(cluster_facts)[0].id) == (
            MemberDataState.MISSING,
            EMPTIED,
            Cure.REPLACE,
        )
        text = TriageReport(situation(cluster_facts), tuple(decide(cluster_facts)), ()).text()
        assert text.splitlines()[3].split()[-2] == "empty"
        assert MemberDataState.DAMAGED not in text
        (wiped.data / "member/snap/db").write_bytes(b"x" * 20_000)
        assert judge_members(members, "up up killed").members[2].data is MemberDataState.DAMAGED


@pytest.mark.parametrize("series", EVERY)
@pytest.mark.parametrize("recorded", [False, True])
def test_a_restart_helps_the_last_member_only_if_its_log_has_the_commit_of_the_removal(series, recorded) -> None:
    with real.cluster(2, series) as members:
        removed, left = members
        left.put(CONFIG)
        number = removed.call("maintenance/status")["header"]["member_id"]
        # Etcd refuses a change until its members have been connected for five seconds.
        eventually("the removal", lambda: "header" in left.call("cluster/member/remove", ID=number), every=0.5)
        left.kill()
        removed.kill()
        with real.disks_of([left]) as (disk,):
            disk.read_log()
            log, known = disk.log, disk.position.removed
        # Whether the commit reached the disk before the kill is a race, so the test decides it.
        state = records.encode_hard_state(log.term, log.vote, log.changes[-1].index - (not recorded))
        with (left.data / "member/wal" / log.end.file).open("r+b") as file:
            file.seek(log.end.offset)
            file.write(records.encode_record(records.STATE, state, log.end.crc)[0])

        first = decide(judge_members(members, "killed killed"))[0]

        left.box.log_path(left.name).write_text("")
        left.start(members)
        if recorded or (series == "3.7" and int(number) in known):
            left.wait()
            assert first.id is Cure.RESTART
        else:
            asked = f"request to {int(number):x}"
            eventually(
                "it asks the removed member for its vote", lambda: asked in left.box.log_path(left.name).read_text()
            )
            assert first.id is Cure.SURVIVOR
            assert "m2 stopped before the removal of a member was on record" in first.why


def test_a_member_that_etcd_refused_to_add_is_not_awaited() -> None:
    with real.cluster(1) as (members,):
        members.put(CONFIG)
        assert "header" not in members.call("cluster/member/add", peerURLs=[members.peer])
        members.put("/later")
        stop(members)
        with real.disks_of([members]) as (disk,):
            disk.read_log()
            assert len(disk.log.committed_members.voters) == 2  # the refused change is in the log
        assert decide(judge_members([members], "killed"))[0].id is Cure.RESTART
        members.start([members])
        members.wait()


def test_databases_without_a_log_are_preferred_to_the_log_of_a_member_that_fell_behind() -> None:
    with real.cluster(3) as members:
        members[0].put(CONFIG)
        members[0].wait()
        stop(members[0])
        members[1].wait()  # for an election, if the first one was the leader
        members[1].put("/later")
        revision = members[1].put("/last")
        members[2].wait()
        stop(*members[1:])
        for member in members[1:]:
            shutil.rmtree(member.data / "member/wal")
        cluster_facts = judge_members(members, "killed killed killed")
        way = decide(cluster_facts)[0]
        assert (way.id, way.source, way.losses[0].revision) == (Cure.SURVIVOR, "member://freshest", revision)
        assert way.losses[1].id == "passed-over"
        assert way.losses[1].members in (("m1",), ("m1", "m2"), ("m1", "m3"))  # m3 may equal m2
        assert real.recover(members).revision == revision
        assert [member.data for member in cluster_facts.members] == [
            MemberDataState.INTACT,
            MemberDataState.DAMAGED,
            MemberDataState.DAMAGED,
        ]


@pytest.mark.parametrize("place", ["file", "store", "unreadable store"])
def test_a_snapshot_is_continued_to_the_end_of_the_newest_log(place: str, tmp_path) -> None:
    """A log does not have the commit of its last entry, and the first host's log is not the longest.

    Only a database shows the revisions of these requests. Without one, the snapshot itself must be read.
    """
    with real.cluster(3) as members:
        taken = members[0].put(CONFIG)
        members[0].wait()
        file = shutil.copy(members[0].snapshot(), tmp_path / "etcd.db")
        members[0].put("/earlier")
        members[0].kill()
        members[1].wait()  # for an election, if the first one was the leader
        members[1].put("/later")
        members[1].snapshot()  # its database tells which revision an entry has
        last = members[1].put("/last")
        for member in members[1:]:
            member.kill()
        store = f"file://{tmp_path}/store/"
        if place == "store":
            (tmp_path / "store").mkdir(mode=0o700)
            assert invoke("snapshot", "push", str(file), store, "--name=lab").exit_code == 0
        for member in members * (place != "unreadable store"):
            (member.data / "member/snap/db").unlink()
        source = SnapshotCandidate(f"file://{file}" if place == "file" else f"{store}?latest=verified", revision=taken)
        with real.disks_of(members) as disks:
            for disk in disks:
                disk.read_log()
            logs = orphan_logs.find_member_logs(cluster("wiped wiped wiped"), disks)
            found = orphan_logs.apply_to_best_base(
                logs, [CopyOffer(Copy(source.url, revision=taken), source)], disks, "/registry"
            )
            assert found.copy.revision == last


@pytest.mark.parametrize("setup", [BY_KUBEADM, BY_WORKLOADS], ids=["kubeadm", "workloads"])
@pytest.mark.parametrize(("states", "old", "new"), [("up up killed", 0, 30), ("killed killed killed", 30, 0)])
def test_a_database_without_its_log_is_not_taken_for_a_cluster_that_was_built_anew(
    states: str, old: int, new: int, setup: Setup
) -> None:
    """Both clusters have the same IDs, and the figures of one look like an earlier state of the other."""

    def fill(members: Sequence[real.Member], uid: str, writes: int) -> None:
        members[0].put("/registry/namespaces/kube-system", json.dumps({"metadata": {"uid": uid}}))
        for key in (CONFIG if setup is BY_KUBEADM else "/registry/deployments/a/b", *["/key"] * writes):
            members[0].put(key)
        for member in members:
            member.wait()
        stop(*members)

    with real.cluster(3) as members:
        if old:  # a later term than the new cluster will reach
            for turn in range(4):
                status = [member.call("maintenance/status") for member in members]
                for member in members:  # only the leader obeys
                    member.call("maintenance/transfer-leadership", targetID=status[turn % 3]["header"]["member_id"])
                    member.wait()
        fill(members, "old-uid", old)
        shutil.rmtree(members[2].data / "member/wal")
        for member in members[:2]:
            shutil.rmtree(member.data)
            member.start(members)
        members[0].wait()
        fill(members[:2], "new-uid", new)
        with pytest.raises(Refused) as caught:
            real.recover(members)
        cluster_facts = judge_members(
            members, states, setup, **dict.fromkeys(("m1", "m2") * states.startswith("up"), True)
        )
    assert caught.value.reference == "members-disagree"
    assert [set(history) for history in cluster_facts.histories] == [{"m1", "m2"}, {"m3"}]
    assert [way.id for way in decide(cluster_facts) if way.open] == [Cure.INVESTIGATE]


def test_a_database_beside_a_new_log_is_not_empty() -> None:
    with real.cluster(1) as (members,):
        members.put(CONFIG)
        members.put("/precious")
        stop(members)
        shutil.rmtree(members.data / "member/wal")
        members.start([members])
        members.wait()
        # Etcd drops each write until the new log has reached the database's index.
        lease = real.b64("/registry/masterleases/a")
        eventually("a write", lambda: "header" in members.call("kv/put", key=lease, value=lease))
        stop(members)
        cluster_facts = judge_members([members], "killed")
        assert (cluster_facts.members[0].data, decide(cluster_facts)[0].id) == (MemberDataState.INTACT, Cure.RESTART)
        with (members.data / "member/snap/db").open("r+b") as database:
            database.write(bytes(8192))
        assert judge_members([members], "killed").members[0].data is MemberDataState.DAMAGED


@pytest.mark.parametrize("series", EVERY)
@pytest.mark.parametrize("later", [20, 150])
def test_a_log_lacks_writes_if_a_real_newcomer_gets_other_data(series: str, later: int) -> None:
    with real.cluster(1, series) as (members,):
        members.put(CONFIG)
        stop(members)
        shutil.rmtree(members.data / "member/wal")
        members.start([members])
        members.wait()
        members.call("kv/put", key=real.b64("/skipped"))  # 3.5 ignores entries until the log has reached its database
        for number in range(later):
            members.put(f"/later/{number}")
        stop(members)
        foreseen = judge_members([members], "up").log_lacks_writes
        members.start([members])
        members.wait()
        new = real.Member(members.box, members.program, "m2")
        eventually("a place for m2", lambda: "header" in members.call("cluster/member/add", peerURLs=[new.peer]))
        new.start([members, new], "--initial-cluster-state=existing")
        new.wait()
        assert foreseen == (new.keys() != members.keys()) == (series == "3.5" or later < 100)


def test_triage_restore_and_rollback_agree_on_a_forced_survivor_with_a_damaged_log():
    def left_by_a_rollback():
        with real.disks_of(members) as disks:
            for disk in disks:
                disk.read_log()
            kept = SetAsideData(disks, wiped_hosts=())
            return kept.find_passed_over_hosts(kept.choose_source())

    with real.cluster(3) as members:
        members[2].put(CONFIG)
        fork = force_the_third(members, skipped=2)
        with (members[2].data / "member/wal" / fork.file).open("r+b") as log:
            log.seek(fork.offset)
            log.write(b"x" * 64)

        assert real.notes_by_id(real.recover(members))["passed-over"] == {"names": ["m3"]}
        assert judge_members(members, "killed killed killed").passed_over.names == ("m3",)
        assert left_by_a_rollback() == ["m3"]

        for member in members[:2]:
            (member.data / "member/snap/db").unlink()
        assert judge_members(members, "killed killed killed").histories[0] == ("m3",)
        for operation in (lambda: real.recover(members), left_by_a_rollback):
            with pytest.raises(Refused) as refused:
                operation()
            assert refused.value.reference == "members-disagree"


def test_of_two_databases_without_a_log_only_the_forced_one_is_named() -> None:
    with real.cluster(3) as members:
        members[2].put(CONFIG)
        force_the_third(members, skipped=2)
        overtake_the_third(members)
        for member in members[1:]:
            shutil.rmtree(member.data / "member/wal")

        assert real.notes_by_id(real.recover(members))["passed-over"] == {"names": ["m3"]}
        assert read_built_keys(members) == {"/late"}
        assert judge_members(members, "killed killed killed").passed_over.names == ("m3",)

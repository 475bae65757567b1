"""What a host picks out of a large disk is what reading all of it shows."""

import contextlib
import json
import os
import shutil
import subprocess
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from types import SimpleNamespace

import pytest

from runbook.base import scratch
from runbook.base.errors import Refused
from runbook.base.waits import WAITS
from runbook.control_plane.checks.facts.cluster import STATUS
from runbook.control_plane.facts.copies.deletions import find_deletions, with_deletions
from runbook.control_plane.facts.records.etcd import ClusterFacts
from runbook.operate.late_rollback import rollback_source
from runbook.plan.finding import Severity
from runbook.plan.plan import Recovery
from runbook.plan.step import Result
from runbook.repair.checks.own_data import WholeLog
from runbook.restore import set_aside_data
from runbook.snapshots.etcd_files.wal import log_end
from runbook.snapshots.etcd_files.wal.entries import Entries
from runbook.snapshots.etcd_files.wal.summary import LogTail
from runbook.snapshots.members.nodes import read_nodes
from runbook.snapshots.members.recovery import history, log_search, skimming, sources
from runbook.snapshots.members.recovery.candidate import LogRelation, relate_logs
from runbook.snapshots.members.recovery.disks import CopiedDisk, HostDisk
from runbook.snapshots.members.recovery.election import elect
from runbook.snapshots.members.remote_database import ask_position, parse_position
from runbook.snapshots.stores.copying import on_host, shared_copy
from tests.support import wal
from tests.support.check_facts import survey_answers
from tests.support.members import b64, cluster, disks_of, recover
from tests.support.repair_plans import plan
from tests.support.series import EVERY
from tests.support.shell_host import ShellHost, target

NAMESPACES, LEASE = "/registry/namespaces/", "/registry/leases/kube-system/leader"
MARKED = "a value that the log has too "


def read_log_ends(files: dict[str, bytes]):
    with contextlib.closing(Entries()) as entries:
        lengths = {name: len(data) for name, data in files.items()}
        for log in log_end.read_longer_ends(lengths, lambda name, first, end: files[name][first:end], entries):
            yield log, dict(entries.between(0, entries.last))


@pytest.mark.sampled
@pytest.mark.slow
@pytest.mark.parametrize("size", [pytest.param(3000, id="small entries"), pytest.param(300_000, id="large entries")])
def test_reading_only_the_end_of_a_log_agrees_with_reading_all_of_it(size):
    files = wal.new_cluster_log()
    written = {index: wal.put(f"/{index}", "v" * size) for index in range(2, 2 + 2_400_000 // size)}
    for index, data in written.items():
        if index == len(written):
            files.cut(index)
        files.entry(index, 2, data).state(2, 0, index - 1)
    whole, found = wal.read(files.files), list(read_log_ends(files.files))
    assert found[-1][0] == whole
    assert found[0][0].first_index >= len(written)
    for log, entries in found[:-1]:
        assert replace(whole, first_index=log.first_index, members=None, committed_members=None, changes=()) == log
        assert entries == {index: data for index, data in written.items() if index >= log.first_index}
    last = files.files[files.name]
    damaged = files.files | {files.name: last[:-1000] + b"?" + last[-999:]}
    damaged_log, _ = list(read_log_ends(damaged))[-1]
    assert damaged_log.tail is LogTail.CORRUPT


@pytest.mark.sampled
@pytest.mark.parametrize(
    "zeros",
    [
        pytest.param(512, id="a sector"),
        pytest.param(4096, id="a page"),
        pytest.param(70_000, id="several entries"),
        pytest.param(250_000, id="most of the log"),
    ],
)
@pytest.mark.parametrize(
    "between_records", [pytest.param(False, id="inside a record"), pytest.param(True, id="between records")]
)
@pytest.mark.parametrize("is_hole", [pytest.param(False, id="torn write"), pytest.param(True, id="hole")])
def test_partial_and_full_readings_both_tell_a_hole_from_a_torn_write(tmp_path, zeros, between_records, is_hole):
    files, at = wal.new_cluster_log(), 0
    for index in range(2, 20):
        if index == 5:
            at = wal.read(files.files).end.offset
        files.entry(index, 2, wal.put(f"/{index}", "v" * 20_000)).state(2, 0, index)
    at = at if between_records else at // 512 * 512 + 1024
    data = files.files[files.name]
    data = (data[:at] + bytes(zeros) + (data[at + zeros :] if is_hole else b"")).ljust(len(data), b"\0")
    (tmp_path / "wal").mkdir()
    (tmp_path / "wal" / files.name).write_bytes(data)
    with contextlib.closing(CopiedDisk(tmp_path)) as whole:
        whole.read_log()
    end, _ = list(read_log_ends({files.name: data}))[-1]
    assert end == whole.log
    assert (end.tail is LogTail.CORRUPT) == is_hole


def renew(member, minute: int) -> None:
    (old,) = member.call("kv/range", key=b64(LEASE)).get("kvs", [{}])
    value = json.dumps({"spec": {"renewTime": f"2026-01-01T10:{minute:02d}:00Z"}})
    compare = [{"key": b64(LEASE), "target": "MOD", "mod_revision": old.get("mod_revision", 0)}]
    member.call("kv/txn", compare=compare, success=[{"request_put": {"key": b64(LEASE), "value": b64(value)}}])


def set_up(member) -> None:
    member.put(f"{NAMESPACES}kube-system", json.dumps({"metadata": {"uid": os.urandom(8).hex()}}))
    member.put("/registry/configmaps/kube-system/kubeadm-config")


@pytest.fixture(scope="module", params=EVERY)
def dead(request):
    """A namespace was deleted 7 MB ago. ``early`` is the same member before that, and ``other`` one with its IDs."""
    with cluster(1, request.param) as (m,):
        for name in ("other", "early"):
            set_up(m)
            m.snapshot()
            m.kill()
            subprocess.run(["cp", "-a", "--sparse=always", m.data, m.data.with_name(name)], check=True)
            if name == "other":
                shutil.rmtree(m.data)
            m.start([m])
            m.wait()
        for name in ("w1", "w2"):
            m.put(f"/registry/minions/{name}", json.dumps({"kind": "Node", "metadata": {"name": name}}))
        m.delete("/registry/minions/w1")
        for minute, name in enumerate(("again", "shop")):
            m.put(NAMESPACES + name)
            renew(m, minute)
            m.deleted = m.delete(NAMESPACES + name)
        m.put(f"{NAMESPACES}again")
        for number in range(50):
            m.put(f"/registry/secrets/a/{number}", f"{MARKED}{number} {os.urandom(70_000).hex()}")
            m.delete("/nothing")  # no revision
            renew(m, 5 + number)
        m.snapshot()
        m.kill()
        yield m


@pytest.fixture
def host(request, monkeypatch, tmp_path):
    made = ShellHost(monkeypatch, tmp_path, getattr(request, "param", "all"))
    with contextlib.ExitStack() as held:

        def open_disk(data):
            found = held.enter_context(contextlib.closing(HostDisk(target(data, data.name))))
            found.read_position()
            return found

        made.open_disk = open_disk
        yield made
    shared_copy.remove_fetched()


@pytest.mark.sampled
@pytest.mark.slow
@pytest.mark.parametrize("host", ["no-python"], indirect=True)
def test_position_and_end_cost_little(dead, host):
    disk = host.open_disk(dead.data)
    assert skimming.measure_disk(disk, 1_000_000).is_large
    assert not skimming.measure_disk(host.open_disk(dead.data.with_name("early")), 100_000).is_large
    assert skimming.skim(disk, serves=False)
    assert skimming.was_set_up(disk)
    assert host.spent() < 300_000
    with disks_of([dead]) as (whole,):
        whole.read_log()
    assert ask_position(disk.ask, disk.database_path) == whole.position
    assert disk.log.end == whole.log.end
    assert disk.verify().state == "unknown"


@pytest.mark.sampled
@pytest.mark.slow
@pytest.mark.parametrize("host", ["bare"], indirect=True)
def test_a_hole_long_before_the_end_is_a_reason_to_read_all_and_refuses_a_restart(dead, host, tmp_path):
    subprocess.run(["cp", "-a", "--sparse=always", dead.data, tmp_path / "holed"], check=True)
    with next(tmp_path.glob("holed/member/wal/*.wal")).open("r+b") as file:
        file.seek(1 << 20)
        file.write(bytes(512))
    assert not skimming.skim(host.open_disk(tmp_path / "holed"), serves=False)
    for data, severity in ((dead.data, Severity.OK), (tmp_path / "holed", Severity.BLOCKS)):
        n, check = target(data, "m1"), WholeLog()
        restart, stopped = replace(plan("restart: m1"), nodes=(n.node,)), {"m1": [Result(1)]}
        answers = survey_answers(restart, stopped, STATUS)
        answers.examine_result = check.examine(restart, n.inputs, answers, None)
        assert [found.severity for found in check.judge(restart, n.inputs, answers)] == [severity]


@pytest.mark.sampled
@pytest.mark.slow
def test_python_finds_the_same_position(dead, host):
    disk = host.open_disk(dead.data)
    assert parse_position(disk.files.run_task("position", disk.database_path)) == disk.position


@pytest.mark.sampled
@pytest.mark.slow
def test_the_ends_of_busy_members_show_one_history(host):
    def write():
        while not over.wait(0.02):
            members[0].put("/busy", os.urandom(5000).hex())

    over = threading.Event()
    with cluster(3, "3.5", "--backend-batch-interval=20ms") as members, ThreadPoolExecutor() as pool:
        set_up(members[0])
        for number in range(20):
            members[0].put(f"/{number}", "v" * 50_000)
        writer = pool.submit(write)
        try:
            disks = [host.open_disk(m.data) for m in members]
            assert len(disks) == 3
            for disk in disks:
                assert disk.is_position_consistent is True
                assert skimming.skim(disk, serves=True) is True
            assert skimming.share_one_history(disks)
        finally:
            over.set()
        writer.result()
    assert set(elect([disk.candidate() for disk in disks]).standing.values()) == {"same"}
    assert host.spent() < 1_500_000


@pytest.mark.sampled
@pytest.mark.slow
@pytest.mark.parametrize("purged", [pytest.param(False, id="whole log"), pytest.param(True, id="purged log")])
@pytest.mark.parametrize(
    ("name", "belongs"),
    [pytest.param("early", True, id="the same member earlier"), pytest.param("other", False, id="another history")],
)
def test_an_older_disk_is_compared_on_the_host(dead, host, name, belongs, purged):
    newer, older = host.open_disk(dead.data), host.open_disk(dead.data.with_name(name))
    older.read_log()
    assert skimming.skim(newer, serves=False)
    assert relate_logs(newer.candidate(), older.candidate()) is LogRelation.UNKNOWN
    if purged:
        newer.log_paths = lambda: [f"{1:016x}-{100:016x}.wal"]
    assert skimming.share_one_history([newer, older]) == belongs
    assert (relate_logs(newer.candidate(), older.candidate()) is LogRelation.SAME) == (belongs and not purged)


@pytest.mark.sampled
@pytest.mark.slow
def test_the_host_finds_the_deletion_with_its_revision_and_time(dead, host):
    skimming.skim(disk := host.open_disk(dead.data), serves=False)
    host.spent()
    quick, counted = (
        find_deletions(log_search.search_events(disk, [NAMESPACES], [NAMESPACES], counted=counted), 0)
        for counted in (False, True)
    )
    assert host.spent() < 60_000
    with disks_of([dead]) as (whole,):
        whole.read_log()
        assert counted == find_deletions(history.read_events(whole), 0)
    assert [(one.namespace, one.revision) for one in counted[1]] == [("shop", dead.deleted)]
    assert [one.namespace for one in quick[1]] == ["shop"]
    assert log_search.may_have_deleted(disk, [NAMESPACES], 0)
    assert not log_search.may_have_deleted(disk, ["/registry/configmaps/", "/registry/leases/"], 0)


@pytest.mark.sampled
@pytest.mark.parametrize(("index", "writes"), [(2, 1), (3, 0)], ids=["replaced by a new leader", "committed"])
def test_only_an_alarm_that_stays_in_the_log_refuses_writes(index, writes):
    excerpt = on_host.Excerpt({"put": [], "deleted": [], "restless": [], "applied": 0})
    alarm = wal.proto((on_host.ALARM, wal.proto((1, on_host.ACTIVATE), (2, 7), (3, on_host.NOSPACE))))
    for at, data in ((2, alarm), (index, wal.put("/a", "v"))):
        excerpt.take(on_host.Request(wal.proto((3, wal.proto((3, at), (4, data))))))
    assert excerpt.writes == writes


@pytest.mark.sampled
@pytest.mark.slow
def test_writes_that_an_alarm_has_refused_do_not_move_a_deletion(host):
    with cluster() as (member,):
        for name in ("before", "during", "after"):
            member.put(NAMESPACES + name)
        renew(member, 0)
        truth = {"before": member.delete(f"{NAMESPACES}before")}
        member.call("maintenance/alarm", action="ACTIVATE", memberID=1, alarm="NOSPACE")
        renew(member, 1)
        truth["during"] = member.delete(f"{NAMESPACES}during")
        member.call("maintenance/alarm", action="DEACTIVATE", memberID=1, alarm="NOSPACE")
        truth["after"] = member.delete(f"{NAMESPACES}after")
        for minute in (2, 3):
            for number in range(10):
                member.put(f"/registry/pods/a/{number}")
            renew(member, minute)
        member.snapshot()
        member.kill()
        skimming.skim(disk := host.open_disk(member.data), serves=False)
        _, found = find_deletions(log_search.search_events(disk, [NAMESPACES], [NAMESPACES], counted=True), 0)
    assert {deletion.namespace: deletion.revision for deletion in found} == truth


@pytest.mark.sampled
@pytest.mark.slow
@pytest.mark.parametrize(
    ("host", "most"),
    [pytest.param("all", 100_000, id="with Python"), pytest.param("no-python", 7_000_000, id="without Python")],
    indirect=["host"],
)
def test_the_nodes_come_without_the_database(dead, host, most):
    disk = host.open_disk(dead.data)
    with tempfile.TemporaryFile() as out:
        disk.download_keys(disk.database_path, ["/registry/minions/"], out)
        assert [node.name for node in read_nodes(out)] == ["w2"]
    assert host.spent() < most


def build_and_read_trailer(host, data) -> bytes:
    with tempfile.TemporaryFile() as out, shared_copy.keeping(str):
        sources.build_from_members([host.open_disk(data)], Recovery("freshest"), out)
        return os.pread(out.fileno(), 32, out.seek(-32, os.SEEK_END))


@pytest.mark.sampled
@pytest.mark.slow
def test_a_value_travels_once_and_is_still_compared_with_the_log(dead, host, tmp_path):
    recover([dead])
    trailer = (dead.box.directory / "built.db").read_bytes()[-32:]
    assert build_and_read_trailer(host, dead.data) == trailer
    assert host.spent() < 4_600_000
    assert build_and_read_trailer(host, dead.data) == trailer
    assert host.spent() < 250_000
    shared_copy.remove_fetched()
    subprocess.run(["cp", "-a", "--sparse=always", dead.data, tmp_path], check=True)
    database = tmp_path / "m1/member/snap/db"
    database.write_bytes(database.read_bytes().replace(f"{MARKED}7 ".encode(), f"{MARKED}7!".encode()))
    with pytest.raises(Refused) as refused:
        build_and_read_trailer(host, tmp_path / "m1")
    assert refused.value.reference == "member-data-unreadable"


@pytest.fixture
def set_aside(dead, host, monkeypatch):
    files = host.open_disk(dead.data).files
    hosts = SimpleNamespace(ask=lambda asked: {"m1": [files.ask(command) for command in asked["m1"]]})
    monkeypatch.setattr(set_aside_data, "set_aside_data_dir", lambda _: str(dead.data))
    return rollback_source.read_set_aside_data(hosts, [target(dead.data)])


@pytest.mark.sampled
@pytest.mark.slow
def test_a_rollback_needs_no_room_for_streams(set_aside, monkeypatch):
    monkeypatch.setattr(scratch, "has_room", lambda _: False)
    monkeypatch.delattr(rollback_source, "HostDisk")
    with set_aside as kept:
        assert kept.choose_source().disk.name == "m1"


@pytest.mark.sampled
@pytest.mark.slow
def test_a_rollback_fetches_each_value_once_and_keeps_no_copy(set_aside, host):
    with shared_copy.keeping_briefly(), set_aside as kept:
        (disk,) = kept.disks
        assert disk.verify().state == "verified"
    assert host.spent() < 5_500_000
    assert not shared_copy.copies_directory().exists()


@pytest.mark.sampled
@pytest.mark.slow
def test_a_rollback_reads_large_data_compressed_and_knows_a_lost_host(set_aside, host, monkeypatch):
    with set_aside as kept:
        (disk,) = kept.disks
        assert disk.verify().state == "verified"
        assert disk.is_log_shortened is False
        assert host.spent() < 11_000_000
        monkeypatch.setattr(WAITS, "lost_host", 0)
        host.cuts = [1000] * 3
        disk.read_log()
        assert disk.is_host_silent


@pytest.mark.sampled
@pytest.mark.slow
@pytest.mark.parametrize("host", ["no-python"], indirect=True)
def test_without_python_a_log_is_copied_for_a_deletion_or_else_the_gap_is_named(dead, host):
    skimming.skim(disk := host.open_disk(dead.data), serves=False)
    found = with_deletions(ClusterFacts(), disk, time.time() + 86_400)
    assert [gap.id for gap in found.not_checked] == ["deletions"]
    assert host.spent() < 300_000
    found = with_deletions(ClusterFacts(), disk, 0)
    assert [one.revision for one in found.deletions] == [dead.deleted]
    assert found.not_checked == ()


@pytest.mark.sampled
@pytest.mark.slow
@pytest.mark.parametrize(
    ("key", "end"),
    [
        pytest.param("/registry/", "/registry0", id="the whole registry"),
        pytest.param("\0", "\0", id="every key"),
        pytest.param("/registry/a", "/registry/d", id="a part of the registry"),
    ],
)
def test_the_host_finds_the_deletion_of_any_range(host, key, end):
    with cluster() as (m,):
        set_up(m)
        m.call("kv/deleterange", key=b64(key), range_end=b64(end))
        m.snapshot()
        m.kill()
        skimmed, whole = host.open_disk(m.data), host.open_disk(m.data)
        assert skimming.skim(skimmed, serves=False)
        whole.read_log()
        deletions = with_deletions(ClusterFacts(), skimmed, 0).deletions
        assert deletions == with_deletions(ClusterFacts(), whole, 0).deletions
        assert deletions != ()
        assert log_search.may_have_deleted(skimmed, [NAMESPACES], 0)

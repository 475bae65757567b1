"""Which copies of a real etcd's data count as better than its backup."""

import contextlib
import functools
import json
import os
import shutil
import time
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path

import pytest

from runbook.base.text import rfc3339
from runbook.control_plane.facts.copies import better_copies
from runbook.control_plane.facts.copies.better_copies import ChosenBackup
from runbook.control_plane.facts.copies.disk_copies import SetAsideDirectory
from runbook.control_plane.facts.records.etcd import MemberFacts
from runbook.hosts.programs.identity import BY_KUBEADM
from runbook.plan.fork import NO_FORKS, Fork, Forks
from runbook.plan.hidden_directories import HiddenDirectory
from runbook.plan.plan import Node
from runbook.snapshots.etcd_files.format import content
from runbook.snapshots.members.recovery.disks import CopiedDisk, Disk
from tests.support import local_copies
from tests.support.cluster_data import NAMESPACE, UID, namespace_json
from tests.support.cron_backups import write as write_files
from tests.support.members import cluster, disks_of

pytestmark = pytest.mark.slow

ORDERS = "/registry/configmaps/default/orders"
NODE = "/registry/minions/m1"
NIGHTLY = "var/backups/etcd/etcd-snapshot.db"


def install(member):
    member.put(NAMESPACE.decode(), namespace_json())
    for key in ("/registry/configmaps/kube-system/kubeadm-config", NODE, ORDERS):
        member.put(key)


def take_backup(member):
    file = member.snapshot()
    return ChosenBackup(content.read(file), "s3://backups/a.db", file)


def stop(members):
    for member in members:
        member.call("maintenance/hash")  # etcd commits its pending writes for this
    for member in members:
        member.kill()


def compare(members, backup, *, set_aside=(), home=None, forks=NO_FORKS):
    """The files of the host m1 are below ``home/m1``."""
    nodes = [Node(member.name, "127.0.0.1", peer_urls=(member.peer,), client_urls=()) for member in members]
    hosts = [local_copies.host(home / "m1")] if home else []
    store_at = functools.cache(functools.partial(local_copies.store_at, home))
    with disks_of(members) as disks:
        facts = [MemberFacts(node, has_database=True) for node in nodes]
        judged = better_copies.judge_members(backup, facts, disks, {}, BY_KUBEADM)
        backups = better_copies.open_backups(backup, hosts, store_at, nodes, BY_KUBEADM, forks)
        return better_copies.find_better_copies(backup, judged, disks, set_aside, backups)


def stop_and_compare(members, backup, damage=lambda _: None):
    """Return the best of the better copies, or None."""
    stop(members)
    for member in members:
        damage(member)
    return next(iter(compare(members, backup).better), None)


@contextlib.contextmanager
def moved_aside(member, directory, withheld=""):
    """Stop the member, and move its data to what the search calls this directory."""
    stop([member])
    elsewhere = member.box.directory / "elsewhere"
    elsewhere.mkdir()
    (member.data / "member").rename(elsewhere / "member")
    with contextlib.closing(CopiedDisk(elsewhere, member.name)) as disk:
        yield [SetAsideDirectory(disk, directory, withheld)]


def renew_a_lease(member):
    member.put("/registry/leases/a/b", json.dumps({"spec": {"renewTime": rfc3339(datetime.now(UTC))}}))


def remove_log(member):
    shutil.rmtree(member.data / "member/wal")


def destroy_database(member):
    (member.data / "member/snap/db").write_bytes(b"x" * 65536)


def destroy_disk(member):
    remove_log(member)
    destroy_database(member)


@pytest.fixture
def member():
    with cluster() as (member,):
        install(member)
        yield member


@pytest.mark.parametrize(
    ("write", "verb"),
    [
        pytest.param(lambda member: member.put("/registry/secrets/shop/new"), "created", id="a new object"),
        pytest.param(lambda member: member.put(ORDERS, "paid"), "changed", id="a change"),
        pytest.param(lambda member: member.delete(ORDERS), "deleted", id="a deletion"),
        pytest.param(lambda member: member.put("/registry/minions/w1"), "created", id="a new Node"),
    ],
)
def test_a_later_change_to_an_object_counts(member, write, verb):
    backup = take_backup(member)
    write(member)
    assert stop_and_compare([member], backup).summary[verb] == 1


def test_routine_changes_do_not_count(member):
    backup = take_backup(member)
    for key in ("/registry/leases/kube-system/a", "/registry/events/default/a", NODE, "/calico/a", "compact_rev_key"):
        member.put(key, "later")
    assert stop_and_compare([member], backup) is None


def test_a_database_without_its_log_counts(member):
    backup = take_backup(member)
    member.put(ORDERS, "paid")
    assert stop_and_compare([member], backup, remove_log).copy.source == "member://freshest"


def test_the_log_of_a_destroyed_database_is_applied_to_the_backup(member):
    backup = take_backup(member)
    member.put(ORDERS, "paid")
    newer = stop_and_compare([member], backup, destroy_database)
    assert newer.copy.source == f"s3://backups/a.db?until={backup.content.revision + 1}"


def test_a_log_with_only_routine_changes_does_not_count(member):
    backup = take_backup(member)
    member.put("/registry/leases/kube-system/a", "later")
    assert stop_and_compare([member], backup, destroy_database) is None


def test_a_destroyed_disk_does_not_count(member):
    backup = take_backup(member)
    member.put(ORDERS, "paid")
    assert stop_and_compare([member], backup, destroy_disk) is None


def test_a_disk_of_another_history_does_not_count(member):
    backup = take_backup(member)
    with cluster() as (other,):
        other.put("/registry/secrets/shop/first")
        install(other)
        assert stop_and_compare([other], backup) is None


def test_one_readable_disk_of_three_counts():
    def destroy_all_but_m2(member):
        if member.name != "m2":
            destroy_disk(member)

    with cluster(3) as members:
        install(members[1])
        backup = take_backup(members[1])
        members[1].put(ORDERS, "paid")
        assert stop_and_compare(members, backup, destroy_all_but_m2).summary["changed"] == 1


def test_a_directory_that_somebody_has_set_aside_counts(member):
    backup = take_backup(member)
    member.put(ORDERS, "paid")
    with moved_aside(member, "/var/lib/etcd/member.bak") as set_aside:
        (found,) = compare([member], backup, set_aside=set_aside).better
    assert found.copy.source == "member://m1?dir=/var/lib/etcd/member.bak"
    assert found.is_restorable


def test_a_directory_that_another_account_could_have_written_is_only_named(member):
    backup = take_backup(member)
    member.put(ORDERS, "paid")
    with moved_aside(member, "/tmp/etcd/member", "not chosen") as set_aside:
        (found,) = compare([member], backup, set_aside=set_aside).better
    assert not found.is_restorable


def test_the_old_data_of_an_earlier_restore_is_not_even_read(member, monkeypatch):
    backup = take_backup(member)
    member.put(ORDERS, "a mistake")
    monkeypatch.setattr(Disk, "copy_database", lambda *_: pytest.fail("a database was copied"))
    old_data = f"/var/lib/etcd/{HiddenDirectory.OLD.name_for('prod-1')}/member"
    with moved_aside(member, old_data) as set_aside:
        assert not compare([member], backup, set_aside=set_aside).better


def test_a_directory_that_is_far_behind_the_backup_is_not_copied(member, monkeypatch):
    backup = take_backup(member)
    backup = replace(backup, content=replace(backup.content, revision=1_000_000))
    monkeypatch.setattr(Disk, "copy_database", lambda *_: pytest.fail("a database was copied"))
    with moved_aside(member, "/etc/kubernetes/tmp/kubeadm-backup-etcd-1/etcd/member") as set_aside:
        assert not compare([member], backup, set_aside=set_aside).better


def test_writes_that_a_recorded_restore_has_given_up_do_not_count(member):
    backup = take_backup(member)
    member.put(ORDERS, "a mistake")
    renew_a_lease(member)
    revision = backup.content.revision
    fork = Fork("prod-1", 0, int(time.time()) + 1, "ann", revision, revision + 10**9, cluster_uid=UID, in_place=True)
    forks = Forks.for_members([(member.peer,)]).add([replace(fork, peer_urls=(member.peer,))])
    with moved_aside(member, "/var/lib/etcd/member.bak") as set_aside:
        assert not compare([member], backup, set_aside=set_aside, forks=forks).better


@pytest.mark.parametrize(
    ("store_url", "sources"),
    [
        pytest.param("s3://backups", [f"host://m1/{NIGHTLY}"], id="outside the store"),
        pytest.param("host://m1/var/backups/etcd", [], id="in the store, which the selector has judged"),
    ],
)
def test_a_later_backup_on_a_host_counts(member, tmp_path, store_url, sources):
    backup = replace(take_backup(member), store_url=store_url)
    backup = replace(backup, file=Path(shutil.copy(backup.file, tmp_path / "chosen.db")))
    member.put(ORDERS, "paid")
    write_files(tmp_path, {f"m1/{NIGHTLY}": member.snapshot().read_bytes()})
    stop([member])
    destroy_disk(member)
    assert [found.copy.source for found in compare([member], backup, home=tmp_path).better] == sources


@pytest.mark.parametrize(
    ("age", "is_named"), [pytest.param(0, True, id="newer"), pytest.param(86_400, False, id="older")]
)
def test_an_encrypted_snapshot_on_a_host_is_named_if_it_is_newer(member, tmp_path, age, is_named):
    backup = take_backup(member)
    backup = replace(backup, content=replace(backup.content, renewed=time.time() - 3600))
    write_files(tmp_path, {f"m1/{NIGHTLY}.enc": b"Salted__" + os.urandom(50_000)})
    os.utime(tmp_path / f"m1/{NIGHTLY}.enc", (time.time() - age,) * 2)
    stop([member])
    destroy_disk(member)
    assert bool(compare([member], backup, home=tmp_path).encrypted) == is_named

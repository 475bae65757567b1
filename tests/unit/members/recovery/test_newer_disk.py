"""Which disks of a real etcd count as newer than its backup."""

import shutil

import pytest

from runbook.etcd_files.format import content
from runbook.members.recovery.newer_disk import ChosenBackup, find_newer_disk
from tests.support.members import cluster, disks_of

pytestmark = pytest.mark.slow

ORDERS = "/registry/configmaps/default/orders"
NODE = "/registry/minions/m1"


def install(member):
    for key in ("/registry/configmaps/kube-system/kubeadm-config", NODE, ORDERS):
        member.put(key)


def take_backup(member):
    file = member.snapshot()
    return ChosenBackup(content.read(file), "s3://backups/a.db", file)


def stop_and_compare(members, backup, damage=lambda _: None):
    for member in members:
        member.call("maintenance/hash")  # etcd commits its pending writes for this
    for member in members:
        member.kill()
        damage(member)
    with disks_of(members) as disks:
        return find_newer_disk(disks, backup)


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
    assert stop_and_compare([member], backup, remove_log).source == "member://freshest"


def test_the_log_of_a_destroyed_database_is_applied_to_the_backup(member):
    backup = take_backup(member)
    member.put(ORDERS, "paid")
    newer = stop_and_compare([member], backup, destroy_database)
    assert newer.source == f"s3://backups/a.db?until={backup.content.revision + 1}"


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
        assert stop_and_compare(members, backup, destroy_all_but_m2).host == "m2"

"""A directory on this machine whose disk is in /etc/fstab, and is not mounted."""

from datetime import UTC, datetime

import pytest
import yaml

from runbook.backup.arguments import open_store_argument
from runbook.backup.listing import list_store
from runbook.backup.pruning import prune
from runbook.hosts.programs import mounts
from runbook.lab.guest.kernel import started_at
from runbook.snapshots.members.followed.restoring import find_bases
from runbook.snapshots.stores.base import NO_DIRECTORY, StoreTrouble
from runbook.snapshots.stores.files import LocalStore
from tests.support.mounts import unmounted_here
from tests.support.patience import eventually
from tests.support.store import SAMPLE


@pytest.mark.parametrize(
    ("point", "is_missed", "covers"),
    [("disk", True, True), ("disk/etcd", True, True), ("disk/etcd/old", True, False), ("disk/mysql", False, False)],
)
@pytest.mark.parametrize("path", ["disk/etcd", "link"])
def test_unmounted_disks_that_hide_or_would_cover_the_store_are_reported(
    tmp_path, monkeypatch, path, point, is_missed, covers
):
    (tmp_path / "disk/etcd").mkdir(parents=True)
    (tmp_path / "link").symlink_to("disk/etcd")
    unmounted_here(monkeypatch, tmp_path, tmp_path / point)
    store, fact = (
        LocalStore(tmp_path / path),
        f"on this machine, {tmp_path / point} is in /etc/fstab, but is not mounted",
    )
    assert [text.startswith(fact) for text in store.missing_disks()] == ([True] if is_missed else [])
    assert [text.startswith(fact) for text in store.covering_disks()] == ([True] if covers else [])


def test_a_mounted_disk_is_not_named(tmp_path, monkeypatch):
    table = unmounted_here(monkeypatch, tmp_path, tmp_path)
    assert LocalStore(tmp_path).covering_disks()
    table.write_text(f"1 1 8:1 / {tmp_path} rw - nfs4 nas:/etcd rw\n")
    assert (LocalStore(tmp_path).missing_disks(), LocalStore(tmp_path).covering_disks()) == ([], [])


def test_a_machine_without_a_mount_table_names_no_disk(tmp_path, monkeypatch):
    unmounted_here(monkeypatch, tmp_path, tmp_path).unlink()
    assert (LocalStore(tmp_path).missing_disks(), LocalStore(tmp_path).covering_disks()) == ([], [])


@pytest.mark.parametrize(
    ("table", "options", "is_named"),
    [
        ("2 1 8:1 {0} {0} rw - ext4", "nofail", True),
        ("2 1 8:1 {0} {0} rw - ext4", "bind,noexec", False),
        ("2 1 8:1 {0} {0} rw - btrfs", "subvol=backup", False),
        ("2 1 8:1 {0} {0} rw - ext4", "subvol=backup", True),
        ("2 1 8:1 {0} {0} rw - ext4\n3 2 8:1 {0} {0} rw - ext4", "nofail", True),
        ("2 1 8:1 /srv/disk {0} rw - ext4", "nofail", False),
        ("3 2 0:50 / {0} rw - nfs4\n2 1 0:50 / {0} rw - nfs4", "nofail", False),
    ],
)
def test_the_sandbox_of_a_service_is_not_taken_for_the_disk(tmp_path, monkeypatch, table, options, is_named):
    """For ReadWritePaths, systemd binds the directory onto itself."""
    file = unmounted_here(monkeypatch, tmp_path, tmp_path, options)
    file.write_text(f"{table.format(tmp_path)} source rw\n1 0 8:1 / / ro - ext4 source rw\n")
    assert bool(LocalStore(tmp_path).covering_disks()) == is_named


def test_a_directory_that_is_missing_with_its_disk_is_not_to_be_created(tmp_path, monkeypatch):
    unmounted_here(monkeypatch, tmp_path, tmp_path / "nas")
    store = LocalStore(tmp_path / "nas/etcd")
    for work in (store.require_writable, store.entries):
        with pytest.raises(StoreTrouble, match="nas is in /etc/fstab, but is not mounted") as raised:
            work()
        assert (raised.value.reason, raised.value.do) == (NO_DIRECTORY, "mount the disk")


def test_an_empty_store_names_the_disk_to_a_restore_from_its_log(tmp_path, monkeypatch):
    unmounted_here(monkeypatch, tmp_path, tmp_path)
    with pytest.raises(StoreTrouble, match="is not mounted") as raised:
        find_bases(LocalStore(tmp_path), "", "")
    assert raised.value.do.startswith("mount the disk, and try again; or choose")


@pytest.mark.parametrize("files", [(), ("etcd-2026-04-09.db",)])
def test_the_list_names_the_disk(tmp_path, monkeypatch, files):
    unmounted_here(monkeypatch, tmp_path, tmp_path)
    for name in files:
        (tmp_path / name).write_bytes(SAMPLE.read_bytes())
    argument = open_store_argument(str(tmp_path), print)
    listing = list_store(argument, datetime.now(UTC), lambda *_: None, read_all=True)
    document, warnings = listing.document, listing.warnings
    assert len(document["backups"]) == len(files)
    assert ["is not mounted" in text for text in warnings] == [True]


def test_prune_names_the_disk(tmp_path, monkeypatch):
    unmounted_here(monkeypatch, tmp_path, tmp_path)
    node = {"name": "m1", "host": "192.0.2.1", "peerURLs": ["https://192.0.2.1:2380"]}
    spec = {"store": {"url": tmp_path.as_uri()}, "nodes": [node]}
    plan, told = tmp_path / "plan.yaml", []
    document = {"apiVersion": "runbook/v1", "kind": "EtcdBackup", "metadata": {"name": "prod"}, "spec": spec}
    plan.write_text(yaml.safe_dump(document))
    prune(open_store_argument(str(plan), print), dry_run=True, confirm=print, tell=told.append)
    assert ["is not mounted" in text for text in told] == [True]


def test_a_question_that_hangs_is_ended_and_keeps_what_it_has_found(tmp_path, monkeypatch):
    monkeypatch.setattr(mounts, "TIMEOUT", 3)
    script = r"sleep 3600 & printf 'unmounted\t/%s\t/etc/fstab\tauto\n' $!; wait"
    (found,) = mounts.find_unmounted_locally(script, str(tmp_path))
    eventually("the shell's child has ended", lambda: not started_at(int(found.point.removeprefix("/"))))

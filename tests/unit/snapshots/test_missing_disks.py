"""A directory on this machine whose disk is in /etc/fstab, and is not mounted."""

from __future__ import annotations

import pytest

from runbook.cluster import mounts
from runbook.snapshots.stores.files import Files
from tests.support.mounts import unmounted_here


@pytest.mark.parametrize(
    ("point", "is_missed", "covers"),
    [("disk", True, True), ("disk/etcd", True, True), ("disk/etcd/old", True, False), ("disk/mysql", False, False)],
)
@pytest.mark.parametrize("path", ["disk/etcd", "link"])
def test_a_reader_is_told_of_disks_around_it_and_a_writer_of_those_above(
    tmp_path, monkeypatch, path, point, is_missed, covers
):
    (tmp_path / "disk/etcd").mkdir(parents=True)
    (tmp_path / "link").symlink_to("disk/etcd")
    unmounted_here(monkeypatch, tmp_path, tmp_path / point)
    store, fact = Files(tmp_path / path), f"on this machine, {tmp_path / point} is in /etc/fstab, but is not mounted"
    assert [text.startswith(fact) for text in store.missing_disks()] == ([True] if is_missed else [])
    assert [text.startswith(fact) for text in store.covering_disks()] == ([True] if covers else [])


def test_a_mounted_disk_is_not_named(tmp_path, monkeypatch):
    table = unmounted_here(monkeypatch, tmp_path, tmp_path)
    assert Files(tmp_path).covering_disks()
    table.write_text(f"1 1 8:1 / {tmp_path} rw - nfs4 nas:/etcd rw\n")
    assert (Files(tmp_path).missing_disks(), Files(tmp_path).covering_disks()) == ([], [])


def test_a_machine_without_a_mount_table_names_no_disk(tmp_path, monkeypatch):
    unmounted_here(monkeypatch, tmp_path, tmp_path).unlink()
    assert (Files(tmp_path).missing_disks(), Files(tmp_path).covering_disks()) == ([], [])


def test_a_question_that_hangs_is_given_up(tmp_path, monkeypatch):
    monkeypatch.setattr(mounts, "SECONDS", 0.1)
    monkeypatch.setattr(mounts, "AROUND", "exec sleep 3600")
    assert Files(tmp_path).missing_disks() == []

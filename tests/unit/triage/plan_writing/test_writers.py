"""Data that an unprivileged account could have written is named, but not chosen. The files are real ones."""

import os
import struct
import subprocess

import pytest

from runbook.hosts.remote_script import CLEAN_SHELL
from runbook.plan.step import Result
from runbook.snapshots.sources.copies.in_store import StoreFiles
from runbook.snapshots.sources.copies.search import SEARCH_SCRIPT, Listing
from runbook.snapshots.sources.opening import held_copy
from runbook.snapshots.sources.selection import choose_foreign_backup
from runbook.snapshots.stores.files import LocalStore
from runbook.snapshots.stores.host import STRANGE_OWNER
from runbook.triage.plan_writing.surveying import describe_missed_backups
from tests.support.discovered_hosts import Machine, seen_of
from tests.support.foreign_backups import GOOD
from tests.support.local_copies import arguments

LOGIN, ETCD, CONFIGURED, OTHER = range(54321, 54325)
FILE = "backup/app/etcd.db"
LINKED = f"mkdir -p far/away; mv {FILE} far/away; ln -s away/ far/hop; ln -s ../../far/hop/etcd.db {FILE}"


def as_root(*values):
    return pytest.param(*values, marks=[pytest.mark.slow, pytest.mark.skipif(os.geteuid() != 0, reason="needs root")])


def prepare(root, change):
    made = f"umask 022; mkdir -p etcd backup/app; touch {FILE}; {change}"
    subprocess.run(["sh", "-ec", made], cwd=root, check=True)


def ask(script, *words):
    env = {**os.environ, "SUDO_UID": str(LOGIN)}
    return Result(
        0, subprocess.check_output(["sh", "-c", CLEAN_SHELL, "sh", "-c", script, "x", *words], env=env).decode()
    )


def search(root):
    return ask(SEARCH_SCRIPT, *arguments("backups", root / "etcd", [root / "backup"], user=CONFIGURED, most=1000))


@pytest.mark.parametrize(
    ("change", "blamed"),
    [
        ("", ""),
        (LINKED, ""),
        ("chmod 1777 backup/app", ""),
        (f"chmod o+w {FILE}", FILE),
        ("chmod o+w backup", "backup"),
        (f"{LINKED}; chmod o+w far", "far"),
        (f"{LINKED}; chmod o+w far/away", "away/"),
        (f"{LINKED}; chmod o+w backup/app", "app"),
        as_root(f"chown {OTHER} {FILE}", FILE),
        as_root(f"chown {OTHER} backup/app", "app"),
        as_root(f"{LINKED}; chmod 1777 far; chown -h {OTHER} far/hop", "hop"),
        as_root(f"chgrp {OTHER} backup; chmod g+w backup", "backup"),
        as_root(f"chgrp -R {OTHER} backup", ""),
        as_root("chmod -R g+w backup", ""),
        as_root(f"chown -R {LOGIN} backup", ""),
        as_root(f"chown -R {ETCD} backup etcd", ""),
        as_root(f"chown -R {CONFIGURED} backup; rmdir etcd", ""),
    ],
)
def test_a_backup_is_not_trusted_if_others_can_change_the_file_its_folders_or_its_links(
    tmp_path, monkeypatch, change, blamed
):
    prepare(tmp_path, change)
    (seen,) = seen_of([Machine("m1", backups=search(tmp_path).out)])
    assert [one.path for one in seen.backups.backups()] == ([] if blamed else [f"{tmp_path}/{FILE}"])
    if blamed:
        assert f"{blamed} " in seen.backups.backups(exposed=True)[0].exposed
        assert f"host://m1{tmp_path}/{FILE}" in describe_missed_backups([seen])[0]


@pytest.mark.slow
def test_many_newer_files_of_others_hide_no_backup(tmp_path):
    prepare(tmp_path, f"touch -d @1 {FILE}; mkdir -m 777 backup/open; cd backup/open; seq 2001 | xargs touch")
    assert [one.path for one in Listing.parse(search(tmp_path)).backups()] == [f"{tmp_path}/{FILE}"]


def test_an_acl_that_lets_others_write_marks_a_backup_as_exposed(tmp_path):
    prepare(tmp_path, "")
    entries = ((0x01, 6, -1), (0x02, 6, OTHER), (0x04, 4, -1), (0x10, 6, -1), (0x20, 4, -1))  # setfacl -m u:OTHER:rw
    try:
        acl = struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in entries)
        os.setxattr(tmp_path / FILE, "system.posix_acl_access", acl)
    except OSError:
        pytest.skip("this file system has no ACLs")
    assert Listing.parse(search(tmp_path)).hits_of_kind("file")[0].exposed


@pytest.mark.parametrize("separator", ["\n", "\r", "\t", "\u2028"])
def test_a_name_is_not_taken_for_two_lines(tmp_path, separator):
    prepare(tmp_path, "chmod o+w backup")
    (folder := tmp_path / f"backup/a{separator}1 1 ").mkdir()
    (folder / "etcd.db").touch()
    assert [one.path for one in Listing.parse(search(tmp_path)).hits_of_kind("file")] == [f"{tmp_path}/{FILE}"]


@pytest.mark.parametrize("part", ["", "snap/db", "wal", "wal/0.wal"])
def test_copied_directories_and_kept_snapshots_are_checked_for_other_writers_too(tmp_path, part):
    prepare(tmp_path, "mkdir -m 777 runs; touch runs/snapshot.db")
    prepare(tmp_path, f"mkdir etcd/old; cd etcd/old; mkdir snap wal; touch snap/db wal/0.wal; chmod o+w ./{part}")
    found = Listing.parse(ask(SEARCH_SCRIPT, *arguments("set_aside", tmp_path / "etcd", workspace=tmp_path / "runs")))
    exposed = [one.path for one in found.hits_of_kind("data", "kept") if one.exposed]
    assert exposed == [f"{tmp_path}/etcd/old", f"{tmp_path}/runs/snapshot.db"]
    assert f"{tmp_path}/runs/snapshot.db" in next(found.describe_untrusted("m1"))


@pytest.mark.parametrize(
    ("change", "warns"),
    [
        ("chmod -R o+w backup", False),
        as_root(f"chown -R {OTHER} backup", False),
        as_root(f"chown {LOGIN} {FILE}", False),
        as_root(f"chown {OTHER} {FILE}", True),
    ],
)
def test_a_backup_in_a_named_place_gets_a_warning_only_for_an_unexpected_owner(tmp_path, monkeypatch, change, warns):
    prepare(tmp_path, change)
    (tmp_path / FILE).write_bytes(GOOD)
    monkeypatch.setenv("SUDO_UID", str(LOGIN))
    store = LocalStore(tmp_path / "backup/app")
    _, chosen = choose_foreign_backup(StoreFiles.from_store(store), None)
    held_copy.release_all()
    assert [one.id for one in chosen.warnings()] == (["strange-owner"] if warns else [])
    assert ask(STRANGE_OWNER, store.path, "etcd.db", tmp_path / "etcd").out == (f"{OTHER}\n" if warns else "")

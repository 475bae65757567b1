"""A download serves the next command, also after a logout, but only while the store still has the same file."""

import contextlib
import gzip
import hashlib
import io
import os
import subprocess
from contextlib import nullcontext
from dataclasses import replace
from pathlib import Path
from unittest.mock import MagicMock, Mock

import pytest

from runbook.base.errors import Refused
from runbook.hosts.upload import SourceError
from runbook.operate import rollback
from runbook.operate.snapshots import snapshot_supply, store_selection
from runbook.plan.file.builder import build_plan_snapshot
from runbook.plan.step import Result
from runbook.snapshots.sources.opening import held_copy
from runbook.snapshots.stores.copying import boot_key, shared_copy, spare_keys
from runbook.snapshots.stores.files import LocalStore
from tests.support.cron_backups import PACKERS, at_revision, write
from tests.support.fake.sessions import plan
from tests.support.objects import run_command
from tests.support.store import IDENTITY, PUBLIC, SAMPLE, FilledStore, pieces
from tests.support.waits import let_a_day_pass

GOOD = at_revision(1000)
SIGNER = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl"


class Bastion:
    """A directory acts as a bucket, and this machine's shell as each host that is ``up``."""

    def __init__(self, home, patch):
        self.home, self.shelf, self.plan = home, FilledStore(home / "bucket"), plan()
        self.up, self.downloads, self.said = {"m1", "m2", "m3"}, 0, ""
        write(home, {f"{name}.key": os.urandom(32) for name in self.up})
        patch.setenv("RUNBOOK_STATE_DIR", str(home / "state"))
        for module in (snapshot_supply, store_selection):
            patch.setattr(module, "find_missing_login_files", lambda _: [])
        patch.setattr(spare_keys, "_ask", self._ask)
        patch.setattr(spare_keys, "BOOT_ID", home / "of another machine")
        patch.setattr(LocalStore, "version", lambda _, name: hashlib.sha256(self._stored(name)).hexdigest())
        read = LocalStore.read
        patch.setattr(
            LocalStore, "read", lambda store, name: read(store, name) if ".json" in name else self._download(name)
        )

    def _stored(self, name):
        return (self.shelf.path / name).read_bytes()

    def _download(self, name):
        self.downloads += 1
        return pieces(self._stored(name), 20_000)

    def _ask(self, _link, node):
        if node.name not in self.up:
            return Result(None, err="no answer")
        argv = ["sh", "-c", spare_keys.HOST_KEY_SCRIPT, "-", "remote", self.home / f"{node.name}.key"]
        done = subprocess.run(argv, capture_output=True, text=True, check=False)
        return Result(done.returncode, done.stdout)

    def command(self, **fields):
        """Return the snapshot that `run` would send."""
        held_copy.release_all()
        source = replace(build_plan_snapshot({"from": f"{self.shelf.url}?latest=verified"}, self.home), **fields)
        screen = io.StringIO()
        chosen = store_selection.select_snapshot(replace(self.plan, snapshot=source), screen)
        with snapshot_supply.local_snapshot(chosen, screen) as here:
            self.said = screen.getvalue()
            return here.snapshot.path.read_bytes()

    def keep_a_moment(self):
        said = []
        with shared_copy.keeping(said.append, self.plan):
            assert shared_copy.keep_whole("cluster", "7", b"about", SAMPLE)
        self.said = " ".join(said)

    def has_the_moment(self):
        with contextlib.suppress(SourceError), shared_copy.keeping_briefly(self.plan):
            return b"".join(shared_copy.read_whole("cluster", "7")) == b"about" + SAMPLE.read_bytes()
        return False


@pytest.fixture
def bastion(tmp_path, monkeypatch):
    yield Bastion(tmp_path, monkeypatch)
    shared_copy.remove_fetched()


def log_out():
    for directory in shared_copy.copies_directory().iterdir():
        boot_key.destroy(directory.suffix[1:])


@pytest.mark.slow
@pytest.mark.parametrize("ending", ["plain.db", "db.gz", "tar", "tar.zst"])
def test_three_commands_download_a_backup_once(bastion, ending):
    write(bastion.shelf.path, {f"etcd.{ending}": PACKERS.get(ending, bytes)(GOOD)})
    for _ in range(3):
        assert (bastion.command(), bastion.downloads) == (GOOD, 1)
        assert str(shared_copy.copies_directory()) not in bastion.said
        log_out()


def test_the_disk_has_neither_the_data_nor_the_key(bastion):
    stored = gzip.compress(GOOD)
    write(bastion.shelf.path, {"etcd.db.gz": stored})
    bastion.command()
    (directory,) = shared_copy.copies_directory().iterdir()
    keys = [boot_key.read(directory.suffix[1:]), *dict(spare_keys.fetch_secrets(bastion.plan)).values()]
    assert len(set(keys)) == 4
    for file in directory.iterdir():
        assert not file.stat().st_mode & 0o077
        assert not any(
            part in file.read_bytes() for part in (stored[200:230], *keys, *(k.hex().encode() for k in keys))
        )


def test_a_file_with_the_same_size_and_date_but_other_content_is_downloaded(bastion):
    for data in (GOOD, at_revision(1001)):
        write(bastion.shelf.path, {"etcd.db": data})
        os.utime(bastion.shelf.path / "etcd.db", (1e9, 1e9))
        assert bastion.command() == data
    assert len(list(shared_copy.copies_directory().iterdir())) == 1


def test_a_damaged_copy_is_downloaded_again(bastion):
    write(bastion.shelf.path, {"etcd.db": GOOD})
    bastion.command()
    (order,) = shared_copy.copies_directory().glob("*/*.order")
    order.with_name(order.read_text().split()[1]).write_bytes(bytes(50))
    assert (bastion.command(), bastion.command(), bastion.downloads) == (GOOD, GOOD, 2)


def test_key_checksum_and_signature_are_still_required(bastion):
    sidecar, key = bastion.shelf.put(recipients=(PUBLIC,)), bastion.home / "age"
    key.write_text(str(IDENTITY))
    assert bastion.command(identity_file=key) == bastion.command(identity_file=key) == SAMPLE.read_bytes()
    with pytest.raises(Refused, match="identityFile"):
        bastion.command()
    with pytest.raises(Refused, match="signedBy"):
        bastion.command(identity_file=key, signed_by=(SIGNER,))
    bastion.shelf.write(replace(sidecar, sha256="f" * 64))
    with pytest.raises(Refused, match="f" * 64):
        bastion.command(identity_file=key)
    assert bastion.downloads == 1


def test_verify_reads_the_store_itself(bastion):
    sidecar = bastion.shelf.put()
    bastion.command()
    run_command("verify", f"{bastion.shelf.url}/{sidecar.name}")
    assert bastion.downloads == 2


@pytest.mark.parametrize("survivor", ["m1", "m3"])
def test_a_kept_copy_survives_a_logout_if_any_one_host_can_give_its_key(bastion, survivor):
    bastion.keep_a_moment()
    assert "warning" not in bastion.said
    bastion.up = set()
    assert bastion.has_the_moment()
    log_out()
    assert not bastion.has_the_moment()
    assert shared_copy.awaited_hosts("cluster", "7") == ["m1", "m2", "m3"]
    bastion.up = {survivor}
    assert bastion.has_the_moment()


def test_hosts_with_other_secrets_cannot_open_the_kept_copy(bastion):
    bastion.keep_a_moment()
    log_out()
    write(bastion.home, {f"{name}.key": b"another" for name in bastion.up})
    assert not bastion.has_the_moment()
    bastion.keep_a_moment()
    log_out()
    assert bastion.has_the_moment()


@pytest.mark.parametrize("hosts", ["down", "without a secret", "this machine"])
def test_a_warning_is_shown_if_no_host_gives_a_key(bastion, hosts, monkeypatch):
    if hosts == "down":
        bastion.up = set()
    elif hosts == "this machine":
        monkeypatch.setattr(spare_keys, "BOOT_ID", Path("/proc/sys/kernel/random/boot_id"))
    else:
        write(bastion.home, {f"{name}.key": b"" for name in bastion.up})
    bastion.keep_a_moment()
    assert ("warning" in bastion.said, "logout" in bastion.said, bastion.has_the_moment()) == (True, True, True)


@pytest.mark.parametrize("end", ["a day", "finish"])
def test_a_kept_copy_is_removed_by_finish_or_by_age_even_if_a_host_has_its_key(bastion, end, monkeypatch):
    bastion.keep_a_moment()
    log_out()
    (directory,) = shared_copy.copies_directory().iterdir()
    if end == "finish":
        assert shared_copy.remove_fetched()
    else:
        os.utime(directory, (0, directory.stat().st_mtime - shared_copy.MAX_AGE - 1))
        shared_copy.remove_expired()
        let_a_day_pass(monkeypatch)
    assert (bastion.has_the_moment(), directory.exists()) == (False, False)


def test_any_command_removes_a_copy_whose_time_is_over(bastion, monkeypatch):
    bastion.keep_a_moment()
    (directory,) = shared_copy.copies_directory().iterdir()
    run_command("list", "--help")
    os.utime(directory, (0, directory.stat().st_mtime - shared_copy.MAX_AGE - 1))
    run_command("list", "--help")
    assert directory.exists(), "the clock may be wrong"
    let_a_day_pass(monkeypatch)
    run_command("list", "--help")
    assert (directory.exists(), boot_key.read(directory.suffix[1:])) == (False, None)


def test_a_rollback_gets_the_key_again_after_a_logout(bastion, monkeypatch):
    bastion.keep_a_moment()
    log_out()
    read = []
    engine = Mock(plan=bastion.plan, roll_back=lambda *_: read.extend(shared_copy.read_whole("cluster", "7")))
    for name in ("replay", "_require_usable_source", "_ask_or_warn", "changed_manifests"):
        monkeypatch.setattr(rollback, name, MagicMock())
    monkeypatch.setattr(rollback, "preconditions", Mock(why_nothing_to_roll_back=lambda *_: None))
    monkeypatch.setattr(rollback, "load_plan_and_inputs", lambda *_: (bastion.plan, Mock()))
    monkeypatch.setattr(rollback, "open_engine", lambda *_: nullcontext(engine))
    rollback.rollback(MagicMock(id="r"), rollback.RollbackOptions(), Mock(), Mock())
    assert b"".join(read) == b"about" + SAMPLE.read_bytes()

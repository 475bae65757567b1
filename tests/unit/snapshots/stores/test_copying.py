"""What comes from a host is its file, byte for byte, and travels once."""

import base64
import contextlib
import hashlib
import json
import os
import tempfile

import pytest

from runbook.base import scratch
from runbook.base.waits import WAITS
from runbook.hosts.upload import SourceError
from runbook.snapshots.members.recovery.disks import HostDisk
from runbook.snapshots.stores.copying import boot_key, progress, shared_copy, wire
from runbook.snapshots.stores.copying.host_files import LocalParts
from tests.support.driver.in_process import invoke
from tests.support.shell_host import EQUIPMENT, ShellHost, target

pytestmark = pytest.mark.slow

MB = 1 << 20
SECRET = b"the password of the payments database"
DATA = b"".join(SECRET + os.urandom(1000) + bytes(3000) for _ in range(1500))
PACKED = 1_700_000
every_host = pytest.mark.parametrize("host", EQUIPMENT, indirect=True)


@pytest.fixture
def host(request, monkeypatch, tmp_path):
    made = ShellHost(monkeypatch, tmp_path, getattr(request, "param", "all"))
    made.file, made.said = tmp_path / "a file's $name", []
    made.file.write_bytes(DATA)
    os.truncate(made.file, 20 * MB)
    with contextlib.closing(HostDisk(target(tmp_path))) as disk:
        made.files = disk.files
        yield made
    shared_copy.remove_fetched()


def fetch(host, *, keep=True) -> int:
    with tempfile.TemporaryFile() as out, shared_copy.keeping(host.said.append) if keep else contextlib.nullcontext():
        host.files.download(str(host.file), out)
        out.seek(0)
        assert hashlib.sha256(out.read()).digest() == hashlib.sha256(host.file.read_bytes()).digest()
    return host.spent()


def kept():
    return sorted(shared_copy.copies_directory().glob("*/*"))


@every_host
def test_a_copy_continues_where_the_connection_was_lost(host):
    whole = fetch(host, keep=False)
    assert whole < (PACKED if (host.bin / "gzip").exists() else 1.02 * len(DATA))
    host.cuts = [whole // 2 + 50_000, whole // 4]
    assert fetch(host, keep=False) < 1.4 * whole
    assert (host.cuts, kept()) == ([], [])


@pytest.mark.parametrize("host", ["all", "no-python"], indirect=True)
def test_the_next_command_fetches_only_what_has_changed(host):
    fetch(host)
    assert not host.said
    assert fetch(host) < 30_000
    before = host.file.stat()
    with host.file.open("r+b") as file:
        os.pwrite(file.fileno(), b"newer", 3 * MB)
    os.utime(host.file, ns=(before.st_atime_ns, before.st_mtime_ns))
    assert fetch(host) < PACKED / 4


def test_the_copy_is_private_and_useless_without_its_key(host):
    fetch(host)
    (directory,) = shared_copy.copies_directory().iterdir()
    key = boot_key.read(directory.suffix[1:])
    assert len(kept()) == 6
    assert not any(path.stat().st_mode & 0o077 for path in (directory.parent, directory, *kept()))
    assert not any(part in path.read_bytes() for path in kept() for part in (SECRET, DATA[100:120], key))
    boot_key.destroy(directory.suffix[1:])
    assert fetch(host) > PACKED / 2
    assert not directory.exists()


def test_a_damaged_copy_is_fetched_again(host):
    fetch(host)
    kept()[0].write_bytes(kept()[1].read_bytes())
    fetch(host)
    assert fetch(host) < 30_000


def test_a_later_command_keeps_the_copy_and_its_removal_destroys_the_key(host):
    fetch(host)
    (directory,) = shared_copy.copies_directory().iterdir()
    with shared_copy.keeping(host.said.append) as later:
        later.discard()
    assert kept()
    shared_copy.remove_fetched()
    assert (shared_copy.copies_directory().exists(), boot_key.read(directory.suffix[1:])) == (False, None)


def test_a_copy_that_no_command_needs_is_removed_in_silence(host):
    with shared_copy.keeping(host.said.append) as command:
        fetch(host, keep=False)
        assert kept()
        command.discard()
    assert (kept(), host.said) == ([], [])


def test_the_room_is_checked_before_anything_travels(host, monkeypatch):
    monkeypatch.setattr(scratch, "RESERVE", 1 << 60)
    with pytest.raises(OSError, match="TMPDIR"):
        fetch(host)
    assert host.moved < 100


def test_a_host_that_stays_away_and_a_missing_file_are_errors(host, monkeypatch):
    monkeypatch.setattr(WAITS, "lost_host", 0)
    host.cuts = [1000]
    with pytest.raises(SourceError, match="m1"):
        fetch(host)
    host.file.unlink()
    with pytest.raises(SourceError, match="No such file"):
        fetch(host)


@pytest.mark.parametrize("last", [None, 0, 65535, 65536, 700_000, MB + 4])
def test_no_byte_before_the_final_zeros_is_left_out(host, last):
    host.file.write_bytes((b"" if last is None else bytes(last) + b"\n").ljust(MB + 5, b"\0"))
    fetch(host)


def test_parts_that_are_at_hand_do_not_travel(host):
    (file,) = host.files.measure([str(host.file)])
    with tempfile.TemporaryFile() as out:
        host.files.copy(file, out, LocalParts([(5000, len(DATA) - 6000, 0)], lambda at, n: DATA[5000 + at :][:n]))
        assert os.pread(out.fileno(), len(DATA), 0) == DATA
    assert host.spent() < 80_000


def serve(host, trailer: bytes) -> None:
    blobs = [*(DATA[at : at + 32768] for at in range(0, len(DATA), 32768)), trailer]
    lines = (json.dumps({"result": {"remaining_bytes": "1", "blob": base64.b64encode(b).decode()}}) for b in blobs)
    (host.bin / "answer").write_text("\n".join(["HTTP/1.0 200 OK\r", "\r", *lines, ""]))
    (host.bin / "openssl").write_text(f"#!/bin/sh\ncat {host.bin}/answer\n")
    (host.bin / "openssl").chmod(0o700)


@pytest.mark.parametrize(("host", "most"), [("all", 1.2), ("no-python", 1.7)], indirect=["host"])
def test_a_running_members_snapshot_comes_without_base64(host, most):
    serve(host, hashlib.sha256(DATA).digest())
    host.cuts = [1_000_000]
    with tempfile.TemporaryFile() as out, shared_copy.keeping(str):
        assert host.files.snapshot(("etcd", "ca", "crt", "key"), len(DATA), out)
        assert os.pread(out.fileno(), 2 * len(DATA), 0) == DATA
        assert host.spent() < most * PACKED
        serve(host, bytes(32))
        assert not host.files.snapshot(("etcd", "ca", "crt", "key"), len(DATA), out)


@pytest.mark.parametrize("answer", [b"Welcome!", b"\x1f\x8bnonsense, and more", b"(nonsense, and more", b"=abc", b""])
def test_a_damaged_answer_is_no_data(answer):
    with pytest.raises(SourceError):
        list(wire.unpack([answer], bytes.fromhex))


def test_a_long_copy_shows_bytes_rate_and_time_left(monkeypatch):
    now = [0.0]
    monkeypatch.setattr(progress, "time", type("Clock", (), {"monotonic": lambda: now[0]}))
    with progress.track("m3", 500 * MB) as copy:
        copy.advance_to(MB)
        assert not progress.advice()
        now[0] = 4
        copy.advance_to(21 * MB)
        assert progress.describe_current() == "copying from m3: 21 of 500 MiB, 5 MiB/s, 1 min 36 s left"
        assert "bastion" in progress.advice()
        copy.advance_to(400 * MB)
        assert not progress.advice()
    assert not progress.describe_current()


def test_finish_removes_the_hosts_copies_without_a_run_but_not_a_runs_own_file(host):
    fetch(host)
    assert shared_copy.keep_whole("previewed", "7", b"about", host.file)
    assert shared_copy.keep_whole("moment", "7", b"about", host.file)
    shared_copy.hold("moment", "7", "a-run")
    assert shared_copy.keep_whole("moment", "7", b"newer", host.file)
    invoke("finish", "--yes")
    (directory,) = shared_copy.copies_directory().iterdir()
    assert not any(DATA[:64] in path.read_bytes() or path.stat().st_mode & 0o077 for path in directory.iterdir())
    assert b"".join(shared_copy.read_whole("moment", "a-run")) == b"about" + host.file.read_bytes()
    assert not shared_copy.keep_whole("moment", "7", b"fails", host.file.parent)
    shared_copy.release("a-run")
    assert next(shared_copy.read_whole("moment", "7")) == b"newer"
    invoke("finish", "--yes")
    assert not shared_copy.copies_directory().exists()


def test_an_earlier_measure_does_not_change_the_next(host) -> None:
    step = 65536
    for blocks in (5, 5, 6, 9, 2, 0, 16, 3):
        host.file.write_bytes(bytes(max(0, blocks - 1) * step) + (b"x" if blocks else b""))
        os.truncate(host.file, 16 * step)
        assert host.files.measure([str(host.file)])[0].used == blocks * step

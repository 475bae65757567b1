"""A stored snapshot comes here whole or not at all, into a file that nobody else sees and that is gone afterwards."""

import hashlib
import os
import stat
import subprocess
import sys
import time
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import IO

import pyrage
import pytest

from runbook.base import scratch
from runbook.hosts.upload import LocalFile, SourceError
from runbook.snapshots.etcd_files.format.content import file_attributes
from runbook.snapshots.etcd_files.format.integrity import inspect_once
from runbook.snapshots.etcd_files.format.reader import begin
from runbook.snapshots.sources.download import backup_of
from runbook.snapshots.sources.opening.flaws import Flawed, Use
from runbook.snapshots.sources.opening.opener import Download, open_snapshot
from runbook.snapshots.sources.opening.stored import DownloadProgress, download_plain
from runbook.snapshots.sources.selection import SelectedSnapshot
from runbook.snapshots.stores.base import StoreTrouble
from runbook.snapshots.stores.files import LocalStore
from runbook.snapshots.stores.sealing import Unsealable
from runbook.snapshots.stores.sidecar import Sidecar
from tests.support.golden import golden
from tests.support.golden_errors import raises_golden
from tests.support.store import IDENTITY, PUBLIC, REVISION, SAMPLE, FilledStore


@pytest.fixture
def shelf(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> FilledStore:
    (tmp_path / "tmp").mkdir()
    monkeypatch.setenv("TMPDIR", str(tmp_path / "tmp"))
    return FilledStore(tmp_path / "store")


def private() -> Path:
    raise AssertionError("with /proc no named file is needed")


def found(told: Sidecar) -> SelectedSnapshot:
    return SelectedSnapshot(told.name, told, told.stored.size, told.taken_at)


def bring_into(
    shelf: FilledStore, what: SelectedSnapshot, file: IO[bytes], keys: tuple[object, ...] = (IDENTITY,)
) -> DownloadProgress:
    coming = DownloadProgress(f"fetching {what.name}", what.size)
    download_plain(backup_of(shelf.store, what), keys, file, "here", coming, only_snapshots=False)
    return coming


@pytest.mark.parametrize("recipients", [(), (PUBLIC,)])
@pytest.mark.parametrize("compress", [True, False])
def test_a_downloaded_snapshot_equals_the_snapshot_that_was_stored(
    shelf: FilledStore, compress: bool, recipients: tuple[str, ...]
) -> None:
    told = shelf.put(compress=compress, recipients=recipients, hours=7)
    coming = DownloadProgress(f"fetching {told.name}", told.stored.size)
    with open_snapshot(backup_of(shelf.store, found(told)), Use.TRUST, download=Download([IDENTITY], coming)) as opened:
        path, facts = opened.path, opened.facts
        assert path.read_bytes() == SAMPLE.read_bytes()
        assert path.stat().st_mtime == told.taken_at.timestamp()  # what tells its age, where no Lease does
        assert (facts.sha256, facts.revision, facts.world_readable) == (told.sha256, REVISION, False)
        assert coming.received == told.stored.size
        assert str(coming) == f"fetching {told.name}: all {coming.size / 1024:.0f} KiB downloaded, verifying"


def test_the_download_progress_shows_received_and_total_size() -> None:
    coming = DownloadProgress("fetching it", 500 << 20)
    golden(coming)
    coming.received = 120 << 20
    assert str(coming) == "fetching it: 120 of 500 MiB"


def test_another_tools_plain_file(shelf: FilledStore) -> None:
    data = SAMPLE.read_bytes()
    (shelf.path / "etcd.db").write_bytes(data)
    with scratch.file_with_path(len(data), private) as (file, path):
        bring_into(shelf, SelectedSnapshot("etcd.db", None, len(data)), file)
        assert path.read_bytes() == data
    for size in (len(data) - 1, len(data) + 1):
        with scratch.file_with_path(size, private) as (file, _), raises_golden(Unsealable):
            bring_into(shelf, SelectedSnapshot("etcd.db", None, size), file)


def test_the_downloaded_copy_is_private_and_has_no_file_name(shelf: FilledStore, tmp_path: Path) -> None:
    told = shelf.put()
    with scratch.file_with_path(told.size, private) as (file, path):
        bring_into(shelf, found(told), file)
        assert list((tmp_path / "tmp").iterdir()) == []
        seen = path.stat()
        assert (seen.st_nlink, stat.S_IMODE(seen.st_mode), seen.st_uid) == (0, 0o600, os.getuid())
        assert os.readlink(path).startswith(str(tmp_path / "tmp"))
    assert not path.exists()


def test_other_processes_can_read_the_nameless_copy_by_its_path(shelf: FilledStore, tmp_path: Path) -> None:
    """The checks, the process that reads its content, and those that send it to the hosts."""
    told = shelf.put()
    with scratch.file_with_path(told.size, private) as (file, path):
        bring_into(shelf, found(told), file)
        content = begin(path).result(60)
        assert (content.revision, content.touched) == (REVISION, file_attributes(path.stat()))
        source = LocalFile(str(path), "s3://bucket/a.db")
        assert source.open() == told.size
        assert hashlib.sha256(b"".join(source.chunks(4096))).hexdigest() == told.sha256
        read, write = os.pipe()
        with source.open_at() as (opened, size):
            assert os.splice(opened.fileno(), write, min(size, 4096)) == 4096
            assert os.read(read, 4096) == SAMPLE.read_bytes()[:4096]
        os.close(read)
        os.close(write)
        child = "import hashlib, sys; print(hashlib.sha256(open(sys.argv[1], 'rb').read()).hexdigest())"
        done = subprocess.run([sys.executable, "-c", child, path], capture_output=True, text=True, check=True)
        assert done.stdout.strip() == told.sha256
        assert list((tmp_path / "tmp").iterdir()) == []


def test_messages_name_it_as_the_store_does(shelf: FilledStore) -> None:
    with scratch.file_with_path(10_000, private) as (file, path):
        file.write(b"x" * 9000)
        file.flush()
        with pytest.raises(Flawed) as caught:
            open_snapshot(path, Use.READ, name="s3://bucket/a b/x.db")
        source = LocalFile(str(path), "s3://bucket/x.db")
        source.open()
        file.write(b"y")
        file.flush()
        with raises_golden(SourceError):
            list(source.chunks(4096))
    assert "/proc" not in str(caught.value)
    golden(caught.value.message)
    assert "runbook snapshot list 's3://bucket/a b'" in str(caught.value)
    with raises_golden(SourceError):
        source.open()


@pytest.mark.parametrize("damage", ["flipped", "cut", "longer", "another", "gone"])
def test_a_snapshot_that_was_changed_in_the_store_is_refused(shelf: FilledStore, damage: str) -> None:
    told = shelf.put(recipients=(PUBLIC,))
    path = shelf.path / told.name
    data = path.read_bytes()
    if damage == "flipped":
        path.write_bytes(data[:900] + bytes([data[900] ^ 1]) + data[901:])
    elif damage == "cut":
        path.write_bytes(data[:-1])
    elif damage == "longer":
        path.write_bytes(data + b"x")
    elif damage == "another":
        path.write_bytes((shelf.path / shelf.put(b"other" * 5000, recipients=(PUBLIC,)).name).read_bytes())
    else:
        path.unlink()
    kind = StoreTrouble if damage == "gone" else Unsealable
    with scratch.file_with_path(told.size, private) as (file, _), pytest.raises(kind):
        bring_into(shelf, found(told), file)


def test_a_sidecar_that_tells_of_another_file(shelf: FilledStore) -> None:
    told = shelf.put()
    other = replace(told, sha256="f" * 64)
    with scratch.file_with_path(told.size, private) as (file, _), raises_golden(Unsealable):
        bring_into(shelf, found(other), file)


def test_another_key(shelf: FilledStore) -> None:
    told = shelf.put(recipients=(PUBLIC,))
    wrong = (pyrage.x25519.Identity.generate(),)
    with scratch.file_with_path(told.size, private) as (file, _), raises_golden(Unsealable):
        bring_into(shelf, found(told), file, wrong)


def test_a_download_that_breaks_off_reports_the_error_of_the_store(shelf: FilledStore) -> None:
    told = shelf.put(recipients=(PUBLIC,))

    class Broken(LocalStore):
        def read(self, name: str) -> Iterator[bytes]:
            whole = b"".join(super().read(name))
            yield whole[: len(whole) // 2]
            raise StoreTrouble("the connection was lost", "try again")

    with (
        scratch.file_with_path(told.size, private) as (file, _),
        pytest.raises(StoreTrouble, match="the connection was lost"),
    ):
        download_plain(
            backup_of(Broken(shelf.path), found(told)),
            [IDENTITY],
            file,
            "here",
            DownloadProgress("it", 1),
            only_snapshots=False,
        )


def test_a_full_disk_is_told_as_this_machines(shelf: FilledStore) -> None:
    told = shelf.put()
    failure = raises_golden(OSError)
    with open("/dev/full", "wb", buffering=0) as full, failure:
        bring_into(shelf, found(told), full)


def test_a_lack_of_space_is_reported_before_the_download(monkeypatch: pytest.MonkeyPatch, shelf: FilledStore) -> None:
    monkeypatch.setattr(scratch, "RESERVE", 1 << 60)
    with pytest.raises(OSError, match="TMPDIR"), scratch.file_with_path(1, private):
        pass


# --- without /proc, as on a Mac ---


def test_the_copy_gets_a_file_name_if_there_is_no_proc_file_system(
    monkeypatch: pytest.MonkeyPatch, shelf: FilledStore, tmp_path: Path
) -> None:
    monkeypatch.setattr(scratch, "PROC", tmp_path / "none")
    own = tmp_path / "state"
    own.mkdir()
    told = shelf.put()
    with scratch.file_with_path(told.size, lambda: own) as (file, path):
        assert stat.S_IMODE(path.stat().st_mode) == 0o600
        bring_into(shelf, found(told), file)
        assert inspect_once(path).sha256 == told.sha256
        with scratch.file_with_path(1, lambda: own):
            assert path.exists(), "another's is left alone while its process lives"
        assert [p.name for p in own.iterdir()] == [path.name]
    assert list(own.iterdir()) == []


def test_the_copy_gets_a_file_name_if_child_processes_may_not_open_it_in_proc(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setattr(os, "geteuid", lambda: os.getuid() + 1)
    with scratch.file_with_path(1, lambda: tmp_path) as (_, path):
        assert path.parent == tmp_path


def test_a_copy_that_a_power_cut_left_is_removed_by_the_next_command(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    own = tmp_path / "state"
    own.mkdir()
    program = (
        "import contextlib, sys, time\nfrom pathlib import Path\nfrom runbook.base import leftovers, scratch\n"
        "scratch.PROC = Path('/none')\n"
        "leftovers.start_remover = contextlib.nullcontext\n"  # a power cut ends that process too
        "with scratch.file_with_path(1, lambda: Path(sys.argv[1])) as (_, path):\n"
        "    path.write_text('Secrets')\n    print('there', flush=True)\n    time.sleep(60)\n"
    )
    with subprocess.Popen([sys.executable, "-c", program, own], stdout=subprocess.PIPE) as child:
        assert child.stdout is not None
        assert child.stdout.readline() == b"there\n"
        child.kill()
    assert len(list(own.iterdir())) == 1
    monkeypatch.setattr(scratch, "PROC", tmp_path / "none")
    with scratch.file_with_path(1, lambda: own):
        assert len(list(own.iterdir())) == 1
    assert list(own.iterdir()) == []


def test_nothing_is_left_of_a_killed_process(tmp_path: Path) -> None:
    """And nobody can open it any more."""
    program = (
        "import time\nfrom runbook.base import scratch\n"
        "with scratch.file_with_path(1, None) as (file, path):\n    print(path, flush=True)\n    time.sleep(60)\n"
    )
    env = {**os.environ, "TMPDIR": str(tmp_path)}
    with subprocess.Popen([sys.executable, "-c", program], stdout=subprocess.PIPE, env=env) as child:
        assert child.stdout is not None
        path = Path(child.stdout.readline().decode().strip())
        assert path.exists()
        child.kill()
        child.wait(10)
        deadline = time.monotonic() + 10
        while path.exists() and time.monotonic() < deadline:
            time.sleep(0.01)
        assert not path.exists()
    assert list(tmp_path.iterdir()) == []

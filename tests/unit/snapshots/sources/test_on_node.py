"""Fetching a snapshot of a host: nothing is left behind, what is not whole is not read, every failure has its word."""

import contextlib
import hashlib
import os
import socket
import stat
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from pathlib import Path

import pytest

from runbook.base import scratch
from runbook.hosts import remote_command
from runbook.hosts.address import Address
from runbook.hosts.upload import SourceError
from runbook.plan.step import Command, Result
from runbook.snapshots.etcd_files.format.content import file_attributes, read
from runbook.snapshots.sources.opening import flaws, held_copy, on_node
from runbook.snapshots.sources.opening.flaws import Flawed
from runbook.snapshots.sources.opening.on_node import HostSnapshot, begin_fetch
from tests.support.golden_errors import raises_golden
from tests.support.snapshot_file import keyspace, snapshot

SAMPLE = Path(__file__).parents[3] / "support/samples/etcd-3.5.16-kubernetes.db"
WANTED = ("/registry/secrets/default/known", "/registry/secrets/default/none")
ADDRESS = Address("m2", "127.0.0.1", port=1, connect_timeout=1.0)


class Host:
    """A host whose disk is this machine's. ``meanwhile`` is called when half of the file has come over."""

    def __init__(self) -> None:
        self.meanwhile: Callable[[], object] = lambda: None
        self.dies = False
        self.streamed = False
        self.silent = False

    def ask(self, _link: object, commands: Sequence[Command]) -> tuple[Result, ...]:
        if self.silent:
            return (Result(None, err="m2 (127.0.0.1:22): no answer within 10 s"),)
        done = subprocess.run(commands[0].unmasked_argv(), capture_output=True, text=True, check=False)
        return (Result(done.returncode, done.stdout, done.stderr),)

    def download(self, path: str, out) -> None:
        self.streamed = True
        data = Path(path).read_bytes()
        self.meanwhile()
        if self.dies:
            self.silent = True
            raise SourceError(f"{path} on m2 (127.0.0.1:22): {len(data) // 2} of {len(data)} bytes arrived")
        with scratch.naming_local_errors(scratch.directory()):
            out.write(data)


@pytest.fixture
def host(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Host:
    made = Host()
    monkeypatch.setattr(remote_command, "ask", made.ask)
    monkeypatch.setattr(on_node, "HostFiles", lambda _link: made)
    (tmp_path / "tmp").mkdir()
    monkeypatch.setenv("TMPDIR", str(tmp_path / "tmp"))
    return made


@pytest.fixture
def there(tmp_path: Path) -> HostSnapshot:
    path = tmp_path / "a b; $(id).db"
    path.write_bytes(SAMPLE.read_bytes())
    path.chmod(0o600)
    return HostSnapshot(ADDRESS.to_json(), str(path), WANTED)


def test_a_fetched_snapshot_has_the_same_facts_and_content_as_the_original(host: Host, there: HostSnapshot) -> None:
    path = Path(there.path)
    found = on_node.fetch(there)
    assert found.facts.sha256 == hashlib.sha256(path.read_bytes()).hexdigest()
    assert (found.facts.size, found.facts.revision, tuple(flaws.find_file_flaws(found.facts))) == (
        path.stat().st_size,
        51,
        (),
    )
    plain = read(path, WANTED)
    assert plain.present
    assert replace(found.content, touched=()) == replace(plain, touched=())
    # its date is what tells how old it is, and its size is compared
    assert found.content.touched[:4] == file_attributes(path.stat())[:4]


def test_a_snapshot_is_fetched_again_only_after_it_has_changed(host: Host, there: HostSnapshot) -> None:
    first, host.streamed = on_node.fetch(there), False
    assert (on_node.fetch(there), host.streamed) == (first, False)
    assert held_copy.path_of(first.facts.sha256).read_bytes() == SAMPLE.read_bytes()
    os.utime(there.path, (1, 1))
    on_node.fetch(there)
    assert host.streamed


def test_a_snapshot_that_everybody_can_read_on_the_node_gets_a_warning(host: Host, there: HostSnapshot) -> None:
    Path(there.path).chmod(0o604)
    (told,) = flaws.find_file_flaws(on_node.fetch(there).facts)
    assert "chmod 600" in told.do


def test_the_fetched_copy_is_private_and_has_no_file_name(host: Host, there: HostSnapshot, tmp_path: Path) -> None:
    copies: list[os.stat_result] = []

    def look() -> None:
        assert list((tmp_path / "tmp").iterdir()) == []
        for fd in os.listdir("/proc/self/fd"):
            with contextlib.suppress(OSError):  # the one that lists them is gone by now
                if os.readlink(f"/proc/self/fd/{fd}").startswith(str(tmp_path / "tmp")):
                    copies.append(os.fstat(int(fd)))

    host.meanwhile = look
    on_node.fetch(there)
    assert [(s.st_nlink, stat.S_IMODE(s.st_mode)) for s in copies] == [(0, 0o600)]


def test_without_tmpdir_the_copy_goes_to_var_tmp(monkeypatch: pytest.MonkeyPatch) -> None:
    """What lies below /tmp is often in memory."""
    monkeypatch.delenv("TMPDIR", raising=False)
    asked: list[str] = []
    monkeypatch.setattr(tempfile, "TemporaryFile", lambda dir: asked.append(dir))
    scratch.create_file(1)
    monkeypatch.setattr(os, "access", lambda *_: False)
    scratch.create_file(1)
    assert asked == ["/var/tmp", tempfile.gettempdir()]


def flipped(data: bytes) -> bytes:
    return data[:5000] + bytes([data[5000] ^ 1]) + data[5001:]


@pytest.mark.parametrize(
    ("change", "streamed"),
    [
        (flipped, True),
        (lambda b: b[:-32], True),
        (lambda b: b[: -32 - 4096], True),
        (lambda b: b[:-1], True),
        (lambda b: b"x" * 5000, False),
        (lambda b: b"", False),
    ],
    ids=["flipped", "no trailer", "cut as a raw copy", "cut short", "another file", "empty"],
)
def test_what_is_not_whole_is_not_read(
    host: Host, there: HostSnapshot, change: Callable[[bytes], bytes], streamed: bool
) -> None:
    path = Path(there.path)
    path.write_bytes(change(path.read_bytes()))
    with raises_golden(Flawed) as caught:
        on_node.fetch(there)
    assert there.path in str(caught.value)
    assert host.streamed == streamed


def test_a_raw_copy_is_fetched_if_the_plan_allows_it(host: Host, there: HostSnapshot) -> None:
    path = Path(there.path)
    path.write_bytes(path.read_bytes()[:-32])
    found = on_node.fetch(replace(there, allow_missing_trailer=True))
    assert [flaw.id for flaw in flaws.find_file_flaws(found.facts)] == ["no-trailer"]


def test_the_plans_sum_is_that_of_what_came_over(host: Host, there: HostSnapshot) -> None:
    sha256 = hashlib.sha256(Path(there.path).read_bytes()).hexdigest()
    assert on_node.fetch(replace(there, sha256=sha256.upper())).facts.sha256 == sha256
    with raises_golden(Flawed, match=f"{sha256}.*ffff"):
        on_node.fetch(replace(there, sha256="f" * 64))


def test_what_is_not_there_or_not_complete_is_not_fetched(host: Host, there: HostSnapshot, tmp_path: Path) -> None:
    os.mkfifo(tmp_path / "pipe.db")
    for name in ("none.db", "tmp", "pipe.db"):
        with raises_golden(Flawed):
            on_node.fetch(replace(there, path=str(tmp_path / name)))
    with raises_golden(Flawed):
        on_node.fetch(replace(there, path=f"{there.path}.part"))
    assert not host.streamed


def test_a_damaged_tree_below_a_right_checksum(host: Host, there: HostSnapshot) -> None:
    raw = bytearray(keyspace([(i, b"/registry/pods/a/b", b"v") for i in range(2, 9)]))
    raw[raw.index(b"/registry/pods") - 2] = 0x12
    Path(there.path).write_bytes(snapshot(bytes(raw)))
    with raises_golden(Flawed):
        on_node.fetch(there)


@pytest.mark.parametrize("how", ["written", "appended", "replaced", "removed", "written, and lost"])
def test_a_file_that_changes_meanwhile(host: Host, there: HostSnapshot, tmp_path: Path, how: str) -> None:
    path = Path(there.path)
    data = path.read_bytes()

    def change() -> None:
        if how in ("replaced", "removed"):
            path.unlink()
        if how == "appended":
            path.write_bytes(data + b"x")
        elif how != "removed":
            path.write_bytes(data)
            os.utime(path, (0, time.time() + 5))
        if how == "written, and lost":  # of the file alone: the host answers
            raise SourceError("9 of 10 bytes arrived")

    host.meanwhile = change
    with raises_golden(Flawed):
        on_node.fetch(there)


def test_a_change_of_the_file_mode_during_the_fetch_is_harmless(host: Host, there: HostSnapshot) -> None:
    host.meanwhile = lambda: Path(there.path).chmod(0o640)
    assert on_node.fetch(there).facts.size == Path(there.path).stat().st_size


def test_where_nobody_can_say_whether_it_changed(host: Host, there: HostSnapshot) -> None:
    def silence() -> None:
        host.silent = True

    host.meanwhile = silence
    with raises_golden(OSError):
        on_node.fetch(there)


def test_a_full_disk_of_this_machine_is_told_as_its_own(
    host: Host, there: HostSnapshot, monkeypatch: pytest.MonkeyPatch
) -> None:
    full = open("/dev/full", "wb", buffering=0)  # noqa: SIM115 # closed by whom it is given to
    monkeypatch.setattr(tempfile, "TemporaryFile", lambda dir: full)
    with raises_golden(OSError):
        on_node.fetch(there)


def test_a_link_that_dies_half_way_is_a_timeout_and_leaves_no_copy(
    host: Host, there: HostSnapshot, tmp_path: Path
) -> None:
    host.dies = True
    with pytest.raises(TimeoutError, match=r"on m2 \(127.0.0.1:22\): \d+ of \d+ bytes arrived"):
        on_node.fetch(there)
    assert list((tmp_path / "tmp").iterdir()) == []


def test_no_room_is_told_before_anything_comes(
    host: Host, there: HostSnapshot, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(scratch, "RESERVE", 1 << 60)
    with raises_golden(OSError, match="TMPDIR", mask=r"[\d,.]+(?= MiB)"):
        on_node.fetch(there)
    monkeypatch.setenv("TMPDIR", "/none/such")
    with raises_golden(OSError):
        on_node.fetch(there)
    assert not host.streamed


def test_a_date_without_fractions_is_the_seconds_end() -> None:
    assert on_node._parse_stat("600 1 2 3 4 5 2026-04-09 14:00:00.250000000 +0000\nx\n")[0][3] == 4_250_000_000
    assert on_node._parse_stat("600 1 2 3 4 5 2026-04-09 14:00:00\nx")[0][3] == 4_999_999_999
    with raises_golden(OSError):
        on_node._parse_stat("stat: usage")


@pytest.fixture
def mute(tmp_path: Path) -> Iterator[HostSnapshot]:
    """A host that takes connections and says nothing; its key is known."""
    with socket.socket() as server:
        server.bind(("127.0.0.1", 0))
        server.listen()
        port = int(server.getsockname()[1])
        known = tmp_path / "known_hosts"
        key = "AAAAC3NzaC1lZDI1NTE5AAAA" + "IOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl"
        known.write_text(f"[127.0.0.1]:{port} ssh-ed25519 {key}\n")
        address = replace(ADDRESS, port=port, known_hosts_file=str(known), connect_timeout=60.0)
        yield HostSnapshot(address.to_json(), "/opt/etcd.db")


@pytest.mark.slow
def test_a_host_that_cannot_be_reached_is_named(mute: HostSnapshot) -> None:
    one = replace(mute, address=replace(Address.from_json(mute.address), connect_timeout=0.5).to_json())
    first = begin_fetch(one)
    assert begin_fetch(one) is first  # while it is under way
    with pytest.raises(OSError, match=r"^m2 \(127\.0\.0\.1:\d+\): "):
        first.result(30)
    assert begin_fetch(one) is not first  # whether it is still the same there, nobody knows here

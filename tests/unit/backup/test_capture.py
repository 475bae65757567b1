"""The script that takes a snapshot on a host, run here, with stand-ins for etcd's programs."""

import hashlib
import os
import re
import shutil
import signal
import subprocess
import time
from pathlib import Path

import pytest

from runbook.backup.capture import TAKE, TIDY
from runbook.backup.etcd_tools import LocalTool
from runbook.hosts import remote_script
from runbook.hosts.framing import StreamSplitter
from runbook.snapshots.stores.copying import wire
from tests.support.golden import golden
from tests.support.golden_errors import raises_golden

pytestmark = pytest.mark.slow

WORD = "0123456789abcdef"
DATA = os.urandom(200_000)
ETCDCTL = """\
#!/bin/sh
[ "$1" != version ] || exit 0
sleep "{sleep}"
[ -z "{fails}" ] || {{ echo "Error: {fails}"; exit 1; }}
for last; do :; done
cp {data} "$last"
"""


def program(path: Path, text: str) -> str:
    path.write_text(text)
    path.chmod(0o755)
    return str(path)


class Host:
    """A directory as a host's workspace."""

    def __init__(self, room: Path, sleep: float = 0, fails: str = "") -> None:
        self.room, self.dir = room, room / "snapshots"
        (room / "data").write_bytes(DATA)
        text = ETCDCTL.format(sleep=sleep, fails=fails, data=room / "data")
        self.etcdctl = program(room / "etcdctl", text)
        self.etcdutl = program(room / "etcdutl", "#!/bin/sh\necho '{\"revision\": 7}'\n")

    def begin(self, beat: str = "1", need: str = "0", stall: str = "60", bring: str = "") -> subprocess.Popen[bytes]:
        own = self.dir / "a.taking"
        programs = [f"{own}/etcdutl", f"{own}/etcdctl"] if bring else [self.etcdutl, self.etcdctl]
        words = [str(self.dir), own.name, need, "60", beat, stall, programs[0], bring, programs[1]]
        text = remote_script.streaming_script(WORD, words, TAKE)
        shell = ["/bin/sh", "-c", remote_script.streaming_shell_command(False, len(text))]
        process = subprocess.Popen(
            ["env", "--default-signal=HUP", *shell],  # sshd's child ignores none; one of nohup's would
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
        )
        assert process.stdin
        process.stdin.write(text)
        process.stdin.flush()
        return process

    def left(self) -> list[str]:
        """What lies there; the directory itself goes too."""
        try:
            return sorted(os.listdir(self.dir)) or ["an empty directory"]
        except FileNotFoundError:
            return []


def ended(process: subprocess.Popen[bytes], says: bytes = b"go\n") -> tuple[list[str], bytes, list[bytes], list[bytes]]:
    """The frames' names, what followed the last one, and what stood before each on either stream."""
    out, err = process.communicate(says, timeout=30)
    seen = []
    for data in (out, err):
        frames = StreamSplitter(WORD, 1 << 20)
        frames.feed(data)
        seen.append(frames)
    names = [[p.name for p in frames.pieces] for frames in seen]
    assert names[0] == names[1], "a mark stands on both streams, or none is ever seen"
    bodies = [[p.body for p in frames.pieces] for frames in seen]
    return names[0], seen[0].unframed_data(), bodies[0], bodies[1]


def test_a_capture_sends_heartbeats_and_then_the_snapshot(tmp_path: Path) -> None:
    host = Host(tmp_path, sleep=2.5)
    names, rest, out, _ = ended(host.begin())
    assert names[0] == "start"
    assert names[1:-1].count("beat") >= 2
    assert set(names[1:-1]) == {"beat"}
    assert names[-1] == "saved"
    assert b'"revision": 7' in out[-1]
    assert hashlib.sha256(rest).digest() == hashlib.sha256(DATA).digest()
    assert host.left() == []


@pytest.mark.parametrize("sleep", [0.0, 0.95, 1.0, 1.05])
def test_a_heartbeat_is_never_mixed_into_the_snapshot(tmp_path: Path, sleep: float) -> None:
    for _ in range(3):
        names, rest, _, _ = ended(Host(tmp_path, sleep=sleep).begin())
        assert names[-1] == "saved"
        assert rest == DATA


@pytest.mark.parametrize("lacking", [(), ("zstd",), ("zstd", "gzip")], ids=str)
def test_the_snapshot_is_compressed_with_what_the_host_has(tmp_path: Path, monkeypatch, lacking) -> None:
    host, data = Host(tmp_path), DATA.hex().encode()
    (tmp_path / "data").write_bytes(data)
    for name in lacking:
        program(tmp_path / name, "#!/bin/sh\nexit 127\n")
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    _, rest, _, _ = ended(host.begin(), b"packed\n")
    assert b"".join(wire.unpack([rest], bytes)) == data
    assert (len(rest) < 0.7 * len(data)) == ("gzip" not in lacking)
    assert host.left() == []


def test_what_etcdctl_says_is_told(tmp_path: Path) -> None:
    host = Host(tmp_path, fails="context deadline exceeded")
    names, _, out, err = ended(host.begin())
    assert names[-1] == "failed"
    assert b"context deadline exceeded" in out[-1]
    golden(err[-1].decode())
    assert host.left() == []


def test_a_capture_without_enough_free_space_fails_and_leaves_nothing(tmp_path: Path) -> None:
    host = Host(tmp_path)
    names, _, _, err = ended(host.begin(need=str(1 << 60)))
    assert names[-1] == "full"
    assert b"MiB are free in" in err[-1]
    assert host.left() == []


def test_a_second_capture_reports_busy_and_does_not_disturb_the_first(tmp_path: Path) -> None:
    host = Host(tmp_path)
    first = host.begin()  # it keeps its snapshot until it is told to send it
    deadline = time.monotonic() + 60
    while host.left() != ["a.taking"]:
        assert time.monotonic() < deadline
        time.sleep(0.02)
    names, _, out, _ = ended(host.begin())
    assert names[-1] == "busy"
    assert b"since 20" in out[-1]
    names, rest, _, _ = ended(first)
    assert names[-1] == "saved"
    assert rest == DATA


@pytest.mark.parametrize("delay", range(0, 20, 4))
@pytest.mark.parametrize("how", [signal.SIGTERM, signal.SIGHUP])
def test_a_signal_at_any_moment_removes_the_files_of_the_capture(
    tmp_path: Path, how: signal.Signals, delay: int
) -> None:
    """At whatever moment, some of them between the begin of something beside and the taking down of its number."""
    host = Host(tmp_path, sleep=20)
    process = host.begin()
    deadline = time.monotonic() + 60
    while host.left() != ["a.taking"]:
        assert time.monotonic() < deadline
        time.sleep(0.001)
    time.sleep(delay / 1000)
    process.send_signal(how)
    process.communicate(timeout=10)
    assert host.left() == []


def test_a_closed_connection_ends_the_capture_while_etcd_is_still_saving(tmp_path: Path) -> None:
    """Both ends of the connection's pipes are closed, as sshd closes them."""
    host = Host(tmp_path, sleep=20)
    process = host.begin()
    assert process.stdin
    assert process.stdout
    assert process.stderr
    deadline = time.monotonic() + 60
    while host.left() != ["a.taking"]:
        assert time.monotonic() < deadline
        time.sleep(0.02)
    for stream in (process.stdin, process.stdout, process.stderr):
        stream.close()
    process.wait(timeout=10)
    assert host.left() == []


@pytest.mark.parametrize("says", [b"", b"go\n", b"packed\n"])
def test_a_capture_ends_if_the_receiver_stops_reading(tmp_path: Path, says: bytes) -> None:
    """As after a cable was pulled: the connection stands, and nobody reads."""
    host = Host(tmp_path)
    (tmp_path / "data").write_bytes(os.urandom(4_000_000))
    process = host.begin(stall="1")
    assert process.stdin
    process.stdin.write(says)
    process.stdin.flush()
    process.wait(timeout=20)
    assert host.left() == []
    process.communicate(timeout=5)


def test_a_capture_waits_for_a_slow_receiver(tmp_path: Path) -> None:
    host = Host(tmp_path)
    data = os.urandom(8_000_000)
    (tmp_path / "data").write_bytes(data)
    process = host.begin(stall="4")
    assert process.stdin
    assert process.stdout
    process.stdin.write(b"go\n")
    process.stdin.flush()
    came, begun = b"", time.monotonic()
    while piece := os.read(process.stdout.fileno(), 65536):
        came += piece
        time.sleep(0.06)
    assert time.monotonic() - begun > 6
    assert came.endswith(data)
    process.communicate(timeout=10)
    assert host.left() == []


def test_the_leftovers_of_an_earlier_capture_are_removed(tmp_path: Path) -> None:
    host = Host(tmp_path)
    (host.dir / "old.taking").mkdir(parents=True)
    (host.dir / "old.taking" / "snapshot.db").write_text("secret")
    names, _, _, _ = ended(host.begin())
    assert names[-1] == "saved"
    assert host.left() == []


def brought(host: Host) -> tuple[str, dict[str, bytes]]:
    """Both programs, to be brought along: what the script is told of them, and what they are."""
    tools = {name: Path(getattr(host, name)).read_bytes() for name in ("etcdctl", "etcdutl")}
    return " ".join(f"{n}:{len(d)}:{hashlib.sha256(d).hexdigest()}" for n, d in tools.items()), tools


def until(process: subprocess.Popen[bytes], mark: bytes) -> bytes:
    """What it says on standard output, until that has come."""
    assert process.stdout
    said = b""
    while mark not in said:
        piece = os.read(process.stdout.fileno(), 65536)
        assert piece, said
        said += piece
    return said


def feed(process: subprocess.Popen[bytes], data: bytes) -> None:
    assert process.stdin
    process.stdin.write(data)
    process.stdin.flush()


def test_uploaded_tools_take_the_snapshot_and_stay_until_the_connection_closes(tmp_path: Path) -> None:
    host = Host(tmp_path)
    words, tools = brought(host)
    process = host.begin(bring=words)
    for name, data in tools.items():
        until(process, f"{WORD} bring {name}\n".encode())
        feed(process, data)
    until(process, f"{WORD} saved {len(DATA)}\n".encode())
    feed(process, b"go\n")
    came = until(process, DATA[-64:])
    assert came.endswith(DATA[-64:])
    assert (host.dir / "a.taking" / "etcdctl").stat().st_mode & 0o777 == 0o700
    process.communicate(timeout=10)
    assert host.left() == []


def test_of_a_program_that_is_being_replaced_no_more_is_sent_than_was_told(tmp_path: Path) -> None:
    """More would stand before the next word; less would be waited for, and the host be blamed."""
    path = tmp_path / "etcdctl"
    tool = LocalTool("etcdctl", path, 10, "")
    path.write_bytes(b"x" * 14)
    assert b"".join(tool.chunks(4)) == b"x" * 10
    path.write_bytes(b"x" * 9)
    with raises_golden(OSError):
        list(tool.chunks(4))


def test_a_program_that_was_damaged_on_the_way_is_not_run(tmp_path: Path) -> None:
    host = Host(tmp_path)
    words, tools = brought(host)
    process = host.begin(bring=words)
    until(process, b"bring etcdctl\n")
    feed(process, tools["etcdctl"][:-1] + b"!")
    _, err = process.communicate(timeout=10)
    golden(re.sub(r"\b\d{2,5}\b", "<SIZE>", err.decode()))
    assert host.left() == []


def test_a_program_that_does_not_run_there_is_told_of(tmp_path: Path) -> None:
    host = Host(tmp_path)
    program(tmp_path / "etcdctl", "#!/bin/sh\necho not of this kind\nexit 126\n")
    words, tools = brought(host)
    process = host.begin(bring=words)
    until(process, b"bring etcdctl\n")
    feed(process, tools["etcdctl"])
    _, err = process.communicate(timeout=10)
    golden(re.sub(r"\b\d{2,5}\b", "<SIZE>", err.decode()))
    assert host.left() == []


@pytest.mark.parametrize("leaves", [True, False])
def test_a_capture_ends_if_the_upload_of_a_tool_stalls(tmp_path: Path, leaves: bool) -> None:
    host = Host(tmp_path)
    words, tools = brought(host)
    process = host.begin(bring=words, stall="1")
    until(process, b"bring etcdctl\n")
    feed(process, tools["etcdctl"][:10])
    if leaves:
        process.communicate(timeout=10)
    process.wait(timeout=20)
    assert host.left() == []
    for stream in (process.stdin, process.stdout, process.stderr):
        if stream:
            stream.close()


@pytest.mark.parametrize("shell", [name for name in ("dash", "bash") if shutil.which(name)])
def test_the_exit_trap_of_a_subshell_does_not_remove_the_files_of_the_capture(tmp_path: Path, shell: str) -> None:
    """One that bash has only just forked has its parent's traps yet: what it would remove is not its own."""
    begun, ends, _ = TAKE.partition("trap 'exit 1' HUP INT TERM PIPE\n")
    beside = 'mkdir "$own"; : >"$own/kept"; (end 2>/dev/null); echo "$(ls "$own")"\n'
    words = [str(tmp_path / "snapshots"), "a.taking", "0", "60", "1", "60", "u", "", "c"]
    text = remote_script.streaming_script(WORD, words, begun + ends + beside)
    done = subprocess.run([shell, "-s"], input=text, capture_output=True, check=True, timeout=10)
    assert b"\nkept\n" in done.stdout
    assert not (tmp_path / "snapshots").exists()


@pytest.mark.parametrize("at", ["saving", "sending"])
def test_a_capture_whose_shell_is_killed_leaves_no_files(tmp_path: Path, at: str) -> None:
    """Nothing can be trapped then: what works beside it notices."""
    host = Host(tmp_path, sleep=20 if at == "saving" else 0)
    (tmp_path / "data").write_bytes(os.urandom(4_000_000))
    process = host.begin()
    if at == "sending":
        until(process, b" saved ")
        feed(process, b"go\n")
        time.sleep(0.5)
    deadline = time.monotonic() + 60
    while host.left() != ["a.taking"]:
        assert time.monotonic() < deadline
        time.sleep(0.02)
    time.sleep(0.5)
    process.kill()
    process.wait()  # or it is still there, as a zombie
    process.communicate(timeout=10)
    deadline = time.monotonic() + 60
    while host.left():
        assert time.monotonic() < deadline, host.left()
        time.sleep(0.02)


def test_a_capture_can_begin_while_another_capture_cleans_up(tmp_path: Path) -> None:
    """The directory goes with the one that ends, and never from under the one that begins."""
    host = Host(tmp_path)
    hosts = [Host(tmp_path) for _ in range(3)]
    names = []
    for _ in range(8):
        processes = [one.begin() for one in hosts]
        tidying = subprocess.Popen(["sh", "-c", TIDY, "runbook", str(host.dir)])
        names += [ended(process)[0][-1] for process in processes]
        assert tidying.wait(10) == 0
    assert set(names) <= {"saved", "busy"}
    assert names.count("saved") >= 8
    assert host.left() == []


def test_the_leftovers_of_a_power_cut_are_removed_with_their_directory(tmp_path: Path) -> None:
    place = tmp_path / "workspace" / "snapshots"
    (place / "old.taking").mkdir(parents=True)
    for _ in range(2):
        assert subprocess.run(["sh", "-c", TIDY, "runbook", str(place)], check=True).returncode == 0
        assert not place.parent.exists()


@pytest.mark.parametrize("name", ["df", "awk", "flock"])
def test_a_failing_helper_program_is_reported_as_failed_and_not_as_full_or_busy(tmp_path, monkeypatch, name):
    monkeypatch.setitem(globals(), "TAKE", f"{name}() {{ return 126; }}{TAKE}")
    names, *_ = ended(Host(tmp_path).begin(need=str(1 << 20)))
    assert names[-1] == "failed"

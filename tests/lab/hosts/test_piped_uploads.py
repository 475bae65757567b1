"""Large uploads through the system's ``ssh``: what it is trusted with, and that nothing of it is left."""

import os
import shutil
import signal
import threading
import time
from pathlib import Path

import pytest

from runbook.hosts import ssh_upload
from runbook.hosts import upload as transfer
from runbook.hosts.connection import Link
from runbook.hosts.remote_command import UNKNOWN_OUTCOME_NOTE
from runbook.hosts.upload import Delivery
from runbook.plan.step import Result, Upload
from runbook.plan.transport import Claim
from runbook.plan.trouble import HostFailureCause
from tests.lab.hosts import ssh_bench
from tests.lab.hosts.ssh_bench import RUN_DIR, Bench, ListRecorder, meanwhile
from tests.support import lab_uploads
from tests.support.lab_uploads import DEST, files_left, large_sha, only_a_part, upload_one, wait_for_half
from tests.support.patience import eventually, scale_seconds
from tests.support.waits import set_waits

pytestmark = pytest.mark.lab
bench = ssh_bench.bench
quiet_lab = ssh_bench.quiet_lab
large = lab_uploads.large


def children() -> list[str]:
    """The names of this process's children, dead ones too, that are ``ssh`` or an interpreter."""
    found = []
    for stat in Path("/proc").glob("[0-9]*/stat"):
        try:
            name, _, rest = stat.read_text().partition("(")[2].rpartition(")")
        except OSError:
            continue
        if int(rest.split()[1]) == os.getpid() and name.startswith(("ssh", "python")):
            found.append(name)
    return found


@pytest.fixture(autouse=True)
def nothing_left() -> None:
    assert children() == [], "from an earlier test"


@pytest.fixture
def by_interpreter(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """The hosts to which the other way was taken."""
    taken: list[str] = []
    real = transfer.deliver_in_subprocess

    def by_process(link: Link, what: Delivery, stop: threading.Event) -> Result:
        taken.append(what.target.name)
        return real(link, what, stop)

    monkeypatch.setattr(transfer, "deliver_in_subprocess", by_process)
    return taken


@pytest.fixture
def slow(monkeypatch: pytest.MonkeyPatch) -> None:
    """It takes some seconds, also on a fast machine."""
    splice = os.splice

    def slower(source: int, to: int, count: int, *, flags: int) -> int:
        time.sleep(0.005)
        return splice(source, to, min(count, 1 << 17), flags=flags)

    monkeypatch.setattr(os, "splice", slower)


def upload(path: Path) -> Upload:
    return Upload(DEST, large_sha(path), source=str(path))


# --- who is asked to send it ----------------------------------------------------------------------------------------


def test_an_upload_works_with_an_old_server_a_banner_and_an_alias(
    bench: Bench, large: Path, by_interpreter: list[str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    bench.sshd(2222, "Ciphers aes256-ctr", "Banner /etc/passwd")
    (tmp_path / "known hosts").write_text(f"the-alias {bench.host_key()}\n")
    (tmp_path / ".ssh").mkdir()
    (tmp_path / ".ssh/config").write_text(
        f"Host behind\n HostName 10.0.1.10\n Port 2222\n HostKeyAlias the-alias\n IdentityFile {bench.lab.identity}\n"
        " RemoteCommand false\n RequestTTY force\n LocalCommand false\n"
    )
    monkeypatch.setenv("HOME", str(tmp_path))
    known = tmp_path / "known hosts"
    target = bench.target("m1", "behind", port=None, identity_file=None, known_hosts_file=known)
    result = bench.fleet(target).act({"m1": [upload(large)]}, bench.key(), ListRecorder())["m1"]
    assert result.ok, result
    assert "received" in result.err
    assert (by_interpreter, children(), files_left(bench)) == ([], [], ["it's the file"])


def test_an_upload_falls_back_to_python_without_an_ssh_on_the_path(
    bench: Bench, large: Path, by_interpreter: list[str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    ssh_hosts = bench.connect()
    what = upload(large)
    with monkeypatch.context() as patch:
        patch.setenv("PATH", str(tmp_path))
        result = ssh_hosts.act({"m1": [what]}, bench.key(), ListRecorder())["m1"]
    assert result.ok, result
    assert by_interpreter == ["m1"]


@pytest.mark.parametrize(
    "text",
    [
        "echo 'Permission denied (publickey).' >&2; exit 255",
        "echo 'command-line: line 0: Bad configuration option' >&2; exit 255",
        "exit 0",
        "cat >/dev/null",
        "not a program",
    ],
)
def test_an_upload_falls_back_to_python_if_ssh_cannot_start_the_session(
    bench: Bench,
    large: Path,
    by_interpreter: list[str],
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    text: str,
) -> None:
    (tmp_path / "ssh").write_text(f"#!/bin/sh\n{text}\n" if " program" not in text else text)
    (tmp_path / "ssh").chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    set_waits(monkeypatch, shell_start=1.0)
    result = bench.connect().act({"m1": [upload(large)]}, bench.key(), ListRecorder())["m1"]
    assert result.ok, result
    assert (by_interpreter, children(), files_left(bench)) == (["m1"], [], ["it's the file"])


def test_an_upload_through_a_jump_host_does_not_use_the_system_ssh(
    bench: Bench, large: Path, by_interpreter: list[str]
) -> None:
    ssh_hosts = bench.connect("m2", jump="root@10.0.1.10")
    assert ssh_hosts.act({"m2": [upload(large)]}, bench.key(), ListRecorder())["m2"].ok
    assert by_interpreter == ["m2"]


def test_another_host_key_and_an_unknown_one_are_refused_in_our_words(
    bench: Bench, large: Path, by_interpreter: list[str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    other = bench.host_key("m2")
    known = tmp_path / "known hosts"
    home = tmp_path / ".ssh"
    home.mkdir()
    (home / "config").write_text("Host *\n StrictHostKeyChecking no\n")
    monkeypatch.setenv("HOME", str(tmp_path))
    for line, cause in (
        (f"10.0.1.10 {other}\n", HostFailureCause.KEY_CHANGED),
        (f"m2 {other}\n", HostFailureCause.KEY_UNKNOWN),
    ):
        known.write_text(line)
        ssh_hosts = bench.connect(known_hosts_file=known)
        result = ssh_hosts.act({"m1": [upload(large)]}, bench.key(), ListRecorder())["m1"]
        assert result.unknown
        assert result.trouble
        assert result.trouble.cause is cause
        assert UNKNOWN_OUTCOME_NOTE not in result.err
        assert known.read_text() == line, "nothing is added"
    assert (by_interpreter, children(), files_left(bench)) == (["m1", "m1"], [], [])


def test_a_host_key_that_changes_during_an_upload_ends_the_upload(
    bench: Bench, large: Path, by_interpreter: list[str], tmp_path: Path, slow: None
) -> None:
    mine, other = (bench.host_key(name).split()[1] for name in ("m1", "m2"))
    known = tmp_path / "known"
    known.write_text(f"10.0.1.10 ssh-ed25519 {mine}\n")
    ssh_hosts = bench.connect(known_hosts_file=known)
    begun = time.monotonic()
    cut: list[int] = []

    def change() -> None:
        known.write_text(f"10.0.1.10 ssh-ed25519 {other}\n")
        cut.extend(bench.sessions())
        bench.cut()

    with meanwhile(0, lambda: wait_for_half(bench), change):
        result = ssh_hosts.act({"m1": [upload(large)]}, bench.key(), ListRecorder())["m1"]
    assert cut, "there was nothing left to cut"
    assert result.unknown, (result, cut)
    assert "verification failed" in result.err.lower()
    assert time.monotonic() - begun < scale_seconds(30), "not tried until its time is over"
    assert by_interpreter == []


# --- what may happen on the way -------------------------------------------------------------------------------------


@pytest.mark.parametrize("change", ["shorter", "touched", "replaced"])
def test_a_source_that_changes_during_an_upload_fails_the_upload(
    bench: Bench, large: Path, by_interpreter: list[str], tmp_path: Path, slow: None, change: str
) -> None:
    source = tmp_path / "source"
    shutil.copyfile(large, source)
    what = Upload(DEST, large_sha(large), source=str(source))

    def changed() -> None:
        if change == "shorter":
            os.truncate(source, 100_000)
        elif change == "touched":
            os.utime(source)
        else:
            shutil.copy2(source, tmp_path / "new")
            (tmp_path / "new").replace(source)

    with meanwhile(0, lambda: wait_for_half(bench), changed):
        result = upload_one(bench, what)
    assert result.code == 1
    assert str(source) in result.err
    assert "sha256 mismatch" not in result.err, "the sender noticed it, not the host"
    assert bench.connect().wait_idle_and_claim(["m1"], 20)["m1"].ok
    assert (by_interpreter, children(), only_a_part(bench)) == ([], [], True)


def test_an_upload_survives_a_link_that_is_down_for_a_while(
    bench: Bench, large: Path, by_interpreter: list[str], slow: None, monkeypatch: pytest.MonkeyPatch
) -> None:
    set_waits(monkeypatch, stalled_upload=3)
    ssh_hosts = bench.connect(connect_timeout=2.0)
    begun: list[float] = []
    ended: list[float] = []

    def pull() -> None:
        bench.lab.unplug("m1")
        begun.append(time.monotonic())
        while "ssh" in children():
            time.sleep(0.05)
        ended.append(time.monotonic())
        bench.lab.plug("m1")

    with meanwhile(0, lambda: wait_for_half(bench), pull):
        result = ssh_hosts.act({"m1": [upload(large)]}, bench.key(), ListRecorder())["m1"]
    assert result.ok, result
    assert ended[0] - begun[0] < 12
    assert (by_interpreter, files_left(bench)) == ([], ["it's the file"])


def test_a_link_that_is_dropped_is_made_again(bench: Bench, large: Path, by_interpreter: list[str], slow: None) -> None:
    ssh_hosts = bench.connect(user="ops")
    with meanwhile(0, lambda: wait_for_half(bench), ssh_hosts._links["m1"].drop):
        result = ssh_hosts.act({"m1": [upload(large)]}, bench.key(), ListRecorder())["m1"]
    assert result.ok, result
    assert (by_interpreter, children(), files_left(bench)) == ([], [], ["it's the file"])


def test_ctrl_c_ends_an_upload_at_once_and_leaves_only_a_partial_file(
    bench: Bench, large: Path, by_interpreter: list[str], slow: None
) -> None:
    ssh_hosts, what = bench.connect("m1", "m2"), upload(large)

    def interrupt() -> None:
        os.kill(os.getpid(), signal.SIGINT)

    with (
        pytest.raises(KeyboardInterrupt),
        meanwhile(0, lambda: wait_for_half(bench), interrupt),
    ):
        ssh_hosts.act({h: [what] for h in ("m1", "m2")}, bench.key(), ListRecorder())
    eventually("its processes have ended", lambda: not children(), within=10)
    assert [r.code for r in ssh_hosts.wait_idle_and_claim(["m1", "m2"], 20).values()] == [0, 0]
    assert (by_interpreter, only_a_part(bench), only_a_part(bench, "m2")) == ([], True, True)


def test_an_upload_that_is_interrupted_before_it_begins_leaves_nothing(bench: Bench, large: Path) -> None:
    ssh_hosts, stop = bench.connect(), threading.Event()
    stop.set()
    link, what = ssh_hosts._links["m1"], upload(large)
    order = Delivery(
        link.address, DEST, what.sha256, 0o600, 60, RUN_DIR, "prod-1", Claim(1), bench.key(), "{}", path=str(large)
    )
    result = ssh_upload.deliver_with_ssh(link, order, stop)
    assert result is not None
    assert result.unknown
    assert (children(), files_left(bench)) == ([], [])


def test_an_upload_to_a_full_disk_fails_and_leaves_nothing(
    bench: Bench, large: Path, by_interpreter: list[str]
) -> None:
    bench.sh(f"mkdir {RUN_DIR}/small; mount -t tmpfs -o size=4m tmpfs {RUN_DIR}/small")
    try:
        result = upload_one(bench, Upload(f"{RUN_DIR}/small/f", large_sha(large), source=str(large)))
        assert result.code == 1
        assert "No space left on device" in result.err
        assert (by_interpreter, bench.sh(f"ls -A {RUN_DIR}/small")) == ([], "")
    finally:
        bench.sh(f"umount {RUN_DIR}/small")

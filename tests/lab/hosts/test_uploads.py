"""Uploads over real SSH: complete and proven, or not there at all."""

import hashlib
import os
import threading
import time
from pathlib import Path

import pytest

from runbook.hosts import ssh_upload
from runbook.hosts import upload as transfer
from runbook.plan.step import Command, Result, Upload
from runbook.plan.transport import Claim
from tests.lab.hosts import ssh_bench
from tests.lab.hosts.ssh_bench import RUN_DIR, Bench, ListRecorder, do, meanwhile
from tests.support import lab_uploads
from tests.support.lab_uploads import DEST, files_left, large_sha, only_a_part, upload_one, wait_for_half
from tests.support.waits import set_waits

large = lab_uploads.large

pytestmark = pytest.mark.lab
bench = ssh_bench.bench
quiet_lab = ssh_bench.quiet_lab
SMALL = os.urandom(300_000)


def sha(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()


@pytest.fixture(params=["ssh", "interpreter"])
def way(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> str:
    """Each of the two processes that send large files, and not the other."""

    def never(*_: object) -> Result:
        raise AssertionError("it was to go through ssh")

    if request.param == "ssh":
        monkeypatch.setattr(transfer, "deliver_in_subprocess", never)
    else:
        monkeypatch.setattr(ssh_upload, "deliver_with_ssh", lambda *_: None)
    return str(request.param)


@pytest.mark.gate("labs")
def test_small_ones_to_all_hosts_as_any_user(bench: Bench, tmp_path: Path) -> None:
    file = tmp_path / "plan.yaml"
    file.write_bytes(SMALL)
    ssh_hosts = bench.connect("m1", "m2", "m3", user="ops")
    uploads = [
        Upload(DEST, sha(SMALL), content=SMALL, mode=0o640),
        Upload(f"{RUN_DIR}/b", sha(SMALL), source=str(file)),
    ]
    results = ssh_hosts.act(dict.fromkeys(("m1", "m2", "m3"), uploads), bench.key(), ListRecorder())
    assert all(r.ok and "received" in r.err for r in results.values()), results
    for host in ("m1", "m2", "m3"):
        assert files_left(bench, host) == ["b", "it's the file"]
        assert bench.sh(f'stat -c "%a %U %s" "{DEST}"; sha256sum <{RUN_DIR}/b', host).split()[:4] == [
            "640",
            "root",
            "300000",
            sha(SMALL),
        ]


@pytest.mark.parametrize("content", [b"", b"x"])
def test_empty_and_one_byte_files_are_uploaded(bench: Bench, content: bytes) -> None:
    assert upload_one(bench, Upload(DEST, sha(content), content=content)).ok
    assert bench.sh(f'cat "{DEST}"') == content.decode()


@pytest.mark.parametrize("user", ["root", "ops"])
def test_a_large_file_is_uploaded_by_sender_processes_and_is_not_sent_twice(
    bench: Bench, large: Path, way: str, user: str
) -> None:
    ssh_hosts = bench.connect("m1", "m2", user=user)
    upload = Upload(DEST, large_sha(large), source=str(large))
    results = ssh_hosts.act({h: [upload] for h in ("m1", "m2")}, bench.key(), ListRecorder())
    assert all(r.ok and "received" in r.err for r in results.values()), results
    assert bench.sh(f'sha256sum <"{DEST}"', "m2").split()[0] == upload.sha256
    again = ssh_hosts.act({h: [upload] for h in ("m1", "m2")}, bench.key(), ListRecorder())
    assert all(r.ok and "nothing was sent" in r.err for r in again.values()), again
    assert files_left(bench) == ["it's the file"]


def test_after_a_hosts_own_copy_the_next_command_is_really_run(bench: Bench) -> None:
    """The copy's script must leave the shell as it found it: one that has ended with 0 is no answer."""
    bench.sh("head -c 100000 /dev/urandom > /root/t/own.db")
    sum_ = bench.sh("sha256sum < /root/t/own.db").split()[0]
    ssh_hosts = bench.connect(user="ops")
    for number in range(20):
        upload = Upload(f"{RUN_DIR}/{number}.db", sum_, source="/root/t/own.db", source_node="m1")
        result = ssh_hosts.act({"m1": [upload, do(f"echo {number} >>/root/t/ran")]}, bench.key(), ListRecorder())["m1"]
        assert result.ok, result
        missing = Command(("test", "-e", "/nowhere"), changes=False)
        assert ssh_hosts.ask({"m1": [missing]})["m1"][0].code == 1
    assert bench.sh("wc -l < /root/t/ran").strip() == "20"


def refused(bench: Bench, upload: Upload, seen: str) -> None:
    result = upload_one(bench, upload)
    assert result.code == 1
    assert "sha256 mismatch" in result.err
    assert result.err.count(seen) >= 2, "the host got that sum, and the source has it too"
    assert files_left(bench) == []


@pytest.mark.gate("labs")
def test_a_mismatch_leaves_nothing_and_says_where_the_fault_is(bench: Bench, large: Path, way: str) -> None:
    refused(bench, Upload(DEST, "0" * 64, source=str(large)), large_sha(large))


@pytest.mark.gate("labs")
def test_a_mismatch_of_a_small_one_too(bench: Bench) -> None:
    refused(bench, Upload(DEST, "0" * 64, content=SMALL), sha(SMALL))


def test_a_connection_cut_in_the_middle_is_made_again_and_the_file_comes(bench: Bench, large: Path, way: str) -> None:
    with meanwhile(0, lambda: wait_for_half(bench), bench.cut):
        result = upload_one(bench, Upload(DEST, large_sha(large), source=str(large)))
    assert result.ok, result
    assert files_left(bench) == ["it's the file"]
    assert bench.sh(f'sha256sum <"{DEST}"').split()[0] == large_sha(large)


def test_an_interpreter_killed_in_the_middle_leaves_only_a_part(
    bench: Bench, large: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(ssh_upload, "deliver_with_ssh", lambda *_: None)
    ssh_hosts, results = bench.connect(user="ops"), []
    link = ssh_hosts._links["m1"]
    upload = Upload(DEST, large_sha(large), source=str(large))
    thread = threading.Thread(
        target=lambda: results.append(ssh_hosts.act({"m1": [upload]}, bench.key(), ListRecorder())["m1"])
    )
    thread.start()
    wait_for_half(bench)
    link.drop()
    thread.join(10)
    assert results[0].unknown
    assert ssh_hosts.wait_idle_and_claim(["m1"], 20)["m1"].ok
    assert only_a_part(bench)


@pytest.mark.parametrize("limit", [1 << 20, 1 << 40], ids=["ssh", "channel"])
def test_a_pulled_cable_leaves_only_a_part_and_a_free_host(
    bench: Bench,
    monkeypatch: pytest.MonkeyPatch,
    large: Path,
    limit: int,
) -> None:
    set_waits(monkeypatch, stalled_upload=2)
    monkeypatch.setattr(transfer, "LARGE_FILE_BYTES", limit)  # both ways are of this process, where the patch holds
    ssh_hosts = bench.connect(connect_timeout=2.0)
    upload = Upload(DEST, large_sha(large), source=str(large), timeout=5)
    with meanwhile(0, lambda: wait_for_half(bench), lambda: bench.lab.unplug("m1")):
        set_waits(monkeypatch, command_margin=1.0)
        result = ssh_hosts.act({"m1": [upload]}, bench.key(), ListRecorder())["m1"]
    assert result.unknown
    assert only_a_part(bench)
    bench.lab.plug("m1")
    assert ssh_hosts.wait_idle_and_claim(["m1"], 20)["m1"].ok


@pytest.mark.parametrize("way", ["client.deliver_with_ssh", "transfer.deliver_in_subprocess"])
def test_the_senders_end_with_their_parent(bench: Bench, large: Path, way: str) -> None:
    """The parent dies without a word: its end of the senders' standard input closes."""
    import signal
    import subprocess
    import sys

    ssh_hosts = bench.connect()
    target = ssh_hosts._targets["m1"]
    what = transfer.Delivery(
        ssh_hosts._links["m1"].address,
        DEST,
        large_sha(large),
        0o600,
        60,
        target.run_dir,
        "prod-1",
        Claim(1),
        "k.0",
        "{}",
        (),
        str(large),
    )
    code = (
        "import sys, threading; sys.path.insert(0, sys.argv[1]); from runbook.hosts import ssh_upload as client;"
        "from runbook.hosts import upload as transfer;"
        "what = transfer.Delivery.from_json(sys.argv[2]); from runbook.hosts.connection import Link;"
        f"{way}(Link(what.target), what, threading.Event())"
    )
    root = str(Path(__file__).resolve().parents[3])
    parent = subprocess.Popen([sys.executable, "-c", code, root, what.to_json()])
    wait_for_half(bench)
    parent.send_signal(signal.SIGKILL)
    parent.wait()
    limit = time.monotonic() + 10
    while bench.sessions() and time.monotonic() < limit:
        time.sleep(0.1)
    assert (only_a_part(bench), bench.sessions()) == (True, [])


def test_from_one_nodes_disk_to_another_and_to_itself(bench: Bench, large: Path) -> None:
    ssh_hosts = bench.connect("m1", "m2", "m3", user="ops")
    first = Upload(f"{RUN_DIR}/source", large_sha(large), source=str(large))
    assert ssh_hosts.act({"m1": [first]}, bench.key(), ListRecorder())["m1"].ok
    upload = Upload(DEST, large_sha(large), source=f"{RUN_DIR}/source", source_node="m1")
    results = ssh_hosts.act({h: [upload] for h in ("m1", "m2", "m3")}, bench.key(), ListRecorder())
    assert all(r.ok and "received" in r.err for r in results.values()), results
    for host in ("m1", "m2", "m3"):
        assert bench.sh(f'sha256sum <"{DEST}"', host).split()[0] == large_sha(large)
    none = Upload(DEST, sha(SMALL), source=f"{RUN_DIR}/none", source_node="m1")
    results = ssh_hosts.act({h: [none] for h in ("m1", "m2")}, bench.key(), ListRecorder())
    assert [r.code for r in results.values()] == [1, 1]
    assert all("none" in r.err and "No such file" in r.err for r in results.values()), results
    unknown = Upload(DEST, sha(SMALL), source="/x", source_node="m9")
    assert "m9" in ssh_hosts.act({"m2": [unknown]}, bench.key(), ListRecorder())["m2"].err


def test_a_source_that_is_missing_or_changes(bench: Bench, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    result = upload_one(bench, Upload(DEST, sha(SMALL), source=str(tmp_path / "none")))
    assert result.code == 1
    assert f"{tmp_path / 'none'}: No such file" in result.err
    file = tmp_path / "grows"
    file.write_bytes(os.urandom(20_000_000))
    chunks = transfer.LocalFile.chunks

    def growing(self: transfer.LocalFile, size: int, start: int) -> object:
        for number, chunk in enumerate(chunks(self, size, start)):
            if number == 3:
                os.truncate(file, 10_000_000)
            yield chunk

    monkeypatch.setattr(transfer.LocalFile, "chunks", growing)
    result = upload_one(bench, Upload(DEST, sha(SMALL), source=str(file)))
    assert result.code == 1
    assert str(file) in result.err
    assert "sha256 mismatch" not in result.err, "the sender noticed it, not the host"
    assert bench.connect().wait_idle_and_claim(["m1"], 10)["m1"].ok
    assert only_a_part(bench)


@pytest.mark.gate("labs")
def test_a_full_disk_is_named_and_leaves_nothing(bench: Bench) -> None:
    bench.sh(f"mkdir {RUN_DIR}/small; mount -t tmpfs -o size=4m tmpfs {RUN_DIR}/small")
    try:
        data = os.urandom(20_000_000)
        result = upload_one(bench, Upload(f"{RUN_DIR}/small/f", sha(data), content=data))
        assert result.code == 1
        assert "No space left on device" in result.err
        assert "cannot write" in result.err
        assert bench.sh(f"ls -A {RUN_DIR}/small") == ""
    finally:
        bench.sh(f"umount {RUN_DIR}/small")


def test_uploads_are_refused_as_commands_are(bench: Bench) -> None:
    bench.connect(epoch=5).wait_idle_and_claim(["m1"], 0)
    upload = Upload(DEST, sha(SMALL), content=SMALL)
    assert upload_one(bench, upload).code == 97
    bench.sh('echo \'{"run": "prod-2"}\' >/var/lib/etcd-runbook.lock')
    ssh_hosts = bench.connect(epoch=6)
    assert ssh_hosts.act({"m1": [upload]}, bench.key(), ListRecorder())["m1"].code == 98
    bench.sh(f"rm -rf {RUN_DIR}")
    assert ssh_hosts.act({"m1": [upload]}, bench.key(), ListRecorder())["m1"].code == 95

"""What is found before anything is stopped: exit 3, or 2, or 6, and no host is changed."""

import os
import pty
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path

import pytest

from runbook.lab import Lab
from runbook.operate.advice import explanation, foreign_lock
from tests.lab.messages import mentions
from tests.support.driver.lab import LabDriver
from tests.support.driver.witness import BUMP
from tests.support.errors import next_steps
from tests.support.journal_commands import begins

pytestmark = pytest.mark.lab


@pytest.fixture(scope="module")
def good(shared_lab: Lab) -> bytes:
    """One whole snapshot, to be damaged."""
    path = Path(f"/run/runbook-lab/{shared_lab.name}/good.db")
    shared_lab.wait_healthy()
    shared_lab.snapshot(path)
    return path.read_bytes()


@pytest.fixture
def responder(lab: Lab, tmp_path: Path) -> LabDriver:
    """The shared lab and a plan."""
    made = LabDriver(lab, tmp_path)
    made.write_plan()
    return made


def flipped(data: bytes) -> bytes:
    middle = len(data) // 2
    return data[:middle] + bytes([data[middle] ^ 1]) + data[middle + 1 :]


def ends_the_checks(line) -> bool:
    return line["event"] == "step" and (line["step"], line["to"]) == ("CheckEverything", "DONE")


DAMAGES: dict[str, Callable[[bytes], bytes]] = {
    "flipped byte": flipped,
    "missing trailer": lambda data: data[:-32],
    "truncated": lambda data: data[: len(data) // 2 + 1],
    "one byte short": lambda data: data[:-1],
    "empty": lambda data: b"",
    "text": lambda data: b"this is no snapshot\n" * 400,
}


@pytest.mark.parametrize("damage", DAMAGES)
def test_a_damaged_snapshot_never_reaches_a_host(responder: LabDriver, good: bytes, damage: str) -> None:
    before = responder.tree()
    responder.snapshot.write_bytes(DAMAGES[damage](good))
    done = responder.runbook("run", responder.plan, "--yes", code=3)
    assert "checks-failed" in done.stderr
    assert str(responder.snapshot) in done.stderr
    assert responder.tree() == before


def test_a_snapshot_still_being_written(responder: LabDriver, good: bytes) -> None:
    part = responder.home / "etcd.db.part"
    part.write_bytes(good)
    responder.write_plan(snapshot={"from": f"file://{part}"})
    done = responder.runbook("run", responder.plan, "--yes", code=None)
    assert done.returncode in (2, 3)
    assert ".part" in done.stderr


def test_a_damaged_snapshot_on_a_host(responder: LabDriver, good: bytes) -> None:
    responder.lab.exec_bytes("m2", ["sh", "-c", "mkdir -p /opt/backup; cat > /opt/backup/bad.db"], input=flipped(good))
    responder.write_plan(snapshot={"from": "host://m2/opt/backup/bad.db"})
    before = responder.tree()
    done = responder.runbook("run", responder.plan, "--yes", code=3)
    assert "m2" in done.stderr
    assert responder.tree() == before


def test_all_hosts_are_reported_at_once(responder: LabDriver, good: bytes) -> None:
    """Three different faults on three hosts: all are told, and nothing is left of the run."""
    responder.snapshot.write_bytes(good)
    lab = responder.lab
    runs = ["sh", "-c", "ls -A /var/lib/etcd-runbook 2> /dev/null || :"]
    before = [lab.exec(host, runs, check=True).stdout for host in ("m1", "m2", "m3")]
    lab.exec("m1", ["cp", "/etc/kubernetes/manifests/etcd.yaml", "/etc/kubernetes/manifests/etcd-old.yaml"], check=True)
    lab.exec("m2", ["systemctl", "stop", "kubelet"], check=True)
    lab.unplug("m3")
    try:
        done = responder.runbook("run", responder.plan, "--yes", code=3)
        check = responder.runbook("preview", responder.plan, "--check", code=3)
    finally:
        lab.exec("m1", ["rm", "-f", "/etc/kubernetes/manifests/etcd-old.yaml"], check=True)
        lab.exec("m2", ["systemctl", "start", "kubelet"], check=True)
        lab.plug("m3")
    for said in (done.stderr, check.stderr.partition("✗")[2]):
        assert "etcd-old.yaml" in said
        assert "m2" in said
        assert "m3" in said
    assert check.stdout.splitlines()[-1].startswith("digest: ")
    assert next_steps(check.stderr)[0].startswith("runbook preview --check")
    assert "m1, m2, m3" in check.stderr
    for host in ("m1", "m2", "m3"):
        assert lab.exec(host, ["test", "-e", "/var/lib/etcd-runbook.lock"]).returncode == 1
    assert [lab.exec(host, runs, check=True).stdout for host in ("m1", "m2", "m3")] == before
    assert responder.status()["closed"]


@pytest.mark.gate("labs")
def test_another_run_holds_a_host(responder: LabDriver, good: bytes) -> None:
    responder.snapshot.write_bytes(good)
    lock = '{"run": "other-20260101t000000z-beef", "holder": "ada@bastion", "since": "2026-01-01T00:00:00Z"}'
    responder.lab.exec("m3", ["sh", "-c", 'echo "$1" > /var/lib/etcd-runbook.lock', "sh", lock], check=True)
    try:
        before = responder.tree()
        done = responder.runbook("run", responder.plan, "--yes", code=6)
        assert responder.tree() == before
    finally:
        responder.lab.exec("m3", ["rm", "-f", "/var/lib/etcd-runbook.lock"], check=True)
    run = "other-20260101t000000z-beef"
    assert mentions(done.stderr, f"m3: {run}", "ada@bastion", "2026-01-01 00:00:00 UTC")
    assert mentions(next_steps(done.stderr)[1], "ada@bastion", run)
    assert foreign_lock.LOCKED_MEANING in done.stderr
    assert explanation.UNCHANGED not in done.stderr


def test_a_bump_too_small_is_refused_with_one_that_would_do(responder: LabDriver) -> None:
    responder.take_snapshot()
    for number in range(20):
        responder.put("more", str(number))
    responder.write_plan(cluster={"bumpRevision": 1})
    done = responder.runbook("run", responder.plan, "--yes", code=3)
    assert "bumpRevision" in done.stderr
    assert any(word.strip(".,;:()").isdigit() and int(word.strip(".,;:()")) >= 20 for word in done.stderr.split())


def test_a_bump_found_too_small_in_the_outage_halts(responder: LabDriver) -> None:
    """Nothing speaks against it before; what is written until the API servers are down does. Then: back."""
    responder.take_snapshot()
    least = responder.revision("m1")
    responder.write_plan(cluster={"bumpRevision": 1000})  # an idle lab renews Leases meanwhile
    err = responder.during(
        ("run", responder.plan, "--yes"), begins("StopApiServers"), lambda: responder.lab.fill(objects=1200), code=4
    ).stderr
    assert "bumpRevision" in err
    assert "runbook rollback" in err
    responder.runbook("rollback")
    responder.assert_old(least)
    responder.runbook("finish", "--yes")


@pytest.mark.gate("labs")
def test_nobody_to_confirm(responder: LabDriver, good: bytes) -> None:
    responder.snapshot.write_bytes(good)
    done = responder.runbook("run", responder.plan, code=2)
    assert "--yes" in done.stderr
    assert not responder.lines()


@pytest.mark.gate("labs")
def test_a_terminal_is_asked(responder: LabDriver, good: bytes) -> None:
    responder.snapshot.write_bytes(good)
    leader, follower = pty.openpty()
    env = {**os.environ, "RUNBOOK_STATE_DIR": str(responder.home / "state")}
    argv = [sys.executable, "-m", "runbook", "run", str(responder.plan)]
    with subprocess.Popen(argv, env=env, stdin=follower, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
        os.write(leader, b"no\n")
        _, err = process.communicate(timeout=60)
    os.close(leader)
    os.close(follower)
    assert process.returncode == 2
    assert b"not-confirmed" in err
    assert not responder.lines()


def test_the_approval_of_another_plan_is_refused(responder: LabDriver, good: bytes) -> None:
    responder.snapshot.write_bytes(good)
    digest = responder.runbook("preview", responder.plan).stdout.splitlines()[-1].removeprefix("digest: ")
    responder.write_plan(cluster={"bumpRevision": BUMP + 1})
    done = responder.runbook("run", responder.plan, "--approve", digest, code=2)
    assert digest in done.stderr
    assert not responder.lines()


def test_a_changed_host_key(responder: LabDriver, good: bytes) -> None:
    responder.snapshot.write_bytes(good)
    known = responder.lab.known_hosts
    text = known.read_text()
    lines = text.splitlines()
    keys = [line.split(" ", 1)[1] for line in lines]
    swapped = zip(lines, keys[1:] + keys[:1], strict=True)
    known.write_text("\n".join(line.split(" ", 1)[0] + " " + key for line, key in swapped))
    try:
        done = responder.runbook("run", responder.plan, "--yes", code=3)
    finally:
        known.write_text(text)
    assert "ssh-keygen -R" in done.stderr
    assert str(known) in done.stderr


def test_sudo_that_asks_for_a_password(responder: LabDriver, good: bytes) -> None:
    responder.snapshot.write_bytes(good)
    ssh = {"user": "ops", "identityFile": str(responder.lab.identity), "knownHostsFile": str(responder.lab.known_hosts)}
    responder.write_plan(ssh=ssh)
    responder.lab.exec("m2", ["sh", "-c", "mkdir -p /root/s && mv /etc/sudoers.d/* /root/s/"], check=True)
    try:
        done = responder.runbook("run", responder.plan, "--yes", code=3)
    finally:
        responder.lab.exec("m2", ["sh", "-c", "mv /root/s/* /etc/sudoers.d/"], check=True)
    assert "NOPASSWD" in done.stderr
    assert "m2" in done.stderr


def test_two_engines_on_one_run(responder: LabDriver) -> None:
    revision = responder.take_snapshot()
    process = responder.popen("run", responder.plan, "--yes")
    while process.poll() is None and not any(line["event"] == "begin" for line in responder.lines()):
        time.sleep(0.01)
    second = responder.runbook("resume", code=6)
    assert "run-active" in second.stderr
    out, err = process.communicate(timeout=120)
    assert process.returncode == 0, out + err
    responder.assert_restored(revision + BUMP)
    responder.runbook("finish", "--yes")


def test_an_edited_plan_is_not_resumed(responder: LabDriver) -> None:
    revision = responder.take_snapshot()
    responder.kill_at(
        ("run", responder.plan, "--yes"), lambda line: line["event"] == "begin" and line["step"] == "StopEtcd"
    )
    copy = next((responder.home / "state/runs").glob("*/plan.yaml"))
    text = copy.read_text()
    copy.write_text(text.replace("secrets:", "secrets: []\n    rbac: []\n    #"))
    assert "run-plan-edited" in responder.runbook("resume", code=2).stderr
    copy.write_text(text)
    other = responder.home / "other.yaml"
    other.write_text(text.replace("name: m2", "name: mx"))
    assert "nodes" in responder.runbook("resume", "--plan", other, code=2).stderr
    other.write_text(text.replace("spec:", "spec:\n  timeouts: {quorum: 90s}"))
    responder.runbook("resume", "--plan", other)
    responder.assert_restored(revision + BUMP)
    responder.runbook("finish", "--yes")

"""`runbook snapshot save` and its kin on a real control plane, with everything that goes wrong on the way."""

import contextlib
import json
import os
import signal
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from runbook.backup.metrics import read as read_metrics
from runbook.lab import Lab
from runbook.snapshots.etcd_files.format.content import read
from tests.lab.conftest import make_whole
from tests.lab.messages import mentions
from tests.support.driver.lab import LabDriver
from tests.support.lab_backups import WORKSPACE, assert_nothing_left_on_hosts, list_left_on_hosts
from tests.support.patience import eventually, scale_seconds

pytestmark = pytest.mark.lab


@pytest.fixture
def responder(lab: Lab, tmp_path: Path) -> Iterator[LabDriver]:
    keeper = LabDriver(lab, tmp_path)
    keeper.store.mkdir(mode=0o700)
    keeper.write_backup()
    yield keeper
    assert_nothing_left_on_hosts(keeper.lab)


def leader(responder: LabDriver) -> str:
    for host in responder.lab.nodes:
        status = json.loads(responder.etcdctl(host.name, "endpoint", "status", "-w", "json"))[0]["Status"]
        if status["leader"] == status["header"]["member_id"]:
            return host.name
    raise AssertionError("no leader")


@pytest.mark.gate("labs")
def test_it_is_taken_proven_sealed_and_told_of(responder: LabDriver) -> None:
    told = responder.saved()
    assert responder.stored() == [told["name"], told["name"] + ".json"]
    assert told["member"] != leader(responder)
    assert told["verified"]
    assert told["name"].startswith("test-")
    assert told["name"].endswith(".db.zst.age")
    assert all(os.stat(responder.store / n).st_mode & 0o077 == 0 for n in responder.stored())
    assert b"kubernetes" not in (responder.store / told["name"]).read_bytes()
    plain = responder.home / "plain.db"
    asked = responder.runbook(
        "snapshot",
        "fetch",
        f"file://{responder.store}?latest=verified",
        "-o",
        plain,
        "--identity-file",
        responder.identity,
    )
    assert str(plain) in asked.stdout
    assert plain.stat().st_mode & 0o777 == 0o600
    content = read(plain)
    assert content.revision == told["revision"]
    kinds = {k: n for k, n in content.kinds.items() if k != "other"}
    assert kinds == told["kinds"]
    assert content.cluster_version.rpartition(".")[0] in told["etcd"]
    assert {m.name for m in content.members} == {h.name for h in responder.lab.nodes}
    assert set(told["fingerprints"]) == {"etcd/ca.crt", "ca.crt", "front-proxy-ca.crt"}
    assert told["kubernetes"].startswith("v1.")


def test_the_list_says_what_is_there_the_newest_good_one_first(responder: LabDriver) -> None:
    first, second = responder.saved(), responder.saved()
    (responder.store / "foreign.txt").write_text("not ours")
    (responder.store / f"{first['name']}.json").unlink()
    document = responder.listed()
    assert document["newest"] == second["name"]
    assert [s["name"] for s in document["snapshots"]] == [second["name"], first["name"]]
    assert [s["good"] for s in document["snapshots"]] == [True, False]
    assert document["foreign"] == ["foreign.txt"]
    text = responder.runbook("snapshot", "list", responder.backup).stdout
    assert text.split("\n\n")[1].splitlines()[1].startswith("+")
    assert ".json" in document["snapshots"][1]["why"]
    assert document["snapshots"][1]["why"] in " ".join(text.split())


def test_old_snapshots_are_pruned_as_the_plan_says(responder: LabDriver) -> None:
    responder.write_backup(keep={"last": 2, "daily": 0, "weekly": 0, "monthly": 0})
    (responder.store / "foreign-20200101t000000z-abcd.db").write_text("not ours")
    names = [responder.saved()["name"] for _ in range(3)]
    assert [n for n in names if n in responder.stored()] == names[1:]
    assert "foreign-20200101t000000z-abcd.db" in responder.stored()
    responder.write_backup(keep={"last": 1, "daily": 0, "weekly": 0, "monthly": 0})
    before = responder.stored()
    dry = responder.runbook("snapshot", "prune", responder.backup, "--dry-run")
    assert names[1] in dry.stdout
    assert responder.stored() == before
    responder.runbook("snapshot", "prune", responder.backup, code=2)
    assert responder.stored() == before
    responder.runbook("snapshot", "prune", responder.backup, "--yes")
    assert [n for n in names if n in responder.stored()] == names[2:]


def test_a_host_that_is_away_is_told_of_and_another_one_serves(responder: LabDriver) -> None:
    follower = next(h.name for h in responder.lab.nodes if h.name != leader(responder))
    responder.lab.unplug(follower)
    done = responder.save()
    told = json.loads(done.stdout)
    assert told["member"] != follower
    assert any(w.startswith(f"{follower}: ") for w in told["warnings"])
    responder.lab.plug(follower)


def test_a_save_fails_and_names_each_host_if_none_answers(responder: LabDriver) -> None:
    for host in responder.lab.nodes:
        responder.lab.unplug(host.name)
    done = responder.save(code=3)
    assert "no-member-fit" in done.stderr
    for host in responder.lab.nodes:
        assert f"{host.name} ({host.ip}): " in done.stderr
        responder.lab.plug(host.name)
    assert responder.stored() == []


def test_without_a_quorum_the_data_is_stored_and_the_command_fails(responder: LabDriver) -> None:
    for host in responder.lab.nodes[:2]:
        responder.lab.crash(host.name)
    done = responder.save(code=3)
    assert "no-member-fit" in done.stderr
    assert "crictl ps -a --name etcd" in done.stderr, "the host that is left answers, and its etcd is at fault"
    make_whole(responder.lab)
    assert [snapshot["leaderless"] for snapshot in responder.listed()["snapshots"]] == [True]


def test_an_expired_certificate_is_named_with_its_renewal(responder: LabDriver) -> None:
    crt = "/etc/kubernetes/pki/etcd/server.crt"
    old = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout /dev/null -subj /CN=x"
    for host in responder.lab.nodes:
        text = f"cp -a {crt} {crt}.kept && {old} -not_before 20200101000000Z -not_after 20210101000000Z -out {crt}"
        done = responder.lab.exec(host.name, ["sh", "-c", text])
        if done.returncode:  # an openssl before 3.4 has no such options
            _expire_by_library(responder.lab, host.name, crt)
    try:
        done_ = responder.save(code=3)
    finally:
        for host in responder.lab.nodes:
            responder.lab.exec(host.name, ["sh", "-c", f"mv {crt}.kept {crt}"], check=True)
    assert mentions(done_.stderr, crt, "2021-01-01")
    assert "kubeadm certs renew etcd-server" in done_.stderr
    assert responder.stored() == []


def _expire_by_library(lab: Lab, host: str, path: str) -> None:
    from datetime import UTC, datetime

    from cryptography import x509
    from cryptography.hazmat.primitives import hashes, serialization
    from cryptography.hazmat.primitives.asymmetric import ec

    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "x")])
    made = x509.CertificateBuilder().subject_name(name).issuer_name(name).public_key(key.public_key())
    made = made.serial_number(1).not_valid_before(datetime(2020, 1, 1, tzinfo=UTC))
    made = made.not_valid_after(datetime(2021, 1, 1, tzinfo=UTC))
    pem = made.sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM).decode()
    lab.exec(host, ["sh", "-c", 'printf %s "$1" > "$2"', "sh", pem, path], check=True)


@pytest.mark.gate("labs")
def test_a_restore_that_is_under_way_is_not_saved(responder: LabDriver) -> None:
    lock = '{"run": "prod-20260101t000000z-abcd", "holder": "ops@desk", "since": "2026-01-01T00:00:00Z"}'
    text = f"printf '%s\\n' '{lock}' > /var/lib/etcd-runbook.lock"
    majority = ("m2", "m3")
    for host in majority:
        responder.lab.exec(host, ["sh", "-c", text], check=True)
    done = responder.save(code=6)
    for host in majority:
        responder.lab.exec(host, ["rm", "/var/lib/etcd-runbook.lock"], check=True)
    assert "host-locked" in done.stderr
    assert mentions(done.stderr, "m2", "prod-20260101t000000z-abcd", "ops@desk")
    assert responder.stored() == []


def progress(responder: LabDriver, said: str) -> list[str]:
    """The lines before the error, but for warnings about the plan. The first comes before any member is asked."""
    return [line for line in said.partition("Error: ")[0].splitlines() if responder.backup.name not in line]


def list_attempts(url: str, mount_options: str) -> list[str]:
    """Return the progress that such a store causes. A full one is pruned if the members agree about their data."""
    if mount_options == "ro":
        return []
    return ["asking the members", f"{url} is full: removing what the plan does not keep"]


def test_the_store_is_asked_before_any_host(responder: LabDriver) -> None:
    responder.store.rmdir()
    done = responder.save(code=3)
    assert f"-ld {responder.store}" in done.stderr
    assert not progress(responder, done.stderr)
    responder.store.mkdir(mode=0o700)


@pytest.mark.parametrize(("options", "says"), [("ro", "Read-only file system"), ("size=256k", "No space left")])
def test_a_store_that_takes_nothing_is_found_out_before_any_host_has_work(
    responder: LabDriver, options: str, says: str
) -> None:
    subprocess.run(["mount", "-t", "tmpfs", "-o", options, "none", str(responder.store)], check=True)
    try:
        done = responder.save(code=3)
        assert responder.stored() == []
    finally:
        subprocess.run(["umount", str(responder.store)], check=True)
    assert f"file://{responder.store}: {says}" in done.stderr
    assert progress(responder, done.stderr) == list_attempts(f"file://{responder.store}", options)


@pytest.mark.parametrize(("options", "says"), [("ro", "Read-only file system"), ("size=256k", "No space left")])
def test_a_node_that_takes_nothing_is_found_out_before_any_host_has_work(
    responder: LabDriver, options: str, says: str
) -> None:
    responder.write_backup(store={"url": "host://m3/var/lib/backups"})
    text = f"mkdir -p /var/lib/backups && mount -t tmpfs -o {options} none /var/lib/backups"
    responder.lab.exec("m3", ["sh", "-c", text], check=True)
    try:
        done = responder.save(code=3)
        assert responder.lab.exec("m3", ["ls", "-A", "/var/lib/backups"], check=True).stdout == ""
    finally:
        responder.lab.exec("m3", ["sh", "-c", "umount /var/lib/backups && rm -r /var/lib/backups"], check=True)
    assert "host://m3/var/lib/backups: " in done.stderr
    assert says in done.stderr
    assert progress(responder, done.stderr) == list_attempts("host://m3/var/lib/backups", options)


def test_a_full_disk_on_the_host(responder: LabDriver) -> None:
    """A disk of 1 MiB in the workspace's place, on every host."""
    for host in responder.lab.nodes:
        text = f"mkdir -p {WORKSPACE} && mount -t tmpfs -o size=1m,mode=700 tmpfs {WORKSPACE}"
        responder.lab.exec(host.name, ["sh", "-c", text], check=True)
    done = responder.save(code=3)
    for host in responder.lab.nodes:
        responder.lab.exec(host.name, ["umount", WORKSPACE], check=True)
        responder.lab.exec(host.name, ["rmdir", WORKSPACE], check=True)  # this test made it
    assert "MiB are free in" in done.stderr
    assert responder.stored() == []


SLOW = """\
#!/bin/sh
case "$*" in *"snapshot save"*)
  sleep 4
  for i in $(seq 60); do [ ! -e /var/lib/slow-etcdctl.held ] || sleep 1; done ;;
esac
exec /usr/bin/env PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/opt/bin etcdctl "$@"
"""


@pytest.fixture
def slow(responder: LabDriver) -> LabDriver:
    """Hosts whose etcdctl takes four seconds more for a snapshot."""
    for host in responder.lab.nodes:
        text = 'printf %s "$1" > /var/lib/slow-etcdctl && chmod 755 /var/lib/slow-etcdctl'
        responder.lab.exec(host.name, ["sh", "-c", text, "sh", SLOW], check=True)
    responder.write_backup(tools={"etcdctl": "/var/lib/slow-etcdctl"})
    return responder


def taking(responder: LabDriver) -> bool:
    return any(any(n.endswith(".taking") for n in names) for names in list_left_on_hosts(responder.lab).values())


@contextlib.contextmanager
def held(slow: LabDriver) -> Iterator[None]:
    """No snapshot is completed while the block lasts."""
    for host in slow.lab.nodes:
        slow.lab.exec(host.name, ["touch", "/var/lib/slow-etcdctl.held"], check=True)
    try:
        yield
    finally:
        for host in slow.lab.nodes:
            slow.lab.exec(host.name, ["rm", "-f", "/var/lib/slow-etcdctl.held"], check=True)


def test_a_second_save_on_the_same_host_is_refused_while_the_first_runs(slow: LabDriver) -> None:
    with held(slow):
        first = slow.popen("snapshot", "save", slow.backup)
        eventually("it is taken", lambda: taking(slow))
        second = slow.save(code=6)
    assert "another snapshot is being taken on this host" in second.stderr
    _, err = first.communicate(timeout=60)
    assert first.returncode == 0, err
    assert len(slow.stored()) == 2


@pytest.mark.parametrize("how", [signal.SIGKILL, signal.SIGTERM, signal.SIGINT])
def test_a_killed_save_leaves_nothing_on_the_host(slow: LabDriver, how: signal.Signals) -> None:
    with held(slow):
        process = slow.popen("snapshot", "save", slow.backup)
        eventually("it is taken", lambda: taking(slow))
        process.send_signal(how)
        process.communicate(timeout=30)
    assert process.returncode in (-how, 130)
    eventually("it is gone from the hosts", lambda: not any(list_left_on_hosts(slow.lab).values()), within=15)
    assert [n for n in slow.stored() if not n.endswith(".part")] == []


def test_the_next_save_removes_what_a_power_cut_left(responder: LabDriver) -> None:
    for host in responder.lab.nodes:
        text = f"mkdir -p {WORKSPACE}/test-1.taking && echo secret > {WORKSPACE}/test-1.taking/snapshot.db"
        responder.lab.exec(host.name, ["sh", "-c", text], check=True)
    member = responder.saved()["member"]
    assert list_left_on_hosts(responder.lab)[member] == []
    for host in responder.lab.nodes:
        responder.lab.exec(host.name, ["sh", "-c", f"rm -rf {WORKSPACE}"], check=True)


def test_the_host_dies_while_it_sends(slow: LabDriver) -> None:
    process = slow.popen("snapshot", "save", slow.backup)
    eventually("it is taken", lambda: taking(slow))
    member = next(n for n, names in list_left_on_hosts(slow.lab).items() if names)
    slow.lab.crash(member)
    _, err = process.communicate(timeout=120)
    make_whole(slow.lab)
    assert process.returncode == 3, err
    assert "snapshot-save-failed" in err
    assert [n for n in slow.stored() if not n.endswith(".part")] == []
    slow.lab.exec(member, ["sh", "-c", f"rm -rf {WORKSPACE}"], check=True)


NOWHERE = {"etcdctl": "/nowhere/etcdctl", "etcdutl": "/nowhere/etcdutl"}


@pytest.fixture
def toolbox(responder: LabDriver) -> Path:
    """A directory with both programs, of a responder whose hosts have none, as kubeadm leaves them."""
    home = responder.home / "tools"
    home.mkdir()
    for name in ("etcdctl", "etcdutl"):
        own = responder.lab.exec("m1", ["sh", "-c", f"command -v {name}"], check=True).stdout.strip()
        (home / name).write_bytes(responder.lab.exec_bytes("m1", ["cat", own]).stdout)
        (home / name).chmod(0o755)
    responder.write_backup(tools=NOWHERE | {"upload": "tools"})
    return home


@pytest.mark.parametrize("upload", ["", "tools"])
def test_hosts_without_etcds_programs_use_the_images_or_uploads(
    responder: LabDriver, toolbox: Path, upload: str
) -> None:
    responder.write_backup(tools=NOWHERE | {"upload": upload})
    told = responder.saved()
    assert told["warnings"] == []
    assert told["kinds"]["nodes"] == len(responder.lab.nodes)
    assert told["revision"] > 0
    assert_nothing_left_on_hosts(responder.lab)


def test_a_save_fails_if_a_tool_to_upload_is_missing_or_does_not_run(responder: LabDriver, toolbox: Path) -> None:
    (toolbox / "etcdutl").write_text("#!/bin/sh\necho not of this kind >&2\nexit 126\n")
    done = responder.save(code=3)
    assert "the uploaded etcdutl does not run on this host: not of this kind" in done.stderr
    assert_nothing_left_on_hosts(responder.lab)
    (toolbox / "etcdutl").unlink()
    (toolbox / "etcdutl").symlink_to("gone")
    done = responder.save(code=3)
    assert f"spec.tools.upload: {toolbox}/etcdutl: No such file or directory" in done.stderr
    assert not progress(responder, done.stderr)
    assert responder.stored() == []


@pytest.mark.parametrize("how", [signal.SIGKILL, signal.SIGINT])
def test_a_save_that_is_killed_while_it_uploads_tools_leaves_nothing(
    responder: LabDriver, toolbox: Path, how: signal.Signals
) -> None:
    with (toolbox / "etcdctl").open("ab") as file:
        file.truncate(300 << 20)  # a program may have anything behind its end
    process = responder.popen("snapshot", "save", responder.backup)
    try:
        eventually("it is brought", lambda: taking(responder))
    finally:
        process.send_signal(how)
        process.communicate(timeout=scale_seconds(30))
    assert process.returncode in (-how, 130)
    eventually("it is gone from the hosts", lambda: not any(list_left_on_hosts(responder.lab).values()), within=15)
    assert responder.stored() == []


def test_a_failure_that_no_alert_hears_of_is_told_too(responder: LabDriver) -> None:
    responder.write_backup(
        metrics=str(responder.home / "gone"), nodes=[{"name": "m1", "host": "m9", "peerURLs": ["https://m9:2380"]}]
    )
    done = responder.save(code=3)
    assert "no-member-fit" in done.stderr
    assert mentions(done.stderr, str(responder.home / "gone"), "spec.metrics")


def test_metrics_are_written_also_where_it_fails(responder: LabDriver) -> None:
    metrics = responder.home / "metrics"
    metrics.mkdir()
    responder.write_backup(metrics=str(metrics))
    told = responder.saved()
    text = (metrics / "runbook_snapshot_test.prom").read_text()
    assert f'runbook_snapshot_revision{{cluster="test"}} {told["revision"]}\n' in text
    assert 'runbook_snapshot_last_run_success{cluster="test"} 1\n' in text
    fresh = read_metrics(metrics / "runbook_snapshot_test.prom")["age_seconds"]
    time.sleep(1.1)
    for host in responder.lab.nodes:
        responder.lab.unplug(host.name)
    responder.save(code=3)
    for host in responder.lab.nodes:
        responder.lab.plug(host.name)
    after = (metrics / "runbook_snapshot_test.prom").read_text()
    assert 'runbook_snapshot_last_run_success{cluster="test"} 0\n' in after
    assert f'runbook_snapshot_revision{{cluster="test"}} {told["revision"]}\n' in after
    assert read_metrics(metrics / "runbook_snapshot_test.prom")["age_seconds"] > fresh + 1


def test_a_directory_of_a_node_is_a_store_too(responder: LabDriver) -> None:
    responder.write_backup(store={"url": "host://m3/var/lib/backups"})
    done = responder.save(code=3)
    assert "-m 700 /var/lib/backups" in done.stderr
    responder.lab.exec("m3", ["mkdir", "-m", "700", "/var/lib/backups"], check=True)
    try:
        told = responder.saved()
        there = responder.lab.exec("m3", ["ls", "-lA", "/var/lib/backups"], check=True).stdout
        assert told["name"] in there
        assert f"{told['name']}.json" in there
        assert ".part" not in there
        assert all(line.startswith("-rw-------") for line in there.splitlines() if told["name"] in line)
        assert responder.listed()["newest"] == told["name"]
        first = told["name"]
        responder.write_backup(
            store={"url": "host://m3/var/lib/backups"}, keep={"last": 1, "daily": 0, "weekly": 0, "monthly": 0}
        )
        second = responder.saved()
        assert first in second["pruned"]
        assert [s["name"] for s in responder.listed()["snapshots"]] == [second["name"]]
    finally:
        responder.lab.exec("m3", ["rm", "-rf", "/var/lib/backups"], check=True)


def test_a_damaged_snapshot_is_found_out_wherever_it_lies(responder: LabDriver) -> None:
    told = responder.saved()
    url = f"file://{responder.store}/{told['name']}"
    good = responder.runbook("snapshot", "verify", url, "--identity-file", responder.identity, "--output", "json")
    assert json.loads(good.stdout)["sidecar"]
    path = responder.store / told["name"]
    data = bytearray(path.read_bytes())
    data[len(data) // 2] ^= 1
    path.write_bytes(data)
    responder.runbook("snapshot", "verify", url, "--identity-file", responder.identity, code=3)
    path.write_bytes(data[:-100])
    responder.runbook("snapshot", "verify", url, "--identity-file", responder.identity, code=3)
    assert not responder.listed()["snapshots"][0]["good"]
    missing = responder.runbook("snapshot", "verify", url, code=3)
    assert "snapshot-locked" in missing.stderr


def test_a_plain_file_is_pushed_once_it_is_proven(responder: LabDriver) -> None:
    responder.lab.snapshot(responder.snapshot)
    made = json.loads(
        responder.runbook("snapshot", "push", responder.snapshot, responder.backup, "--output", "json").stdout
    )
    assert responder.listed()["newest"] == made["name"]
    again = responder.home / "again.db"
    responder.runbook(
        "snapshot",
        "fetch",
        f"file://{responder.store}/{made['name']}",
        "-o",
        again,
        "--identity-file",
        responder.identity,
    )
    assert again.read_bytes() == responder.snapshot.read_bytes()
    responder.runbook("snapshot", "fetch", f"file://{responder.store}/{made['name']}", "-o", again, code=2)
    data = bytearray(responder.snapshot.read_bytes())
    data[5000] ^= 1
    responder.snapshot.write_bytes(data)
    before = responder.stored()
    refused = responder.runbook("snapshot", "push", responder.snapshot, responder.backup, code=3)
    assert "snapshot-invalid" in refused.stderr
    assert data[-32:].hex()[:16] in refused.stderr, "the checksum at its end"
    assert responder.stored() == before

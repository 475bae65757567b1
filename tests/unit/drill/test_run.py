"""Drills at the level data, with a real etcd."""

import contextlib
import gzip
import hashlib
import json
import os
import re
import signal
import socket
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from runbook.drill import level_data
from runbook.drill.metrics import METRICS
from runbook.drill.sandbox import PREFIX, sandbox
from runbook.lab.guest.jsonhttp import Client
from tests.support import cron_backups, k3s
from tests.support.drill_tools import tools
from tests.support.drills import DATA, Drills, source
from tests.support.driver.in_process import invoke
from tests.support.mounts import unmounted_here
from tests.support.patience import eventually
from tests.support.series import EVERY
from tests.support.snapshot_file import snapshot
from tests.support.store import IDENTITY, PUBLIC, SAMPLE

pytestmark = pytest.mark.slow


def test_an_encrypted_snapshot_is_restored_and_the_evidence_is_next_to_it(drills: Drills) -> None:
    drills.put(hours=9)
    newest = drills.put(recipients=(PUBLIC,))
    (drills.home / "key").write_text(str(IDENTITY))
    result = drills.run(snapshot={"identityFile": "key"}, targets={"rpo": "2h", "rto": "10m"})["drill"]
    assert result["result"] == "PASSED"
    assert result["passedTests"] == ["intact", "hash", "counts", "rto", "rpo"]
    assert 3600 <= result["rpo_seconds"] < 3900
    statement = json.loads(newest.with_name(result["file"]).read_text())
    assert statement["subject"] == [{"name": newest.name, "digest": {"sha256": hashlib.sha256(DATA).hexdigest()}}]
    signers = drills.home / "state/drill-key/allowed_signers"
    drills.type("evidence", "verify", newest.with_name(result["file"]), "--allowed-signers", signers)


def flip_a_bit(data: bytes) -> bytes:
    return data[:-100] + bytes([data[-100] ^ 1]) + data[-99:]


BAD: dict[str, Callable[[Drills], object]] = {
    "snapshot-invalid": lambda d: d.put(flip_a_bit(DATA)),
    "snapshot-altered": lambda d: (file := d.put()).write_bytes(flip_a_bit(file.read_bytes())),
    "snapshot-truncated": lambda d: os.truncate(d.put(), 500),
    "snapshot-locked": lambda d: d.put(recipients=(PUBLIC,)),
    "snapshot-from-future": lambda d: d.put(hours=-3),
    "snapshot-empty": lambda d: d.put(b""),
}


@pytest.mark.parametrize("reference", BAD)
def test_a_bad_backup_fails_although_an_older_one_is_good(drills: Drills, reference: str) -> None:
    drills.put(hours=9)
    BAD[reference](drills)
    assert drills.run(code=3)["reference"] == reference
    (file,) = drills.shelf.path.glob("*.drill.json")
    result = json.loads(file.read_text())["predicate"]
    assert result["result"] == "FAILED"
    assert result["failedTests"] == [reference]
    assert result["rto_seconds"] is None


@pytest.mark.parametrize("choose", ["latest-verified", "random"])
def test_the_newest_backup_is_marked_as_damaged_or_is_gone(drills: Drills, choose: str) -> None:
    drills.put(hours=9)
    drills.put(hours=2, verified=False, damaged="checksum")
    assert drills.run(code=3, snapshot={"choose": choose})["reference"] == "snapshot-invalid"
    drills.put().unlink()
    assert drills.run(code=3, snapshot={"choose": choose})["reference"] == "snapshot-truncated"


def test_old_data_under_a_new_date_and_a_newer_upload_are_warnings(drills: Drills) -> None:
    drills.put(SAMPLE.read_bytes(), hours=2)
    newer = drills.put()
    Path(f"{newer}.json").unlink()
    assert drills.run()["drill"]["warnedTests"] == ["newer", "leases"]
    os.utime(newer, (0, 0))  # no backup runs that long
    assert drills.run(f"{drills.shelf.path}?latest=verified", code=3)["drill"]["failedTests"] == ["newer"]


@pytest.mark.parametrize(
    ("alarm", "code", "verdict"),
    [
        pytest.param("NOSPACE", 0, "warnedTests", id="a full database warns"),
        pytest.param("CORRUPT", 3, "failedTests", id="corruption fails"),
    ],
)
def test_an_alarm_in_the_snapshot_is_reported_by_the_drill(drills: Drills, alarm: str, code: int, verdict: str) -> None:
    with source() as etcd, contextlib.closing(Client(etcd.url, etcd.tls, 60)) as client:
        client.request("POST", "/v3/maintenance/alarm", {"action": "ACTIVATE", "memberID": 1, "alarm": alarm})
        drills.put(etcd.snapshot())
    assert "alarm" in drills.run(code=code)["drill"][verdict]


def test_a_killed_program_is_the_machines_fault(drills: Drills) -> None:
    drills.put()
    assert drills.run(code=8, tools=tools(drills, etcdutl="kill -9 $$"))["reference"] == "drill-machine-failed"


def test_the_data_goes_even_if_the_lab_stays(drills: Drills, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("runbook.drill.sandbox.RUNBOOK", ("false",))
    with pytest.raises(OSError, match=PREFIX), sandbox() as box:
        (box.directory / f"{box.lab_name()}.db").touch()
    assert [file.name for file in box.directory.iterdir()] == ["lab"]


def test_a_drill_is_refused_without_a_snapshot_of_its_own_cluster(drills: Drills) -> None:
    assert drills.run(code=3)["reference"] == "drill-no-snapshot"
    drills.put(cluster="staging")
    assert drills.run(code=3)["reference"] == "snapshot-foreign"


def test_a_missed_target_and_a_later_failure_in_the_metrics(drills: Drills) -> None:
    drills.put(hours=30)
    ended = drills.run(code=7, targets={"rpo": "24h"}, metrics=".")
    assert ended["reference"] == "drill-target-missed"
    assert ended["drill"]["missed_targets"] == ["rpo"]
    before = METRICS.read(METRICS.file(drills.home, "prod"))
    drills.run(code=3, snapshot={"choose": "random", "within": "24h"}, metrics=".")
    after = METRICS.read(METRICS.file(drills.home, "prod"))
    assert before["last_run_success"] == 1
    assert after["last_run_success"] == 0
    assert after["last_success_timestamp_seconds"] == before["last_success_timestamp_seconds"]


def test_a_random_choice_stays_in_its_window(drills: Drills, monkeypatch: pytest.MonkeyPatch) -> None:
    _, older, _ = (drills.put(hours=hours) for hours in (1, 20, 30))
    monkeypatch.setattr("secrets.choice", min)
    result = drills.run(snapshot={"choose": "random", "within": "24h"})["drill"]
    assert result["snapshot"]["name"] == older.name
    assert result["rpo_seconds"] < 7200, "a real restore would take the newest snapshot"


def test_an_etcd_with_other_data_fails_both_comparisons(drills: Drills) -> None:
    drills.put()
    other = drills.home / "other.db"
    other.write_bytes(snapshot(DATA[:-32].replace(b"/registry/secrets/", b"/registry/secretz/")))
    ended = drills.run(code=3, tools=tools(drills, etcdutl=f'shift 3; set -- snapshot restore {other} "$@"'))
    assert ended["drill"]["failedTests"] == ["hash", "counts"]


@pytest.mark.parametrize("series", EVERY)
def test_snapshots_after_compactions_a_bump_and_with_authentication(drills: Drills, series: str) -> None:
    taken = []
    with source(series) as etcd:
        etcd.etcdctl("del", "--prefix", "/registry/leases/")
        for key in ("a", "b", "c" * 5000, "a"):
            etcd.etcdctl("put", f"/registry/pods/default/{key}", "value")
        deleted = json.loads(etcd.etcdctl("del", "/registry/pods/default/b", "-w", "json"))
        etcd.etcdctl("compact", "--physical", str(deleted["header"]["revision"]))
        taken.append(etcd.snapshot())
        etcd.etcdctl("put", "/registry/pods/default/a", "newer")
        etcd.etcdctl("del", "--prefix", "/registry/secrets/")
        etcd.etcdctl("user", "add", "root", "--no-password")
        etcd.etcdctl("auth", "enable")
        taken.append(etcd.snapshot())
        bump = ["--data-dir=bumped", "--bump-revision=1000", "--mark-compacted"]
        etcd.box.run("etcdutl", [etcd.etcd.with_name("etcdutl"), "snapshot", "restore", "taken.db", *bump], 60)
        taken.append(snapshot((etcd.box.directory / "bumped/member/snap/db").read_bytes()))
    results = [drills.run(drills.put_taken(data))["drill"] for data in taken]
    assert [result["warnedTests"] for result in results] == [[], ["auth"], ["auth"]]
    assert results[1]["versions"]["etcd"].startswith(series)


def test_a_missing_program_is_no_verdict_on_the_backup(drills: Drills) -> None:
    drills.put()
    assert drills.run(code=8, tools={"etcd": "/nowhere"})["reference"] == "drill-etcd-missing"
    assert drills.run(code=8, level="api", tools={"apiserver": "/bin/true"})["reference"] == "drill-apiserver-missing"


def test_an_interrupted_drill_names_the_next_command(drills: Drills, monkeypatch: pytest.MonkeyPatch) -> None:
    drills.put()
    monkeypatch.setattr(level_data, "run_level", lambda *_: signal.raise_signal(signal.SIGINT))
    (again,) = drills.run(code=130)["next"]
    assert again.startswith("runbook drill ")


def test_a_lack_of_disk_space_is_reported_as_a_failure_of_the_machine(drills: Drills) -> None:
    drills.put(size=1 << 60)
    assert drills.run(code=8)["reference"] == "drill-machine-failed"


@pytest.mark.skipif(sys.platform != "linux" or os.geteuid() != 0, reason="a network namespace needs root on Linux")
def test_a_loopback_that_is_down_is_no_fault_of_the_snapshot(drills: Drills) -> None:
    drills.put()
    argv = ["unshare", "--net", sys.executable, "-m", "runbook", "drill", drills.plan(), "--output", "json"]
    done = subprocess.run(argv, capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == 8
    assert json.loads(done.stdout.splitlines()[-1])["reference"] == "drill-machine-failed"


def test_a_port_that_is_in_use_fails_the_drill_with_its_own_reference(
    drills: Drills, monkeypatch: pytest.MonkeyPatch
) -> None:
    drills.put()
    with socket.create_server(("127.0.0.1", 0)) as taken:
        monkeypatch.setattr(level_data, "free_ports", lambda count: [taken.getsockname()[1]] * count)
        assert drills.run(code=8)["reference"] == "drill-port-taken"


@pytest.mark.parametrize(
    ("key", "reference"),
    [
        pytest.param("store", "store-failed", id="the snapshots' store is missing"),
        pytest.param("evidence", "evidence-not-stored", id="the evidence's store is missing"),
    ],
)
def test_without_a_store_the_evidence_stays_on_this_machine(drills: Drills, key: str, reference: str) -> None:
    drills.put()
    spec: dict[str, Any] = {key: {"url": "file:///nowhere/at/all"}}
    ended = drills.run(code=8, **spec)
    assert ended["reference"] == reference
    assert (drills.home / "state/evidence" / ended["drill"]["file"]).exists()


def test_evidence_that_a_disk_will_hide_gets_a_warning(drills: Drills, monkeypatch: pytest.MonkeyPatch) -> None:
    """Once the disk is mounted, a report would show an older drill in place of this failed one."""
    drills.put(b"")
    (disk := drills.home / "disk").mkdir()
    unmounted_here(monkeypatch, drills.home, disk)
    done = invoke("drill", str(drills.plan(evidence={"url": disk.as_uri()})))
    assert done.exit_code == 3
    assert len(list(disk.glob("*.drill.json"))) == 1
    assert f"{disk} is in /etc/fstab, but is not mounted" in done.stderr
    assert "and repeat the drill" in done.stderr


def test_a_disk_that_may_have_newer_snapshots_gets_a_warning(drills: Drills, monkeypatch: pytest.MonkeyPatch) -> None:
    drills.put()
    unmounted_here(monkeypatch, drills.home, drills.shelf.path)
    assert drills.run()["drill"]["warnedTests"] == ["newer"]


def test_a_killed_program_is_not_waited_for_forever(monkeypatch: pytest.MonkeyPatch) -> None:
    """A Ctrl-C inside Popen.wait can leave this lock taken."""
    monkeypatch.setattr("runbook.drill.sandbox.KILL_TIMEOUT", 0.1)
    with sandbox() as box:
        process = box.start("sleep", ["sleep", "200"])
        process._waitpid_lock.acquire()
    process._waitpid_lock.release()
    assert process.wait() == -signal.SIGKILL
    assert not box.directory.exists()


def test_a_drill_takes_nothing_that_names_a_host(drills: Drills) -> None:
    assert drills.run("host://m1/backup/etcd.db", code=2)["reference"] == "store-url-invalid"
    assert drills.run(code=2, store={"url": "host://m1/backup"})["reference"] == "plan-invalid"
    assert drills.run(Path(__file__).parents[3] / "plans/ha.yaml", code=2)["reference"] == "plan-invalid"


def test_etcd_uses_only_loopback_and_wants_a_certificate(drills: Drills) -> None:
    with source() as etcd:
        (process,) = drills.processes()
        inodes = set(
            re.findall(
                r"socket:\[(\d+)", subprocess.run(["ls", "-l", process / "fd"], capture_output=True, text=True).stdout
            )
        )
        tables = [table for name in ("tcp", "tcp6", "udp") if (table := process / "net" / name).exists()]
        rows = [line.split() for table in tables for line in table.read_text().splitlines()[1:]]
        assert {row[1].partition(":")[0] for row in rows if row[9] in inodes} == {"0100007F"}
        with sandbox() as stranger:
            tls = stranger.create_credentials()
            tls.load_verify_locations(etcd.box.directory / "ca.crt")
            with pytest.raises(OSError):  # noqa: PT011 - an alert or a reset, whichever comes first
                Client(etcd.url, tls).request("GET", "/version")


@pytest.mark.parametrize(
    "number", [pytest.param(signal.SIGKILL, id="SIGKILL"), pytest.param(signal.SIGTERM, id="SIGTERM")]
)
def test_a_killed_drill_leaves_nothing(drills: Drills, number: int) -> None:
    drills.put()
    plan = drills.plan(tools=tools(drills, etcdutl='"$real" "$@"; touch restored; sleep 200'))
    with subprocess.Popen([sys.executable, "-m", "runbook", "drill", plan], start_new_session=True) as process:
        eventually("the data is restored", lambda: list(drills.scratch.glob("*/restored")))
        assert drills.processes()
        os.killpg(process.pid, number)
    eventually("nothing is left", lambda: not list(drills.scratch.iterdir()) and not drills.processes(), 10)


def test_the_next_drill_removes_only_what_a_dead_one_left(drills: Drills) -> None:
    with sandbox() as living:
        living.create_credentials()
        dead = drills.scratch / f"{PREFIX}{'0' * 12}"
        (dead / "data").mkdir(parents=True)
        with sandbox():
            assert not dead.exists()
            assert living.directory.exists()


def test_init_writes_a_plan_that_passes(drills: Drills) -> None:
    drills.put()
    drills.type("init", "--kind", "drill", "--snapshot", drills.shelf.path, "-o", drills.home / "new.yaml")
    assert ".drill.json" in drills.type("drill", drills.home / "new.yaml")


def test_a_zip_of_k3s_is_restored(drills: Drills) -> None:
    file = drills.home / k3s.ZIP.name
    file.write_bytes(k3s.ZIP.read_bytes())
    result = drills.run(file.as_uri())["drill"]
    assert result["passedTests"] == ["intact", "hash", "counts"]
    assert result["snapshot"]["sha256"] == hashlib.sha256(k3s.PLAIN).hexdigest()
    assert result["snapshot"]["stored_sha256"] == hashlib.sha256(k3s.ZIP.read_bytes()).hexdigest()
    assert result["snapshot"]["bytes"] == len(k3s.PLAIN)
    file.write_bytes(k3s.BAD["larger than declared"][1]())
    assert drills.run(file, code=3)["reference"] == "zip-too-large"


def test_a_directory_of_cron_backups_fails_if_its_newest_is_cut_short(drills: Drills) -> None:
    packed = gzip.compress(k3s.PLAIN)
    cron = cron_backups.write(drills.home / "cron", {"etcd-2026-04-08.db.gz": packed})
    assert drills.run(f"{cron.as_uri()}?latest")["drill"]["passedTests"] == ["intact", "hash", "counts"]
    cron_backups.write(cron, {"etcd-2026-04-09.db.gz": packed[:-50]})
    assert drills.run(cron, code=3)["drill"]["failedTests"] == ["newer"]


def test_a_drill_without_its_key_fails_the_daily_check(drills: Drills) -> None:
    drills.put(recipients=(PUBLIC,))
    assert drills.run(code=3, snapshot={"identityFile": "gone"})["reference"] == "snapshot-locked"
    check = drills.json("snapshot", "list", drills.shelf.url, "--max-age=2h", code=3)
    assert check["reference"] == "last-drill-failed"


@pytest.mark.parametrize(
    ("spec", "options", "seconds"),
    [
        pytest.param({}, [], None, id="by hand"),
        pytest.param({"schedule": {"cron": "0 4 * * 0"}}, [], 7 * 86400, id="the plan has a schedule"),
        pytest.param({}, ["--scheduled"], 86400, id="a timer with the default schedule"),
    ],
)
def test_a_scheduled_drill_records_its_interval(drills: Drills, spec: dict, options: list, seconds: int) -> None:
    result = drills.run(drills.plan(**spec), *options, code=3)  # the store is empty
    assert result["drill"]["interval_seconds"] == seconds

"""The commands on stored snapshots, typed as a responder types them, on directories of this machine."""

import json
import os
import re
import signal
import subprocess
import sys
import time
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pyrage
import pytest
import yaml

from runbook.base.text import rfc3339
from runbook.snapshots.stores.files import LocalStore
from runbook.snapshots.stores.sidecar import SUFFIX, Sidecar
from runbook.snapshots.stores.upload import SnapshotMetadata, upload_snapshot
from tests.integration.stores.servers import closed_port
from tests.support.driver.process import ProcessDriver
from tests.support.golden import golden
from tests.support.snapshot_file import keyspace, snapshot
from tests.support.steady import lines_with
from tests.support.store import SAMPLE

pytestmark = pytest.mark.slow
IDENTITY = pyrage.x25519.Identity.generate()
KEY = str(IDENTITY.to_public())
GOOD = snapshot(keyspace([(n, b"/registry/pods/default/p%d" % n, os.urandom(300)) for n in range(1, 400)]))


class StoreKeeper(ProcessDriver):
    """A directory with a store, a backup plan and an identity in it."""

    def __init__(self, home: Path) -> None:
        self.home, self.store = home, LocalStore(home / "store")
        self.directory = home
        self.store.path.mkdir(mode=0o700)
        (home / "identity.txt").write_text(f"{IDENTITY}\n")
        self.plan = home / "a plan.yaml"
        self.write()

    def write(self, **spec: Any) -> None:
        node = {"name": "m1", "host": "192.0.2.1", "peerURLs": ["https://192.0.2.1:2380"]}
        own = {"store": {"url": self.store.url}, "encrypt": {"recipients": [KEY]}, "nodes": [node]}
        plan = {"apiVersion": "runbook/v1", "kind": "EtcdBackup", "metadata": {"name": "prod"}, "spec": own | spec}
        self.plan.write_text(yaml.safe_dump(plan))

    def put(self, days: float = 0, cluster: str = "prod", data: bytes = GOOD, revision: int = 399) -> Sidecar:
        at = datetime.now(UTC) - timedelta(days=days)
        return upload_snapshot(self.store, [data], SnapshotMetadata(cluster, at, revision, {"pods": 399}), [KEY])

    def environment(self) -> dict[str, str]:
        own = {"TMPDIR": str(self.home), "RUNBOOK_AGE_IDENTITY": str(self.home / "identity.txt")}
        return super().environment() | own

    def list_leftovers(self) -> list[str]:
        known = {"store", "identity.txt", self.plan.name, "state"}
        return sorted(n for n in os.listdir(self.home) if n not in known)


@pytest.fixture
def responder(tmp_path: Path) -> StoreKeeper:
    return StoreKeeper(tmp_path)


def damage(path: Path) -> None:
    data = bytearray(path.read_bytes())
    data[len(data) // 2] ^= 1
    path.write_bytes(data)


@pytest.mark.parametrize("command", ["verify", "fetch"])
def test_a_snapshot_found_damaged_is_no_longer_the_newest_and_displaces_no_good_one(
    responder: StoreKeeper, command: str
) -> None:
    old, new = responder.put(days=2), responder.put()
    damage(responder.store.path / new.name)
    assert responder.document("snapshot", "list", responder.plan)["newest"] == new.name
    responder.runbook("snapshot", command, f"{responder.store.url}/{new.name}", code=3)
    listed = responder.document("snapshot", "list", responder.plan)
    assert listed["newest"] == old.name
    assert [s["good"] for s in listed["snapshots"]] == [True, False]
    responder.write(keep={"last": 1, "daily": 0, "weekly": 0, "monthly": 0})
    pruned = responder.document("snapshot", "prune", responder.plan, "--dry-run")
    assert old.name in [v["name"] for v in pruned["kept"]]
    assert responder.document("snapshot", "verify", f"{responder.store.url}?latest=verified")["name"] == old.name


@pytest.mark.parametrize(
    ("last", "hours"), [pytest.param(1, 0, id="the only one"), pytest.param(2, 2, id="an old mark")]
)
def test_prune_does_not_leave_only_damaged_snapshots(responder: StoreKeeper, last: int, hours: int) -> None:
    old, newer = responder.put(days=5), [responder.put(days=days) for days in range(last)]
    for sidecar in newer:
        damage(responder.store.path / sidecar.name)
        aged = replace(sidecar, verified=rfc3339(datetime.now(UTC) - timedelta(hours=hours)))
        responder.store.write(sidecar.name + SUFFIX, [aged.to_json().encode()], overwrite=True)
    responder.write(keep={"last": last, "daily": 0, "weekly": 0, "monthly": 0})
    refused = responder.runbook("snapshot", "prune", responder.plan, "--yes", code=3)
    progress, _, error = refused.stderr.partition("Error: ")
    assert newer[0].name in progress
    assert newer[0].name in error
    assert responder.document("snapshot", "list", responder.plan)["newest"] != newer[0].name
    assert responder.document("snapshot", "prune", responder.plan, "--yes")["removed"] == []
    for _ in range(last):
        responder.put()
    assert old.name in responder.document("snapshot", "prune", responder.plan, "--yes")["removed"]


def test_a_bad_destination_is_not_blamed_on_the_snapshot(responder: StoreKeeper) -> None:
    told = responder.put()
    done = responder.runbook("snapshot", "fetch", responder.store.url, "-o", "missing/etcd.db", "--output=json", code=2)
    assert json.loads(done.stdout)["reference"] == "file-unwritable"
    assert "cannot write missing/etcd.db" in done.stderr
    assert responder.document("snapshot", "list", responder.plan)["newest"] == told.name


def test_the_advice_for_a_stores_url_lists_that_store(responder: StoreKeeper) -> None:
    damage(responder.store.path / responder.put().name)
    done = responder.runbook("snapshot", "verify", responder.store.url, "--output=json", code=3)
    assert json.loads(done.stdout)["next"] == [f"runbook snapshot list {responder.store.url}"]


def test_a_wrong_key_says_nothing_of_the_snapshot(responder: StoreKeeper) -> None:
    told = responder.put()
    other = responder.home / "other.txt"
    other.write_text(f"{pyrage.x25519.Identity.generate()}\n")
    done = responder.runbook(
        "snapshot", "verify", f"{responder.store.url}/{told.name}", "--identity-file", other, code=3
    )
    other.unlink()
    golden(lines_with(done.stderr, "Error: ").replace(told.name, "<NAME>").rpartition(": ")[0])
    assert "export RUNBOOK_AGE_IDENTITY=FILE" in done.stderr
    assert responder.document("snapshot", "list", responder.plan)["newest"] == told.name


def test_verify_marks_an_unverified_snapshot_as_verified(responder: StoreKeeper) -> None:
    told = responder.put()
    path = responder.store.path / (told.name + SUFFIX)
    path.write_text(json.dumps(json.loads(path.read_text()) | {"verified": ""}))
    assert responder.document("snapshot", "list", responder.plan)["newest"] is None
    responder.runbook("snapshot", "verify", f"{responder.store.url}/{told.name}")
    assert responder.document("snapshot", "list", responder.plan)["newest"] == told.name


def test_in_one_place_each_plan_has_its_own_newest(responder: StoreKeeper) -> None:
    mine, other = responder.put(days=30), responder.put(cluster="prod-eu1")
    listed = responder.document("snapshot", "list", responder.plan)
    assert listed["newest"] == mine.name
    golden(*listed["warnings"])
    assert other.name in [s["name"] for s in listed["snapshots"]]
    proof = responder.document("snapshot", "verify", f"{responder.store.url}?latest=verified", "--plan", responder.plan)
    assert proof["name"] == mine.name
    refused = responder.runbook("snapshot", "verify", f"{responder.store.url}?latest=verified", code=3)
    assert re.search(r" 2 \w+: prod, prod-eu1", refused.stderr)


@pytest.mark.parametrize(
    "how",
    [
        pytest.param(signal.SIGKILL, id="SIGKILL"),
        pytest.param(signal.SIGTERM, id="SIGTERM"),
        pytest.param(signal.SIGHUP, id="SIGHUP"),
        pytest.param(signal.SIGINT, id="SIGINT"),
    ],
)
def test_an_interrupted_fetch_leaves_no_part_of_the_plain_snapshot(responder: StoreKeeper, how: signal.Signals) -> None:
    """The store is a pipe's end, so that it stops half-way."""
    told = responder.put()
    path = responder.store.path / told.name
    data = path.read_bytes()
    path.unlink()
    os.mkfifo(path)
    process = responder.popen("snapshot", "fetch", f"{responder.store.url}/{told.name}")
    with path.open("wb") as end:
        end.write(data[: len(data) // 2])
        end.flush()
        deadline = time.monotonic() + 20
        while "fetching" not in (process.stderr.readline() if process.stderr else ""):
            assert time.monotonic() < deadline
        time.sleep(0.5)
        process.send_signal(how)
        process.communicate(timeout=20)
    assert process.returncode in (-how, 130)
    assert responder.list_leftovers() == []


def test_a_fetched_snapshot_gets_its_file_name_only_once_it_is_complete(responder: StoreKeeper) -> None:
    told = responder.put()
    done = responder.document("snapshot", "fetch", f"{responder.store.url}/{told.name}")
    plain = responder.home / told.name.removesuffix(".zst.age")
    assert done["file"] == plain.name
    assert plain.read_bytes() == GOOD
    assert plain.stat().st_mode & 0o777 == 0o600
    responder.runbook("snapshot", "fetch", f"{responder.store.url}/{told.name}", code=2)
    plain.unlink()
    damage(responder.store.path / told.name)
    responder.runbook("snapshot", "fetch", f"{responder.store.url}/{told.name}", code=3)
    assert responder.list_leftovers() == []


def test_a_store_that_may_only_be_read_is_told_of_and_the_proof_too(responder: StoreKeeper) -> None:
    told = responder.put()
    path = responder.store.path / (told.name + SUFFIX)
    path.write_text(json.dumps(json.loads(path.read_text()) | {"verified": "2026-01-01T00:00:00Z"}))
    subprocess.run(["chattr", "+i", str(path)], check=False)
    try:
        path.open("ab").close()
    except PermissionError:
        pass
    else:
        pytest.skip("no immutable files on this file system")
    try:
        done = responder.runbook("snapshot", "verify", f"{responder.store.url}/{told.name}")
    finally:
        subprocess.run(["chattr", "-i", str(path)], check=True)
    warning = next(line for line in done.stderr.splitlines() if told.name + SUFFIX in line).partition(told.name)[0]
    golden(warning.rstrip(), done.stdout.replace(told.name, "<NAME>"))


@pytest.mark.parametrize(
    "text",
    [
        pytest.param("[" * 100_000, id="deep"),
        pytest.param(
            '{"apiVersion": "runbook/v1", "kind": "EtcdSnapshot", "at": "0001-01-01T00:00:00+23:59"}', id="year-1"
        ),
        pytest.param("\x00\xff", id="binary"),
        pytest.param('"' + "x" * 100, id="unclosed"),
    ],
)
def test_one_odd_sidecar_ends_nothing(responder: StoreKeeper, text: str) -> None:
    good = responder.put()
    odd = responder.put(days=1)
    path = responder.store.path / (odd.name + SUFFIX)
    if text.startswith("{"):
        path.write_text(json.dumps(json.loads(path.read_text()) | json.loads(text)))
    else:
        path.write_text(text)
    listed = responder.document("snapshot", "list", responder.plan)
    assert listed["newest"] == good.name
    golden(next(s["why"] for s in listed["snapshots"] if s["name"] == odd.name).partition(":")[0])
    responder.runbook("snapshot", "prune", responder.plan, "--dry-run")
    assert responder.document("snapshot", "verify", f"{responder.store.url}?latest=verified")["name"] == good.name


def test_a_cluster_s_name_in_a_sidecar_cannot_steer_a_terminal(responder: StoreKeeper) -> None:
    told = responder.put()
    path = responder.store.path / (told.name + SUFFIX)
    path.write_text(json.dumps(json.loads(path.read_text()) | {"cluster": "\x1b[2Jx"}))
    assert "\x1b" not in responder.runbook("snapshot", "list", responder.plan).stdout
    assert responder.document("snapshot", "list", responder.plan)["newest"] is None


@pytest.mark.parametrize(
    "words",
    [
        pytest.param(("list", "s3://AKIA:SECRETKEY@bucket/x"), id="list with a key in the URL"),
        pytest.param(("verify", "s3://AKIA:SECRETKEY@bucket/x/a.db"), id="verify with a key in the URL"),
        pytest.param(("fetch", "s3://AKIA:SECRETKEY@bucket/x?latest=verified"), id="fetch with a key in the URL"),
        pytest.param(("save", "s3://AKIA:SECRETKEY@bucket/x"), id="save with a key in the URL"),
        pytest.param(
            ("push", "PLAIN", "STORE", "--name", "prod", "--recipient", "AGE-SECRET-KEY-1SECRETKEY"),
            id="push with a private key as the recipient",
        ),
    ],
)
def test_no_secret_that_was_mistyped_is_repeated(responder: StoreKeeper, words: tuple[str, ...]) -> None:
    plain = responder.home / "state.db"
    plain.write_bytes(GOOD)
    given = [str(plain) if w == "PLAIN" else responder.store.url if w == "STORE" else w for w in words]
    process = responder.popen("snapshot", *given)
    out, err = process.communicate(timeout=60)
    assert process.returncode in (2, 3)
    assert "SECRETKEY" not in out + err
    assert os.listdir(responder.store.path) == []


def test_metrics_report_a_failure_if_the_store_cannot_be_opened(responder: StoreKeeper) -> None:
    metrics = responder.home / "store" / "metrics"
    metrics.mkdir()
    with closed_port() as port:
        responder.write(metrics=str(metrics), store={"url": "s3://bucket/x", "endpoint": f"http://127.0.0.1:{port}"})
        process = subprocess.run(
            [sys.executable, "-m", "runbook", "snapshot", "save", str(responder.plan)],
            env={**os.environ, "AWS_PROFILE": "nobody", "HOME": str(responder.home)},
            capture_output=True,
            text=True,
            timeout=60,
            check=False,
        )
    assert process.returncode == 3, process.stderr
    assert "no profile nobody" in process.stderr
    text = (metrics / "runbook_snapshot_prod.prom").read_text()
    assert 'runbook_snapshot_last_run_success{cluster="prod"} 0\n' in text


def test_a_path_in_an_advised_command_is_quoted(responder: StoreKeeper) -> None:
    responder.store.path.rmdir()
    done = responder.runbook("snapshot", "save", responder.plan, code=3)
    assert f"runbook snapshot list '{responder.plan}'" in done.stderr


def test_an_orphaned_sidecar_alone_is_asked_about_by_its_name(responder: StoreKeeper) -> None:
    told = responder.put()
    kept = responder.put()
    (responder.store.path / told.name).unlink()
    warned = responder.runbook("snapshot", "list", responder.plan).stderr
    assert told.name in warned
    golden(warned.replace(told.name, "<NAME>"))
    responder.runbook("snapshot", "prune", responder.plan, code=2)
    responder.runbook("snapshot", "prune", responder.plan, "--yes")
    assert sorted(os.listdir(responder.store.path)) == [kept.name, kept.name + SUFFIX]


def test_a_pushed_file_gets_no_guessed_versions_or_member(responder: StoreKeeper) -> None:
    """The cluster version that stands in it (3.5.0) is not the version of the member's program (3.5.16)."""
    made = responder.document("snapshot", "push", SAMPLE, responder.plan)
    assert made["etcd"] == ""
    assert made["kubernetes"] == ""
    assert made["member"] == ""
    assert made["revision"] == 51
    assert made["cluster"] == "prod"


def test_a_push_tries_the_store_before_it_proves_a_file_that_may_be_large(responder: StoreKeeper) -> None:
    responder.store.path.rmdir()
    done = responder.runbook("snapshot", "push", SAMPLE, responder.plan, code=3)
    assert f" -ld {responder.store.path}" in done.stderr
    golden(done.stderr.splitlines()[0])
    assert not responder.store.path.exists()

"""A store gets no plain snapshot by accident, and no existing job stops storing its snapshots."""

from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest
import yaml

from runbook.backup.save import save
from runbook.base.errors import Refused, UsageError
from runbook.plan.file import load as planfile
from runbook.snapshots.stores import catalogue
from runbook.snapshots.stores.base import StoreTrouble
from runbook.snapshots.stores.files import LocalStore
from runbook.snapshots.stores.upload import SnapshotMetadata, upload_snapshot
from tests.support.objects import run_command
from tests.support.store import PUBLIC, REVISION, SAMPLE

BUCKET = "s3://backups/prod"
DIRECTORY = "file:///var/backups/prod"
PLAIN = ("prod", ())
ENCRYPTED = ("prod", (PUBLIC,))


@pytest.fixture
def store(tmp_path, monkeypatch):
    """A directory that stands in for whichever store a command opens."""
    store = LocalStore(tmp_path / "store")
    store.path.mkdir(mode=0o700)
    monkeypatch.setattr("runbook.backup.arguments.open_store", lambda *_: store)
    monkeypatch.setattr("runbook.backup.save.open_store", lambda *_: store)
    return store


def fill(store, snapshots):
    """Store snapshots, the oldest first. Each is a cluster's name and its recipients."""
    for days, (cluster, recipients) in enumerate(snapshots, -len(snapshots)):
        metadata = SnapshotMetadata(cluster, datetime.now(UTC) + timedelta(days=days), REVISION)
        upload_snapshot(store, [SAMPLE.read_bytes()], metadata, recipients)


def count_snapshots(store):
    return len(list(store.path.glob("*.json")))


def write_plan(store, **settings):
    node = {"name": "m1", "host": "127.0.0.1", "peerURLs": ["https://127.0.0.1:2380"]}
    spec = {"store": settings, "nodes": [node]}
    plan = store.path.with_name("backup.yaml")
    document = {"apiVersion": "runbook/v1", "kind": "EtcdBackup", "metadata": {"name": "prod"}, "spec": spec}
    plan.write_text(yaml.safe_dump(document))
    return plan


@pytest.mark.parametrize(
    ("settings", "existing", "code"),
    [
        pytest.param({"url": BUCKET}, [], 2, id="the first in a bucket"),
        pytest.param({"url": BUCKET}, [PLAIN], 3, id="a bucket with plain snapshots"),
        pytest.param({"url": BUCKET}, [PLAIN, ENCRYPTED], 2, id="a bucket that has turned encryption on"),
        pytest.param({"url": BUCKET}, [PLAIN, ("other", (PUBLIC,))], 3, id="beside a cluster that encrypts"),
        pytest.param({"url": BUCKET, "serverSideEncryption": "AES256"}, [], 0, id="the server encrypts"),
        pytest.param({"url": BUCKET, "serverSideEncryption": "AES256"}, [ENCRYPTED], 2, id="only the server encrypts"),
        pytest.param({"url": BUCKET, "allowUnencrypted": True}, [ENCRYPTED], 0, id="intended"),
        pytest.param({"url": DIRECTORY}, [], 0, id="the first in a directory"),
        pytest.param({"url": DIRECTORY}, [ENCRYPTED], 2, id="an encrypted directory"),
        pytest.param({"url": DIRECTORY}, [("other", (PUBLIC,))], 2, id="an encrypted directory, by a new name"),
        pytest.param({"url": DIRECTORY}, [ENCRYPTED, PLAIN], 0, id="a directory that has turned encryption off"),
    ],
)
def test_pushing_a_plain_snapshot(store, settings, existing, code):
    fill(store, existing)
    run_command("push", SAMPLE, write_plan(store, **settings), code=code)
    assert count_snapshots(store) - len(existing) == (0 if code == 2 else 1)


@pytest.mark.parametrize("option", ["--allow-unencrypted", pytest.param(f"--recipient={PUBLIC}", id="--recipient")])
def test_the_options_that_the_refusal_names_get_past_it(store, option):
    refused = run_command("push", SAMPLE, BUCKET, "--name=prod", code=2)
    assert option.partition("=")[0] in refused.stderr
    run_command("push", SAMPLE, BUCKET, "--name=prod", option)
    assert count_snapshots(store) == 1


@pytest.mark.parametrize(
    ("url", "existing", "code"),
    [
        pytest.param(BUCKET, PLAIN, 3, id="plain backups go on"),
        pytest.param(DIRECTORY, ENCRYPTED, 2, id="an encrypted store gets no plain snapshot"),
    ],
)
def test_a_job_that_may_not_read_the_store_is_judged_by_the_names(store, monkeypatch, url, existing, code):
    def deny(*_):
        raise StoreTrouble("access denied", "", "denied")

    fill(store, [existing])
    monkeypatch.setattr(store, "read_small", deny)
    run_command("push", SAMPLE, write_plan(store, url=url), code=code)
    assert count_snapshots(store) == (1 if code == 2 else 2)


def test_push_prints_its_result_only_if_it_has_stored_the_snapshot(store):
    """The CronJob prunes only after a result."""
    plan = write_plan(store, url=BUCKET)
    assert run_command("push", SAMPLE, plan, code=2).stdout == ""
    fill(store, [PLAIN])
    assert run_command("push", SAMPLE, plan, code=3).stdout.startswith(f"{store.url}/prod-")


def test_save_refuses_before_it_asks_a_host(store, monkeypatch):
    monkeypatch.setattr("runbook.backup.save.connect", lambda *_: pytest.fail("a host was asked"))
    backup, _ = planfile.load_backup(write_plan(store, url=BUCKET))
    with pytest.raises(UsageError) as refusal:
        save(backup, str)
    assert refusal.value.reference == "encryption-needed"


def test_save_prunes_and_then_fails_for_a_plain_snapshot_in_a_bucket(store, monkeypatch):
    fill(store, [PLAIN] * 3)
    backup, _ = planfile.load_backup(write_plan(store, url=BUCKET))
    backup = replace(backup, keep=replace(backup.keep, last=1, daily=0, weekly=0, monthly=0))
    newest = catalogue.read(store, datetime.now(UTC)).newest().sidecar
    monkeypatch.setattr("runbook.backup.save._Saving._store_snapshot", lambda _: (newest, ""))
    with pytest.raises(Refused) as failure:
        save(backup, str)
    assert failure.value.reference == "snapshot-unencrypted"
    assert count_snapshots(store) == 1

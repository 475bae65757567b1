"""A backup plan trusts its own ``signedBy``. With another key, data is still stored, but nothing reports success."""

import json
import os
import subprocess
from dataclasses import replace

import pytest

from runbook.backup import pruning
from runbook.backup.schedule.cronjob import plan_for_pod
from runbook.backup.signing import Signing
from runbook.base.sshsig import load_key
from runbook.drill.record import DrillRecord
from runbook.drill.snapshot import obtain
from runbook.plan.drill_plan import Drill
from runbook.plan.plan import StoreLocation
from runbook.plan.retention import RetentionCounts
from runbook.snapshots.stores import catalogue
from runbook.snapshots.stores.sidecar import StoredBundle, with_signature
from tests.support.backup_plan import make_backup_plan
from tests.support.driver.in_process import invoke
from tests.support.forks import BUMP, make_fork, write_record
from tests.support.shipped_logs import History
from tests.support.snapshot_file import keyspace, snapshot
from tests.support.store import IDENTITY, REVISION


@pytest.fixture
def history(tmp_path):
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", tmp_path / "wrong"], check=True)
    return History(tmp_path)


def make_plan(history, key):
    signed_by = history.signed["signedBy"]
    return make_backup_plan(history.home, store={"url": history.shelf.url}, sign=key, signedBy=signed_by)


def list_kept(history):
    contents = catalogue.read(history.shelf.store, history.now)
    signed_by = history.signed["signedBy"]
    decision = pruning.decide(contents, "prod", RetentionCounts(last=1), history.now, 60, signed_by=signed_by)
    return {verdict.name for verdict in decision.kept}, decision.segments


@pytest.mark.parametrize("key", [pytest.param("wrong", id="another key"), pytest.param("", id="no key")])
def test_a_snapshot_that_the_plan_does_not_trust_fails_the_job(history, key):
    stored = history.save(1)
    assert Signing.from_plan(make_plan(history, "key")).find_shortfall("", stored) is None
    assert Signing.from_plan(make_plan(history, key)).find_shortfall("", stored).reference == "signing-key-untrusted"


def test_the_cronjob_knows_which_keys_the_plan_trusts(history):
    assert plan_for_pod(make_plan(history, "key"))["spec"]["signedBy"] == history.signed["signedBy"]


@pytest.mark.parametrize("words", [["list", "--max-age=9h"], ["verify"]], ids=["list", "verify"])
def test_a_newer_snapshot_with_another_key_fails_the_checks_of_the_backup_plan(history, words):
    history.save(2)
    history.key = load_key(history.home / "wrong")
    history.save(1)
    done = invoke("snapshot", *words, str(make_plan(history, "wrong").file), "--output=json")
    assert json.loads(done.stdout)["reference"] == "snapshot-not-signed"


def test_the_check_fails_if_an_unconfirmed_record_would_block_the_restore(history):
    history.save(3)
    history.save(1, revision=REVISION + 9)
    write_record(history.shelf.path, make_fork(REVISION, hours_ago=0.5))
    assert history.json(make_plan(history, "key").file, "--max-age=9h", code=3)["restorable"] is None


def test_verify_fails_if_an_unconfirmed_record_would_block_the_restore(history, monkeypatch):
    monkeypatch.setenv("RUNBOOK_AGE_IDENTITY", str(history.home / "age"))
    history.save(3)
    history.save(1, revision=REVISION + 9)
    write_record(history.shelf.path, make_fork(REVISION, hours_ago=0.5))
    words = ["snapshot", "verify", str(make_plan(history, "key").file), "--output=json"]
    assert json.loads(invoke(*words).stdout).get("reference") == "snapshot-not-signed"
    restored = snapshot(keyspace([(REVISION + BUMP, b"/registry/configmaps/default/new", b"v")]))
    newer = history.shelf.put(restored, hours=0.1, now=history.now)
    history.shelf.write(with_signature(replace(newer, revision=REVISION + BUMP), history.key))
    done = invoke(*words)
    assert json.loads(done.stdout).get("name") == newer.name, done.output


@pytest.mark.parametrize("follow", [False, True], ids=["snapshot", "with the log"])
def test_a_drill_passes_over_a_snapshot_that_was_given_up(history, follow):
    kept = history.save(3)
    history.ship(history.save(1, revision=REVISION + 9), [0.9], start=REVISION + 9)
    write_record(history.shelf.path, make_fork(REVISION, hours_ago=0.5))
    drill = Drill(StoreLocation(history.shelf.url), "prod", follow=follow, require_log=False)
    record = DrillRecord(print)
    obtain(drill, history.shelf.store, [IDENTITY], history.home, record)
    assert record.snapshot["name"] == kept.name
    assert record.rpo >= 3 * 3600


def test_pruning_keeps_the_newest_trusted_snapshot_with_its_log_and_the_newest_trusted_bundle(history):
    history.save(99)
    bundled = history.shelf.put(hours=95, now=history.now)
    bundle = StoredBundle(f"{bundled.name}.bundle", 1, 64 * "a")
    history.shelf.write(with_signature(replace(bundled, bundle=bundle), history.key))
    trusted = history.save(90)
    for segment in history.ship(trusted, [80]):
        os.utime(segment, (history.ago(80).timestamp(),) * 2)
    os.utime(history.shelf.path / trusted.name, (history.ago(90).timestamp(),) * 2)
    history.key = load_key(history.home / "wrong")
    history.save(3)
    newest = history.shelf.put(hours=1, now=history.now)
    history.shelf.write(replace(newest, bundle=replace(bundle, name=f"{newest.name}.bundle")))
    kept, removed_segments = list_kept(history)
    assert kept == {bundled.name, trusted.name, newest.name}
    assert removed_segments == ()

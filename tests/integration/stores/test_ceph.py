"""Snapshots on a real Ceph, whose answer to an upload in parts has another form of ETag than its other answers."""

import hashlib
import os
from datetime import UTC, datetime, timedelta

import pytest

from runbook.backup import pruning
from runbook.plan.retention import RetentionCounts
from runbook.snapshots.stores import catalogue
from runbook.snapshots.stores.base import AlreadyThere
from runbook.snapshots.stores.buckets import PART_BYTES, ObjectStorage
from runbook.snapshots.stores.upload import SnapshotMetadata, upload_snapshot
from tests.integration.stores.ceph import Ceph
from tests.integration.stores.conftest import access
from tests.integration.stores.store_calls import NAME, pieces, told
from tests.support.objects import run_for_json
from tests.support.snapshot_file import keyspace, snapshot

pytestmark = [pytest.mark.stores, pytest.mark.long, pytest.mark.timeout(1800)]


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    ceph = Ceph(tmp_path_factory.mktemp("ceph"))
    ceph.start()
    try:
        ceph.make_bucket()
        ceph.make_locked_bucket("locked")
        yield ceph
    finally:
        ceph.kill()


@pytest.fixture
def ceph(server, monkeypatch, tmp_path):
    access(server, monkeypatch, tmp_path)
    return server


@pytest.mark.parametrize("bucket", ["snapshots", "locked"])
def test_snapshots_are_stored_found_fetched_and_pruned(ceph, bucket):
    place, now = ceph.place("prod", bucket), datetime.now(UTC)
    store = ObjectStorage(place)
    small = snapshot(keyspace([(7, b"/registry/secrets/default/a", b"x")]))
    large = snapshot(keyspace([(7, b"/registry/secrets/default/a", os.urandom(2 * PART_BYTES))]))
    old = upload_snapshot(store, [small], SnapshotMetadata("prod", now - timedelta(hours=1), 7))
    new = upload_snapshot(store, [large], SnapshotMetadata("prod", now, 7))
    assert new.stored.size > PART_BYTES
    url = f"{place.url}?latest=verified"
    assert run_for_json("verify", url, "--endpoint", place.endpoint)["sha256"] == hashlib.sha256(large).hexdigest()
    judged = pruning.decide(catalogue.read(store, now), "prod", RetentionCounts(last=1), now)
    assert list(pruning.carry_out(store, judged)) == [old.name]
    assert [entry.name for entry in store.entries()] == [new.name, f"{new.name}.json"]
    assert ceph.unfinished(bucket) == []


@pytest.mark.parametrize("size", [1, 20])
def test_nothing_is_overwritten(ceph, size):
    store = ObjectStorage(ceph.place(f"taken-{size}"))
    store.write(NAME, [b"old"])
    with pytest.raises(AlreadyThere):
        store.write(NAME, pieces(size))
    assert b"".join(store.read(NAME)) == b"old"


def test_a_missing_bucket_and_wrong_credentials_are_reported(ceph, monkeypatch):
    told(ObjectStorage(ceph.place("p", "no-such-bucket")).entries, "no-bucket")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "wrong")
    told(ObjectStorage(ceph.place("p")).entries, "wrong-credentials")

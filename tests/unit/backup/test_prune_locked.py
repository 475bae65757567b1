"""Pruning a store whose retention forbids some deletions."""

import json
from datetime import UTC, datetime, timedelta

import pytest

from runbook.backup import pruning
from runbook.plan.retention import RetentionCounts
from runbook.snapshots.stores import catalogue
from runbook.snapshots.stores.base import StoreTrouble
from runbook.snapshots.stores.sidecar import SUFFIX, segment_name
from runbook.snapshots.stores.upload import SnapshotMetadata, upload_snapshot
from tests.support.mock_store import StoreAnswer, error, running_mock_store
from tests.support.objects import run_for_json
from tests.support.snapshot_file import keyspace, snapshot

NOW = datetime(2026, 4, 9, 14, 0, tzinfo=UTC)
GOOD = snapshot(keyspace([(7, b"/registry/pods/default/a", b"x")]))
RETAINED = error(403, "RetentionPolicyNotMet")


@pytest.fixture
def mock(monkeypatch, tmp_path):
    with running_mock_store(monkeypatch, tmp_path) as store:
        yield store


@pytest.fixture
def names(mock):
    """Three snapshots, the oldest first. A log of the oldest has expired."""
    store = mock.open()
    return [
        upload_snapshot(store, [GOOD], SnapshotMetadata("prod", NOW - timedelta(hours=hours), 7)).name
        for hours in (99, 2, 1)
    ]


def protect(mock, refusal, *names):
    mock.refuse(lambda request: request.method == "DELETE" and request.name in names, refusal)


def pruned(mock):
    store = mock.open()
    return list(
        pruning.carry_out(
            store, pruning.decide(catalogue.read(store, NOW), "prod", RetentionCounts(1, 0, 0, 0, 0), NOW)
        )
    )


def test_a_fresh_snapshot_is_not_read_again_if_others_stay(mock, names):
    mock.refuse(lambda request: request.method == "GET" and request.name in names, RETAINED)
    store, now = mock.open(), datetime.now(UTC)
    judged = pruning.decide(catalogue.read(store, now), "prod", RetentionCounts(last=2), now)
    assert list(pruning.carry_out(store, judged)) == names[:1]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("scheme", "refusal"),
    [
        ("gs", RETAINED),
        ("gs", error(403, "AccessDenied", "Object 'b/p/a' is under active Temporary hold and cannot be deleted")),
        ("az", StoreAnswer(409, "This operation is not permitted as the blob is immutable due to a policy.")),
        ("az", StoreAnswer(409, "Conflict")),
        ("s3", error(400, "InvalidRequest", "Object is WORM protected and cannot be overwritten")),
        ("s3", error(403, "AccessDenied", "Access Denied because object protected by object lock.")),
    ],
)
def test_a_locked_snapshot_stays_whole_and_the_command_succeeds(mock, names, tmp_path, scheme, refusal):
    place, keep = mock.place(scheme), {"last": 1, "hourly": 0, "daily": 0, "weekly": 0, "monthly": 0}
    nodes = [{"name": "m1", "host": "m1", "peerURLs": ["https://10.0.1.10:2380"]}]
    spec = {"store": {"url": place.url, "endpoint": place.endpoint}, "keep": keep, "follow": {}, "nodes": nodes}
    plan = {"apiVersion": "runbook/v1", "kind": "EtcdBackup", "metadata": {"name": "prod"}, "spec": spec}
    (tmp_path / "backup.yaml").write_text(json.dumps(plan))
    mock.files[segment_name(names[0], 0)] = b"log"
    mock.dates[names[2]] = datetime.now(UTC).timestamp()
    protect(mock, refusal, names[0])
    said = run_for_json("prune", tmp_path / "backup.yaml", "--yes")
    assert (said["locked"], said["removed"]) == ([names[0]], [names[1]])
    assert set(mock.files) == {names[0], names[0] + SUFFIX, segment_name(names[0], 0), names[2], names[2] + SUFFIX}
    mock.rules.clear()
    assert pruned(mock) == [names[0]]
    assert set(mock.files) == {names[2], names[2] + SUFFIX}


def test_a_locked_segment_leaves_no_gap(mock, names):
    log = [segment_name(names[0], number) for number in range(3)]
    mock.files |= dict.fromkeys(log, b"log")
    protect(mock, RETAINED, log[1])
    assert pruned(mock) == names[:2]
    assert [name for name in log if name in mock.files] == log[:2]


def test_a_missing_permission_is_an_error_but_does_not_keep_the_others(mock, names):
    protect(mock, error(403, "AccessDenied", "not allowed on arn:aws:s3:::bucket/retention/a"), names[0])
    with pytest.raises(StoreTrouble) as caught:
        pruned(mock)
    assert caught.value.reason == "denied"
    assert [name in mock.files for name in names] == [True, False, True]

"""An unreadable old file hides no newer snapshot, and an unreadable newer one is never passed over in silence."""

from datetime import UTC, datetime, timedelta

import pytest

from runbook.backup import pruning
from runbook.plan.retention import RetentionCounts
from runbook.plan.snapshot_url import SnapshotReference
from runbook.snapshots.members import choice_warnings
from runbook.snapshots.members.followed.restoring import find_bases
from runbook.snapshots.sources.selection import find
from runbook.snapshots.stores import catalogue
from runbook.snapshots.stores.base import StoreTrouble
from runbook.snapshots.stores.buckets import ObjectStorage
from runbook.snapshots.stores.sidecar import SUFFIX, segment_name
from runbook.snapshots.stores.upload import SnapshotMetadata, upload_snapshot
from tests.support.mock_store import RESET, disable_retries, error, running_mock_store
from tests.support.objects import run_for_json
from tests.support.snapshot_file import keyspace, snapshot

NOW = datetime(2026, 4, 9, 14, 0, tzinfo=UTC)
GOOD = snapshot(keyspace([(7, b"/registry/pods/default/a", b"x")]))
ARCHIVED = error(403, "InvalidObjectState")
FAULTS = pytest.mark.parametrize(
    ("scheme", "fault", "reason"),
    [
        ("s3", ARCHIVED, "archived"),
        ("az", error(409, "BlobArchived"), "archived"),
        ("s3", error(400, "KMS.DisabledException"), "kms-key"),
        ("gs", error(403, "AccessDenied"), "denied"),
        ("az", error(409, "BlobUsesCustomerSpecifiedEncryption"), ""),
        ("s3", error(500, "InternalError"), "server-error"),
        ("s3", RESET, "unreachable"),
    ],
)


@pytest.fixture
def mock(monkeypatch, tmp_path):
    disable_retries(monkeypatch)
    with running_mock_store(monkeypatch, tmp_path) as store:
        yield store


def stored(mock, *hours, cluster="prod"):
    """Snapshots of these ages. The younger, the higher its revision."""
    store = mock.open()
    return [
        upload_snapshot(store, [GOOD], SnapshotMetadata(cluster, NOW - timedelta(hours=age), 100 - 10 * age)).name
        for age in hours
    ]


def spoil(mock, fault, *names):
    mock.refuse(lambda request: request.method == "GET" and request.name.startswith(names), fault)


def chosen(store, at="", cluster=""):
    return find(store, SnapshotReference(store.url, at=at), NOW, cluster).name


@pytest.mark.slow
@FAULTS
def test_an_unreadable_old_sidecar_does_not_block_the_newest_snapshot(mock, scheme, fault, reason):
    oldest, old, new = stored(mock, 3, 2, 1)
    mock.files["prod-20200101t000000z-abcd.db.json"] = b"without a snapshot"
    spoil(mock, fault, old, "prod-2020")
    store, place = mock.open(scheme), mock.place(scheme)
    assert chosen(store) == find_bases(store, "", "")[0].sidecar.name == new
    assert chosen(store, "2026-04-09T11:30:00Z") == oldest
    with pytest.raises(StoreTrouble) as caught:
        chosen(store, "2026-04-09T12:30:00Z")
    assert (caught.value.reason, old in caught.value.what, oldest in caught.value.do) == (reason, True, True)
    listed = run_for_json("list", place.url, "--endpoint", place.endpoint)
    assert {one["name"]: one["good"] for one in listed["snapshots"]} == {new: True, old: False, oldest: True}
    judged = pruning.decide(catalogue.read(store, NOW), "prod", RetentionCounts(last=1), NOW)
    assert ([verdict.name for verdict in judged.to_remove], judged.unreadable) == ([oldest], (old,))


@FAULTS
def test_an_unreadable_newest_sidecar_is_an_error_and_not_a_fallback(mock, scheme, fault, reason):
    old, new = stored(mock, 2, 1)
    spoil(mock, fault, new)
    store = mock.open(scheme)
    for work in (lambda: chosen(store), lambda: find_bases(store, "", "")):
        with pytest.raises(StoreTrouble) as caught:
            work()
        assert (caught.value.reason, new in caught.value.what) == (reason, True)
    assert find(store, SnapshotReference(store.url, old), NOW).name == old


@pytest.mark.parametrize("until", ["85", "2026-04-09T12:30:00Z"])
def test_a_point_in_time_with_an_unreadable_base_is_an_error(mock, until):
    _, old, new = stored(mock, 3, 2, 1)
    spoil(mock, ARCHIVED, old)
    with pytest.raises(StoreTrouble, match=old):
        find_bases(mock.open(), "", until)
    assert find_bases(mock.open(), "", "95")[0].sidecar.name == new


def test_another_cluster_s_snapshot_is_no_substitute(mock):
    (ours,), (theirs,) = stored(mock, 1), stored(mock, 2, cluster="test")
    spoil(mock, ARCHIVED, ours)
    with pytest.raises(StoreTrouble, match=ours):
        chosen(mock.open(), cluster="prod")
    assert chosen(mock.open(), cluster="test") == theirs


def test_a_store_that_stops_answering_is_not_asked_for_every_sidecar(mock, monkeypatch):
    monkeypatch.setattr(ObjectStorage, "parallel_requests", 2)
    new, *old = stored(mock, *range(1, 8))
    spoil(mock, error(503, "SlowDown"), *old)
    mock.requests.clear()
    assert chosen(mock.open()) == new
    assert sum(request.name.endswith(SUFFIX) for request in mock.requests) in (4, 5)


def test_an_archived_log_of_an_old_base_does_not_block_the_newest_snapshot(mock):
    old, new = stored(mock, 2, 1)
    mock.files[segment_name(old, 0)] = b"log"
    spoil(mock, ARCHIVED, segment_name(old, 0))
    store = mock.open()
    found = find(store, SnapshotReference(store.url), NOW)
    assert (found.name, list(choice_warnings.find_choice_warnings(store, SnapshotReference(store.url), found))) == (
        new,
        [],
    )
    assert find_bases(store, "", "")[0].sidecar.name == new


@pytest.mark.parametrize("sidecar", [None, b"{"])
def test_a_newer_snapshot_without_a_valid_sidecar_is_named(mock, sidecar):
    old, new = stored(mock, 2, 1)
    stored(mock, 0, cluster="test")
    del mock.files[new + SUFFIX]
    if sidecar:
        mock.files[new + SUFFIX] = sidecar
    store = mock.open()

    def warnings(at=""):
        reference = SnapshotReference(store.url, at=at)
        found = find(store, reference, NOW, "prod")
        assert found.name == old
        return [(one.id, new in one.saw) for one in choice_warnings.find_choice_warnings(store, reference, found)]

    assert warnings() == [("newer-faulty", True)]
    assert warnings("2026-04-09T12:30:00Z") == []
    for until in ("", "2026-04-09T13:30:00Z", "95", "before-delete:namespace/shop"):
        assert [item.name for item in find_bases(store, "prod", until)[0].faulty] == [new]
    assert not find_bases(store, "prod", "2026-04-09T12:30:00Z")[0].faulty


def test_a_disk_that_is_not_mounted_is_named_beside_snapshots_of_runbook(mock, monkeypatch):
    stored(mock, 1)
    store = mock.open()
    monkeypatch.setattr(store, "missing_disks", lambda: ["the disk"])
    reference = SnapshotReference(store.url)
    for warnings in (
        choice_warnings.find_choice_warnings(store, reference, find(store, reference, NOW)),
        find_bases(store, "", "")[0].warnings,
    ):
        assert [(one.id, one.saw) for one in warnings] == [("folders-unsearched", "the disk")]

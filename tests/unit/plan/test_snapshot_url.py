"""What a store's URL names: one snapshot, or which of all of them; whatever else is said of it is refused, in words."""

from datetime import UTC, datetime, timedelta, timezone

import pytest
from hypothesis import given
from hypothesis import strategies as st

from runbook.plan.file.builder import build_plan_snapshot
from runbook.plan.file.locations import check_snapshot_url
from runbook.plan.snapshot_url import SnapshotReference, is_store_reference, parse_reference
from runbook.plan.times import parse_time
from tests.support.golden import golden

NAME = "prod-20260409t140000z-3f2a.db.zst.age"


@pytest.mark.parametrize(
    ("text", "reference"),
    [
        (f"s3://bucket/a/b/{NAME}", SnapshotReference("s3://bucket/a/b", NAME)),
        ("gs://bucket/etcd.db", SnapshotReference("gs://bucket", "etcd.db")),
        ("az://box/a.db.zst", SnapshotReference("az://box", "a.db.zst")),
        ("file:///srv/my%20store/a%2Bb.db.age", SnapshotReference("file:///srv/my%20store", "a+b.db.age")),
        ("host://m1/opt/a.db.age", SnapshotReference("host://m1/opt", "a.db.age")),
        (
            "s3://bucket/rke2/etcd-snapshot-m1-1719006129",
            SnapshotReference("s3://bucket/rke2", "etcd-snapshot-m1-1719006129"),
        ),
        ("s3://bucket/2021-03-29T06:19:55Z_etcd", SnapshotReference("s3://bucket", "2021-03-29T06:19:55Z_etcd")),
        ("gs://bucket/db-2021-03-11_12-10", SnapshotReference("gs://bucket", "db-2021-03-11_12-10")),
        ("az://box/etcd/daily.snapshot", SnapshotReference("az://box/etcd", "daily.snapshot")),
        ("s3://bucket?latest=verified", SnapshotReference("s3://bucket", latest="verified")),
        ("s3://bucket/a/?latest=verified", SnapshotReference("s3://bucket/a", latest="verified")),
        ("file:///srv/store?latest=verified", SnapshotReference("file:///srv/store", latest="verified")),
        ("s3://bucket?at=2026-04-09T14:00:00Z", SnapshotReference("s3://bucket", at="2026-04-09T14:00:00Z")),
        (
            "s3://bucket?at=2026-04-09T16:00:00%2B02:00",
            SnapshotReference("s3://bucket", at="2026-04-09T16:00:00+02:00"),
        ),
        ("s3://bucket?at=2026-04-09T16:00:00+02:00", SnapshotReference("s3://bucket", at="2026-04-09T16:00:00+02:00")),
    ],
)
def test_a_store_url_is_parsed_into_its_reference(text: str, reference: SnapshotReference) -> None:
    assert is_store_reference(text)
    assert parse_reference(text) == reference
    assert check_snapshot_url(text) is None


@pytest.mark.parametrize(
    "text",
    [
        "s3://bucket",
        "s3://bucket/prod",
        "s3://bucket/etcd-snapshots",
        "s3://bucket/a.db.json",
        "s3://bucket/snapshot.db.gpg",
        "s3://bucket/prod?name=../a.db",
        "s3://bucket/prod?name=a.db&latest=verified",
        "s3://bucket/a b.db",
        "s3://bucket/..db",
        "s3://etcd.db",
        "s3:///etcd.db",
        "s3://bucket/a.db#1",
        "s3://bucket?",
        "s3://bucket?newest=verified",
        "s3://bucket?latest=verified&latest=verified",
        "s3://bucket?latest=verified&at=2026-04-09T14:00:00Z",
        "s3://bucket?latest",
        "s3://bucket?latest=VERIFIED",
        "s3://bucket?at=yesterday",
        "s3://bucket?at=2026-04-09T14:00:00 CEST",
        "s3://bucket?at=2026-02-30T14:00:00Z",
        "s3://bucket/a.db?latest=verified",
        "file:///srv/a?b.db",
        "/srv/a.db",
        "http://srv/a.db",
    ],
)
def test_an_invalid_snapshot_url_is_refused_with_the_reason(text: str) -> None:
    with pytest.raises(ValueError, match=r"\w") as caught:
        parse_reference(text)
    golden(caught.value)


@pytest.mark.parametrize(
    "text",
    [
        "a.db",
        "/srv/a.db.zst.age",
        "file:///srv/a.db",
        "host://m1/srv/a.db",
        "file:///srv/a%3Fb.db",
        "http://a/b.db.age",
    ],
)
def test_a_plain_file_is_not_a_store_reference(text: str) -> None:
    assert not is_store_reference(text)


def test_a_time_is_parsed_with_its_zone() -> None:
    assert parse_time("2026-04-09T14:00:00z") == datetime(2026, 4, 9, 14, tzinfo=UTC)
    assert parse_time("2026-04-09T14:00:00.5+02:00") == datetime(
        2026, 4, 9, 14, 0, 0, 500_000, tzinfo=timezone(timedelta(hours=2))
    )
    assert SnapshotReference("s3://b", at="2026-04-09T14:00:00Z").moment == datetime(2026, 4, 9, 14, tzinfo=UTC)
    assert SnapshotReference("s3://b", "a.db").moment is None


@given(st.text(max_size=30), st.sampled_from(["s3://b/", "file:///", "host://m1/", "s3://bb?", "s3://b?at=", "gs://"]))
def test_any_accepted_url_names_a_store_and_one_way_to_select_a_snapshot(text: str, head: str) -> None:
    """Whatever is taken leads to a store and a snapshot of it."""
    if check_snapshot_url(head + text) or not is_store_reference(head + text):
        return
    found = parse_reference(head + text)
    assert [bool(found.name), bool(found.latest), bool(found.at)].count(True) == 1
    assert "/" not in found.name
    assert "?" not in found.store_url


def test_the_database_of_a_copied_directory_is_a_base_and_no_store(tmp_path) -> None:
    path = "/var/lib/etcd.bak/member/snap/db"
    base = build_plan_snapshot({"from": f"host://m1{path}?until=201", "allowMissingTrailer": True}, tmp_path).base
    assert (base.node, str(base.path), base.store, base.allow_missing_trailer) == ("m1", path, None, True)

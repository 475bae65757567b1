"""The parts of `snapshot follow` that need no etcd."""

from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest

from runbook.backup import pruning
from runbook.backup.follow.member import MemberStatus
from runbook.backup.follow.tail import Tail
from runbook.plan.recovery_url import parse_recovery
from runbook.plan.retention import RetentionCounts
from runbook.snapshots.stores import catalogue
from runbook.snapshots.stores.sidecar import segment_name
from tests.support import wal
from tests.support.backup_plan import make_backup_plan, units
from tests.support.drills import Drills
from tests.support.following import LocalMember
from tests.support.store import FilledStore


def test_an_entry_that_a_new_leader_replaces_is_never_handed_out(tmp_path: Path) -> None:
    log = wal.new_cluster_log().entry(2, 1, wal.put("a")).entry(3, 1, wal.put("lost")).state(1, 0, 2)
    (file := tmp_path / "member/wal" / log.name).parent.mkdir(parents=True)
    tail, status = Tail(LocalMember(make_backup_plan(tmp_path), tmp_path), 1), MemberStatus("", 3, 3, 2, "", 0)
    before = log.files[log.name]
    after = log.entry(3, 2, wal.put("won")).files[log.name]
    for data, committed in ((before, 2), (after[:-12], 2), (after, 3)):  # the second read meets half a record
        file.write_bytes(data + bytes(200_000))
        tail.read(status)
        assert tail.committed == committed
    assert tail.entry(3).data == wal.put("won")


@pytest.mark.parametrize(
    ("spec", "code", "reference"),
    [
        ({"encrypt": {}}, 2, "follow-needs-recipients"),
        ({"store": {"url": "host://m1/backups"}}, 2, "follow-store-on-host"),
        ({"store": {"url": "file:///not/mounted"}}, 8, "store-failed"),
    ],
)
def test_refusals(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, spec: Any, code: int, reference: str) -> None:
    said = Drills(tmp_path, monkeypatch).json("snapshot", "follow", make_backup_plan(tmp_path, **spec).file, code=code)
    assert said["reference"] == reference


def test_a_url_that_names_only_a_store_is_recovered_from_that_store() -> None:
    stores = ["s3://b?latest", "s3://a.b?until=5", "file:///snapshots?until=5", "gs://b/v1.2?latest&until=5"]
    others = ["s3://b?latest=verified", "s3://b?latest=verified&until=5", "file:///a.db?until=5", "file:///a/?until=5"]
    assert [url for url in stores + others if (how := parse_recovery(url)) and how.from_store] == stores


def test_a_plan_with_follow_gets_a_service(tmp_path: Path) -> None:
    name = "runbook-follow-prod-eu1.service"
    assert name not in units(make_backup_plan(tmp_path))
    start = f"ExecStart=/usr/local/bin/runbook snapshot follow {tmp_path}/backup.yaml"
    assert {start, "Restart=always", "User=runbook"} <= set(
        units(make_backup_plan(tmp_path, follow={}))[name].splitlines()
    )


def test_a_log_with_the_newest_data_survives_a_long_outage(tmp_path: Path) -> None:
    shelf, now = FilledStore(tmp_path), datetime.now(UTC)
    segment, later = segment_name(shelf.put(hours=5, now=now).name, 0), now + timedelta(days=3)
    shelf.store.write(segment, [b"x"])
    for saved, removed in ((now, ()), (later, (segment,))):
        shelf.put(hours=1, now=saved)
        assert (
            pruning.decide(catalogue.read(shelf.store, later), "prod", RetentionCounts(last=1), later).segments
            == removed
        )

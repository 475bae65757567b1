"""Reading only the newest sidecars gives the same choice as reading all of them."""

import random
from dataclasses import replace
from datetime import timedelta
from unittest.mock import Mock

import pytest

from runbook.base.text import rfc3339
from runbook.control_plane.facts.copies.own_snapshots import RunbookStore
from runbook.hosts.programs.identity import Identity
from runbook.plan.snapshot_url import SnapshotReference
from runbook.snapshots.members.followed import restoring
from runbook.snapshots.sources.foreign.belonging import WantedCluster
from runbook.snapshots.sources.selection import find
from runbook.snapshots.stores import bundles, catalogue
from runbook.snapshots.stores.sidecar import SUFFIX, StoredBundle
from runbook.triage.plan_writing import snapshot_argument, stored_snapshot
from tests.support.memory_store import SHA256, MemoryStore
from tests.support.mock_store import error, running_mock_store
from tests.support.store import NOW
from tests.support.waits import set_waits

HOUR = timedelta(hours=1)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(8))
def test_the_same_snapshot_is_selected_whether_or_not_all_metadata_is_read(seed):
    dice = random.Random(seed)  # noqa: S311 - a seeded draw
    store = MemoryStore()
    restored = dice.randrange(120)
    suspects = dice.choice([0, 30])
    log_hours = dice.choice([6, 40])
    for age in range(120, 0, -1):
        revision = 10 * (200 - age) - (700 if age < restored else 0)
        facts = {"cluster_id": "b" if age < restored else "a", "suspect": "empty-cluster" if age < suspects else ""}
        sidecar = store.put(NOW - age * HOUR, revision, damaged="rot" if dice.random() < 0.1 else "", **facts)
        if age % log_hours == 0:
            store.ship(sidecar, 0, sidecar.taken_at + log_hours * HOUR, revision + 10 * log_hours)
    store.put(NOW, 5, cluster="staging")
    whole = catalogue.read(store, NOW)
    for moment in ("", rfc3339(NOW - dice.randrange(90) * HOUR)):
        bases = [base.sidecar for base in restoring.find_bases(store, "prod", moment, listed=whole)]
        assert [base.sidecar for base in restoring.find_bases(store, "prod", moment)] == bases
        reference = SnapshotReference(store.url, at=moment)
        short = find(store, reference, NOW, "prod")
        long = find(store, reference, NOW, "prod", listed=whole)
        assert short == long
        assert short.warnings == long.warnings


@pytest.fixture
def mock(monkeypatch, tmp_path):
    with running_mock_store(monkeypatch, tmp_path) as store:
        yield store


def test_latest_lists_once_and_reads_few_files(mock):
    store = MemoryStore()
    sidecars = [store.put(NOW - age * HOUR, 1000 - age) for age in range(200)]
    store.ship(sidecars[5], 0, NOW, 2000)
    mock.files = store.files
    assert next(restoring.find_bases_of_any_tool(mock.open(), "prod", "")).sidecar == sidecars[5]
    assert sum(not request.name for request in mock.requests) == 2, "the listing, and the proof that it was whole"
    assert len(mock.requests) < 25


def test_init_takes_a_bare_bucket_with_its_log(mock, monkeypatch):
    store = MemoryStore()
    store.ship(store.put(NOW, 1), 0, NOW, 2)
    mock.files = store.files
    monkeypatch.setattr(stored_snapshot, "open_known_store", lambda *_: mock.open())
    argument = snapshot_argument.parse_snapshot_argument("s3://bucket/p")
    assert snapshot_argument.read_snapshot(argument).url == "s3://bucket/p?latest"


def test_a_backup_outlasts_a_store_that_is_busy_at_first(mock, monkeypatch):
    store = mock.open()
    client = Mock(wraps=store._bucket.client)
    monkeypatch.setattr(store._bucket, "client", client)
    set_waits(monkeypatch, store_transfer=77)
    store.extend_retries()
    mock.refuse(lambda _: True, error(503, "SlowDown"), times=1)
    assert store.entries() == []
    assert client.call_args.args[0] == 77


@pytest.mark.parametrize(
    ("with_log", "option"),
    [pytest.param(True, "latest", id="with the log"), pytest.param(False, "latest=verified", id="snapshots only")],
)
def test_a_time_out_keeps_the_source(tmp_path, monkeypatch, with_log, option):
    monkeypatch.setattr(catalogue, "read_newest", Mock(side_effect=TimeoutError))
    source = stored_snapshot.look_up(f"{tmp_path.as_uri()}?latest=verified", with_log=with_log)
    assert source.url == f"{tmp_path.as_uri()}?{option}"
    assert source.damage


@pytest.mark.parametrize(
    "facts",
    [
        pytest.param({"new_cluster": True}, id="marked as a new cluster"),
        pytest.param({"identity": Identity(True, True, "new")}, id="another identity"),
    ],
)
def test_the_log_of_a_replaced_cluster_does_not_hide_the_new_one(facts):
    store = MemoryStore()
    store.ship(store.put(NOW - HOUR, 500, identity=Identity(True, True, "old")), 0, NOW, 900)
    new = store.put(NOW + timedelta(minutes=1), 7, **facts)
    assert restoring.find_bases(store, "prod", "")[0].sidecar == new


def test_the_bundles_for_a_revision_of_a_log_begin_with_the_last_one_before_it():
    store = MemoryStore()
    sidecars = []
    for number, cluster_id in enumerate("aaabaa"):
        sidecar = store.put(NOW + number * HOUR, 10 * number, cluster_id=cluster_id)
        sidecars.append(replace(sidecar, bundle=StoredBundle(f"{sidecar.name}.bundle", 1, SHA256)))
        store.write(sidecar.name + SUFFIX, [sidecars[-1].to_json().encode()], overwrite=True)
    candidates = bundles.snapshots_along_log(store, sidecars[1], 35, (NOW + 5 * HOUR).timestamp())
    assert [sidecar.revision for sidecar in candidates] == [20, 10, 40]


def test_triage_reads_only_the_newest_metadata_files_and_counts_the_others(monkeypatch):
    store = MemoryStore()
    for age in range(500, 0, -1):
        newest = store.put(NOW - age * HOUR, 1000 - age)
    monkeypatch.setattr(RunbookStore, "_read", lambda *_: None)
    monkeypatch.setattr(store, "read_small", Mock(side_effect=store.read_small))
    runbook_store = RunbookStore(store, WantedCluster())
    copies = [offer.copy for offer in runbook_store.offers(runbook_store.read_catalogue(), ())]
    assert copies[0].revision == newest.revision
    assert sum(copy.count for copy in copies) == 500
    assert store.read_small.call_count < 120

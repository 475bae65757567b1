"""A snapshot into a store and what the store then holds: proven on the way, whole or not at all, pruned as planned."""

import dataclasses
import json
import os
from collections.abc import Iterable, Iterator
from datetime import UTC, datetime, timedelta
from itertools import pairwise
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from runbook.backup import metrics, pruning
from runbook.plan.retention import RetentionCounts
from runbook.snapshots.etcd_files.format.trailer import NotASnapshot, VerifyingStream
from runbook.snapshots.stores import catalogue, upload
from runbook.snapshots.stores.base import AlreadyThere, StoreEntry, StoreTrouble
from runbook.snapshots.stores.files import LocalStore
from runbook.snapshots.stores.sidecar import SUFFIX, Sidecar
from runbook.snapshots.stores.upload import SnapshotMetadata, upload_snapshot
from tests.support.golden import golden
from tests.support.golden_errors import raises_golden
from tests.support.snapshot_file import keyspace, snapshot

NOW = datetime(2026, 4, 9, 14, 0, tzinfo=UTC)
GOOD = snapshot(keyspace([(7, b"/registry/pods/default/a", b"x")]))


@pytest.fixture
def store(tmp_path: Path) -> LocalStore:
    return LocalStore(tmp_path)


def names(store: LocalStore) -> list[str]:
    return sorted(os.listdir(store.path))


def facts(at: datetime = NOW, cluster: str = "prod") -> SnapshotMetadata:
    return SnapshotMetadata(cluster, at, 7, {"pods": 1})


def shipped(store: LocalStore, at: datetime = NOW, cluster: str = "prod") -> Sidecar:
    return upload_snapshot(store, [GOOD], facts(at, cluster))


# A trailer that is proven as it passes.


@given(st.lists(st.integers(0, len(GOOD)), max_size=12))
def test_a_whole_snapshot_passes_in_whatever_pieces(cuts: list[int]) -> None:
    at = [0, *sorted(cuts), len(GOOD)]
    proven = VerifyingStream(GOOD[a:b] for a, b in pairwise(at))
    assert b"".join(proven) == GOOD
    assert proven.size == len(GOOD)


def _kept(pieces: Iterable[bytes], out: bytearray) -> Iterator[bytes]:
    """Passes nothing on, and keeps what came."""
    for piece in pieces:
        out += piece
    yield b""


@given(st.integers(0, len(GOOD) - 1), st.integers(1, 255))
def test_no_changed_byte_passes(at: int, by: int) -> None:
    data = bytearray(GOOD)
    data[at] ^= by
    out = bytearray()
    with pytest.raises(NotASnapshot):
        out.extend(b"".join(_kept(VerifyingStream([bytes(data)]), out)))
    assert len(out) <= len(GOOD) - 32


@given(st.integers(0, len(GOOD) - 1))
def test_no_snapshot_that_is_cut_passes(end: int) -> None:
    with pytest.raises(NotASnapshot):
        list(VerifyingStream([GOOD[:end]]))


# Shipping.


def test_the_sidecar_tells_of_what_was_stored(store: LocalStore) -> None:
    told = shipped(store)
    assert names(store) == [told.name, told.name + SUFFIX]
    assert Sidecar.from_json((store.path / (told.name + SUFFIX)).read_bytes()) == told
    assert (told.size, told.stored.size) == (len(GOOD), (store.path / told.name).stat().st_size)
    assert told.verified
    assert told.at == "2026-04-09T14:00:00Z"


def test_a_snapshot_that_is_not_whole_leaves_nothing(store: LocalStore) -> None:
    with raises_golden(NotASnapshot):
        upload_snapshot(store, [GOOD[:-1] + b"\0"], facts())
    assert names(store) == []


def test_a_source_that_breaks_leaves_nothing(store: LocalStore) -> None:
    def broken() -> Iterator[bytes]:
        yield GOOD[:1000]
        raise ConnectionError("lost")

    with pytest.raises(ConnectionError):
        upload_snapshot(store, broken(), facts(), compress=False)
    assert names(store) == []


class Failing(LocalStore):
    """A store that vanishes at the sidecar, or tells of another size."""

    sidecar, forgets = True, False

    def write(self, name: str, pieces: Iterable[bytes], *, overwrite: bool = False) -> None:
        if self.sidecar and name.endswith(SUFFIX):
            raise StoreTrouble("gone", "bring it back")
        super().write(name, pieces, overwrite=overwrite)

    def entries(self) -> list[StoreEntry]:
        return (
            [dataclasses.replace(e, size=e.size - 1) for e in super().entries()] if self.forgets else super().entries()
        )


def test_a_snapshot_stays_if_its_sidecar_cannot_be_written(tmp_path: Path) -> None:
    store = Failing(tmp_path)
    with pytest.raises(StoreTrouble, match="gone") as caught:
        upload_snapshot(store, [GOOD], facts())
    (name,) = names(store)
    assert name in caught.value.what


@pytest.mark.parametrize("data", [GOOD, GOOD[:-1]], ids=["intact", "damaged"])
def test_the_sidecar_of_another_snapshot_stays(store: LocalStore, monkeypatch: pytest.MonkeyPatch, data: bytes) -> None:
    """A sidecar without a snapshot may have the new name. It is not overwritten, and the new snapshot is removed."""
    monkeypatch.setattr(upload, "new_name", lambda *_, **__: "prod-20260409t140000z-3f2a.db.zst")
    theirs = store.path / f"prod-20260409t140000z-3f2a.db.zst{SUFFIX}"
    theirs.write_text("theirs")
    with pytest.raises((AlreadyThere, NotASnapshot)):
        upload_snapshot(store, [data], facts())
    assert names(store) == [theirs.name]
    assert theirs.read_text() == "theirs"


def test_a_store_that_has_other_than_it_was_given(tmp_path: Path) -> None:
    store = Failing(tmp_path)
    store.sidecar, store.forgets = False, True
    with raises_golden(StoreTrouble, mask=r"(?<= )\d+\b"):
        upload_snapshot(store, [GOOD], facts())
    assert names(store) == []


def test_what_is_known_only_at_the_end_stands_in_the_sidecar(store: LocalStore) -> None:
    told = upload_snapshot(
        store,
        [GOOD],
        SnapshotMetadata("prod", NOW, 7),
        final_metadata=lambda: SnapshotMetadata("prod", NOW, 7, {"pods": 3}),
    )
    assert told.kinds == {"pods": 3}


# The catalogue.


def test_the_catalogue_lists_the_newest_good_snapshot_first(store: LocalStore) -> None:
    old, new = shipped(store, NOW - timedelta(days=2)), shipped(store)
    found = catalogue.read(store, NOW)
    assert [i.name for i in found.items] == [new.name, old.name]
    newest = found.newest()
    assert newest
    assert newest.name == new.name
    assert found.newest("other") is None


def edited(store: LocalStore, told: Sidecar, **changes: object) -> None:
    document = json.loads(told.to_json()) | changes
    (store.path / (told.name + SUFFIX)).write_text(json.dumps(document))


@pytest.mark.parametrize(
    "changes",
    [
        {"kind": "Pod"},
        {"name": "prod-20260409t140000z-ffff.db.zst"},
        {"at": "2027-04-09T14:00:00Z"},
        {"stored": {"size": 1, "sha256": "0" * 64}},
    ],
    ids=" ".join,
)
def test_a_sidecar_that_does_not_match(store: LocalStore, changes: dict[str, object]) -> None:
    good, bad = shipped(store, NOW - timedelta(days=1)), shipped(store)
    edited(store, bad, **changes)
    found = catalogue.read(store, NOW)
    assert [i.name for i in found.items] == [good.name, bad.name]
    assert str(changes.get("name", "")) in found.items[1].why
    golden(found.items[1].why.replace(f" {bad.stored.size} ", " <SIZE> "))
    assert not found.items[1].is_good


def test_an_unverified_snapshot_never_counts_as_the_newest(store: LocalStore) -> None:
    good, bad = shipped(store, NOW - timedelta(days=1)), shipped(store)
    edited(store, bad, verified="")
    newest = catalogue.read(store, NOW).newest()
    assert newest
    assert newest.name == good.name


def test_the_catalogue_separates_foreign_files_from_orphaned_snapshots_and_sidecars(store: LocalStore) -> None:
    one, other = shipped(store), shipped(store)
    (store.path / one.name).unlink()
    (store.path / (other.name + SUFFIX)).unlink()
    for name in ("README", "other.db", "x.json", "prod-20260409t140000z-ffff.db.json"):
        (store.path / name).write_text("{}")
    found = catalogue.read(store, NOW)
    assert [(i.name, i.is_good) for i in found.items] == [(other.name, False)]
    assert [s.name for s in found.orphans] == [one.name]
    assert set(found.foreign) == {"README", "other.db", "x.json", "prod-20260409t140000z-ffff.db.json"}


# Pruning.


def pruned(store: LocalStore, keep: RetentionCounts, cluster: str = "prod") -> list[str]:
    return list(pruning.carry_out(store, pruning.decide(catalogue.read(store, NOW), cluster, keep, NOW)))


def test_a_pruned_snapshot_is_removed_with_its_sidecar(store: LocalStore) -> None:
    told = [shipped(store, NOW - timedelta(hours=n)) for n in range(4)]
    assert pruned(store, RetentionCounts(last=2)) == [told[3].name, told[2].name]
    assert names(store) == sorted(n for t in told[:2] for n in (t.name, t.name + SUFFIX))


def test_the_last_verified_snapshot_is_kept_despite_newer_unverified_ones(store: LocalStore) -> None:
    good = shipped(store, NOW - timedelta(days=400))
    for n in range(3):
        edited(store, shipped(store, NOW - timedelta(hours=n)), verified="")
    pruned(store, RetentionCounts(last=1))
    assert good.name in names(store)


def test_pruning_never_touches_foreign_files_or_other_clusters(store: LocalStore) -> None:
    mine, theirs = shipped(store, NOW - timedelta(days=9)), shipped(store, NOW - timedelta(days=9), "other")
    newer = shipped(store)
    (store.path / "prod-20200101t000000z-abcd.db").write_text("without a sidecar")
    (store.path / "notes.txt").write_text("x")
    assert pruned(store, RetentionCounts(last=1)) == [mine.name]
    left = {newer.name, theirs.name, "prod-20200101t000000z-abcd.db", "notes.txt"}
    assert {n for n in names(store) if not n.endswith(SUFFIX)} == left


def test_a_damaged_snapshot_is_not_pruned(store: LocalStore) -> None:
    old, new = shipped(store, NOW - timedelta(days=9)), shipped(store)
    (store.path / old.name).write_bytes(b"cut")
    assert pruned(store, RetentionCounts(last=1)) == []
    assert {old.name, new.name} <= set(names(store))


def test_an_interrupted_pruning_is_completed_by_the_next_one(store: LocalStore) -> None:
    old, new = shipped(store, NOW - timedelta(days=9)), shipped(store)
    (store.path / old.name).unlink()
    assert pruned(store, RetentionCounts(last=1)) == []
    assert names(store) == [new.name, new.name + SUFFIX]


# Clocks.


def test_a_clock_that_jumped_is_told_of_and_nothing_is_pruned_then(store: LocalStore) -> None:
    told = shipped(store)
    now = datetime.now(UTC)
    assert pruning.describe_clock_doubt(store, catalogue.read(store, now), "prod", now) == ""
    ahead = (now + timedelta(hours=1)).timestamp()
    os.utime(store.path / told.name, (ahead, ahead))
    golden(pruning.describe_clock_doubt(store, catalogue.read(store, now), "prod", now))
    assert pruning.describe_clock_doubt(store, catalogue.read(store, now), "other", now) == ""


def test_a_clock_that_is_ahead_prunes_nothing_because_tiers_ignore_age(store: LocalStore) -> None:
    """A year ahead: the tiers count what there is, newest first, and look at no age."""
    told = [shipped(store, NOW - timedelta(days=n)) for n in range(4)]
    found = catalogue.read(store, NOW + timedelta(days=365))
    judged = pruning.decide(found, "prod", RetentionCounts(daily=4), NOW + timedelta(days=365))
    assert {v.name for v in judged.kept} == {t.name for t in told}


# Metrics.


def test_metrics_outlive_a_run_that_fails(tmp_path: Path) -> None:
    good = {"last_run_success": 1, "size_bytes": 1_073_741_856, "revision": 10**12 + 1}
    metrics.write(tmp_path, "prod", good, 5)
    metrics.write(tmp_path, "prod", {"last_run_success": 0}, 6)
    [path] = tmp_path.iterdir()
    assert path == metrics.file(tmp_path, "prod")
    assert metrics.read(path) == {"last_run_success": 0, "size_bytes": 1_073_741_856, "revision": 10**12 + 1}
    text = path.read_text()
    assert 'runbook_snapshot_size_bytes{cluster="prod"} 1073741856\n' in text
    assert "# TYPE runbook_snapshot_revision gauge\n" in text
    assert path.stat().st_mode & 0o777 == 0o644


def test_an_unreadable_metrics_file_is_rewritten(tmp_path: Path) -> None:
    metrics.file(tmp_path, "prod").write_bytes(b'\xff\xferunbook_snapshot_revision{cluster="prod"} x\n')
    metrics.write(tmp_path, "prod", {"revision": 4}, 7)
    assert metrics.read(metrics.file(tmp_path, "prod")) == {"revision": 4}


def test_a_run_that_fails_shows_that_the_newest_one_has_grown_older(tmp_path: Path) -> None:
    taken = 1_775_743_200.0
    metrics.write(tmp_path, "prod", {"last_run_success": 1, "last_success_timestamp_seconds": taken}, taken + 12.25)
    path = metrics.file(tmp_path, "prod")
    assert 'runbook_snapshot_age_seconds{cluster="prod"} 12.25\n' in path.read_text()
    metrics.write(tmp_path, "prod", {"last_run_success": 0}, taken + 21_600)
    assert metrics.read(path)["age_seconds"] == 21_600
    help_ = next(
        line for line in path.read_text().splitlines() if line.startswith("# HELP runbook_snapshot_age_seconds")
    )
    golden(help_)


def test_no_age_is_told_where_there_is_no_snapshot(tmp_path: Path) -> None:
    metrics.file(tmp_path, "prod").write_text('runbook_snapshot_age_seconds{cluster="prod"} 5\n')
    metrics.write(tmp_path, "prod", {"last_run_success": 0}, 1_775_743_200)
    assert "age_seconds" not in metrics.read(metrics.file(tmp_path, "prod"))


def test_every_metric_is_documented() -> None:
    text = (Path(__file__).parents[4] / "docs/drills.md").read_text()
    for name in metrics.HELP_TEXTS:
        assert f"`runbook_snapshot_{name}`" in text or f"`…_{name}`" in text, name

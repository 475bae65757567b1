"""Which snapshot is found: the newest that was verified, the newest before a time, or the one that was named."""

import threading
from collections.abc import Iterator
from dataclasses import replace
from datetime import timedelta
from pathlib import Path

import pytest

from runbook.backup.pruning import decide
from runbook.plan.retention import RetentionCounts
from runbook.plan.snapshot_url import SnapshotReference
from runbook.snapshots.sources.selection import NoneFits, SelectedSnapshot, describe_age, find
from runbook.snapshots.stores import catalogue
from runbook.snapshots.stores.base import StoreTrouble
from runbook.snapshots.stores.files import LocalStore
from runbook.snapshots.stores.sidecar import MAX_BYTES, SUFFIX
from tests.support.golden import golden
from tests.support.golden_errors import raises_golden
from tests.support.store import NOW, PUBLIC, FilledStore

SMALL = b"x" * 100


@pytest.fixture
def shelf(tmp_path: Path) -> FilledStore:
    return FilledStore(tmp_path / "store")


def latest(shelf: FilledStore, cluster: str = "") -> SelectedSnapshot:
    return find(shelf.store, SnapshotReference(shelf.url, latest="verified"), NOW, cluster)


def at(shelf: FilledStore, hours: float) -> SelectedSnapshot:
    moment = (NOW - timedelta(hours=hours)).isoformat()
    return find(shelf.store, SnapshotReference(shelf.url, at=moment), NOW)


def test_latest_selects_the_newest_verified_snapshot(shelf: FilledStore) -> None:
    shelf.put(SMALL, hours=30)
    wanted = shelf.put(SMALL, hours=3, recipients=(PUBLIC,))
    shelf.put(SMALL, hours=2, verified=False)
    found = latest(shelf)
    assert (found.name, found.sidecar, found.size) == (wanted.name, wanted, wanted.stored.size)
    assert (found.sha256, found.plain_size, found.taken) == (wanted.sha256, 100, NOW - timedelta(hours=3))


def test_the_newest_verified_one_until_a_time(shelf: FilledStore) -> None:
    names = {hours: shelf.put(SMALL, hours=hours).name for hours in (1, 5, 9)}
    shelf.put(SMALL, hours=6, verified=False)
    assert at(shelf, 5).name == names[5]
    assert at(shelf, 5.5).name == names[9]
    assert at(shelf, -5).name == names[1]
    with raises_golden(NoneFits, match="2026-04-09 04:00:00 UTC"):
        at(shelf, 10)


def test_by_a_clock_that_is_behind_no_old_one_is_the_newest(shelf: FilledStore) -> None:
    old = shelf.put(SMALL, hours=30)
    newest = shelf.put(SMALL, hours=-1)
    with raises_golden(NoneFits, match=newest.name):
        latest(shelf)
    assert at(shelf, 2).name == old.name
    assert find(shelf.store, SnapshotReference(shelf.url, newest.name), NOW).name == newest.name


def test_a_snapshot_of_another_cluster_is_never_used_as_a_fallback(shelf: FilledStore) -> None:
    """Where the cluster's own are not verified, or too young, no other cluster's takes their place."""
    shelf.put(SMALL, hours=5, cluster="prod-eu1")
    mine = shelf.put(SMALL, hours=3, cluster="prod-eu2", verified=False)
    with raises_golden(NoneFits) as caught:
        latest(shelf, "prod-eu2")
    assert mine.name in caught.value.what
    assert "prod-eu1" not in caught.value.what
    shelf.put(SMALL, hours=1, cluster="prod-eu2")
    with raises_golden(NoneFits):
        find(shelf.store, SnapshotReference(shelf.url, at=(NOW - timedelta(hours=4)).isoformat()), NOW, "prod-eu2")


def test_what_is_not_whole_is_never_chosen(shelf: FilledStore) -> None:
    """A file without a sidecar is half-written; one with another's, or with a damaged one, is not ours to trust."""
    good = shelf.put(SMALL, hours=9)
    half = shelf.put(SMALL, hours=1)
    (shelf.path / (half.name + SUFFIX)).unlink()
    damaged, others, huge = (shelf.put(SMALL, hours=hours) for hours in (2, 3, 4))
    (shelf.path / (damaged.name + SUFFIX)).write_text("{")
    shelf.write(good, others.name)
    (shelf.path / (huge.name + SUFFIX)).write_text("x" * (MAX_BYTES + 1))
    (shelf.path / "README.txt").write_text("foreign")
    (shelf.path / ("gone-20260409t140000z-3f2a.db" + SUFFIX)).write_text("{}")
    assert latest(shelf).name == good.name
    faults = {seen.name: seen.why for seen in catalogue.read(shelf.store, NOW).items}
    assert good.name in faults[others.name]
    golden(*(faults.pop(bad.name) for bad in (half, damaged, others, huge)))
    assert faults == {good.name: ""}


def test_where_none_fits_it_is_told_what_there_is(shelf: FilledStore) -> None:
    with raises_golden(NoneFits) as caught:
        latest(shelf)
    assert shelf.url in caught.value.what
    names = [shelf.put(SMALL, hours=hours, verified=False).name for hours in (1, 100, 200, 300)]
    with raises_golden(NoneFits, match=f"{names[0]}.*{names[1]}"):
        latest(shelf)


def test_a_store_of_several_clusters(shelf: FilledStore) -> None:
    """The newest of all may be another cluster's: nobody guesses."""
    mine = shelf.put(SMALL, hours=5, cluster="prod")
    shelf.put(SMALL, hours=1, cluster="staging")
    assert latest(shelf, "prod").name == mine.name
    with raises_golden(NoneFits):
        latest(shelf, "other")
    shelf.put(SMALL, hours=0.5, cluster="other", verified=False)
    with raises_golden(NoneFits):
        latest(shelf, "other")
    with raises_golden(NoneFits):
        latest(shelf, "another")


def test_the_only_cluster_in_a_store_may_have_another_name_than_the_plan(shelf: FilledStore) -> None:
    only = shelf.put(SMALL)
    assert latest(shelf, "restore-drill").name == only.name


def test_a_snapshot_can_be_selected_by_its_name(shelf: FilledStore) -> None:
    wanted = shelf.put(SMALL, verified=False)
    shelf.put(SMALL, hours=0.1)
    assert find(shelf.store, SnapshotReference(shelf.url, wanted.name), NOW).sidecar == wanted


def test_a_plain_file_of_another_tool_needs_no_sidecar(shelf: FilledStore) -> None:
    (shelf.path / "etcd.db").write_bytes(SMALL)
    found = find(shelf.store, SnapshotReference(shelf.url, "etcd.db"), NOW)
    assert (found.sidecar, found.size, found.plain_size, found.sha256) == (None, 100, 100, "")
    assert found.taken is not None


@pytest.mark.parametrize("name", ["etcd-snapshot-m1-1719006129", "2021-03-29T06:19:55Z_etcd", "daily.snapshot"])
def test_a_plain_file_needs_no_ending(shelf: FilledStore, name: str) -> None:
    (shelf.path / name).write_bytes(SMALL)
    assert find(shelf.store, SnapshotReference(shelf.url, name), NOW).size == 100


def test_a_folder_named_as_a_snapshot_gets_the_advice_to_add_latest(shelf: FilledStore) -> None:
    """Somebody left out which of its snapshots is meant."""
    with pytest.raises(NoneFits) as caught:
        find(shelf.store, SnapshotReference(shelf.url, "prod-eu1"), NOW)
    assert f"{shelf.url}/prod-eu1?latest=verified" in caught.value.do


@pytest.mark.parametrize("name", ["a-20260409t140000z-3f2a.db.zst", "a.db.age", "a.db.zst.age"])
def test_a_compressed_or_encrypted_snapshot_needs_its_sidecar(shelf: FilledStore, name: str) -> None:
    (shelf.path / name).write_bytes(SMALL)
    with raises_golden(NoneFits, match=name):
        find(shelf.store, SnapshotReference(shelf.url, name), NOW)


def test_a_name_that_is_not_there(shelf: FilledStore) -> None:
    there = shelf.put(SMALL)
    with raises_golden(NoneFits, match=there.name):
        find(shelf.store, SnapshotReference(shelf.url, "none.db"), NOW)
    with raises_golden(NoneFits):
        find(FilledStore(shelf.path / "empty").store, SnapshotReference("x", "none.db"), NOW)


def test_the_sidecar_of_another_snapshot_is_refused(shelf: FilledStore) -> None:
    one, other = shelf.put(SMALL), shelf.put(SMALL)
    shelf.write(one, other.name)
    with raises_golden(NoneFits, match=one.name):
        find(shelf.store, SnapshotReference(shelf.url, other.name), NOW)


class Flaky(LocalStore):
    """Withholds one file."""

    withheld = ""

    def read(self, name: str) -> Iterator[bytes]:
        if name == self.withheld:
            raise StoreTrouble("the store did not answer", "try again")
        return super().read(name)


def test_a_store_that_withholds_a_sidecar_does_not_make_an_older_one_the_newest(shelf: FilledStore) -> None:
    shelf.put(SMALL, hours=9)
    newest = shelf.put(SMALL, hours=1)
    flaky = Flaky(shelf.path)
    flaky.withheld = newest.name + SUFFIX
    with pytest.raises(StoreTrouble, match="did not answer"):
        find(flaky, SnapshotReference(shelf.url, latest="verified"), NOW)


def test_a_missing_store_is_an_error(tmp_path: Path) -> None:
    with pytest.raises(StoreTrouble, match="No such file"):
        find(LocalStore(tmp_path / "none"), SnapshotReference("file:///none", latest="verified"), NOW)


def test_sidecars_are_read_side_by_side_where_a_store_takes_that(shelf: FilledStore) -> None:
    class Slow(LocalStore):
        parallel_requests = 4
        all_in = threading.Barrier(4)

        def read(self, name: str) -> Iterator[bytes]:
            self.all_in.wait(10)  # who comes alone never gets on
            return super().read(name)

    for hours in range(4):
        shelf.put(SMALL, hours=hours)
    assert len([s for s in catalogue.read(Slow(shelf.path), NOW).items if s.sidecar]) == 4


def test_the_newest_comes_first(shelf: FilledStore) -> None:
    names = {hours: shelf.put(SMALL, hours=hours).name for hours in (7, 1, 3)}
    assert [seen.name for seen in catalogue.read(shelf.store, NOW).items] == [names[1], names[3], names[7]]


def test_a_newer_programs_sidecar_is_understood(shelf: FilledStore) -> None:
    one = shelf.put(SMALL)
    path = shelf.path / (one.name + SUFFIX)
    path.write_text(path.read_text().replace('"revision"', '"later": 1, "revision"'))
    assert latest(shelf).sidecar == one


def test_the_age_of_a_snapshot_has_the_recorded_wording() -> None:
    golden(*(f"{hours} hours: {describe_age(NOW - timedelta(hours=hours), NOW)}" for hours in (0.5, 60, 100, -2)))


def test_the_name_decides_between_two_snapshots_of_the_same_second(shelf: FilledStore) -> None:
    one, two = shelf.put(SMALL), shelf.put(SMALL)
    assert latest(shelf).name == max(one.name, two.name)


@pytest.mark.parametrize("newer", [min, max])
def test_prune_keeps_the_snapshot_that_latest_takes_among_those_of_one_second(shelf: FilledStore, newer) -> None:
    wanted = newer(shelf.put(SMALL), shelf.put(SMALL), key=lambda sidecar: sidecar.name)
    shelf.write(replace(wanted, revision=wanted.revision + 1))
    listed = catalogue.read(shelf.store, NOW)
    assert latest(shelf).name == listed.items[0].name == wanted.name
    assert [one.name for one in decide(listed, "prod", RetentionCounts(last=1), NOW).kept] == [wanted.name]

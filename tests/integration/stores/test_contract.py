"""What every store must do, tried on each kind with a real server."""

import gzip
import hashlib
import os
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta

import pytest

from runbook.plan.snapshot_url import SnapshotReference
from runbook.snapshots.sources.opening import held_copy
from runbook.snapshots.sources.selection import find
from runbook.snapshots.stores.base import AlreadyThere, NotThere, Store, StoreTrouble
from tests.integration.stores.conftest import Site
from tests.support import cluster_data
from tests.support.cron_backups import at_revision
from tests.support.golden_errors import raises_golden

pytestmark = [pytest.mark.stores, pytest.mark.gate("samples", most=12)]
NAME = "prod-eu1-20260409t140000z-3f2a.db.zst.age"
SIZES = [
    pytest.param(0, id="empty"),
    pytest.param(1, id="one-byte"),
    pytest.param(5_000_000, id="less-than-a-part"),
    pytest.param(8 << 20, id="exactly-a-part"),
    pytest.param((8 << 20) + 1, id="a-part-and-a-byte"),
    pytest.param(30_000_000, id="many-parts"),
]
"""About the size of a part, on both sides of it."""


def split_into_pieces(data: bytes, size: int = 700_001) -> Iterator[bytes]:
    for at in range(0, len(data), size):
        yield data[at : at + size]


def list_names(store: Store) -> list[str]:
    return [entry.name for entry in store.entries()]


@pytest.mark.parametrize("size", SIZES)
def test_what_is_written_is_read(site: Site, size: int) -> None:
    store, data = site.open(), os.urandom(size)
    store.write(NAME, split_into_pieces(data))
    assert b"".join(store.read(NAME)) == data
    [entry] = store.entries()
    assert entry.name == NAME
    assert entry.size == size
    assert abs(entry.modified_at - datetime.now(UTC)) < timedelta(minutes=2)
    assert site.left() == []


@pytest.mark.parametrize("size", [pytest.param(100, id="one-part"), pytest.param(20_000_000, id="many-parts")])
def test_an_existing_file_is_overwritten_only_on_request(site: Site, size: int) -> None:
    store = site.open()
    store.write(NAME, [b"old"])
    with pytest.raises(AlreadyThere, match=NAME):
        store.write(NAME, split_into_pieces(os.urandom(size)))
    assert b"".join(store.read(NAME)) == b"old"
    new = os.urandom(size)
    store.write(NAME, split_into_pieces(new), overwrite=True)
    assert b"".join(store.read(NAME)) == new
    assert site.left() == []


@pytest.mark.parametrize("size", [pytest.param(100, id="one-part"), pytest.param(40_000_000, id="many-parts")])
def test_a_source_that_breaks_leaves_nothing_and_tells_its_own_reason(site: Site, size: int) -> None:
    def read_until_the_link_breaks() -> Iterator[bytes]:
        yield from split_into_pieces(os.urandom(size))
        raise ConnectionError("the link to the host is lost")

    store = site.open()
    with pytest.raises(ConnectionError, match="the link to the host is lost"):
        store.write(NAME, read_until_the_link_breaks())
    assert list_names(store) == []
    assert site.left() == []


def test_a_source_that_breaks_leaves_what_was_there(site: Site) -> None:
    def read_until_the_link_breaks() -> Iterator[bytes]:
        yield os.urandom(20_000_000)
        raise ConnectionError("the link to the host is lost")

    store = site.open()
    store.write(NAME, [b"old"])
    with pytest.raises(ConnectionError):
        store.write(NAME, read_until_the_link_breaks(), overwrite=True)
    assert b"".join(store.read(NAME)) == b"old"


def test_reading_a_missing_file_fails_and_removing_it_does_not(site: Site) -> None:
    store = site.open()
    assert store.entries() == []
    with pytest.raises(NotThere, match=NAME):
        list(store.read(NAME))
    store.remove(NAME)


def test_a_removed_file_is_no_longer_listed(site: Site) -> None:
    store = site.open()
    store.write(NAME, [b"x"])
    store.remove(NAME)
    assert list_names(store) == []


def test_others_files_are_listed_and_what_lies_deeper_is_not(site: Site) -> None:
    site.foreign("notes.txt", b"by hand")
    site.foreign("other/deeper.db", b"another cluster's")
    store = site.open()
    store.write(NAME, [b"x"])
    assert list_names(store) == sorted([NAME, "notes.txt"])
    assert b"".join(store.read("notes.txt")) == b"by hand"
    with raises_golden(ValueError):
        list(store.read("../deeper.db"))


def test_a_version_changes_with_the_content(site: Site) -> None:
    store = site.open()
    store.write(NAME, [b"one"])
    first = store.version(NAME)
    assert bool(first) == bool(site.server)
    assert store.version(NAME) == first
    assert store.version("missing.db") == ""
    store.write(NAME, [b"two"], overwrite=True)
    assert not first or store.version(NAME) != first


def test_the_newest_good_backup_of_another_tool(site: Site) -> None:
    site.foreign("etcd-2026-04-10.db.gz", gzip.compress(at_revision(2000))[:-50])
    site.foreign("etcd-2026-04-09_02:00:01/snapshot.db", at_revision(1000))
    site.foreign(
        "staging/etcd-2026-04-11.db", at_revision(3000, cluster_data.real_cluster_keys(cluster_data.OTHER_UID))
    )
    store = site.open()
    found = find(store, SnapshotReference(store.url, latest="verified"), datetime.now(UTC))
    held_copy.release_all()
    assert found.name == "etcd-2026-04-09_02:00:01/snapshot.db"
    assert len(found.choice.reading.find_skipped(found.choice.ranking)) == 2


@pytest.mark.parametrize(
    "name",
    [
        pytest.param("a", id="one-letter"),
        pytest.param("9-x_y.Z", id="digit-first-and-upper-case"),
        pytest.param("with space.db", id="space"),
        pytest.param("a+b=c@d,e.db", id="reserved-in-urls"),
        pytest.param("50%.db", id="percent-sign"),
        pytest.param("ünï.db", id="not-ascii"),
        pytest.param("~x'(1)!.db", id="special-in-shells"),
        pytest.param("a#b?c&d", id="fragment-and-query"),
    ],
)
def test_files_with_unusual_names_can_be_written_read_and_removed(site: Site, name: str) -> None:
    store = site.open()
    store.write(name, [name.encode()])
    assert list_names(store) == [name]
    assert b"".join(store.read(name)) == name.encode()
    store.remove(name)
    assert list_names(store) == []


@pytest.mark.parametrize(
    "name",
    [
        pytest.param("", id="empty"),
        pytest.param(".", id="the-directory-itself"),
        pytest.param("..", id="the-parent-directory"),
        pytest.param("a/../../b", id="up-through-a-subdirectory"),
        pytest.param("/etc/passwd", id="an-absolute-path"),
    ],
)
def test_names_that_lead_elsewhere(site: Site, name: str) -> None:
    store = site.open()
    for work in (lambda: list(store.read(name)), lambda: store.remove(name), lambda: store.write(name, [b"x"])):
        with raises_golden(ValueError):
            work()


def test_a_folder_of_other_tools_is_never_changed(site: Site) -> None:
    store = site.open()
    for work in (lambda: store.remove("a/b"), lambda: store.write("a/b", [b"x"])):
        with pytest.raises(ValueError, match="a/b"):
            work()


def test_a_hundred_sidecars_are_all_listed(site: Site) -> None:
    store = site.open()
    for number in range(100):
        store.write(f"a-{number:03d}.db.json", [b"{}"])
    assert list_names(store) == [f"a-{number:03d}.db.json" for number in range(100)]


@pytest.mark.parametrize("size", [pytest.param(1000, id="one-part"), pytest.param(20_000_000, id="many-parts")])
def test_one_of_two_concurrent_writers_of_a_name_wins_with_a_whole_file(site: Site, size: int) -> None:
    """One of them has it, the other one is told; whoever it is, it is whole."""
    told: list[BaseException] = []
    both = threading.Barrier(2)
    data = [bytes([number]) * size for number in (1, 2)]

    def write(number: int) -> None:
        def read_when_both_have_begun() -> Iterator[bytes]:
            both.wait(30)  # the first look has been taken by both
            yield from split_into_pieces(data[number])

        try:
            site.open().write(NAME, read_when_both_have_begun())
        except AlreadyThere as error:
            told.append(error)

    threads = [threading.Thread(target=write, args=(number,)) for number in range(2)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join(120)
    store = site.open()
    assert b"".join(store.read(NAME)) in data
    assert list_names(store) == [NAME]
    # Of two large ones that end in the same milliseconds, a bucket tells nobody: docs/dev/backups.md says so.
    assert len(told) == 1 or (size > 8 << 20 and site.kind != "file")
    assert site.left() == []


def test_a_prefix_with_and_without_a_slash(bucket: Site) -> None:
    bucket.open("/").write(NAME, [b"x"])
    assert list_names(bucket.open()) == [NAME]
    assert bucket.open().url == bucket.open("/").url


def test_a_bucket_works_without_a_prefix(bucket: Site) -> None:
    bucket.prefix = ""
    store = bucket.open()
    store.write(NAME, [b"x"])
    try:
        assert NAME in list_names(store)
        assert "deep" not in list_names(store)
    finally:
        store.remove(NAME)


def test_a_prefix_does_not_match_a_longer_prefix(bucket: Site) -> None:
    bucket.open("-not").write(NAME, [b"x"])
    assert list_names(bucket.open()) == []


PEAK = r"""
import os, re, sys
from runbook.plan.plan import StoreLocation
from runbook.snapshots.stores.buckets import ObjectStorage
store, count = ObjectStorage(StoreLocation(sys.argv[1], endpoint=sys.argv[2])), int(sys.argv[3])
block = os.urandom(1 << 20)
store.write("big.db", (block for _ in range(count)))
assert sum(map(len, store.read("big.db"))) == count << 20
print(int(re.search(r"VmHWM:\s+(\d+)", open("/proc/self/status").read())[1]) // 1024)
"""


def test_memory_does_not_grow_with_the_snapshot(bucket: Site) -> None:
    def measure_peak_memory(count: int) -> int:
        place = bucket.place(f"/{count}")
        argv = [sys.executable, "-c", PEAK, place.url, place.endpoint, str(count)]
        return int(subprocess.run(argv, check=True, capture_output=True, text=True).stdout)

    small, large = measure_peak_memory(40), measure_peak_memory(200)
    assert large < 150
    assert large < small + 30


def test_what_is_read_is_asked_for_in_pieces(site: Site) -> None:
    """Who reads slowly does not have it all in memory; who stops half-way stops the server too."""
    store = site.open()
    data = os.urandom(20_000_000)
    store.write(NAME, split_into_pieces(data))
    reading = store.read(NAME)
    first = next(iter(reading))
    time.sleep(0.3)
    assert len(first) <= 2 << 20
    assert hashlib.sha256(first + b"".join(reading)).digest() == hashlib.sha256(data).digest()
    before = threading.active_count()
    again = iter(store.read(NAME))
    next(again)
    del again
    for _ in range(50):
        if threading.active_count() <= before:
            break
        time.sleep(0.1)
    assert threading.active_count() <= before


def test_reading_a_small_file_fails_above_its_size_limit(site: Site) -> None:
    store = site.open()
    store.write(NAME, [b"x" * 100])
    assert store.read_small(NAME, 100) == b"x" * 100
    with pytest.raises(StoreTrouble, match=" 99"):
        store.read_small(NAME, 99)

"""The bbolt reader, on files of its own making, in every shape and damaged in every way; real ones are in *_etcd."""

import os
import struct
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from runbook.snapshots.etcd_files.format import bolt
from runbook.snapshots.etcd_files.format.bolt import Database, NotBolt
from tests.support.examples import examples
from tests.support.golden_errors import raises_golden
from tests.support.patience import scale_seconds
from tests.support.snapshot_file import Entry, Writer, branch, database, leaf, opened, revision


def last(data: bytes) -> int:
    with opened(data) as fd:
        return Database(fd, len(data)).last_revision()


@given(
    mains=st.lists(st.integers(1, 2**62), unique=True, max_size=60).map(sorted),
    fan=st.integers(1, 9),
    value=st.sampled_from([0, 1, 100, 5000]),
    page_size=st.sampled_from([4096, 8192, 65536]),
    buckets=st.integers(0, 5),
)
@settings(max_examples=examples(150), deadline=None)
def test_the_last_revision_is_found_in_every_shape(
    mains: list[int], fan: int, value: int, page_size: int, buckets: int
) -> None:
    assert last(database(mains, fan, value, page_size, buckets=buckets)) == (mains[-1] if mains else 0)


@given(mains=st.lists(st.integers(1, 2**62), unique=True, max_size=9).map(sorted))
def test_the_last_revision_is_found_in_an_inline_bucket(mains: list[int]) -> None:
    assert last(database(mains, inline=True)) == (mains[-1] if mains else 0)


REVISION_OF_AUTH: Entry = (0, b"authRevision", bytes(8))


@pytest.mark.parametrize(
    ("auth", "alarms", "told"),
    [
        ([], [], (False, False)),
        ([(0, b"authEnabled", b"\0"), REVISION_OF_AUTH], [], (False, False)),
        ([(0, b"authEnabled", b"\1"), REVISION_OF_AUTH], [(0, b"\x08\x07\x10\x01", b"")], (True, True)),
        ([REVISION_OF_AUTH], [(0, b"\x10\x01", b"")], (False, True)),
        ([(0, b"authEnable", b"\1"), (0, b"authEnabled2", b"\1")], [], (False, False)),
    ],
)
def test_enabled_authentication_and_alarms_are_read_from_the_database(
    auth: list[Entry], alarms: list[Entry], told: tuple[bool, bool]
) -> None:
    data = database([1, 2], auth=auth, alarms=alarms)
    with opened(data) as fd:
        found = Database(fd, len(data))
        assert (found.has_auth_enabled(), found.has_alarms()) == told
    bare = database([1, 2], buckets=0)
    with opened(bare) as fd:
        found = Database(fd, len(bare))
        assert (found.has_auth_enabled(), found.has_alarms()) == (False, False), "an etcd older than these buckets"


def test_a_tombstone_is_a_revision() -> None:
    writer = Writer()
    inner = writer.tree([(0, revision(4), b"x"), (0, revision(9, 2, tombstone=True), b"x")], 3)
    root = writer.tree([(1, b"key", struct.pack("<QQ", inner, 0))], 3)
    assert last(writer.file(root)) == 9


def test_the_newer_meta_page_counts_and_the_other_serves_where_it_is_damaged() -> None:
    writer = Writer()
    roots = []
    for main in (5, 6):
        inner = writer.tree([(0, revision(main), b"x")], 3)
        roots.append(writer.tree([(1, b"key", struct.pack("<QQ", inner, 0))], 3))
    writer.pages[0] = writer.meta(0, roots[0], 10)
    writer.pages[1] = writer.meta(1, roots[1], 11)
    data = bytearray(b"".join(writer.pages))
    assert last(bytes(data)) == 6
    data[4096 + 16 + 40] ^= 1  # the newer: the older one's tree is still there
    assert last(bytes(data)) == 5
    data[16 + 40] ^= 1
    with raises_golden(NotBolt):
        last(bytes(data))


def test_the_second_meta_page_serves_alone() -> None:
    data = bytearray(database([7]))
    data[16:80] = bytes(64)
    assert last(bytes(data)) == 7


@pytest.mark.parametrize(
    "data",
    [b"", b"\0" * 100000, struct.pack(">QHHIII", 0, 4, 0, 0, 0xED0CDAED, 2).ljust(20000, b"\0")],
    ids=["empty", "no magic", "big-endian"],
)
def test_a_file_that_is_not_a_bbolt_database_is_refused(data: bytes) -> None:
    with raises_golden(NotBolt):
        last(data)


def test_another_programs_database() -> None:
    writer = Writer()
    root = writer.tree([(1, b"buckets", struct.pack("<QQ", 2, 0))], 3)
    with raises_golden(NotBolt):
        last(writer.file(root))


def test_a_database_whose_key_entry_is_not_a_bucket_is_refused() -> None:
    writer = Writer()
    root = writer.tree([(0, b"key", struct.pack("<QQ", 2, 0))], 3)
    with raises_golden(NotBolt):
        last(writer.file(root))


def test_a_circle_ends() -> None:
    writer = Writer()
    circle = len(writer.pages)
    writer.add(*branch([(revision(1), circle)]))
    root = writer.tree([(1, b"key", struct.pack("<QQ", circle, 0))], 3)
    with raises_golden(NotBolt):
        last(writer.file(root))


def test_a_circle_above_the_bucket_ends() -> None:
    writer = Writer()
    circle = len(writer.pages)
    writer.add(*branch([(b"a", circle)]))
    with raises_golden(NotBolt):
        last(writer.file(circle))


def small(page: tuple[int, int, bytes]) -> Writer:
    """Meta pages, freelist, the bucket's page 3 as given, and the root page."""
    writer = Writer()
    writer.add(*page)
    root = writer.tree([(1, b"key", struct.pack("<QQ", 3, 0))], 3)
    writer.file(root)
    return writer


DAMAGE: list[tuple[tuple[int, int, bytes], str]] = [  # what stands for the bucket's page, and the name of the case
    ((0x10, 1, b""), "unknown type 0x10"),
    ((0x01, 0, b""), "empty branch page"),
    (branch([(b"a", 999)]), "invalid page 999"),
    (branch([(b"a", 1)]), "invalid page 1"),
    ((0x02, 400, leaf([(0, revision(1), b"x")])[2]), "too many elements"),
    ((0x02, 1, struct.pack("<IIII", 0, 5000, 17, 0)), "key beyond its page"),
    ((0x02, 1, struct.pack("<IIII", 0, 16, 17, 4096) + revision(1)), "value beyond its page"),
    (leaf([(0, b"short", b"x")]), "short revision"),
    (leaf([(0, revision(1).replace(b"_", b"-"), b"x")]), "revision with another separator"),
    (leaf([(0, b"\xff" + revision(1)[1:], b"x")]), "negative revision"),
    (leaf([(0, revision(1) + b"tt", b"x")]), "long revision"),
]


@pytest.mark.parametrize("page", [pytest.param(page, id=name) for page, name in DAMAGE])
def test_each_damage_is_named(page: tuple[int, int, bytes]) -> None:
    with raises_golden(NotBolt):
        last(b"".join(small(page).pages))


def test_a_page_in_another_s_place() -> None:
    writer = small(leaf([(0, revision(1), b"x")]))
    writer.pages[3] = struct.pack("<Q", 4) + writer.pages[3][8:]
    with raises_golden(NotBolt):
        last(b"".join(writer.pages))


def test_a_page_that_goes_on_past_the_end() -> None:
    writer = small(leaf([(0, revision(1), b"x")]))
    writer.pages[3] = writer.pages[3][:12] + struct.pack("<I", 2) + writer.pages[3][16:]
    with raises_golden(NotBolt):
        last(b"".join(writer.pages))


@given(st.data())
@settings(max_examples=examples(400), deadline=None)
def test_random_damage_gives_a_clean_error_or_a_result(data: st.DataObject) -> None:
    raw = bytearray(database([1, 2, 3, 4, 5], fan=2, inline=data.draw(st.booleans())))
    used = [i for i, b in enumerate(raw) if b]
    spots = st.one_of(st.sampled_from(used), st.integers(0, len(raw) - 1))
    for _ in range(data.draw(st.integers(1, 8))):
        raw[data.draw(spots)] = data.draw(st.integers(0, 255))
    if data.draw(st.booleans()):  # so that damage below the meta pages, too, is reached with other sizes
        raw = raw[: data.draw(st.integers(0, len(raw)))]
    with suppress(NotBolt):
        assert isinstance(last(bytes(raw)), int)
    for ask in (Database.has_auth_enabled, Database.has_alarms):
        with opened(bytes(raw)) as fd, suppress(NotBolt):
            assert isinstance(ask(Database(fd, len(raw))), bool)


@given(st.binary(max_size=3000))
def test_a_valid_meta_page_followed_by_noise_is_refused(noise: bytes) -> None:
    writer = Writer(512)
    writer.pages += [b""] * 4
    data = writer.meta(0, 3, 5) + writer.meta(1, 3, 4) + bytes(512) + noise.ljust(3 * 512, b"\xff")
    with pytest.raises(NotBolt):
        last(data)


def test_finding_the_last_revision_reads_only_a_few_bytes(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    path = tmp_path / "db"
    path.write_bytes(database(list(range(1, 3000)), fan=50, value=500))
    read, pread = [0], os.pread

    def counted(fd: int, length: int, offset: int) -> bytes:
        read[0] += length
        return pread(fd, length, offset)

    monkeypatch.setattr(os, "pread", counted)
    with path.open("rb") as file:
        assert Database(file.fileno(), path.stat().st_size).last_revision() == 2999
    assert read[0] < 4096


def everything(data: bytes) -> tuple[int, str]:
    """How many elements were read before it was over, and why it was refused."""
    began, count = time.process_time(), 0
    with opened(data) as fd:
        try:
            for _ in bolt.Database(fd, len(data)).newest_first(b"key"):
                count += 1
        except bolt.NotBolt as error:
            return count, str(error)
        finally:
            assert time.process_time() - began < scale_seconds(2)
    return count, ""


def crafted(add: Callable[[Writer], int]) -> bytes:
    """A file whose bucket ``key`` has the root that ``add`` makes."""
    writer = Writer()
    inner = struct.pack("<QQ", add(writer), 0)
    return writer.file(writer.add(*leaf([(1, b"key", inner)])))


def shared_leaf(writer: Writer) -> int:
    """One leaf of 65 elements under branches of 65,535 each."""
    page = writer.add(*leaf([(0, revision(n), b"v" * 20) for n in range(65)]))
    lower = writer.add(*branch([(b"", page)] * 65_535))
    return writer.add(*branch([(b"", lower)] * 65_535))


def ladder(writer: Writer) -> int:
    """Two ways at each of thirty floors."""
    page = writer.add(*leaf([(0, revision(1), b"v")]))
    for _ in range(30):
        page = writer.add(*branch([(b"", page)] * 2))
    return page


def circle(writer: Writer) -> int:
    number = len(writer.pages)
    return writer.add(*branch([(b"", number)]))


def overlapping(writer: Writer) -> int:
    """Leaves that all go on to the end of the file, over each other."""
    first = len(writer.pages)
    pages = 400
    for n in range(pages):
        overflow = pages - n - 1
        count = min(65_535, (overflow + 1) * 4096 // 16 - 1)
        raw = struct.pack("<QHHI", first + n, 0x02, count, overflow)
        writer.pages.append(raw + struct.pack("<IIII", 0, 16 * count, 0, 0) * (4080 // 16))
    return writer.add(*branch([(b"", first + n) for n in range(pages)]))


def sharing(writer: Writer) -> int:
    """Leaves of long pages whose elements all have the same 64 KiB for a key."""
    numbers = []
    for _ in range(60):
        count = 2000
        heads = b"".join(struct.pack("<IIII", 0, 16 * (count - n), 30_000, 0) for n in range(count))
        numbers.append(writer.add(0x02, count, heads + b"k" * 30_000))
    return writer.add(*branch([(b"", number) for number in numbers]))


@pytest.mark.slow
@pytest.mark.parametrize("shape", [shared_leaf, ladder, circle, overlapping, sharing], ids=lambda s: s.__name__)
def test_a_crafted_tree_is_refused_after_a_bounded_number_of_entries(shape: Callable[[Writer], int]) -> None:
    count, why = everything(crafted(shape))
    assert count < 100_000
    assert why


def test_pages_without_end_in_the_meta_page_take_no_memory() -> None:
    writer = Writer()
    data = bytearray(crafted(lambda w: w.tree([(0, revision(n), b"v") for n in range(50)], 3)))
    del writer
    for number in (0, 1):
        body = bytearray(data[number * 4096 + 16 : number * 4096 + 16 + 56])
        struct.pack_into("<Q", body, 40, 2**62)
        data[number * 4096 + 16 : number * 4096 + 80] = body + struct.pack("<Q", bolt.fnv1a(bytes(body)))
    assert everything(bytes(data)) == (50, "")

"""Each rule that shows a damaged database, on files that are written by hand."""

import struct

import pytest

from runbook.snapshots.etcd_files.format.bolt import Database, NotBolt
from runbook.snapshots.etcd_files.format.verification import verified_changes
from runbook.snapshots.etcd_files.wal.records import encode_message
from tests.support.snapshot_file import Writer, revision


def put(main, key, created=None, version=1, sub=0, lease=0):
    return 0, revision(main, sub), encode_message(key, created or main, main, version, b"value", lease)


def delete(main, key):
    return 0, revision(main, 0, True), encode_message(key)


WHOLE = [
    put(3, b"/kept"),
    put(7, b"/a", 2, 4),
    put(11, b"/a", 2, 5),
    put(12, b"/b", lease=77),
    put(12, b"/c", sub=1),
    delete(13, b"/a"),
    put(14, b"/a"),
    put(15, b"/d"),
]


def written(entries, compacted=10, finished=10):
    writer = Writer()
    meta = [(0, b"finishedCompactRev", revision(finished)), (0, b"scheduledCompactRev", revision(compacted))]
    buckets = [
        (1, name, struct.pack("<QQ", writer.tree(held, 3), 0)) for name, held in (("key", entries), ("meta", meta))
    ]
    return writer.file(writer.tree([(flags, name.encode(), root) for flags, name, root in buckets], 3))


def verified(data):
    return list(verified_changes(Database(lambda at, length: data[at : at + length], len(data))))


def test_a_whole_database_is_read_newest_first():
    found = [(key, deletes, lease) for key, deletes, lease, *_ in verified(written(WHOLE))]
    assert found[1:5] == [(b"/a", False, 0), (b"/a", True, 0), (b"/c", False, 0), (b"/b", False, 77)]


def test_what_etcd_itself_leaves_is_whole():
    assert verified(written([put(5, b"/a", 2, 3), *WHOLE[1:]], finished=4)), "a compaction that is not finished"
    assert verified(written([put(3, b"/a"), (0, revision(1003), b"")], 1003, 0)), "a bump"
    assert verified(written([put(3, b"/a"), delete(10, b"/b")])), "a deletion at the compacted revision"
    assert verified(written([], 0, 0)) == []


@pytest.mark.parametrize("number", [1, 2, 3, 5, 6])
def test_a_missing_entry_is_found(number):
    """Not one that nothing refers to: the newest, the last of a revision, or an unchanged key below the compaction."""
    with pytest.raises(NotBolt):
        verified(written(WHOLE[:number] + WHOLE[number + 1 :]))


@pytest.mark.parametrize(
    "entries",
    [
        pytest.param([WHOLE[1], WHOLE[0], *WHOLE[2:]], id="keys-out-of-order"),
        pytest.param([put(2, b"/kept"), *WHOLE], id="compacted-entry-is-back"),
        pytest.param([(0, revision(4), WHOLE[0][2]), *WHOLE[1:]], id="wrong-revision"),
        pytest.param([WHOLE[0], put(7, b"/a", 2, 3), *WHOLE[2:]], id="wrong-version"),
        pytest.param([(0, revision(3), WHOLE[0][2] + b"x"), *WHOLE[1:]], id="bytes-behind-the-value"),
        pytest.param(WHOLE[:2] + WHOLE[3:], id="first-revision-after-the-compaction"),
    ],
)
def test_entries_that_etcd_does_not_write_are_found(entries):
    with pytest.raises(NotBolt):
        verified(written(entries))


def test_a_page_with_keys_of_another_part_of_the_tree_is_found():
    data = bytearray(written([put(main, b"/%d" % main) for main in range(2, 11)], 20, 20))
    data[3 * 4096 + 8 : 4 * 4096] = data[5 * 4096 + 8 : 6 * 4096]
    with pytest.raises(NotBolt):
        verified(bytes(data))


def test_a_first_key_that_its_parent_does_not_have_is_found():
    data = bytearray(written([put(main, b"/%d" % main) for main in range(2, 11)], 20, 20))
    assert verified(bytes(data))
    data[data.index(revision(5)) + 16] = 1
    with pytest.raises(NotBolt):
        verified(bytes(data))


@pytest.mark.parametrize("count", [0, 1, 2])
def test_a_page_that_claims_fewer_entries_is_found_also_below_the_compaction(count):
    data = bytearray(written([put(main, b"/%d" % main) for main in range(2, 11)], 20, 20))
    data[3 * 4096 + 10] = count
    with pytest.raises(NotBolt):
        verified(bytes(data))

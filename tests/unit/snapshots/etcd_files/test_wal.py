"""The reader of etcd's log, on logs that are written by hand; the real etcd's are in ``test_real_log.py``."""

import dataclasses

import google_crc32c
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from runbook.snapshots.etcd_files.wal import records
from runbook.snapshots.etcd_files.wal.summary import Log, LogTail, commit_record, highest_revision
from runbook.snapshots.etcd_files.wal.writes import Write
from tests.support.examples import examples
from tests.support.golden_errors import raises_golden
from tests.support.wal import CLUSTER, NODE, LogFiles, new_cluster_log, proto, put, read

ZEROS = bytes(128 * 1024)


def grow(files: LogFiles, first: int, last: int, term: int = 2, commit: int = 0) -> LogFiles:
    for index in range(first, last + 1):
        files.entry(index, term, put(f"/k/{index}"))
    return files.state(term, NODE, commit or last)


def test_ids_indexes_terms_and_voters_are_read_from_a_log() -> None:
    files = grow(new_cluster_log([NODE, 0xB2, 0xC3]), 4, 20, commit=18)
    log = read(files.files)
    assert log.cluster_id == CLUSTER
    assert log.node_id == NODE
    assert log.first_index == 1
    assert log.last_index == 20
    assert log.last_term == 2
    assert log.term == 2
    assert log.vote == NODE
    assert log.commit == 18
    assert log.known_commit == 18
    assert log.voters == {NODE, 0xB2, 0xC3}
    assert log.learners == set()
    assert log.tail is LogTail.WHOLE
    assert log.why == ""
    assert log.end.index == 20
    assert log.end.file == files.name
    assert log.end.offset == len(files.files[files.name])
    assert log.end == log.cut


def test_the_size_of_the_pieces_does_not_matter() -> None:
    files = grow(new_cluster_log(), 2, 30).cut(31)
    grow(files, 31, 40)
    files.files[files.name] += ZEROS[:999]
    expected = read(files.files)
    assert expected.last_index == 40
    for piece in (1, 7, 8, 9, 100, 1 << 20):
        assert read(files.files, piece) == expected


def test_frames_are_encoded_as_etcd_encodes_them() -> None:
    """Eight bytes of length, the padding in the high byte, crc32c of the data after what came before."""
    frame, crc = records.encode_record(records.STATE, records.encode_hard_state(2, 3, 4), 0)
    assert crc == google_crc32c.value(b"\x08\x02\x10\x03\x18\x04")
    size, padding = records.frame_size(frame, 0)
    assert len(frame) == 8 + size + padding
    assert len(frame) % 8 == 0
    assert frame[7] == (0x80 | padding if padding else 0)
    assert records.parse_record(frame[8 : 8 + size]) == (records.STATE, crc, records.encode_hard_state(2, 3, 4))


# --- conflict, snapshots, members ---


def test_a_later_record_of_an_entry_takes_all_after_it_away() -> None:
    files = grow(new_cluster_log(), 2, 20, term=2, commit=10)
    files.change(21, 2, records.ADD_NODE, 0xB2)
    files.entry(15, 3, put("/other")).state(3, 0, 12)
    log = read(files.files, certain_upto=12)
    assert log.last_index == 15
    assert log.last_term == 3
    assert log.commit == 12
    assert log.voters == {NODE}
    assert log.uncertain.entries == 3
    assert [x.key for x in log.uncertain.writes] == ["/k/13", "/k/14", "/other"]


def test_a_snapshot_from_the_leader_begins_the_log_anew() -> None:
    files = grow(new_cluster_log(), 2, 20, term=2)
    files.snap(1000, 5, [NODE, 0xB2, 0xC3], [0xD4])
    log = read(files.files)
    assert log.first_index == 1001
    assert log.last_index == 1000
    assert log.last_term == 5
    assert log.voters == {NODE, 0xB2, 0xC3}
    assert log.learners == {0xD4}
    grow(files, 1001, 1003, term=6)
    log = read(files.files)
    assert log.first_index == 1001
    assert log.last_index == 1003
    assert log.last_term == 6
    assert log.snapshot_index == 1000
    assert log.snapshot_term == 5


def test_a_snapshot_from_a_new_leader_replaces_the_later_entries_of_the_old_one() -> None:
    files = grow(new_cluster_log(), 2, 20, term=2)
    files.snap(15, 5, [NODE])
    log = read(files.files)
    assert log.last_index == 15
    assert log.last_term == 5


def test_a_members_own_snapshot_record_does_not_change_the_log() -> None:
    files = grow(new_cluster_log(), 2, 20, term=2)
    files.snap(15, 2, [NODE])
    log = read(files.files)
    assert log.first_index == 1
    assert log.last_index == 20
    assert log.last_term == 2
    assert log.snapshot_index == 15


def test_a_member_that_joined_late_has_only_a_snapshot() -> None:
    files = LogFiles().cut().snap(0, 0).snap(500, 4, [NODE, 0xB2])
    log = read(files.files)
    assert log.first_index == 0
    assert log.last_index == 500
    assert log.last_term == 4
    assert log.voters == {NODE, 0xB2}
    grow(files, 501, 502, term=4)
    assert read(files.files).last_index == 502


def test_a_log_with_purged_files_may_begin_with_a_snapshot_record() -> None:
    """The snapshot's record may come first where the entries after it are in a file that was purged."""
    files = LogFiles().cut(10_006).snap(10_000, 3, [NODE])
    grow(files, 10_006, 10_010, term=3)
    log = read(files.files)
    assert log.first_index == 10_006
    assert log.last_index == 10_010
    assert log.voters is None, "entries 10001 to 10005 may have changed them"
    grow(files, 10_011, 10_020, term=3).snap(10_015, 3, [NODE, 0xB2])
    assert read(files.files).voters == {NODE, 0xB2}


def test_configuration_changes_update_the_voters_and_learners() -> None:
    files = new_cluster_log([NODE, 0xB2])
    files.change(3, 2, records.ADD_LEARNER, 0xC3)
    assert read(files.files).learners == {0xC3}
    files.change(4, 2, records.ADD_NODE, 0xC3).change(5, 2, records.REMOVE_NODE, 0xB2).change(
        6, 2, records.UPDATE_NODE, NODE
    )
    log = read(files.files)
    assert log.voters == {NODE, 0xC3}
    assert log.learners == set()
    single = proto((1, records.ADD_NODE), (2, 0xE5))
    files.entry(7, 2, proto((2, single)), records.CONF_CHANGE_V2)
    assert read(files.files).voters == {NODE, 0xC3, 0xE5}
    files.entry(8, 2, proto((2, single), (2, single)), records.CONF_CHANGE_V2)
    assert read(files.files).voters is None, "joint consensus"


def test_a_snapshot_of_an_old_etcd_does_not_name_the_members() -> None:
    files = grow(new_cluster_log(), 2, 20, term=2).snap(15, 2)
    assert read(files.files).voters is None


def test_voters_are_read_from_a_packed_protobuf_field() -> None:
    files = grow(new_cluster_log(), 2, 20)
    files.add(
        records.SNAPSHOT,
        proto((1, 15), (2, 2), (3, proto((1, records.encode_varint(0xB2) + records.encode_varint(0xC3))))),
    )
    assert read(files.files).voters == {0xB2, 0xC3}


# --- damage ---


def build_whole_log() -> tuple[LogFiles, Log]:
    files = grow(new_cluster_log(), 2, 40)
    return files, read(files.files)


@pytest.mark.slow
def test_a_tail_cut_off_at_every_byte_is_torn() -> None:
    files, expected = build_whole_log()
    data = files.files[files.name]
    edges = {}
    for size in range(len(data) - 300, len(data)):
        log = read({files.name: data[:size]})
        assert log.end.offset <= size
        assert log.tail is (LogTail.WHOLE if log.end.offset == size else LogTail.TORN), size
        edges[log.end.offset] = log.last_index
        assert read({files.name: data[: log.end.offset]}).last_index == log.last_index
    assert len(edges) > 5
    assert max(edges.values()) == expected.last_index


def test_a_tail_whose_last_sectors_are_zero_is_torn() -> None:
    """A record over several sectors, of which the disk wrote the first ones; the file was preallocated."""
    files, _ = build_whole_log()
    size = len(files.files[files.name])
    files.entry(41, 2, put("/big", "x" * 5000))
    data = files.files[files.name]
    for sectors in range(1, 9):
        end = (size // records.SECTOR + sectors) * records.SECTOR
        log = read({files.name: data[:end] + bytes(len(data) - end) + ZEROS})
        assert log.tail is LogTail.TORN, sectors
        assert log.last_index == 40, sectors
        assert log.end.offset == size, sectors


@pytest.mark.slow
def test_each_flipped_bit_is_corruption_and_the_log_ends_before_it() -> None:
    """Also where the length is hit, and what it spans reaches into the zeros: etcd itself takes that for torn."""
    files, expected = build_whole_log()
    data = files.files[files.name]
    for at in (*range(120), *range(len(data) - 200, len(data))):
        for bit in range(8):
            bad = bytearray(data + ZEROS)
            bad[at] ^= 1 << bit
            log = read({files.name: bytes(bad)}, 1 << 16)
            assert log.tail is LogTail.CORRUPT, (at, bit, log)
            assert log.end.offset <= max(at, 16), "what is wrong in the first record shows at the second"
            assert log.last_index <= expected.last_index


def test_corruption_in_an_earlier_file_ends_the_log_there() -> None:
    files = grow(new_cluster_log(), 2, 30)
    first = files.name
    files.cut(31)
    grow(files, 31, 60)
    second = files.name
    files.cut(61)
    grow(files, 61, 70)
    bad = bytearray(files.files[first])
    bad[-100] ^= 4
    log = read({**files.files, first: bytes(bad)})
    assert log.tail is LogTail.CORRUPT
    assert first in log.why
    assert log.end.file == first
    assert log.files_beyond(log.end) == (second, files.name)
    cut_off = files.files[first][:-20]
    log = read({**files.files, first: cut_off})
    assert log.tail is LogTail.CORRUPT, "only the last file can be torn"


def test_a_missing_file_breaks_the_chain() -> None:
    files = grow(new_cluster_log(), 2, 30)
    grow(files.cut(31), 31, 60)
    gone = files.name
    grow(files.cut(61), 61, 70)
    del files.files[gone]
    log = read(files.files)
    assert log.tail is LogTail.CORRUPT
    assert log.last_index == 30
    assert log.files_beyond(log.end) == (files.name,)


def test_an_empty_last_file_is_corruption() -> None:
    files = grow(new_cluster_log(), 2, 30)
    last = f"{9:016x}-{31:016x}.wal"
    log = read({**files.files, last: ZEROS})
    assert log.tail is LogTail.CORRUPT
    assert log.last_index == 30
    assert log.end.file == files.name
    assert log.files_beyond(log.end) == (last,)


def test_data_behind_zeros_is_corruption() -> None:
    files, _ = build_whole_log()
    log = read({files.name: files.files[files.name] + bytes(64) + b"\x01" + ZEROS})
    assert log.tail is LogTail.CORRUPT
    assert log.last_index == 40


def test_a_file_of_another_member_is_corruption() -> None:
    files = grow(new_cluster_log(), 2, 30)
    files.node = 0xEE
    files.cut(31)
    log = read(files.files)
    assert log.tail is LogTail.CORRUPT
    assert log.node_id == NODE


def encode_next_record(kind: int, data: bytes) -> bytes:
    """Return a record whose checksum continues the log of ``build_whole_log``."""
    files, _ = build_whole_log()
    return records.encode_record(kind, data, files.crc)[0]


@pytest.mark.parametrize(
    ("garbage", "reason"),
    [
        pytest.param((2**55).to_bytes(8, "little"), f"{2**55} bytes", id="a huge length"),
        pytest.param(b"\xff" * 64, "not a valid etcd message", id="all bits set"),
        pytest.param(
            (16).to_bytes(8, "little") + b"\xff" * 16, "not a valid etcd message", id="a frame that holds no record"
        ),
        pytest.param(
            records.encode_record(records.ENTRY, proto((2, 2), (3, 41)), 0)[0],
            "wrong checksum",
            id="the next entry with a wrong checksum",
        ),
        pytest.param(encode_next_record(77, b""), "unknown type 77", id="a record of an unknown type"),
        pytest.param(
            encode_next_record(records.ENTRY, proto((2, 2), (3, 99))),
            "entry 99 comes after entry 40",
            id="an entry far ahead of the log",
        ),
    ],
)
def test_garbage_at_the_end_is_corruption(garbage: bytes, reason: str) -> None:
    files, expected = build_whole_log()
    log = read({files.name: files.files[files.name] + garbage + ZEROS})
    assert log.end == expected.end
    assert log.tail is LogTail.CORRUPT
    assert reason in log.why


def test_a_gap_between_entries_is_corruption() -> None:
    files = grow(new_cluster_log(), 2, 10).entry(12, 2)
    log = read(files.files)
    assert log.tail is LogTail.CORRUPT
    assert log.last_index == 10


@settings(max_examples=examples(300), deadline=None)
@given(st.binary(max_size=600), st.integers(1, 700))
def test_no_input_makes_the_reader_raise(data: bytes, piece: int) -> None:
    assert read({"0" * 16 + "-" + "0" * 16 + ".wal": data}, piece).last_index == 0
    files, _ = build_whole_log()
    read({files.name: files.files[files.name] + data}, piece)


# --- cutting ---


def test_a_copy_ends_with_a_commit_of_its_last_entry() -> None:
    files = grow(new_cluster_log(), 2, 40, commit=30)
    log = read(files.files)
    assert log.commit == 30
    data = files.files[files.name][: log.cut.offset] + commit_record(log)
    again = read({files.name: data})
    assert again.commit == 40
    assert again.last_index == 40
    assert again.term == 2
    assert again.vote == NODE
    assert again.tail is LogTail.WHOLE


def test_a_log_can_be_cut_at_any_entry_before_its_end() -> None:
    files = grow(new_cluster_log(), 2, 30, commit=20)
    first = files.name
    grow(files.cut(31), 31, 60, commit=25)
    for upto in range(20, 61):
        log = read(files.files, upto=upto)
        data = files.files[log.cut.file][: log.cut.offset] + commit_record(log)
        kept = {n: d for n, d in files.files.items() if n < log.cut.file} | {log.cut.file: data}
        assert set(kept) | set(log.files_beyond(log.cut)) == set(files.files)
        assert (log.cut.file == first) == (upto <= 30)
        again = read(kept)
        assert again.last_index == upto
        assert again.commit == upto
        assert again.tail is LogTail.WHOLE


def test_a_cut_at_an_entry_that_was_written_twice_keeps_the_later_version() -> None:
    files = grow(new_cluster_log(), 2, 20, term=2, commit=10)
    grow(files, 15, 17, term=3, commit=10)
    for upto, term in ((14, 2), (15, 3), (16, 3), (17, 3)):
        log = read(files.files, upto=upto)
        again = read({files.name: files.files[files.name][: log.cut.offset] + commit_record(log)})
        assert again.last_index == upto
        assert again.last_term == term
        assert again.commit == upto


@pytest.mark.parametrize(
    "upto",
    [
        pytest.param(0, id="before the first entry"),
        pytest.param(18, id="an entry that a later term removed"),
        pytest.param(41, id="far beyond the last entry"),
    ],
)
def test_cutting_where_there_is_no_entry(upto: int) -> None:
    files = grow(new_cluster_log(), 2, 20, term=2, commit=10)
    files.entry(17, 3)
    with raises_golden(ValueError):
        read(files.files, upto=upto)


def test_the_vote_of_an_older_term_is_not_carried_into_a_newer_one() -> None:
    files = grow(new_cluster_log(), 2, 20, term=2).entry(21, 4)
    log = read(files.files)
    again = read({files.name: files.files[files.name] + commit_record(log)})
    assert again.term == 4
    assert again.vote == 0
    assert again.commit == 21


# --- conclusions ---


def build_log(last: int, term: int = 2, node: int = NODE, **changes: object) -> Log:
    return dataclasses.replace(
        read(grow(new_cluster_log(), 2, 5).files),
        **{"last_index": last, "last_term": term, "node_id": node, **changes},  # type: ignore[arg-type]
    )


def test_the_highest_revision_that_a_log_allows_is_computed() -> None:
    log = build_log(100)
    assert highest_revision(log, 5000, 90) == 5010
    assert highest_revision(log, 5000, 120) == 5000
    assert highest_revision(log, 1_000_005_000) == 1_000_005_100
    assert highest_revision(dataclasses.replace(log, tail=LogTail.CORRUPT), 5000) is None


# --- what is uncertain ---


def test_writes_are_named_by_verb_and_key_and_never_by_value() -> None:
    put_, delete = proto((1, b"/a"), (2, b"s3cret")), proto((1, b"/b"))
    ops = proto((2, proto((2, put_))), (3, proto((3, delete))), (2, proto((1, proto((1, b"/range"))))))
    nested = proto((2, proto((4, proto((2, proto((2, proto((1, b"/deep"))))))))))
    files = grow(new_cluster_log(), 2, 5)
    files.entry(6, 2, proto((6, ops))).entry(7, 2, proto((5, delete))).entry(8, 2).entry(9, 2, proto((9, b"")))
    files.entry(10, 2, proto((6, nested))).entry(11, 2, b"\xff\xff").entry(12, 2, put("/odd\x1b[0m\n"))
    found = read(files.files, certain_upto=5).uncertain
    assert found.writes == (
        Write(6, "put", "/a"),
        Write(6, "delete", "/b"),
        Write(7, "delete", "/b"),
        Write(9, "lease revoke", ""),
        Write(10, "put", "/deep"),
        Write(12, "put", "/odd\\x1b[0m\\n"),
    )
    assert found.entries == 7
    assert found.writing == 5
    assert "s3cret" not in repr(found)


def test_many_writes_are_counted_and_few_are_named() -> None:
    files = grow(new_cluster_log(), 2, 100, term=2, commit=50)
    found = read(files.files, certain_upto=50, max_listed_writes=7).uncertain
    assert found.entries == 50
    assert found.writing == 50
    assert len(found.writes) == 7
    files.entry(90, 3)
    found = read(files.files, certain_upto=50, max_listed_writes=100).uncertain
    assert found.entries == 40
    assert found.writing == 39
    assert len(found.writes) == 39
    assert read(files.files, certain_upto=95).uncertain.entries == 0


def test_another_record_never_passes_as_a_snapshot() -> None:
    """The checksum does not cover a record's type. Found by ``benchmarks.wal_fuzz``."""
    for data in (proto((1, 0), (2, 2), (3, 2), (4, put("/a"))), records.encode_hard_state(2, 7, 1)):
        assert read(new_cluster_log().add(records.SNAPSHOT, data).files).tail is LogTail.CORRUPT

"""A database that no second one confirms is checked in itself, and against its log."""

from pathlib import Path

import pytest

from runbook.base.errors import Refused
from runbook.snapshots.etcd_files.format.bolt_writer import write_snapshot
from runbook.snapshots.etcd_files.wal.records import encode_message
from tests.integration.damage.formats import Content
from tests.integration.damage.judge import recover
from tests.support.snapshot_file import revision
from tests.support.wal import NODE, LogFiles, proto, put

LEASE = 77
WRITES = [(number, f"/k/{number}", f"value {number}") for number in range(2, 9)]


def disk(place: Path, first: int = 50, cut: int = 0, **damage) -> Path:
    """A lease and seven puts, compacted to revision 6. ``damage`` replaces parts of the database."""
    log = LogFiles().cut(first).snap(first - 1, 2 * (first > 1), [NODE])
    requests = [proto((8, encode_message(600, LEASE))), *(put(key, value) for _, key, value in WRITES[:-1])]
    requests.append(proto((4, encode_message(b"/k/8", b"value 8", LEASE))))
    requests.insert(6, proto((7, encode_message(6))))
    for index, data in enumerate(requests, first):
        log.entry(index, 2, data)
    keys = {n: encode_message(key.encode(), n, n, 1, value.encode(), LEASE * (n == 8)) for n, key, value in WRITES}
    keys |= damage.get("keys", {})
    meta = {
        b"consistent_index": (index + damage.get("index", 0)).to_bytes(8, "big"),
        b"term": damage.get("term", 2).to_bytes(8, "big"),
        b"scheduledCompactRev": revision(damage.get("scheduled", 6)),
        b"finishedCompactRev": revision(damage.get("finished", 6)),
    }
    buckets = {b"key": {revision(n): stored for n, stored in keys.items() if stored}, b"meta": meta}
    buckets[b"lease"] = {LEASE.to_bytes(8, "big"): damage.get("lease", encode_message(LEASE, 600))}
    for name in ("snap", "wal"):
        (place / "member" / name).mkdir(parents=True)
    with (place / "member/snap/db").open("w+b") as file:
        write_snapshot(file, {name: sorted(pairs.items(), reverse=True) for name, pairs in buckets.items()})
    data = log.entry(index + 1, 2, put("/last")).files[log.name]
    (place / "member/wal" / log.name).write_bytes(data[:-cut] if cut else data + bytes(4096))
    return place


def warnings(place: Path) -> set[str]:
    return {note["id"] for note in recover({"m1": place}, place / "built.db").notes if note["do"]}


@pytest.mark.parametrize("first", [1, 50])
def test_an_undamaged_disk_is_recovered_without_a_warning_of_a_shortened_log(tmp_path: Path, first: int) -> None:
    assert "shortened" not in warnings(disk(tmp_path, first))
    assert Content((tmp_path / "built.db").read_bytes()).revision == 9


DAMAGE = {
    "a value below the compaction": {"keys": {5: encode_message(b"/k/5", 5, 5, 1, b"valve 5")}},
    "a key near the beginning of the log": {"keys": {3: encode_message(b"/K/3", 3, 3, 1, b"value 3")}},
    "an old key that only a whole log misses": {"first": 1, "keys": {4: b""}},
    "all revisions since the compaction": {"keys": {6: b"", 7: b"", 8: b""}},
    "the same, beyond the log": {"keys": {6: b"", 7: b"", 8: b""}, "index": 9},
    "the same, in a later term": {"keys": {6: b"", 7: b"", 8: b""}, "index": 9, "term": 3},
    "an old root page, whose tree is now a leaf from before a restore": {
        "keys": dict.fromkeys(range(3, 9), b""),
        "index": -8,
        "scheduled": 1000,
        "finished": 1000,
    },
    "a compaction beyond the last revision": {"scheduled": 1 << 40},
    "a compaction that finished beyond its schedule": {"finished": 1 << 40},
    "an index that is too low": {"index": -1},
    "the ID of a lease": {"lease": encode_message(LEASE + 1, 600)},
    "the lease of the oldest key": {"keys": {2: encode_message(b"/k/2", 2, 2, 1, b"value 2", LEASE + 1)}},
}


@pytest.mark.parametrize("name", DAMAGE)
def test_damage_is_refused(tmp_path: Path, name: str) -> None:
    with pytest.raises(Refused) as refused:
        warnings(disk(tmp_path, **DAMAGE[name]))
    assert refused.value.reference == "member-data-unreadable"


def test_a_lease_gets_its_time_to_live_from_the_log(tmp_path: Path) -> None:
    warnings(disk(tmp_path, lease=encode_message(LEASE, 88)))
    assert Content((tmp_path / "built.db").read_bytes()).leases == {LEASE: 600}


def test_a_file_that_ends_inside_a_record_may_have_been_cut(tmp_path: Path) -> None:
    assert "shortened" in warnings(disk(tmp_path, cut=10))

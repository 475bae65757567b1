"""Which writes of a former member a restored cluster lacks."""

from types import SimpleNamespace

import pytest

from runbook.snapshots.etcd_files.format.bolt import Database
from runbook.snapshots.members.recovery.missing_writes import compare, read_writes
from tests.support.snapshot_file import keyspace, opened, text

OLD, SHARED, KEY, LEASE = b"/k/secrets/a/old", b"/k/secrets/a/shared", b"/k/secrets/a/b", b"/k/leases/a/b"
BUMPED = 1_000_000_005


def compared(later, cluster, logged=()):
    data = keyspace([(n, *pair) for n, pair in enumerate([(OLD, b"v"), (KEY, b"v"), (SHARED, b"v"), *later], 2)])
    entries = SimpleNamespace(between=lambda *_: enumerate(text(4, text(1, key)) for key in logged))
    with opened(data) as fd:
        writes = read_writes(Database(fd, len(data)), SimpleNamespace(entries=entries, log_end=(2, 9)))
        found = compare(writes, lambda key: {SHARED: 4, **cluster}.get(key, 0), b"/k")
    return found.missing, found.overwritten


@pytest.mark.parametrize(
    ("later", "cluster", "missing", "overwritten"),
    [
        pytest.param([], {}, [], [], id="older keys were deleted after the restore"),
        pytest.param([(LEASE, b"v")], {}, [], [], id="only a heartbeat is newer"),
        pytest.param([(KEY, b"w")], {KEY: 5}, [], [], id="the cluster has the write"),
        pytest.param([(KEY, b"w")], {KEY: 3}, [KEY], [], id="a change"),
        pytest.param([(b"new", b"w")], {}, [b"new"], [], id="a new key"),
        pytest.param([(KEY, None)], {KEY: 3}, [KEY], [], id="a deletion"),
        pytest.param([(KEY, b"w"), (KEY, None)], {}, [], [], id="deleted in both"),
        pytest.param([(KEY, b"w")], {KEY: BUMPED}, [], [KEY], id="written again after the restore"),
        pytest.param([(KEY, b"w"), *((LEASE + b"%d" % n, b"v") for n in range(300))], {}, [KEY], [], id="many nodes"),
    ],
)
def test_missing_and_overwritten_writes_of_a_database_are_listed(later, cluster, missing, overwritten) -> None:
    assert compared(later, cluster) == (missing, overwritten)


def test_a_write_that_is_only_in_the_log_is_listed_as_missing() -> None:
    assert compared([], {KEY: 3}, logged=[KEY]) == ([KEY], [])

"""Find the writes on a former member's disk that a serving cluster lacks.

Revisions of two clusters cannot be compared, because a restore raises them. But it keeps the revision of each key. So
the disk's writes are looked up from the newest on, until one is found that the cluster has too: it then has all older
ones as well.
"""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field

from runbook.snapshots.etcd_files.format.bolt import Database
from runbook.snapshots.etcd_files.format.object_names import ROUTINE_KEYS
from runbook.snapshots.etcd_files.format.protobuf import fields
from runbook.snapshots.etcd_files.wal import requests
from runbook.snapshots.members.recovery.candidate import Candidate

MAX_LOOKUPS, MAX_ROUTINE_LOOKUPS, ENOUGH_MISSING = 200, 40, 5
"""The most keys that are looked up, the most routine ones among them, and how many missing ones are worth naming."""


@dataclass(frozen=True)
class DiskWrite:
    """One write. For one that is only in the log, ``revision`` is the lowest that it can have."""

    key: bytes
    revision: int
    deletes: bool = False
    is_in_database: bool = True


@dataclass
class MissingWrites:
    """``missing`` are the keys whose write the cluster lacks. The cluster has written ``overwritten`` keys later."""

    missing: list[bytes] = field(default_factory=list)
    overwritten: list[bytes] = field(default_factory=list)


def read_writes(database: Database, disk: Candidate) -> Iterator[DiskWrite]:
    """Yield the writes of the log's end and of the database, newest first. Raises NotBolt, IndexError, ValueError."""
    following = database.revision() + 1
    logged = [
        DiskWrite(write.get(requests.KEY, b""), following, kind == requests.DELETE, is_in_database=False)
        for _, data in disk.entries.between(database.applied(), disk.log_end[1])
        for kind, write in requests.possible_writes(*requests.parse_request(data))
    ]
    yield from reversed(logged)
    for revision, head, _, size in database.newest_first(b"key"):
        if size:  # a restore with --bump-revision writes an empty entry
            _, key = next(fields(head, cut=True))
            yield DiskWrite(key, int.from_bytes(revision[:8], "big"), deletes=revision.endswith(b"t", 17))


def compare(writes: Iterable[DiskWrite], revision_of: Callable[[bytes], int], prefix: bytes) -> MissingWrites:
    """Look the writes up. ``revision_of`` returns a key's revision in the cluster, or 0; ``prefix`` is Kubernetes'."""
    difference, seen, routine_lookups = MissingWrites(), set[bytes](), 0
    for write in writes:
        is_routine = write.key.replace(prefix, b"/registry", 1).startswith(ROUTINE_KEYS)
        if write.key in seen or (is_routine and routine_lookups == MAX_ROUTINE_LOOKUPS):
            continue
        seen.add(write.key)
        cluster_revision = revision_of(write.key)
        if cluster_revision == write.revision and write.is_in_database:
            break
        if is_routine:
            routine_lookups += 1
        elif cluster_revision >= write.revision:
            difference.overwritten.append(write.key)
        elif cluster_revision or not write.deletes:
            difference.missing.append(write.key)
        if len(seen) == MAX_LOOKUPS or len(difference.missing) == ENOUGH_MISSING:
            break
    return difference

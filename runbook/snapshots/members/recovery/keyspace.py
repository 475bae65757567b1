"""Apply log entries to a database as etcd does, and keep every revision. The database is only read.

Sources: etcd's server/etcdserver/apply.go (since 3.6: apply/, txn/), mvcc/kvstore_txn.go and lease/lessor.go.
``tests/unit/snapshots/members/recovery`` compares the result with real servers, by revision and hash.
"""

import hashlib
import operator
import os
import re
import struct
from array import array
from collections import defaultdict
from collections.abc import Callable, Iterator
from typing import IO, NamedTuple

from runbook.base.errors import Refused
from runbook.hosts.programs.identity import (
    HASHED_UID_PREFIX,
    KUBE_SYSTEM,
    PUBLISHED_CAS_KEY,
    ClusterMarks,
    Setup,
    is_workload,
)
from runbook.snapshots.etcd_files.format.bolt import Database
from runbook.snapshots.etcd_files.format.identity_keys import authorities_of, identity_of
from runbook.snapshots.etcd_files.format.protobuf import varint
from runbook.snapshots.etcd_files.format.verification import verified_changes
from runbook.snapshots.etcd_files.wal import requests as pb
from runbook.snapshots.etcd_files.wal.records import MAX_RECORD_BYTES, encode_message
from runbook.snapshots.members.recovery.fingerprint import Checksums, Fingerprint

ENCRYPTED = b"k8s:enc:"
_LONGEST_TTL = 9_000_000_000
_SHORT_TTL = 10
"""etcd stores at least one and a half election timeouts for a lease, whatever the log asks for."""
_RELATIONS = dict(enumerate((operator.eq, operator.gt, operator.lt, operator.ne)))
_CHANGING_REQUESTS = (pb.PUT, pb.DELETE, pb.TXN, pb.COMPACT, pb.GRANT, pb.REVOKE)
_LEASE_AT_END = re.compile(rb"\x30[\x80-\xff]*[\x00-\x7f]\Z")
_REVISION = struct.Struct(">QcQ")


class KeyChange(NamedTuple):
    """One entry of the bucket ``key``. ``name`` is its revision as stored, and ``stored`` its ``mvccpb.KeyValue``."""

    name: bytes
    stored: bytes

    @property
    def revision(self) -> int:
        """The main part of the revision."""
        return int.from_bytes(self.name[:8], "big")

    @property
    def deletes(self) -> bool:
        """True for a tombstone."""
        return len(self.name) > _REVISION.size

    @property
    def key(self) -> bytes:
        """The key; b"" for the entry that ``--bump-revision`` writes."""
        length, start = varint(self.stored, 1) if self.stored else (0, 0)
        return self.stored[start : start + length]

    @property
    def lease(self) -> int:
        """The key's lease, or 0. It is the last field, so most entries need no parsing."""
        return self.parse().lease if _LEASE_AT_END.search(self.stored[-11:]) else 0

    def parse(self) -> KeyState:
        """Return everything but the key."""
        get = pb.parse_message(self.stored).get
        return KeyState(get(4, 0), get(2, 0), get(3, 0), get(5, b""), get(6, 0))


class KeyState(NamedTuple):
    """In the order of a comparison's targets."""

    version: int = 0
    created: int = 0
    changed: int = 0
    value: bytes = b""
    lease: int = 0


def list_last_revisions(database: Database) -> dict[bytes, int]:
    """Return the revision of each key's last write; 0 for a key that was deleted. Raises NotBolt and IndexError."""
    revisions: dict[bytes, int] = {}
    for name, stored, _, _ in database.newest_first(b"key", MAX_RECORD_BYTES):
        change = KeyChange(name, stored)
        revisions.setdefault(change.key, 0 if change.deletes else change.revision)
    return revisions


class Keyspace:
    """A verified database and the changes after it, which go to ``spool``. Raises NotBolt, IndexError and ValueError.

    ``compactions`` has pairs: the revision when a compaction was applied, and the revision that it compacted. ``ttls``
    has the seconds of every lease that was ever seen. ``confirmed`` is the highest revision that a client or a member
    has also seen: a sign that the log and the database belong together. With the ``horizon`` of a later
    :meth:`fingerprint`, the database is read only once.
    """

    def __init__(self, database: Database, spool: IO[bytes], horizon: int | None = None) -> None:
        self.database, self._spool = database, spool
        self.applied, self.revision = database.applied(), database.revision()
        self.compactions = [(0, database.compacted())]
        self.alarms = {_parse_pair(key) for key, *_ in database.newest_first(b"alarm")}
        self._is_3_5 = (database.value(b"cluster", b"clusterVersion") or b"3.5.").startswith(b"3.5.")
        self._obeyed = set(self.alarms)
        """The alarms that a member obeys if it was not restarted."""
        self.ttls = dict(_parse_pair(value) for _, value, *_ in database.newest_first(b"lease"))
        self._granted = set(self.ttls)
        self._attached: dict[int, set[bytes]] = defaultdict(set)
        self._live: dict[bytes, tuple[int, int]] = {}
        """Offset and size of each key's entry in the database; or -1 and its number in the spool."""
        self._ends = array("Q", [0])
        self._written = self.confirmed = 0
        self._checksums = None
        if horizon is not None and horizon <= self.revision:
            self._checksums = Checksums(max(horizon, database.compacted()), database.finished_compaction())
        self._load()
        if database.has_auth_enabled():
            raise auth_refusal()

    def newest_first(self) -> Iterator[KeyChange]:
        """Yield all changes, without applying the log's compactions."""
        yield from self._applied_changes()
        for name, stored, _, _ in self.database.newest_first(b"key", MAX_RECORD_BYTES):
            yield KeyChange(name, stored)

    def fingerprint(self, horizon: int) -> Fingerprint:
        """Return the checksums. Members compact at different moments, so they agree on a ``horizon``."""
        horizon = max(horizon, self.database.compacted())
        stored = self._checksums if self._checksums and self._checksums.horizon == horizon else None
        rest = Checksums(horizon)
        for change in self._applied_changes() if stored else self.newest_first():
            rest.add(change.revision, *change, change.key)
        revisions = (rest.revisions + stored.revisions if stored else rest.revisions)[::-1]
        leases = hash(frozenset((lease, max(ttl, _SHORT_TTL)) for lease, ttl in self.leases().items()))
        return Fingerprint(horizon, self.applied, self.revision, (stored or rest).settled, revisions, leases)

    def surviving_changes(self, to: int, last: int) -> Iterator[tuple[KeyChange, bool]]:
        """Yield the changes up to ``last`` that a compaction leaves, and whether each is the newest of its key."""
        settled: dict[bytes, bool] = {}
        for change in self.newest_first():
            key, revision = change.key, change.revision
            if revision > last or (before := settled.get(key)):
                continue
            settled[key] = revision <= to
            if revision >= to or not change.deletes:
                yield change, before is None

    def apply(self, data: bytes) -> None:
        """Apply the next entry. A request that etcd would refuse changes nothing. Raises Refused."""
        self.applied += 1
        kind, body = pb.parse_request(data)
        if kind == pb.ENABLE_AUTH:
            raise auth_refusal()
        if kind == pb.ALARM:
            self._apply_alarm(body)
        elif kind not in _CHANGING_REQUESTS or self._is_stopped_by_alarm(kind, body):
            return
        elif kind in (pb.PUT, pb.DELETE, pb.TXN):
            self._write(list(pb.operations(kind, body, self._holds)))
        elif kind == pb.COMPACT and self.compactions[-1][1] < _parse_pair(body)[0] <= self.revision:
            self.compactions.append((self.revision, _parse_pair(body)[0]))
        elif kind == pb.GRANT:
            ttl, lease = _parse_pair(body)
            if lease and lease not in self._granted and _to_signed(ttl) <= _LONGEST_TTL:
                self._granted.add(lease)
                self.ttls[lease] = ttl
        elif kind == pb.REVOKE and (lease := _parse_pair(body)[0]) in self._granted:
            self._granted.remove(lease)
            self._write([(pb.DELETE, {pb.KEY: key}) for key in sorted(self._attached[lease])])

    def would_write(self, kind: int, body: bytes) -> bool:
        """Return True if the request would make a new revision now, without an alarm. It is not applied."""
        if kind == pb.REVOKE:
            return bool(self._attached.get(_parse_pair(body)[0]))
        operations = list(pb.operations(kind, body, self._holds)) if kind in (pb.PUT, pb.DELETE, pb.TXN) else []
        return all(self._is_allowed(*operation) for operation in operations) and any(
            kind == pb.PUT
            or (kind == pb.DELETE and self._keys_in_range(request.get(pb.KEY, b""), request.get(pb.END, b"")))
            for kind, request in operations
        )

    def marks(self, setup: Setup) -> ClusterMarks:
        """Return what identifies the cluster.

        An encrypted kube-system that was written only once has the same bytes in every copy of its cluster, and in no
        other cluster.
        """
        end = KUBE_SYSTEM.encode()
        key = min((key for key in self._live if key.endswith(end)), key=len, default=b"")
        namespace = self._get(key)
        uid = identity_of({key: namespace.value}).uid
        if namespace.value.startswith(ENCRYPTED) and namespace.version == 1:
            uid = f"{HASHED_UID_PREFIX}{hashlib.sha256(namespace.value).hexdigest()[:16]}"
        set_up, workloads = any(map(setup.is_shown_by, self._live)), any(map(is_workload, self._live))
        published = key.removesuffix(end) + PUBLISHED_CAS_KEY.encode()
        return ClusterMarks(
            uid, set_up, workloads, self.revision, authorities_of({published: self._get(published).value})
        )

    def leases(self) -> dict[int, int]:
        """Return the seconds of each lease that exists now."""
        return {lease: self.ttls[lease] for lease in self._granted}

    def leases_in_use(self) -> set[int]:
        """Return the leases that keys have now."""
        return {lease for lease, keys in self._attached.items() if keys}

    def _apply_alarm(self, body: bytes) -> None:
        before = set(self.alarms)
        pb.change_alarms(self.alarms, body)
        if {alarm for _, alarm in before} != {alarm for _, alarm in self.alarms}:
            # 3.5 obeys only the kind that was raised last, and none after any kind is disarmed.
            self._obeyed = self.alarms - before if self._is_3_5 else set(self.alarms)

    def _is_stopped_by_alarm(self, kind: int, body: bytes) -> bool:
        """Return True if an alarm stops the request. Raises Refused if the log does not show that.

        A wrong guess would shift all later revisions, so the later updates would fail their comparisons.
        """
        if not self.alarms:
            return False
        stopped = pb.is_refused(self.alarms, kind, body)
        if stopped != pb.is_refused(self._obeyed, kind, body):
            why = "follows two kinds of alarm, and etcd 3.5 obeys both only after a restart"
        elif not stopped and pb.has_put(kind, body):
            # Applied by 3.5.16, 3.6.5 and 3.7.0; refused by 3.5.37, 3.6.16 and 3.7.5. The data names only the series.
            why = "is a nested transaction during a NOSPACE alarm, which only some versions of etcd apply"
        else:
            return stopped
        raise Refused(f"entry {self.applied} (after revision {self.revision}) {why}", reference="wal-ambiguous")

    def _load(self) -> None:
        deleted = set()
        on_entry = self._checksums.add if self._checksums else None
        for key, deletes, lease, offset, size in verified_changes(self.database, on_entry):
            if key in self._live or key in deleted:
                continue
            if deletes:
                deleted.add(key)
                continue
            self._live[key] = (offset, size)
            if lease:
                self._attached[lease].add(key)

    def _get(self, key: bytes) -> KeyState:
        if key not in self._live:
            return KeyState()
        offset, size = self._live[key]
        return (self._read_spooled(size) if offset < 0 else KeyChange(b"", self.database.read(offset, size))).parse()

    def _keys_in_range(self, start: bytes, end: bytes) -> list[bytes]:
        if not end:
            return [start] if start in self._live else []
        return sorted(key for key in self._live if pb.in_range(key, start, end))

    def _holds(self, compare: pb.Message) -> bool:
        """True if a comparison of a transaction holds.

        As in etcd, an unknown relation holds, and an unknown target equals its operand.
        """
        target = compare.get(pb.TARGET, 0)
        relation: Callable[..., bool] = _RELATIONS.get(compare.get(pb.RELATION, 0), lambda *_: True)
        if target > pb.BY_LEASE:
            return relation(0, 0)
        keys = self._keys_in_range(compare.get(pb.COMPARED_KEY, b""), compare.get(pb.COMPARED_END, b""))
        if target == pb.BY_VALUE:  # never true of a missing key
            value = compare.get(pb.OPERANDS + target, b"")
            return bool(keys) and all(relation(self._get(key).value, value) for key in keys)
        number = _to_signed(compare.get(pb.OPERANDS + target, 0))
        actual_numbers = [_to_signed(int(self._get(key)[target])) for key in keys or [b""]]
        if target == pb.BY_CHANGE and number in actual_numbers:
            self.confirmed = max(self.confirmed, number)
        return all(relation(actual, number) for actual in actual_numbers)

    def _is_allowed(self, kind: int, request: pb.Message) -> bool:
        if kind == pb.RANGE and (revision := _to_signed(request.get(pb.AT_REVISION, 0))):
            return (self.compactions[-1][1] or -1) <= revision <= self.revision
        if kind != pb.PUT:
            return True
        keeps, lease = request.get(pb.KEEP_VALUE) or request.get(pb.KEEP_LEASE), request.get(pb.LEASE)
        return (not keeps or request.get(pb.KEY) in self._live) and (not lease or lease in self._granted)

    def _write(self, operations: list[tuple[int, pb.Message]]) -> None:
        """Apply the puts and deletions of one request, unless one of its operations is not allowed.

        All changes of one request share one revision. Without a change, there is no new revision.
        """
        if not all(self._is_allowed(kind, request) for kind, request in operations):
            return
        self._written = 0
        for kind, request in operations:
            if kind == pb.PUT:
                self._put(request)
            elif kind == pb.DELETE:
                for key in self._keys_in_range(request.get(pb.KEY, b""), request.get(pb.END, b"")):
                    self._attached[self._get(key).lease].discard(key)
                    del self._live[key]
                    self._append(b"t", encode_message(key))
        self.revision += bool(self._written)

    def _put(self, request: pb.Message) -> None:
        key, revision = request.get(pb.KEY, b""), self.revision + 1
        old = self._get(key)
        value = old.value if request.get(pb.KEEP_VALUE) else request.get(pb.VALUE, b"")
        lease = old.lease if request.get(pb.KEEP_LEASE) else request.get(pb.LEASE, 0)
        self._attached[old.lease].discard(key)
        if lease:
            self._attached[lease].add(key)
        self._live[key] = (-1, len(self._ends) - 1)
        self._append(b"", encode_message(key, old.created or revision, revision, old.version + 1, value, lease))

    def _append(self, mark: bytes, stored: bytes) -> None:
        name = _REVISION.pack(self.revision + 1, b"_", self._written) + mark
        self._written += 1
        self._ends.append(self._ends[-1] + self._spool.write(bytes([len(name)]) + name + stored))

    def _applied_changes(self) -> Iterator[KeyChange]:
        """Yield the changes from the log, newest first."""
        return map(self._read_spooled, reversed(range(len(self._ends) - 1)))

    def _read_spooled(self, number: int) -> KeyChange:
        self._spool.flush()
        start, end = self._ends[number : number + 2]
        data = os.pread(self._spool.fileno(), end - start, start)
        return KeyChange(data[1 : data[0] + 1], data[data[0] + 1 :])


def _parse_pair(data: bytes) -> tuple[int, int]:
    """Return the first two fields of a message."""
    message = pb.parse_message(data)
    return message.get(1, 0), message.get(2, 0)


def _to_signed(number: int) -> int:
    return number - (number >> 63 << 64)


def auth_refusal() -> Refused:
    """Return the error for a log that does not show which requests were refused."""
    return Refused("etcd's own authentication is enabled in this data", reference="wal-needs-auth")

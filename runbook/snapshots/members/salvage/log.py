"""What is left of a log: the requests that may have changed keys, and the gaps between them."""

import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from typing import IO, NamedTuple

from runbook.snapshots.etcd_files.wal import records
from runbook.snapshots.etcd_files.wal import requests as pb
from runbook.snapshots.members.recovery.keyspace import auth_refusal
from runbook.snapshots.members.salvage.spans import ENDLESS
from runbook.snapshots.members.salvage.values import Value

_KEY = re.compile(rb"[\n\x1a]([\x0b-\x7f])(/registry/[!-~]+)")
_MIN_RECORD_BYTES = 16
"""No record has fewer bytes."""


class LoggedWrite(NamedTuple):
    """A put; without a ``value``, the deletion of a key or of a range."""

    key: bytes
    value: Value | None = None
    end: bytes = b""


class Condition(NamedTuple):
    """The revision that a key must have: 0 if it must not exist, and None for any other comparison."""

    key: bytes
    revision: int | None


@dataclass(slots=True)
class LoggedRequest:
    """It makes one revision, or none. It is ``doubtful`` if it has no checksum, or may never have been committed."""

    index: int
    writes: tuple[LoggedWrite, ...] = ()
    conditions: tuple[Condition, ...] = ()
    revokes: int = 0
    doubtful: bool = False


@dataclass(frozen=True, slots=True)
class Gap:
    """At most ``size`` requests are unknown. ``keys`` could be read in them."""

    index: int
    size: int = ENDLESS
    keys: tuple[bytes, ...] = ()


class _LeaseOrAlarm(NamedTuple):
    """The grant of a lease, or a change of the alarms."""

    entry_index: int
    kind: int
    body: bytes


@dataclass
class LogRemains:
    """``first`` and ``last`` are indexes. ``damage`` has the first damaged byte of each file that has one."""

    steps: list[LoggedRequest | Gap] = field(default_factory=list)
    first: int = 0
    last: int = 0
    commit: int = 0
    restored: bool = False
    damage: dict[str, int] = field(default_factory=dict)
    lost: int = 0
    """The number of entries between ``first`` and ``last`` that it lacks."""
    lost_end: Gap | None = None
    ttls: dict[int, int] = field(default_factory=dict)
    granted_at: dict[int, int] = field(default_factory=dict)
    revoked: set[int] = field(default_factory=set)


def read(files: Iterable[tuple[str, bytes]], spool: IO[bytes], alarms: set[tuple[int, int]]) -> LogRemains:
    """Read the files, and put the values into ``spool``. ``alarms`` are the database's. Raises Refused and OSError."""
    reader = _Reader(spool)
    for name, content in files:
        reader.read(name, content)
    spool.flush()
    return reader.finish(alarms)


def find_keys(data: bytes) -> Iterator[bytes]:
    """Yield the keys of objects that damaged bytes still show."""
    for length, text in _KEY.findall(data):
        if len(text) >= ord(length):
            yield text[: ord(length)]


class _Reader:
    def __init__(self, spool: IO[bytes]) -> None:
        self.log, self._spool = LogRemains(), spool
        self._steps: list[tuple[int, LoggedRequest | Gap | _LeaseOrAlarm]] = []
        self._term = self._skipped = 0
        self._keys: list[bytes] = []

    def read(self, name: str, content: bytes) -> None:
        has_entry = False
        for frame in read_frames(content):
            try:
                if isinstance(frame, Damage):
                    raise ValueError("no record")  # noqa: TRY004 - bad data, not a bad argument
                self._take(frame, follows=has_entry)
                has_entry |= frame.kind == records.ENTRY
            except IndexError, ValueError, TypeError, RecursionError:
                self._skip(name, frame)
        if not content.endswith(bytes(records.HEADER)) or not any(content[: records.HEADER]):
            self._skipped += _MIN_RECORD_BYTES  # the last file ends in zeros, unless it was cut

    def _skip(self, name: str, frame: SalvagedRecord | Damage) -> None:
        self.log.damage.setdefault(name, frame.offset)
        self._skipped += len(frame.data) + _MIN_RECORD_BYTES
        self._keys += find_keys(frame.data)

    def _take(self, record: SalvagedRecord, *, follows: bool) -> None:
        """Add a salvaged record to the log. Raises ValueError if the record does not fit here.

        The checksum does not cover a record's type, so the content must fit the type.
        """
        log = self.log
        if record.kind == records.ENTRY:
            entry = records.parse_entry(record.data)
            is_too_far = follows and self._skipped and entry.index > log.last + 1 + self._skipped // _MIN_RECORD_BYTES
            if entry.index <= min(log.commit, log.last) or (is_too_far and not record.verified):
                raise ValueError("not of this place")
            self._take_entry(entry, record.verified)
        elif record.kind == records.STATE:
            commit = records.parse_state(record.data)[2]
            log.commit = commit if record.verified else log.commit
        elif record.kind == records.SNAPSHOT:
            log.restored |= records.parse_snapshot(record.data)[1] == 1
        elif record.kind not in (records.CRC, records.METADATA) or follows:
            raise ValueError("unknown type")

    def _take_entry(self, entry: records.RaftEntry, verified: bool) -> None:
        log = self.log
        # --force-new-cluster drops entries that the database may have.
        is_forced = any(change.forced for change in records.parse_member_changes(entry))
        step = self._parse_step(entry, verified) if entry.kind == records.NORMAL else None
        kept = min(log.last, entry.index - 1)
        if entry.index > log.last + 1 and entry.term != self._term:  # a new leader may have replaced the last ones
            kept = min(kept, log.commit)
        while self._steps and self._steps[-1][0] > kept:
            self._steps.pop()
        if log.first and (lost := entry.index - kept - 1):
            log.lost += lost
            self._steps.append((kept + 1, Gap(kept + 1, lost, tuple(self._keys))))
        step_or_gap = Gap(entry.index) if is_forced else step
        if step_or_gap:
            self._steps.append((entry.index, step_or_gap))
        log.first, log.last = log.first or entry.index, entry.index
        self._term, self._skipped, self._keys = entry.term, 0, []

    def _parse_step(self, entry: records.RaftEntry, verified: bool) -> LoggedRequest | Gap | _LeaseOrAlarm | None:
        kind, body = pb.parse_request(entry.data)
        if kind == pb.ENABLE_AUTH:
            raise auth_refusal()
        if kind in (pb.GRANT, pb.ALARM):
            records.parse_numbers(body)
            return _LeaseOrAlarm(entry.index, kind, body)
        if kind == pb.REVOKE:
            return LoggedRequest(entry.index, revokes=records.parse_numbers(body, 1)[0], doubtful=not verified)
        if not (possible := list(pb.possible_writes(kind, body))):
            return None
        conditions = []

        def holds(compare: pb.Message) -> bool:
            conditions.append(_parse_condition(compare))
            return True

        taken = [operation for operation in pb.operations(kind, body, holds) if operation[0] in (pb.PUT, pb.DELETE)]
        keeps_old = any(
            operation_kind == pb.PUT and (put.get(pb.KEEP_VALUE) or put.get(pb.KEEP_LEASE))
            for operation_kind, put in taken
        )
        if keeps_old or taken != possible or (len(conditions) > 1 and len(taken) > 1):  # Kubernetes sends none of these
            return Gap(entry.index, 1, tuple(request.get(pb.KEY, b"") for _, request in possible))
        return LoggedRequest(
            entry.index,
            tuple(self._spool_write(*operation) for operation in taken),
            tuple(conditions),
            doubtful=not verified,
        )

    def _spool_write(self, kind: int, request: pb.Message) -> LoggedWrite:
        key = request.get(pb.KEY, b"")
        if kind == pb.DELETE:
            return LoggedWrite(key, end=request.get(pb.END, b""))
        content = request.get(pb.VALUE, b"")
        value = Value.from_content(content, request.get(pb.LEASE, 0), self._spool.fileno(), self._spool.tell())
        self._spool.write(content)
        return LoggedWrite(key, value)

    def finish(self, stored: set[tuple[int, int]]) -> LogRemains:
        """Leave out the requests that etcd has refused because of an alarm or a lease."""
        log, steps = self.log, [step for _, step in self._steps]
        changed = (step.body for step in steps if isinstance(step, _LeaseOrAlarm) and step.kind == pb.ALARM)
        alarms = stored - {records.parse_numbers(body, 2, 3) for body in changed}
        for step in steps:
            if isinstance(step, Gap):
                alarms &= stored  # the others may have ended here
                log.steps.append(step)
            elif isinstance(step, LoggedRequest):
                leases = {write.value.lease for write in step.writes if write.value}
                if not (leases & log.revoked or pb.is_refused(alarms, pb.PUT if leases else pb.DELETE, b"")):
                    log.steps.append(step)
                    log.revoked |= {step.revokes} - {0}
            elif step.kind == pb.ALARM:
                pb.change_alarms(alarms, step.body)
            else:
                ttl, lease = records.parse_numbers(step.body, 1, 2)
                log.ttls[lease], log.granted_at[lease] = ttl, step.entry_index
                log.revoked.discard(lease)
        if self._skipped or not log.last or log.commit > log.last:
            log.lost_end = Gap(log.last + 1, keys=tuple(self._keys))
        return log


def _parse_condition(compare: pb.Message) -> Condition:
    target = compare.get(pb.TARGET, 0)
    operand = compare.get(pb.OPERANDS + target, 0)
    is_plain = not (compare.get(pb.RELATION) or compare.get(pb.COMPARED_END))
    is_revision = target == pb.BY_CHANGE or (target in (pb.BY_VERSION, pb.BY_CREATION) and not operand)
    return Condition(compare.get(pb.COMPARED_KEY, b""), operand if is_plain and is_revision else None)


# Read the records of a log's file, also those behind damage. ``wal.records`` describes the layout. Each record stores
# the checksum of the log up to its own end. So any record can be verified with the one before it.
_FRAME = re.compile(rb"\0\0\0[\0\x81-\x87]\x08[\x01-\x05]\x10")
"""The second half of a frame's length, and the beginning of its record."""


@dataclass(frozen=True, slots=True)
class SalvagedRecord:
    """It is not ``verified`` if the checksum before it is lost."""

    kind: int
    data: bytes
    verified: bool
    offset: int


@dataclass(frozen=True, slots=True)
class Damage:
    """Bytes that are no valid record."""

    data: bytes
    offset: int


def read_frames(file: bytes) -> Iterator[SalvagedRecord | Damage]:
    """Yield all that the file has, in order."""
    offset, used = 0, len(file.rstrip(b"\0"))
    previous_crcs: tuple[int, ...] = ()
    while offset < used:
        try:
            size, padding = records.frame_size(file, offset)
            start = offset + records.HEADER
            if size > min(records.MAX_RECORD_BYTES, len(file) - start):
                raise ValueError("too long")
            kind, crc, data = records.parse_record(file[start : start + size])
            if crc >> 32:
                raise ValueError("no checksum")
        except IndexError, ValueError:
            end = _find_next_frame(file, offset, used)
            yield Damage(file[offset:end], offset)
            offset, previous_crcs = end, ()
            continue
        computed = [records.extend(previous_crc, data) for previous_crc in previous_crcs]
        if crc in computed or not (previous_crcs or records.is_torn(file[start : start + size - 1], start)):
            yield SalvagedRecord(kind, data, bool(previous_crcs), offset)
            previous_crcs = (crc,)
        else:
            yield Damage(data, offset)
            previous_crcs = (crc, *computed[:1])  # either its data or its checksum is damaged
        offset = start + size + padding


def _find_next_frame(file: bytes, after: int, end: int) -> int:
    starts = (match.start() - 4 for match in _FRAME.finditer(file, after + records.HEADER, end))
    return next((start for start in starts if not start % 8), end)

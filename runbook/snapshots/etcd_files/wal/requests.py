"""The requests in log entries. Sources: etcd's api/etcdserverpb/raft_internal.proto and rpc.proto.

Pure. Functions raise IndexError or ValueError for bytes that are not a valid message.
"""

from collections.abc import Callable, Iterator
from typing import Any

from runbook.snapshots.etcd_files.format.protobuf import fields
from runbook.snapshots.etcd_files.wal.records import parse_numbers

Message = dict[int, Any]
"""Values by field number. Protobuf leaves out zeros and empty values."""

V2, RANGE, PUT, DELETE, TXN, COMPACT, GRANT, REVOKE, ALARM, ENABLE_AUTH = 2, 3, 4, 5, 6, 7, 8, 9, 10, 1000
"""Kinds of request."""
KEY, VALUE, LEASE, KEEP_VALUE, KEEP_LEASE = 1, 2, 3, 5, 6
"""Fields of a put."""
END, AT_REVISION = 2, 4
"""Fields of a range, after its key. A delete has the first of them."""
RELATION, TARGET, COMPARED_KEY, OPERANDS, COMPARED_END = 1, 2, 3, 4, 64
"""Fields of a comparison. Its operand is in the field ``OPERANDS`` plus its target."""
BY_VERSION, BY_CREATION, BY_CHANGE, BY_VALUE, BY_LEASE = range(5)
_COMPARE, _SUCCESS, _FAILURE = 1, 2, 3
_IN_TXN = {1: RANGE, 2: PUT, 3: DELETE, 4: TXN}
_HEADER = 100
NOSPACE, CORRUPT = 1, 2
_ACTIVATE, _DEACTIVATE = 1, 2


def parse_message(data: bytes) -> Message:
    """Parse a message without repeated fields."""
    return dict(fields(data))


def parse_request(data: bytes) -> tuple[int, bytes]:
    """Return the kind and the message of an entry; 0 for an empty one. A bare request of the v2 API counts as V2."""
    for kind, body in fields(data):
        if isinstance(body, bytes) and kind != _HEADER:
            return kind, body
    return 0, b""


def request_id(data: bytes) -> int:
    """Return the ID of an entry's request, which has its member, a time and a counter; 0 if it has none."""
    return parse_numbers(parse_message(data).get(_HEADER, b""), 1)[0]


def operations(kind: int, body: bytes, holds: Callable[[Message], bool]) -> Iterator[tuple[int, Message]]:
    """Yield the ranges, puts and deletes of a request. ``holds`` decides a transaction's comparisons."""
    if kind != TXN:
        yield kind, parse_message(body)
        return
    parts: dict[int, list[bytes]] = {_COMPARE: [], _SUCCESS: [], _FAILURE: []}
    for number, part in fields(body):
        if number in parts and isinstance(part, bytes):
            parts[number].append(part)
    branch = _SUCCESS if all(map(holds, map(parse_message, parts[_COMPARE]))) else _FAILURE
    for part in parts[branch]:
        for number, inner in parse_message(part).items():
            yield from operations(_IN_TXN.get(number, 0), inner, holds)


def possible_writes(kind: int, body: bytes) -> Iterator[tuple[int, Message]]:
    """Yield the puts and deletes of a request, from all branches of a transaction."""
    if kind in (PUT, DELETE):
        yield kind, parse_message(body)
    elif kind == TXN:
        for inner in _requests_in_branches(body):
            yield from possible_writes(*inner)


def change_alarms(alarms: set[tuple[int, int]], body: bytes) -> None:
    """Apply an alarm request to the pairs of member and alarm."""
    action, member, alarm = parse_numbers(body, 1, 2, 3)
    if action == _ACTIVATE:
        alarms.add((member, alarm))
    elif action == _DEACTIVATE:
        alarms.discard((member, alarm))


def is_refused(alarms: set[tuple[int, int]], kind: int, body: bytes) -> bool:
    """Return True if an alarm stops the request. NOSPACE stops any put, even in a branch that is not taken."""
    active = {alarm for _, alarm in alarms}
    if CORRUPT in active or NOSPACE not in active:
        return CORRUPT in active
    if kind != TXN:
        return kind in (PUT, GRANT)
    return any(inner == PUT for inner, _ in _requests_in_branches(body))


def has_put(kind: int, body: bytes) -> bool:
    """Return True if there is a put in any branch, also of a nested transaction."""
    return kind == PUT or (kind == TXN and any(has_put(*inner) for inner in _requests_in_branches(body)))


def _requests_in_branches(body: bytes) -> Iterator[tuple[int, bytes]]:
    parts = (part for number, part in fields(body) if number != _COMPARE and isinstance(part, bytes))
    return ((_IN_TXN.get(number, 0), inner) for part in parts for number, inner in parse_message(part).items())


def in_range(key: bytes, start: bytes, end: bytes) -> bool:
    """Return True if a range has the key. An empty end means one key, and a zero byte means no end."""
    return key == start if not end else start <= key and (end == b"\0" or key < end)

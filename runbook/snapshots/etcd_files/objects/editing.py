"""Change single fields of a stored object, in protobuf or JSON. All other fields stay as they are.

The numbers are those in Kubernetes' generated.proto. The values are not encrypted, and ``decoding.decode`` takes them.
"""

import json
from collections.abc import Callable, Collection, Sequence
from typing import Any, NamedTuple

from runbook.snapshots.etcd_files.format.protobuf import fields
from runbook.snapshots.etcd_files.objects.decoding import PROTOBUF, decode
from runbook.snapshots.etcd_files.wal.records import encode_message, encode_varint

FORMER_POLICY = "runbook/reclaim-policy"
"""The annotation that says which reclaim policy a volume had."""

_Fields = list[tuple[int, int | bytes]]
_METADATA = (2, 1)
_ANNOTATION, _OWNER, _OWNERS_UID = 12, 13, 4


class _Place(NamedTuple):
    """Where a field is: its names in JSON, and its numbers in protobuf. The first number is that of the envelope."""

    names: tuple[str, ...]
    numbers: tuple[int, ...]


_RECLAIM_POLICY = _Place(("spec", "persistentVolumeReclaimPolicy"), (2, 2, 5))
_POD_PHASE = _Place(("status", "phase"), (2, 3, 1))
_STATUS = _Place(("status",), (2, 3))
_LAST_SCHEDULE_TIME = _Place(("status", "lastScheduleTime"), (2, 3, 4))


def with_annotation(value: bytes, name: str, text: str) -> bytes:
    """Return the object with this annotation. In protobuf, the last entry of a map counts."""
    if value.startswith(PROTOBUF):
        return _edit_protobuf(
            value, _METADATA, lambda old: [*old, (_ANNOTATION, encode_message(name.encode(), text.encode()))]
        )
    body = json.loads(value)
    body["metadata"]["annotations"] = {**(body["metadata"].get("annotations") or {}), name: text}
    return as_json(body)


def without_owners(value: bytes, uids: Collection[str]) -> bytes:
    """Return the object without its references to these owners."""

    def stays(number: int, data: int | bytes) -> bool:
        if number != _OWNER or isinstance(data, int):
            return True
        return dict(fields(data)).get(_OWNERS_UID, b"").decode(errors="replace") not in uids

    if value.startswith(PROTOBUF):
        return _edit_protobuf(value, _METADATA, lambda old: [field for field in old if stays(*field)])
    body = json.loads(value)
    if remaining := [
        owner for owner in body["metadata"].pop("ownerReferences") if str(owner.get("uid", "")) not in uids
    ]:
        body["metadata"]["ownerReferences"] = remaining
    return as_json(body)


def with_retain_policy(value: bytes, former_policy: str) -> bytes:
    """Return a volume with the reclaim policy Retain, and with an annotation that has its former policy."""
    return with_annotation(_with_text(value, _RECLAIM_POLICY, "Retain"), FORMER_POLICY, former_policy)


def with_pod_phase(value: bytes, phase: str) -> bytes:
    """Return a pod in this phase."""
    return _with_text(value, _POD_PHASE, phase)


def with_status_of(value: bytes, other: bytes) -> bytes:
    """Return the object with the whole status of another version of it."""
    return _with_field_of(value, _STATUS, other)


def with_last_schedule_time_of(value: bytes, other: bytes) -> bytes:
    """Return a CronJob with the ``lastScheduleTime`` of another version of it."""
    return _with_field_of(value, _LAST_SCHEDULE_TIME, other)


def as_json(body: object) -> bytes:
    """Return an object as it is stored. An API server reads JSON for every kind."""
    return json.dumps(body, separators=(",", ":")).encode()


def _with_text(value: bytes, place: _Place, text: str) -> bytes:
    if value.startswith(PROTOBUF):
        return _set_in_protobuf(value, place, text.encode())
    return _set_in_json(json.loads(value), place, text)


def _with_field_of(value: bytes, place: _Place, other: bytes) -> bytes:
    """Copy a field that the other object has. The result is JSON unless both are protobuf."""
    if value.startswith(PROTOBUF) and other.startswith(PROTOBUF):
        message = other.removeprefix(PROTOBUF)
        for number in place.numbers:
            message = dict(fields(message))[number]
        return _set_in_protobuf(value, place, message)
    content: Any = decode(other).body
    for name in place.names:
        content = content[name]
    return _set_in_json(decode(value).body, place, content)


def _set_in_json(body: Any, place: _Place, content: object) -> bytes:
    *parents, name = place.names
    parent = body
    for parent_name in parents:
        parent[parent_name] = parent.get(parent_name) or {}
        parent = parent[parent_name]
    parent[name] = content
    return as_json(body)


def _set_in_protobuf(value: bytes, place: _Place, content: bytes) -> bytes:
    *parents, number = place.numbers
    return _edit_protobuf(value, parents, lambda old: _with_field(old, number, content))


def _with_field(old: _Fields, number: int, content: bytes) -> _Fields:
    """Replace a field in its place, or add it at the end."""
    if number not in dict(old):
        return [*old, (number, content)]
    return [(old_number, content if old_number == number else old_content) for old_number, old_content in old]


def _edit_protobuf(value: bytes, path: Sequence[int], edit: Callable[[_Fields], _Fields]) -> bytes:
    def edit_inside(message: bytes, path: Sequence[int]) -> bytes:
        old = list(fields(message))
        new = _with_field(old, path[0], edit_inside(dict(old).get(path[0], b""), path[1:])) if path else edit(old)
        return b"".join(_encode_field(number, content) for number, content in new)

    return PROTOBUF + edit_inside(value.removeprefix(PROTOBUF), path)


def _encode_field(number: int, content: int | bytes) -> bytes:
    if isinstance(content, int):
        return encode_varint(number << 3) + encode_varint(content)
    return encode_varint(number << 3 | 2) + encode_varint(len(content)) + content

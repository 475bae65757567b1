"""Parse just enough protobuf for entries of etcd and for a few fields of Kubernetes' objects."""

import contextlib
import json
import re
from collections.abc import Iterator
from datetime import datetime
from typing import Any

_UID = re.compile(r"[!-~]{1,128}")
_DELETION_TIME = re.compile(rb"\x4a[\x02-\x16]\x08")
"""How field 9 begins if it is a time. Most values lack these bytes, and searching is much faster than parsing."""
_RENEWED = re.compile(rb'"renewTime"\s*:\s*"([0-9T:.Z+-]{1,40})"')


def varint(data: bytes, offset: int) -> tuple[int, int]:
    """Return a number and the offset after it. Raises IndexError if the data ends, or the number is too long."""
    if (value := data[offset]) < 0x80:
        return value, offset + 1
    if (second := data[offset + 1]) < 0x80:
        return value & 0x7F | second << 7, offset + 2
    value = 0
    for shift in (0, 7, 14, 21, 28, 35, 42, 49, 56, 63):
        byte = data[offset]
        offset += 1
        value |= (byte & 0x7F) << shift
        if byte < 0x80:
            return value, offset
    raise IndexError


def fields(data: bytes, *, fixed: bool = False, cut: bool = False) -> Iterator[tuple[int, Any]]:
    """Yield each field's number, and its value as a number or bytes, in order. Raises IndexError or ValueError.

    ``fixed``: also yield the fields of a fixed width, as bytes. ``cut``: the last value may be incomplete.
    """
    offset, end = 0, len(data)
    while offset < end:
        # Most tags and lengths take one byte, and a call for each would slow this loop.
        if (tag := data[offset]) < 0x80:
            offset += 1
        else:
            tag, offset = varint(data, offset)
        kind = tag & 7
        if kind == 0:
            number, offset = varint(data, offset)
            yield tag >> 3, number & 0xFFFFFFFFFFFFFFFF
            continue
        if kind == 2:
            if (length := data[offset]) < 0x80:
                offset += 1
            else:
                length, offset = varint(data, offset)
        elif kind in (1, 5):
            length = 8 if kind == 1 else 4
        else:
            raise ValueError("not a protobuf message")
        if length > end - offset and not cut:
            raise IndexError
        if kind == 2 or fixed:
            yield tag >> 3, data[offset : offset + length]
        offset += length


def find_value_offset(head: bytes, offset: int) -> int:
    """Return the offset of the value in a ``KeyValue``, given the end of its key; 0 if it has no value."""
    try:
        while head[offset] != 0x2A:
            if head[offset] & 7:  # create_revision, mod_revision and version are numbers
                return 0
            _, offset = varint(head, offset + 1)
        return varint(head, offset + 1)[1]
    except IndexError:
        return 0


def _find_values[T](data: bytes, wanted: int, kind: type[T]) -> Iterator[T]:
    """Yield the values of one field, as far as the message can be parsed."""
    with contextlib.suppress(IndexError, ValueError):
        yield from (value for number, value in fields(data, cut=True) if number == wanted and isinstance(value, kind))


def _nested_message(data: bytes, *path: int) -> bytes:
    """Return a nested message, given the field numbers that lead to it."""
    try:
        for wanted in path:
            for number, value in fields(data, cut=True):
                if number == wanted and value and isinstance(value, bytes):
                    data = value
                    break
            else:
                return b""
    except IndexError, ValueError:
        return b""
    return data


def is_terminating(value: bytes) -> bool:
    """Return True if an object has a ``deletionTimestamp``, which is field 9 of ``ObjectMeta``."""
    if value.startswith(b"k8s\0"):
        return bool(_DELETION_TIME.search(value) and _nested_message(value[4:], 2, 1, 9))
    try:
        return b"deletionTimestamp" in value and bool(json.loads(value)["metadata"]["deletionTimestamp"])
    except ValueError, KeyError, TypeError, RecursionError:
        return False


def has_job_ended(value: bytes) -> bool:
    """Return True if a Job has the condition Complete or Failed; False also if its value is encrypted.

    Fields: k8s.io/api/batch/v1 ``Job.status`` is 3, ``JobStatus.conditions`` 1, ``JobCondition.type`` 1, ``status`` 2.
    """
    if value.startswith(b"k8s\0"):
        stored_conditions = _find_values(_nested_message(value[4:], 2, 3), 1, bytes)
        return any(
            _nested_message(condition, 1) in (b"Complete", b"Failed") and _nested_message(condition, 2) == b"True"
            for condition in stored_conditions
        )
    try:
        conditions = json.loads(value)["status"]["conditions"]
        return any(
            condition["type"] in ("Complete", "Failed") and condition["status"] == "True" for condition in conditions
        )
    except ValueError, KeyError, TypeError, RecursionError:
        return False


def parse_uid_and_creation(value: bytes) -> tuple[str, int]:
    """Return an object's UID, and when it was created in seconds since 1970; "" and 0 for an encrypted object.

    They are the fields 5 and 8 of ``ObjectMeta``.
    """
    if value.startswith(b"k8s\0"):
        meta = _nested_message(value[4:], 2, 1)
        uid: object = _nested_message(meta, 5).decode("ascii", "replace")
        created = next(_find_values(_nested_message(meta, 8), 1, int), 0)
    else:
        try:
            metadata = json.loads(value)["metadata"]
            uid, stamp = metadata.get("uid"), metadata.get("creationTimestamp")
            created = int(datetime.fromisoformat(stamp).timestamp()) if stamp else 0
        except ValueError, KeyError, TypeError, AttributeError, RecursionError:
            return "", 0
    return (uid if isinstance(uid, str) and _UID.fullmatch(uid) else ""), (created if 0 < created < 2**40 else 0)


def parse_renew_time(head: bytes) -> float:
    """Return when a Lease was renewed, from the beginning of its value (JSON or protobuf); 0 if unknown.

    Fields: k8s.io/apimachinery ``runtime.Unknown.raw`` is 2, k8s.io/api/coordination/v1 ``Lease.spec`` 2,
    ``LeaseSpec.renewTime`` 4, ``MicroTime.seconds`` 1.
    """
    start = head.find(b"k8s\0", 0, 64)
    if start >= 0:
        time = _nested_message(head[start + 4 :], 2, 2, 4)
        return float(next(_find_values(time, 1, int), 0))
    match = _RENEWED.search(head)
    try:
        return datetime.fromisoformat(match.group(1).decode()).timestamp() if match else 0.0
    except ValueError:
        return 0.0

"""Read from a stored object only the metadata that shows who has written it, and what it belongs to.

The numbers of the fields are those of k8s.io/apimachinery's meta/v1/generated.proto.
"""

import contextlib
import json
from collections.abc import Mapping
from datetime import datetime
from typing import Any, NamedTuple

from runbook.revert.changes.values import select_content
from runbook.revert.merge.field_sets import Member, list_members
from runbook.snapshots.etcd_files.format.protobuf import fields
from runbook.snapshots.etcd_files.objects.cleaning import field_at
from runbook.snapshots.etcd_files.objects.decoding import PROTOBUF, Json

_RAW = 2
"""The field of the envelope that has the object."""
_METADATA, _SPEC = 1, 2
_REPLICAS = 1
"""The field of the spec, in each built-in kind that can be scaled."""
_UID, _GENERATION, _DELETION_TIME, _LABELS, _ANNOTATIONS, _OWNERS, _MANAGERS = 5, 7, 9, 11, 12, 13, 17
_MALFORMED = (LookupError, ValueError, TypeError, AttributeError, OverflowError, RecursionError)


class FieldManager(NamedTuple):
    """An entry of ``managedFields``. ``time`` is that of its last change, in seconds since 1970; 0 if unknown."""

    name: str
    time: int
    subresource: str
    fields: bytes | Json = b""
    """``fieldsV1`` as it is stored. Few writes need it, so it is parsed on demand."""

    @property
    def is_scaler(self) -> bool:
        """True for a writer through the subresource `scale`, which never gets a time."""
        return self.subresource == "scale" and not self.time

    def list_fields(self) -> set[Member]:
        """Return the fields that it manages."""
        with contextlib.suppress(*_MALFORMED):
            tree = json.loads(dict(fields(self.fields))[1]) if isinstance(self.fields, bytes) else self.fields
            return list_members({"fieldsV1": tree})
        return set()


class Metadata(NamedTuple):
    """Labels and annotations are both in ``marks``. Each of the ``owners`` has `kind` and `controller`."""

    managers: tuple[FieldManager, ...] = ()
    marks: Mapping[str, str] = frozendict()
    owners: tuple[dict[str, object], ...] = ()
    generation: int = 0
    is_terminating: bool = False
    replicas: object = None
    """What the subresource `scale` writes. It is read only if the object has such a manager."""
    content: object = None
    """What a custom resource has besides its status and its metadata."""
    uid: str = ""


def parse_metadata(value: bytes) -> Metadata | None:
    """Return an object's metadata; None if the value is encrypted, or is not an object."""
    with contextlib.suppress(*_MALFORMED):
        if value.startswith(PROTOBUF):
            return _parse_protobuf(dict(_list_object_fields(value)))
        return _parse_json(json.loads(value))
    return None


def is_same_content(first: bytes, second: bytes) -> bool:
    """Return True if two values differ at most in their field managers, and in the status of a custom resource."""
    with contextlib.suppress(*_MALFORMED):
        return _read_content(first) == _read_content(second)
    return False


def _list_object_fields(value: bytes) -> list[tuple[int, Any]]:
    return list(fields(dict(fields(value.removeprefix(PROTOBUF)))[_RAW]))


def _parse_protobuf(parts: Mapping[int, bytes]) -> Metadata:
    managers, marks, owners = [], {}, []
    uid, generation, is_terminating = "", 0, False
    for number, field in fields(parts[_METADATA]):
        if number == _MANAGERS:
            entry = dict(fields(field))
            time = int(dict(fields(entry.get(4, b""))).get(1, 0))
            managers.append(FieldManager(_as_text(entry, 1), time, _as_text(entry, 8), entry.get(7, b"")))
        elif number in (_LABELS, _ANNOTATIONS):
            pair = dict(fields(field))
            marks[_as_text(pair, 1)] = _as_text(pair, 2)
        elif number == _OWNERS:
            owner = dict(fields(field))
            owners.append({"kind": _as_text(owner, 1), "controller": owner.get(6)})
        elif number == _UID:
            uid = field.decode(errors="replace")
        elif number == _GENERATION:
            generation = field
        elif number == _DELETION_TIME:
            is_terminating = bool(field)
    is_scaled = any(manager.is_scaler for manager in managers)
    replicas = dict(fields(parts.get(_SPEC, b""))).get(_REPLICAS) if is_scaled else None
    return Metadata(tuple(managers), marks, tuple(owners), generation, is_terminating, replicas, uid=uid)


def _as_text(message: Mapping[int, bytes], number: int) -> str:
    return message.get(number, b"").decode(errors="replace")


def _parse_json(body: Json) -> Metadata:
    metadata = body["metadata"]
    managers = tuple(map(_parse_json_manager, metadata.get("managedFields") or ()))
    scaled_fields = [member for manager in managers if manager.is_scaler for member in manager.list_fields()]
    marks = {**(metadata.get("labels") or {}), **(metadata.get("annotations") or {})}
    return Metadata(
        managers,
        {name: str(value) for name, value in marks.items()},
        tuple(map(dict, metadata.get("ownerReferences") or ())),
        int(metadata.get("generation") or 0),
        bool(metadata.get("deletionTimestamp")),
        field_at(body, tuple(name.removeprefix("f:") for name in min(scaled_fields))) if scaled_fields else None,
        select_content(body) if "." in str(body.get("apiVersion")) else None,
        str(metadata.get("uid") or ""),
    )


def _parse_json_manager(entry: dict[str, Any]) -> FieldManager:
    time = int(datetime.fromisoformat(entry["time"]).timestamp()) if entry.get("time") else 0
    has_only_status = set(entry.get("fieldsV1") or ()) == {"f:status"}  # not every kind has the subresource
    subresource = "status" if has_only_status else str(entry.get("subresource") or "")
    return FieldManager(str(entry.get("manager") or ""), time, subresource, entry.get("fieldsV1") or {})


def _read_content(value: bytes) -> object:
    if value.startswith(PROTOBUF):
        (_, metadata), *rest = _list_object_fields(value)
        return [field for field in fields(metadata) if field[0] != _MANAGERS], rest
    body = json.loads(value)
    return {**body, "status": None, "metadata": {**body["metadata"], "managedFields": None, "generation": None}}

"""Change single fields of a stored object, in protobuf or JSON. All other fields stay as they are.

The numbers are those of ``ObjectMeta``, ``OwnerReference`` and ``PersistentVolume`` in Kubernetes' generated.proto.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Collection, Sequence

from runbook.etcd_files.format.protobuf import fields
from runbook.etcd_files.objects.decoding import PROTOBUF
from runbook.etcd_files.wal.records import encode_message, encode_varint

_Fields = list[tuple[int, int | bytes]]
_METADATA, _SPEC = (2, 1), (2, 2)
_ANNOTATION, _OWNER, _OWNERS_UID, _RECLAIM_POLICY = 12, 13, 4, 5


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


def with_retain_policy(value: bytes) -> bytes:
    """Return a volume with the reclaim policy Retain."""
    if value.startswith(PROTOBUF):
        return _edit_protobuf(
            value,
            _SPEC,
            lambda old: [(number, b"Retain" if number == _RECLAIM_POLICY else content) for number, content in old],
        )
    body = json.loads(value)
    body["spec"]["persistentVolumeReclaimPolicy"] = "Retain"
    return as_json(body)


def as_json(body: object) -> bytes:
    """Return an object as it is stored. An API server reads JSON for every kind."""
    return json.dumps(body, separators=(",", ":")).encode()


def _edit_protobuf(value: bytes, path: Sequence[int], edit: Callable[[_Fields], _Fields]) -> bytes:
    def edit_inside(message: bytes, path: Sequence[int]) -> bytes:
        old = list(fields(message))
        new = (
            [(number, edit_inside(content, path[1:]) if number == path[0] else content) for number, content in old]
            if path
            else edit(old)
        )
        return b"".join(_encode_field(number, content) for number, content in new)

    return PROTOBUF + edit_inside(value.removeprefix(PROTOBUF), path)


def _encode_field(number: int, content: int | bytes) -> bytes:
    if isinstance(content, int):
        return encode_varint(number << 3) + encode_varint(content)
    return encode_varint(number << 3 | 2) + encode_varint(len(content)) + content

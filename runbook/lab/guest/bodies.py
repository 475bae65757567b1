"""The object in a request. Since 1.32, `kubectl create KIND` sends protobuf, of which this reads three kinds.

The fields' numbers are those of the generated.proto files in k8s.io/api and k8s.io/apimachinery.
"""

from __future__ import annotations

import base64
import io
import json
from typing import Any

MAGIC = b"k8s\0"
Json = dict[str, Any]


class _Message:
    """The strings and messages in a message, by their numbers."""

    def __init__(self, data: bytes) -> None:
        self._fields: dict[int, list[bytes]] = {}
        stream = io.BytesIO(data)
        while stream.tell() < len(data):
            number, wire_type = divmod(_read_varint(stream), 8)
            value = _read_varint(stream)
            if wire_type == 2:  # the value is a length
                self._fields.setdefault(number, []).append(stream.read(value))

    def raw(self, number: int) -> bytes:
        return self._fields.get(number, [b""])[-1]

    def text(self, number: int) -> str:
        return self.raw(number).decode()

    def texts(self, number: int) -> dict[str, str]:
        return {pair.text(1): pair.text(2) for pair in map(_Message, self._fields.get(number, []))}

    def binaries(self, number: int) -> dict[str, str]:
        pairs = map(_Message, self._fields.get(number, []))
        return {pair.text(1): base64.b64encode(pair.raw(2)).decode() for pair in pairs}


def _read_varint(stream: io.BytesIO) -> int:
    (byte,) = stream.read(1)
    return byte if byte < 0x80 else byte - 0x80 + (_read_varint(stream) << 7)


def _without_empty(**fields: object) -> Json:
    return {name: value for name, value in fields.items() if value}


def parse(body: bytes) -> Json:
    """Return the object as JSON has it. Raises ValueError."""
    if not body.startswith(MAGIC):
        return dict(json.loads(body))
    envelope = _Message(body.removeprefix(MAGIC))
    kind = _Message(envelope.raw(1)).text(2)
    content = _Message(envelope.raw(2))
    meta = _Message(content.raw(1))
    metadata = _without_empty(
        name=meta.text(1), namespace=meta.text(3), labels=meta.texts(11), annotations=meta.texts(12)
    )
    head: Json = {"apiVersion": "v1", "kind": kind, "metadata": metadata}
    if kind == "Namespace":
        return head | {"spec": {}, "status": {}}
    if kind == "ConfigMap":
        return head | _without_empty(data=content.texts(2), binaryData=content.binaries(3))
    if kind == "Secret":
        return head | _without_empty(data=content.binaries(2), type=content.text(3))
    raise ValueError(f"the lab's API server takes a {kind} only from a file: use `kubectl create -f`")

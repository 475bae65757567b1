"""Decode a stored value into the JSON that an API server gives, without the fields that are null.

Built-in kinds are protobuf. ``tools/kubernetes_types.py`` generates their table: ``kinds`` maps APIVERSION/KIND to a
message, and ``messages`` maps field numbers to [name, type, label]. A field without a name is inlined. The labels are
optional, omitempty, repeated and map.
"""

import base64
import copy
import functools
import gzip
import json
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any, NamedTuple

from runbook.base.errors import Refused
from runbook.snapshots.etcd_files.format.protobuf import fields

Json = dict[str, Any]
TABLE = Path(__file__).with_name("types.json.gz")
PROTOBUF, CBOR = b"k8s\0", b"\xd9\xd9\xf7"


@dataclass
class Decoded:
    """``unknown`` has the raw values of fields that are newer than the table, by paths such as ``.spec.#47``."""

    body: Json = field(default_factory=dict)
    unknown: list[tuple[str, object]] = field(default_factory=list)


@functools.cache
def load_table() -> Json:
    """Return the generated table of Kubernetes' kinds and their protobuf messages."""
    return dict(json.loads(gzip.decompress(TABLE.read_bytes())))


def decode(value: bytes) -> Decoded:
    """Decode a value that is not encrypted. Raises Refused, whose message never quotes the value."""
    if value.startswith(CBOR):
        raise Refused("stored as CBOR; supported are protobuf and JSON", reference="object-undecodable")
    try:
        decoded = _decode_protobuf(value) if value.startswith(PROTOBUF) else Decoded(json.loads(value))
        convert(decoded.body)
        if not isinstance(decoded.body["metadata"], dict):
            raise TypeError
    except ValueError, LookupError, TypeError, AttributeError, OverflowError, RecursionError:
        raise Refused("the value is damaged, or not a Kubernetes object", reference="object-undecodable") from None
    return decoded


def has_unknown_kind(value: bytes) -> bool:
    """Return True for an object that may be sound, although :func:`decode` refuses it."""
    if not value.startswith(PROTOBUF):
        return value.startswith(CBOR)
    try:
        header = dict(fields(dict(fields(value[len(PROTOBUF) :]))[1]))
        return f"{header[1].decode()}/{header[2].decode()}" not in load_table()["kinds"]
    except ValueError, LookupError, TypeError, AttributeError:
        return False


def _decode_protobuf(value: bytes) -> Decoded:
    """Decode a Kubernetes object from protobuf, whose envelope is a ``runtime.Unknown``.

    Raises Refused if the object's kind is unknown.
    """
    envelope = dict(fields(value[len(PROTOBUF) :]))
    header = dict(fields(envelope[1]))
    version, kind = header[1].decode(), header[2].decode()
    message = load_table()["kinds"].get(f"{version}/{kind}")
    if message is None:
        known = f"runbook knows the kinds up to Kubernetes {load_table()['kubernetes']}"
        raise Refused(f"{kind:.80} of {version:.80} is unknown; {known}", reference="object-undecodable")
    decoded = Decoded({"apiVersion": version, "kind": kind})
    decoded.body |= _decode_message(message, envelope[2], "", decoded)
    return decoded


class _Field(NamedTuple):
    """A field of a message. ``decode_leaf`` is None if its type is a message of the table."""

    name: str
    kind: str
    label: str
    decode_leaf: Callable[[Any], object] | None
    omits_empty: bool


@functools.cache
def _load_message(message: str) -> tuple[dict[int, _Field], bool]:
    """Return the fields of a message by number, and whether the message is only a wrapper for a list."""
    rows = load_table()["messages"][message]
    known_fields = {
        int(number): _Field(name, kind, label, LEAVES.get(kind), label == "omitempty" and kind in _SCALARS)
        for number, (name, kind, label) in rows.items()
    }
    return known_fields, rows.get("1", [])[::2] == ["", "repeated"]


def _decode_message(message: str, data: bytes, path: str, decoded: Decoded) -> Any:
    known_fields, is_slice = _load_message(message)
    result: Json = {}
    for number, raw in fields(data, fixed=True):
        if number not in known_fields:
            decoded.unknown.append((f"{path}.#{number}", raw))
            continue
        name, kind, label, decode_leaf, omits_empty = known_fields[number]
        if label == "map":
            pair = dict(fields(raw))
            raw = pair.get(2, b"")
        if decode_leaf:
            value: Any = decode_leaf(raw)
        else:
            value = _decode_message(kind, raw, f"{path}.{name}" if name else path, decoded)
        if label == "map":
            result.setdefault(name, {})[_decode_text(pair[1])] = value
        elif label == "repeated":
            result.setdefault(name, []).append(value)
        elif not name:
            result |= value
        elif value or not (omits_empty or value is None):
            result[name] = value
    return result.get("", []) if is_slice else result


def _decode_text(data: bytes) -> str:
    return data.decode("utf-8", "replace")


def _to_signed(number: int) -> int:
    return number - (1 << 64) if number >> 63 else number


@functools.lru_cache(maxsize=256)  # an object has the same time in several fields
def _decode_time(data: bytes, unit: str = "seconds") -> str | None:
    parts = dict(fields(data))
    since = timedelta(seconds=_to_signed(parts.get(1, 0)), microseconds=parts.get(2, 0) // 1000)
    return f"{(datetime(1970, 1, 1) + since).isoformat(timespec=unit)}Z" if data else None


def _decode_int_or_string(data: bytes) -> int | str:
    parts = dict(fields(data))
    return _decode_text(parts.get(3, b"")) if parts.get(1) else _to_signed(parts.get(2, 0))


def _decode_embedded(data: bytes) -> Any:
    return json.loads(dict(fields(data)).get(1) or b"null")


_SCALARS: Mapping[str, Callable[[Any], object]] = {
    "string": _decode_text,
    "bytes": lambda data: base64.b64encode(data).decode(),
    "bool": lambda number: number > 0,
    "int32": _to_signed,
    "int64": _to_signed,
}
LEAVES: Mapping[str, Callable[[Any], object]] = frozendict(
    {
        **_SCALARS,
        "Time": _decode_time,
        "MicroTime": lambda data: _decode_time(data, "microseconds"),
        "Quantity": lambda data: _decode_text(dict(fields(data)).get(1, b"0")),
        "IntOrString": _decode_int_or_string,
        "RawExtension": _decode_embedded,
        "FieldsV1": _decode_embedded,
    }
)
"""Scalars, and the types that have a JSON form of their own."""

# Change a stored object as an API server does when it reads the object. Two kinds may be stored as v1beta1, which no
# API server has served since 1.22 (k8s.io/apiextensions-apiserver, pkg/apis/apiextensions/v1/conversion.go). Two others
# are stored without a default until their first update.
_PER_VERSION = {
    "validation": "schema",
    "subresources": "subresources",
    "additionalPrinterColumns": "additionalPrinterColumns",
    "selectableFields": "selectableFields",
}
"""v1beta1 has these once if they are the same in all versions."""


def convert(body: dict[str, Any]) -> None:
    """Convert an object in place."""
    if body.get("apiVersion") == "apiregistration.k8s.io/v1beta1":
        body["apiVersion"] = "apiregistration.k8s.io/v1"
    elif body.get("apiVersion") == "apiextensions.k8s.io/v1beta1":
        body["apiVersion"] = "apiextensions.k8s.io/v1"
        _convert_definition(body["spec"])
    elif (body.get("apiVersion"), body.get("kind")) == ("v1", "PersistentVolumeClaim"):
        body.setdefault("status", {}).setdefault("phase", "Pending")
    elif (body.get("apiVersion"), body.get("kind")) == ("batch/v1", "Job"):
        labels = body.get("spec", {}).get("template", {}).get("metadata", {}).get("labels")
        if labels:
            body["metadata"].setdefault("labels", dict(labels))


def _convert_definition(spec: dict[str, Any]) -> None:
    spec.pop("version", None)
    shared = {new: spec.pop(old) for old, new in _PER_VERSION.items() if old in spec}
    for version in spec["versions"]:
        version.update(copy.deepcopy(shared))
        for column in version.get("additionalPrinterColumns", ()):
            column["jsonPath"] = column.pop("JSONPath")
    if spec.pop("preserveUnknownFields", True):
        spec["preserveUnknownFields"] = True
    conversion = spec.get("conversion", {})
    for old, new in (("webhookClientConfig", "clientConfig"), ("conversionReviewVersions", "conversionReviewVersions")):
        if old in conversion:
            conversion.setdefault("webhook", {})[new] = conversion.pop(old)

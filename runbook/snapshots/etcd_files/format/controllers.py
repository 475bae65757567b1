"""Recognise a GitOps controller or an autoscaler in a stored workload, while a snapshot is read.

A cluster has thousands of workloads, and each may have a secret in its environment. So none is decoded whole, or kept.
"""

import json
from typing import Any

from runbook.hosts.programs import add_ons
from runbook.snapshots.etcd_files.format.protobuf import fields

KIND_PATHS = (b"deployments", b"statefulsets")
_PROTOBUF = b"k8s\0"
# The numbers of the fields, which are the same for both kinds (k8s.io/api/apps/v1/generated.proto).
_LABELS = (2, 1, 11)
_REPLICAS = (2, 2, 1)
_IMAGES = (2, 2, 3, 2, 2, 2)
_WORDS = set(add_ons.CONTROLLER_WORDS)
_SHORTEST_WORDS = [word for word in _WORDS if not any(other in word for other in _WORDS - {word})]

_Workload = tuple[dict[str, str], int, list[str]]
"""Labels, replicas and images."""


def may_be_tool(stored: bytes) -> bool:
    """Return False if a workload lacks every word by which a tool shows, so that it need not be parsed."""
    return max(map(stored.find, _SHORTEST_WORDS)) >= 0


def recognize_tool(name: str, value: bytes) -> str:
    """Return the tool that this workload runs; "" for any other, one without replicas, or one that is unreadable."""
    try:
        labels, replicas, images = _parse_protobuf(value) if value.startswith(_PROTOBUF) else _parse_json(value)
        return add_ons.identify_controller(name, labels, images) if replicas else ""
    except ValueError, LookupError, TypeError, AttributeError, RecursionError:
        return ""


def _parse_json(value: bytes) -> _Workload:
    workload = json.loads(value)
    spec = workload.get("spec", {})
    containers = spec.get("template", {}).get("spec", {}).get("containers", [])
    images = [container.get("image", "") for container in containers]
    return workload["metadata"].get("labels", {}), spec.get("replicas", 1), images


def _parse_protobuf(value: bytes) -> _Workload:
    envelope = value.removeprefix(_PROTOBUF)
    labels = {}
    for entry in _values_at(envelope, _LABELS):
        pair = dict(fields(entry))
        labels[pair[1].decode()] = pair.get(2, b"").decode()
    replicas = next(iter(_values_at(envelope, _REPLICAS)), 1)
    return labels, replicas, [image.decode() for image in _values_at(envelope, _IMAGES)]


def _values_at(message: Any, path: tuple[int, ...]) -> list[Any]:
    """Return all values at a path of field numbers."""
    if not path:
        return [message]
    values = []
    for number, value in fields(message):
        if number == path[0]:
            values += _values_at(value, path[1:])
    return values

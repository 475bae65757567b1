"""What counts as the content of an object, and the request that gives an existing object other content. Pure."""

from __future__ import annotations

import json
from collections.abc import Iterator
from functools import cache
from typing import Any

from runbook.etcd_files.objects import cleaning
from runbook.etcd_files.objects.cleaning import FieldPath, field_at
from runbook.etcd_files.objects.decoding import Json
from runbook.model.object_name import ObjectName
from runbook.undelete.item import CONTROLLER_ANNOTATIONS, STATEFUL_SET, digest, kind_with_group
from runbook.undelete.managers import RUNBOOK_MANAGER
from runbook.undelete.parcel import compact_json
from runbook.undelete.volumes import RETAIN

POLICY = ("spec", "persistentVolumeReclaimPolicy")
DELETE = "Delete"
_ERASING_POLICIES = (DELETE, "Recycle")
_REPLICAS = ("spec", "replicas")
_WHEN_SCALED = ("spec", "persistentVolumeClaimRetentionPolicy", "whenScaled")
_FOREIGN_ANNOTATIONS = (*CONTROLLER_ANNOTATIONS, "runbook/")
"""These are no content. The last ones mark the objects that a restore has edited."""
_IPS = (("spec", "clusterIP"), ("spec", "clusterIPs"))
_FINALIZERS = ("metadata", "finalizers")
_OWN_FINALIZERS = ("kubernetes.io", "k8s.io", "external-attacher/")
"""A finalizer with one of these in its name is set by Kubernetes or by a storage driver, and protects something."""
_SET_ONCE = (("spec", "volumeName"), ("spec", "storageClassName"))
"""Kubernetes fills in these fields of a claim, and then refuses to change them."""


def content_of(body: Json) -> Json:
    """Return a copy of an object without all that the cluster writes by itself."""
    metadata = body["metadata"]
    content: Json = {name: value for name, value in body.items() if name not in ("apiVersion", "kind", "status")}
    content["metadata"] = {
        "labels": metadata.get("labels") or {},
        "annotations": _select_annotations(body, of_controllers=False),
        "finalizers": _select_finalizers(body, of_controllers=False),
    }
    kind = _built_in_kind(kind_with_group(body))
    if not kind:
        return content
    content = dict(_without_nulls(content))
    cleaning.strip(content, _find_assigned_fields(body))
    if _has_address(body):
        cleaning.strip(content, _IPS)
    if kind == "statefulsets":  # the API shows these two fields, but stores neither
        for claim in field_at(content, ("spec", "volumeClaimTemplates")) or ():
            cleaning.strip(claim, [("apiVersion",), ("kind",)])
    return content


def content_digest(body: Json) -> str:
    """Return a hash that is the same for two versions of an object exactly if they have the same content."""
    return digest(content_of(body))


def build_request(wanted: Json, live: Json) -> Json:
    """Return the object that replaces ``live``, with the content of ``wanted``.

    It has the UID and the resourceVersion of ``live``, so the API server refuses it after any further write.
    """
    request: Json = json.loads(compact_json(wanted))
    metadata = request["metadata"]
    metadata["annotations"] = {
        **_select_annotations(live, of_controllers=True),
        **_select_annotations(wanted, of_controllers=False),
    }
    own_finalizers = _select_finalizers(live, of_controllers=True)
    _set_field(request, _FINALIZERS, [*own_finalizers, *_select_finalizers(wanted, of_controllers=False)] or None)
    for path in _find_kept_fields(wanted, live):
        _set_field(request, path, field_at(live, path))
    # `kubectl replace` would write the whole object into this annotation, so a request of its own sets it.
    cleaning.strip(request, [cleaning.LAST_APPLIED, ("metadata", "managedFields")])
    if wanted["metadata"].get("managedFields"):
        metadata["managedFields"] = [_placeholder_manager(request["apiVersion"])]
    return request


def would_set_delete_policy(wanted: Json, live: Json) -> bool:
    """Return True for a volume that had a reclaim policy that erases it, and has another one now."""
    is_volume = _built_in_kind(kind_with_group(wanted)) == "persistentvolumes"
    policy = field_at(wanted, POLICY)
    return is_volume and policy in _ERASING_POLICIES and field_at(live, POLICY) != policy


def would_delete_claims(wanted: Json, live: Json) -> bool:
    """Return True for a StatefulSet that had fewer replicas, and deletes the claim of each pod that it gives up."""
    if kind_with_group(wanted) != STATEFUL_SET or field_at(wanted, _WHEN_SCALED) != DELETE:
        return False
    return (field_at(wanted, _REPLICAS) or 0) < (field_at(live, _REPLICAS) or 0)


def retain_volume(volume: Json) -> None:
    """Change a reclaim policy that erases the volume to Retain, in place."""
    if field_at(volume, POLICY) in _ERASING_POLICIES:
        _set_field(volume, POLICY, RETAIN)


def _placeholder_manager(api_version: str) -> Json:
    """Return the entry that takes the place of all field managers, until the step for the managers has run.

    An updated object then looks to that step like one that the run has created. An entry without a field is dropped.
    """
    return {
        "manager": RUNBOOK_MANAGER,
        "operation": "Update",
        "apiVersion": api_version,
        "fieldsType": "FieldsV1",
        "fieldsV1": {"f:reverted": {}},
    }


def _find_kept_fields(wanted: Json, live: Json) -> Iterator[FieldPath]:
    """Yield the fields that keep the value that they have now."""
    yield from _find_assigned_fields(wanted)
    if _has_address(wanted) and _has_address(live):
        yield from _IPS
    if would_set_delete_policy(wanted, live):
        yield POLICY
    if would_delete_claims(wanted, live):
        yield _REPLICAS
    if _built_in_kind(kind_with_group(wanted)) == "persistentvolumeclaims":
        yield from (path for path in _SET_ONCE if field_at(wanted, path) is None)


def _find_assigned_fields(body: Json) -> Iterator[FieldPath]:
    kind = _built_in_kind(kind_with_group(body))
    yield from (path for path in cleaning.find_assigned_fields(kind, body) if path not in _IPS)
    yield ("status",)
    if kind == "pods":
        yield ("spec", "nodeName")
    elif kind == "persistentvolumes":
        yield ("spec", "claimRef")
    elif kind == "clusterroles" and body.get("aggregationRule"):
        yield ("rules",)


@cache
def _built_in_kind(kind: str) -> str:
    name, _, group = kind.lower().partition(".")
    return ObjectName(name, group).built_in_kind


def _has_address(body: Json) -> bool:
    return kind_with_group(body) == "Service" and field_at(body, ("spec", "clusterIP")) not in (None, "", "None")


def _select_annotations(body: Json, *, of_controllers: bool) -> Json:
    annotations = body["metadata"].get("annotations") or {}
    return {
        name: value for name, value in annotations.items() if name.startswith(_FOREIGN_ANNOTATIONS) == of_controllers
    }


def _select_finalizers(body: Json, *, of_controllers: bool) -> list[str]:
    finalizers = field_at(body, _FINALIZERS) or ()
    return [name for name in finalizers if any(word in name for word in _OWN_FINALIZERS) == of_controllers]


def _set_field(body: Json, path: FieldPath, value: object) -> None:
    """Set a field, or remove it if the value is None."""
    if value is None:
        if isinstance(parent := field_at(body, path[:-1]), dict):
            parent.pop(path[-1], None)
        return
    for name in path[:-1]:
        body = body.setdefault(name, {})
    body[path[-1]] = value


def _without_nulls(value: Any) -> Any:
    """Return a copy without nulls and empty lists, which protobuf does not store.

    An empty mapping or text stays, because it can matter: an empty selector selects everything.
    """
    if isinstance(value, list):
        return [_without_nulls(element) for element in value]
    if isinstance(value, dict):
        return {name: _without_nulls(inner) for name, inner in value.items() if inner is not None and inner != []}
    return value

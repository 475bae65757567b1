"""What counts as the content of an object, and the request that takes a change to it back. Pure."""

import json
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass
from functools import cache
from typing import Any, NamedTuple

from runbook.plan import note_ids
from runbook.plan.deployment_tools import find_tool
from runbook.plan.object_name import ObjectName
from runbook.revert.merge import brakes, erasure, marks
from runbook.revert.merge.erasure import REPLICAS
from runbook.revert.merge.field_sets import Authors, find_shape, without_fields
from runbook.revert.merge.merging import ABSENT, Merge, Shape, ValuePath, is_same, list_changes, value_at
from runbook.revert.parcel.item import CLAIM, CLUSTER_IPS, CONTROLLER_ANNOTATIONS, digest, kind_with_group
from runbook.snapshots.etcd_files.objects import cleaning
from runbook.snapshots.etcd_files.objects.cleaning import ANNOTATIONS, LAST_APPLIED, FieldPath, field_at
from runbook.snapshots.etcd_files.objects.decoding import Json

_FOREIGN_ANNOTATIONS = (*CONTROLLER_ANNOTATIONS, "runbook/")
"""These are no content. The last ones mark the objects that a restore has edited."""
_FINALIZERS = ("metadata", "finalizers")
_OWNERS = ("metadata", "ownerReferences")
_OWN_FINALIZERS = ("kubernetes.io", "k8s.io", "external-attacher/")
"""A finalizer with one of these in its name is set by Kubernetes or by a storage driver, and protects something."""
VOLUME_NAME = ("spec", "volumeName")
_SET_ONCE = (VOLUME_NAME, ("spec", "storageClassName"))
"""Kubernetes fills in these fields of a claim, and then refuses to change them."""


@dataclass(frozen=True)
class Circumstances:
    """What the three versions of an object do not show."""

    has_end: bool = True
    """False if the end of the mistake is unknown, so that any brake may have been set after it."""
    is_autoscaled: bool = False
    records: Collection[ValuePath] = ()
    """The fields of a custom resource that a controller has written."""


_ORDINARY = Circumstances()


class KeptField(NamedTuple):
    """A field that keeps its present value instead of the earlier one. ``reason`` is the ID of its note."""

    path: ValuePath
    reason: str
    value: Any
    earlier: Any


@dataclass(frozen=True)
class Reverted:
    """The result of the merge. If it has conflicts, the request must not be sent."""

    request: Json
    """It has the UID and the resourceVersion of the present object, so the API server refuses it after any write."""
    changed: list[ValuePath]
    """The fields in which the request differs from the present object, with the conflicts."""
    conflicts: list[ValuePath]
    kept: list[KeptField]


def revert_fields(wanted: Json, mistaken: Json, now: Json, circumstances: Circumstances = _ORDINARY) -> Reverted:
    """Take back the change from ``wanted`` to ``mistaken`` in the object as it is ``now``.

    This is the one merge: for a mistake, for the work that a restore has lost, and for a rollback.
    """
    shape = find_shape(wanted, mistaken, now)
    versions = normalize(wanted), normalize(mistaken), normalize(now)
    reasons = dict(_find_reasons_to_keep(wanted, mistaken, now, circumstances))
    unnamed = set(_find_assigned_fields(wanted, now))

    def stays(path: ValuePath) -> bool:
        return path in reasons or path in unnamed or _is_foreign_metadata(path)

    # Only the merged object shows whether a field would erase data.
    reasons |= erasure.find_protected_fields(Merge(shape, stays, overwrites=True).apply(*versions), now)
    merge = Merge(shape, stays, overwrites=True)
    request = json.loads(json.dumps(merge.apply(*versions)))
    set_field(request, _FINALIZERS, _merge_finalizers(wanted, mistaken, now) or None)
    changed = list(list_changes(content_of(now), content_of(request), shape))
    if len({body["apiVersion"] for body in (wanted, mistaken, now)}) > 1:
        # A field may mean something else in another version of the API, so later work cannot be mixed in.
        request["apiVersion"] = wanted["apiVersion"]
        if changed and not all(map(stays, list_changes(content_of(mistaken), content_of(now), shape))):
            merge.conflicts.append(("apiVersion",))
    if _has_other_volume(request, now):
        merge.conflicts.append(VOLUME_NAME)
    set_field(request, LAST_APPLIED, _merge_last_applied(wanted, mistaken, now, shape))
    removed = {path for path in changed if value_at(request, path) is ABSENT}
    request["metadata"]["managedFields"] = _mark_managers(wanted, now, removed)
    empty = [name for name in ("managedFields", "labels") if not request["metadata"].get(name)]
    cleaning.strip(request, [("metadata", name) for name in empty])
    kept = list(_list_kept_fields(reasons, wanted, mistaken, request))
    return Reverted(request, changed, merge.conflicts, kept)


def overlay_change(start: Json, end: Json, base: Json) -> Json:
    """Return ``base`` with the fields that have changed from ``start`` to ``end``, whatever values it had in them."""
    merge = Merge(find_shape(start, end, base), overwrites=True)
    result: Json = json.loads(json.dumps(merge.apply(normalize(end), normalize(start), normalize(base))))
    set_field(result, LAST_APPLIED, _merge_last_applied(end, start, base, merge.shape, overwrites=True))
    return result


def content_of(body: Json) -> Json:
    """Return a copy of an object without all that the cluster writes by itself."""
    metadata = body["metadata"]
    content: Json = {name: value for name, value in body.items() if name not in ("apiVersion", "kind", "status")}
    annotations = metadata.get("annotations") or {}
    content["metadata"] = {
        "labels": metadata.get("labels") or {},
        "annotations": {name: text for name, text in annotations.items() if not name.startswith(_FOREIGN_ANNOTATIONS)},
        "finalizers": [name for name in metadata.get("finalizers") or () if not _is_own_finalizer(name)],
    }
    kind = _built_in_kind(kind_with_group(body))
    if not kind:
        return content
    content = _as_stored(kind, content)
    cleaning.strip(content, _list_assigned_to_kind(body))
    if _has_address(body):
        cleaning.strip(content, CLUSTER_IPS)
    return content


def content_digest(body: Json, paths: Sequence[ValuePath] = ()) -> str:
    """Return a hash of an object's content; only of the fields in ``paths`` if there are any."""
    content = content_of(body)
    if not paths:
        return digest(content)
    values = (value_at(content, path) for path in paths)
    return digest([[] if value is ABSENT else [value] for value in values])


def normalize(body: Json) -> Json:
    """Return an object in the form that is the same in etcd and in the API server's answers."""
    metadata = body["metadata"]
    maps = {name: metadata.get(name) or {} for name in ("labels", "annotations")}
    normal = {**body, "metadata": metadata | maps}
    kind = _built_in_kind(kind_with_group(body))
    return _as_stored(kind, normal) if kind else normal


def _as_stored(kind: str, body: Json) -> Json:
    stored = dict(_without_nulls(body))
    if kind == "statefulsets":  # the API shows these two fields, but stores neither
        for claim in field_at(stored, ("spec", "volumeClaimTemplates")) or ():
            cleaning.strip(claim, [("apiVersion",), ("kind",)])
    return stored


def _find_reasons_to_keep(
    wanted: Json, mistaken: Json, now: Json, circumstances: Circumstances
) -> Iterator[tuple[ValuePath, str]]:
    """Yield the fields that keep their present values, with the IDs of their notes. A later reason wins."""
    yield from ((path, note_ids.RECORDS_KEPT) for path in (_OWNERS, _FINALIZERS, *circumstances.records))
    replicas = field_at(now, REPLICAS)
    if replicas != field_at(mistaken, REPLICAS) or (circumstances.is_autoscaled and replicas != 0):
        yield REPLICAS, note_ids.REPLICAS_KEPT
    of_mistake = set(brakes.find_brakes(wanted, mistaken)) if circumstances.has_end else set()
    yield from ((path, note_ids.BRAKES_KEPT) for path in brakes.find_brakes(wanted, now) if path not in of_mistake)


def _list_kept_fields(
    reasons: dict[ValuePath, str], wanted: Json, mistaken: Json, request: Json
) -> Iterator[KeptField]:
    """Yield each brake, and each other kept field that the mistake has changed."""
    for path, reason in reasons.items():
        earlier, after, value = (value_at(body, path) for body in (wanted, mistaken, request))
        if path == _FINALIZERS:
            added = set(_list_finalizers(mistaken, _is_custom_finalizer)) - set(_list_finalizers(wanted))
            is_named = not added.isdisjoint(_list_finalizers(request))
        else:
            is_named = not is_same(earlier, value) and (reason == note_ids.BRAKES_KEPT or not is_same(earlier, after))
        if is_named:
            yield KeptField(path, reason, value, earlier)


def _is_foreign_metadata(path: ValuePath) -> bool:
    if len(path) == 3 and path[:2] == ANNOTATIONS:
        return str(path[2]).startswith(_FOREIGN_ANNOTATIONS)
    return len(path) == 2 and path[0] == "metadata" and path[1] not in ("labels", "annotations")


def _find_assigned_fields(wanted: Json, now: Json) -> Iterator[FieldPath]:
    """Yield the fields that Kubernetes has filled in."""
    yield ("apiVersion",)
    yield from _list_assigned_to_kind(wanted)
    if _has_address(wanted) and _has_address(now):
        yield from CLUSTER_IPS
    if _built_in_kind(kind_with_group(wanted)) == "persistentvolumeclaims":
        yield from (path for path in _SET_ONCE if field_at(wanted, path) is None)


def _list_assigned_to_kind(body: Json) -> Iterator[FieldPath]:
    kind = _built_in_kind(kind_with_group(body))
    yield from (path for path in cleaning.find_assigned_fields(kind, body) if path not in CLUSTER_IPS)
    yield ("status",)
    if kind == "pods":
        yield ("spec", "nodeName")
    elif kind == "persistentvolumes":
        yield ("spec", "claimRef")
    elif kind == "clusterroles" and body.get("aggregationRule"):
        yield ("rules",)
    elif kind_with_group(body) == "Application.argoproj.io":
        yield ("operation",)  # it would start an earlier sync again


def _merge_finalizers(wanted: Json, mistaken: Json, now: Json) -> list[str]:
    """Return the finalizers. A controller needs its own finalizer in order to clean up after the mistake."""
    earlier, after = (_list_finalizers(body, _is_custom_finalizer) for body in (wanted, mistaken))
    present = _list_finalizers(now)
    added = [name for name in after if name not in earlier]
    removed = []
    for name in added:
        authors = Authors(mistaken).find((*_FINALIZERS, (("", name),)))
        if authors and all(map(find_tool, authors)):
            removed.append(name)
    merged = [name for name in present if name not in removed]
    merged += [name for name in earlier if name not in after and name not in present]
    return _list_finalizers(wanted) if merged != present and set(merged) == set(_list_finalizers(wanted)) else merged


def _list_finalizers(body: Json, is_listed: Callable[[str], bool] = bool) -> list[str]:
    return list(filter(is_listed, field_at(body, _FINALIZERS) or ()))


def _is_own_finalizer(name: str) -> bool:
    return any(word in name for word in _OWN_FINALIZERS)


def _is_custom_finalizer(name: str) -> bool:
    return not _is_own_finalizer(name)


def _merge_last_applied(
    wanted: Json, mistaken: Json, now: Json, shape: Shape, *, overwrites: bool = False
) -> str | None:
    """Return kubectl's annotation, merged as JSON. A field with a third value keeps it, and is no conflict."""
    texts: list[str | None] = [field_at(body, LAST_APPLIED) for body in (wanted, mistaken, now)]
    earlier, after, present = values = [_parse_last_applied(text) for text in texts]
    if is_same(after, present):
        return texts[0]
    if not all(isinstance(value, dict) for value in values):
        return texts[0] if overwrites and not is_same(earlier, after) else texts[2]
    merged = Merge(shape, overwrites=overwrites).apply(earlier, after, present)
    return json.dumps(merged, sort_keys=True, separators=(",", ":")) + "\n"


def _parse_last_applied(text: str | None) -> object:
    try:
        return json.loads(text or "")
    except ValueError:
        return text


def _mark_managers(wanted: Json, now: Json, removed: Collection[ValuePath]) -> list[Json]:
    """Return the present field managers, and one that marks the object until the step for the managers has run.

    The API server adds the changed fields to that entry. It would drop an entry without any field.
    """
    entries = list(now["metadata"].get("managedFields") or ())
    if removed:  # the API server would keep the manager of an empty value in them, because it has not stored that value
        entries = [without_fields(entry, removed) for entry in entries if entry]
    if marks.is_pending(now) or not (entries or marks.managers_of(wanted)):
        return entries
    mark = {
        "manager": marks.RUNBOOK_MANAGER,
        "operation": "Update",
        "apiVersion": wanted["apiVersion"],
        "fieldsType": "FieldsV1",
        "fieldsV1": marks.REVERT_MARK,
    }
    return [*filter(None, entries), mark]


@cache
def _built_in_kind(kind: str) -> str:
    name, _, group = kind.lower().partition(".")
    return ObjectName(name, group).built_in_kind


def _has_other_volume(request: Json, now: Json) -> bool:
    """Return True for a claim that was created again. Kubernetes never lets a claim change its volume."""
    return kind_with_group(now) == CLAIM and field_at(now, VOLUME_NAME) not in (None, field_at(request, VOLUME_NAME))


def _has_address(body: Json) -> bool:
    return kind_with_group(body) == "Service" and field_at(body, ("spec", "clusterIP")) not in (None, "", "None")


def set_field(body: Json, path: FieldPath, value: object) -> None:
    """Set a field, or remove it if the value is None."""
    if value is None:
        cleaning.strip(body, [path])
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

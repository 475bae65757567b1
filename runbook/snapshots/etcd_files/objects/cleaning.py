"""Strip the fields that keep an object from being created again, and mask the values of Secrets."""

import functools
import json
from collections.abc import Iterable, Iterator
from typing import Any

from runbook.snapshots.etcd_files.format.object_names import kind_of
from runbook.snapshots.etcd_files.objects.decoding import Json

FieldPath = tuple[str, ...]
MASK = "<masked>"
"""Not base64, so an API server refuses a masked Secret instead of overwriting the real one."""
ANNOTATIONS = ("metadata", "annotations")
SENSITIVE = (("data",), ("stringData",), ANNOTATIONS)
"""Of a Secret. kubectl, kapp and others copy the data into annotations."""
LAST_APPLIED = (*ANNOTATIONS, "kubectl.kubernetes.io/last-applied-configuration")
BOOKKEEPING = (
    *(("metadata", name) for name in ("resourceVersion", "generation", "managedFields", "selfLink")),
    LAST_APPLIED,
)
_LIFECYCLE_FIELDS = ("uid", "creationTimestamp", "deletionTimestamp", "deletionGracePeriodSeconds", "ownerReferences")
"""The garbage collector deletes an object whose owner has a new uid."""
_BY_KIND: dict[str, tuple[FieldPath, ...]] = {
    "pods": (("spec", "ephemeralContainers"),),
    "secrets": ((*ANNOTATIONS, "kubernetes.io/service-account.uid"),),
    "persistentvolumes": (("spec", "claimRef", "uid"), ("spec", "claimRef", "resourceVersion")),
    "persistentvolumeclaims": (
        (*ANNOTATIONS, "pv.kubernetes.io/bind-completed"),
        (*ANNOTATIONS, "pv.kubernetes.io/bound-by-controller"),
    ),
}


def field_at(body: Any, path: FieldPath) -> Any:
    """Return a field; None if it does not exist."""
    for name in path:
        body = body.get(name) if isinstance(body, dict) else None
    return body


def path_step(name: str) -> str:
    """Return a field's name as a part of a path, in the notation of jq."""
    return f".{name}" if name.isidentifier() else f"[{json.dumps(name)}]"


@functools.lru_cache(maxsize=256)
def _format_path(path: FieldPath) -> str:
    return "".join(map(path_step, path)).removeprefix(".")


def strip(body: Json, paths: Iterable[FieldPath]) -> list[str]:
    """Remove fields, and return the paths of those that existed."""
    stripped = []
    for path in paths:
        if isinstance(parent := field_at(body, path[:-1]), dict) and path[-1] in parent:
            del parent[path[-1]]
            stripped.append(_format_path(path))
    if field_at(body, ANNOTATIONS) == {}:
        del body["metadata"]["annotations"]
    return stripped


def find_assigned_fields(kind: str, body: Json) -> Iterator[FieldPath]:
    """Yield the fields that the cluster assigned to an object, and assigns again."""
    yield from (*(("metadata", name) for name in _LIFECYCLE_FIELDS), *BOOKKEEPING, *_BY_KIND.get(kind, ()))
    # The status of a custom resource may be ordinary data.
    if kind.partition(".")[2] in ("", "apiextensions.k8s.io", "apiregistration.k8s.io"):
        yield ("status",)
    if kind == "services" and field_at(body, ("spec", "clusterIP")) != "None":
        yield from (("spec", name) for name in ("clusterIP", "clusterIPs") if not _is_pinned(body, name))
    if kind == "pods" and not _is_pinned(body, "nodeName"):
        yield ("spec", "nodeName")
    if kind == "secrets" and body.get("type") == "kubernetes.io/service-account-token":
        yield ("data", "token")  # it names the old uid, and the controller fills in only a missing one
    if kind == "jobs" and not field_at(body, ("spec", "manualSelector")):
        yield ("spec", "selector")
        for name in ("controller-uid", "batch.kubernetes.io/controller-uid"):
            yield from (("metadata", "labels", name), ("spec", "template", "metadata", "labels", name))


def _is_pinned(body: Json, name: str) -> bool:
    """Return True if a client has set this field. An allocated address and a scheduled node have no field manager."""
    managers = field_at(body, ("metadata", "managedFields"))
    owned = (
        [field_at(manager, ("fieldsV1", "f:spec", f"f:{name}")) for manager in managers]
        if isinstance(managers, list)
        else []
    )
    try:
        applied = json.loads(field_at(body, LAST_APPLIED))
    except ValueError, TypeError, RecursionError:
        applied = None
    return any(ownership is not None for ownership in owned) or bool(field_at(applied, ("spec", name)))


def is_secret(key: bytes, body: Json) -> bool:
    """Return True for a Secret, also below another prefix than /registry."""
    return kind_of(key) == "secrets" or (body.get("apiVersion"), body.get("kind")) == ("v1", "Secret")


def mask_of(value: object) -> object:
    """Return a value's mask. The names in a map stay."""
    return dict.fromkeys(value, MASK) if isinstance(value, dict) else MASK


def mask(secret: Json) -> bool:
    """Mask a Secret in place. Return False if it has no values."""
    paths = [path for path in SENSITIVE if field_at(secret, path)]
    for path in paths:
        field_at(secret, path[:-1])[path[-1]] = mask_of(field_at(secret, path))
    if paths and not secret.get("data"):
        secret["data"] = MASK  # or else the masked annotations could be applied
    return bool(paths)

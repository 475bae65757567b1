"""Recognise the objects that must not be created again, for ``snapshot extract`` and for ``undelete``."""

import contextlib
from collections import Counter
from collections.abc import Iterable

from runbook.base.errors import Refused
from runbook.snapshots.etcd_files.format.object_names import kind_of, name_of
from runbook.snapshots.etcd_files.objects.cleaning import field_at
from runbook.snapshots.etcd_files.objects.decoding import Json
from runbook.snapshots.etcd_files.objects.index import Index

TRANSIENT, CONTROLLED, FINISHED, TERMINATING = "transient", "controlled", "finished", "terminating"
REASONS = {
    FINISHED: "finished, and would run again",
    TERMINATING: "their deletion had begun",
    CONTROLLED: "a controller creates them again",
    TRANSIENT: "short-lived",
}
_MAY_BE_UNIQUE = ("secrets", "configmaps")
"""These stay even if they have a controller, and so do custom resources: it may not be able to make the same again."""


def why_left_out(key: bytes, body: Json, index: Index) -> str:
    """Return a key of :data:`REASONS`, or "" if the object is wanted. ``index`` has its namespace."""
    if _is_controlled(key, body, index):
        return CONTROLLED
    if is_finished(key, body):
        return FINISHED
    return TERMINATING if body["metadata"].get("deletionTimestamp") else ""


def is_finished(key: bytes, body: Json) -> bool:
    """Return True for a Job or a Pod that has ended. Only its status says so, and no new object has one."""
    return has_ended(kind_of(key), body)


def has_ended(kind: str, body: Json) -> bool:
    """Return True for a Job or a Pod that has ended. ``kind`` is the kind's name in etcd's keys, such as ``pods``."""
    if kind == "pods":
        return field_at(body, ("status", "phase")) in ("Succeeded", "Failed")
    conditions = field_at(body, ("status", "conditions")) if kind == "jobs" else None
    true_conditions = [
        field_at(condition, ("type",)) for condition in conditions or () if field_at(condition, ("status",)) == "True"
    ]
    return any(ending in true_conditions for ending in ("Complete", "Failed", "SuccessCriteriaMet", "FailureTarget"))


def rare_first(names: Iterable[str]) -> list[str]:
    """Sort the names of objects for a message, so that a hundred Pods do not hide one Service."""
    ordered = sorted(names)
    counts = Counter(name.partition("/")[0] for name in ordered)
    return sorted(ordered, key=lambda name: counts[name.partition("/")[0]])


def _is_controlled(key: bytes, body: Json, index: Index) -> bool:
    kind, name = kind_of(key), name_of(key).rpartition(b"/")[2]
    if (kind, name) == ("configmaps", b"kube-root-ca.crt"):
        return True
    if (kind, name) == ("serviceaccounts", b"default"):
        return _is_untouched(body)
    if kind == "endpoints" and _has_selector(key.replace(b"/services/endpoints/", b"/services/specs/", 1), index):
        return True
    owners = body["metadata"].get("ownerReferences")
    return is_made_by(kind, owners) and not any(
        field_at(owner, ("kind",)) == "CronJob" for owner in owners
    )  # it repeats no Job


def is_made_by(kind: str, owners: object) -> bool:
    """Return True if one of these owners creates an object of this kind again. A copy would conflict with its own."""
    controllers = (
        [field_at(owner, ("kind",)) for owner in owners if field_at(owner, ("controller",))]
        if isinstance(owners, list)
        else []
    )
    if kind == "persistentvolumeclaims":  # Kubernetes refuses an ephemeral volume's claim to any other pod
        return "Pod" in controllers
    if kind in _MAY_BE_UNIQUE:
        return False
    return "Pod" in controllers if "." in kind else bool(controllers)


def _is_untouched(account: Json) -> bool:
    other_fields = set(account) - {"apiVersion", "kind", "metadata"}
    return not (other_fields or account["metadata"].get("labels") or account["metadata"].get("annotations"))


def _has_selector(service: bytes, index: Index) -> bool:
    """Return True if the Service exists and has a selector. Otherwise, a person has written its Endpoints."""
    with contextlib.suppress(Refused):
        return service in index.live and bool(field_at(index.object(service).body, ("spec", "selector")))
    return False

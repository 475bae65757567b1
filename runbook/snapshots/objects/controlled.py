"""Recognise the objects that a controller creates again. A copy of one would conflict with the controller's own."""

from __future__ import annotations

import contextlib

from runbook.base.errors import Refused
from runbook.snapshots.format.object_names import kind_of, name_of
from runbook.snapshots.objects.cleaning import at
from runbook.snapshots.objects.decoding import Json
from runbook.snapshots.objects.index import Index

_MAY_BE_UNIQUE = ("secrets", "configmaps", "persistentvolumeclaims")
"""These stay even if they have a controller, and so do custom resources: it may not be able to make the same again."""


def is_controlled(key: bytes, body: Json, index: Index) -> bool:
    """Return True if a controller creates this object of a namespace again. ``index`` has that namespace."""
    kind, name = kind_of(key), name_of(key).rpartition(b"/")[2]
    if (kind, name) == ("configmaps", b"kube-root-ca.crt"):
        return True
    if (kind, name) == ("serviceaccounts", b"default"):
        return _is_untouched(body)
    if kind == "endpoints" and _has_selector(key.replace(b"/services/endpoints/", b"/services/specs/", 1), index):
        return True
    owners = body["metadata"].get("ownerReferences")
    controllers = [at(one, ("kind",)) for one in owners if at(one, ("controller",))] if isinstance(owners, list) else []
    if kind in _MAY_BE_UNIQUE:
        return False
    return "Pod" in controllers if "." in kind else bool(controllers)


def _is_untouched(account: Json) -> bool:
    own = set(account) - {"apiVersion", "kind", "metadata"}
    return not (own or account["metadata"].get("labels") or account["metadata"].get("annotations"))


def _has_selector(service: bytes, index: Index) -> bool:
    """Without a selector, a Service has the Endpoints that a person wrote."""
    with contextlib.suppress(Refused):
        return service in index.live and bool(at(index.object(service).body, ("spec", "selector")))
    return False

"""Names of objects as people type them (``deployment/shop/web``), and their keys in etcd."""

from __future__ import annotations

from runbook.snapshots.format.content import named
from runbook.snapshots.format.tally import place_of, plain

RESTLESS = (b"/registry/leases/", b"/registry/masterleases/", b"/registry/events/", b"compact_rev_key")
"""Keys that a cluster writes all the time."""
_OTHER_NAMES = {
    "ingress": ("ingresses", "ing"),
    "controllers": ("replicationcontrollers", "replicationcontroller", "rc"),
    "namespaces": ("ns",),
    "configmaps": ("cm",),
    "deployments": ("deploy",),
    "daemonsets": ("ds",),
    "statefulsets": ("sts",),
    "replicasets": ("rs",),
    "services": ("svc",),
    "serviceaccounts": ("sa",),
    "persistentvolumes": ("pv",),
    "persistentvolumeclaims": ("pvc",),
    "pods": ("po",),
    "cronjobs": ("cj",),
    "horizontalpodautoscalers": ("hpa",),
    "poddisruptionbudgets": ("pdb",),
    "networkpolicies": ("netpol",),
    "storageclasses": ("sc",),
    "customresourcedefinitions": ("crd",),
}


def kind_of(key: bytes) -> str:
    """Return the kind in the plural, with the group of a custom resource; ``other`` if the key is not an object."""
    return named(plain(place_of(key)))


def name_of(key: bytes) -> bytes:
    """Return KIND/[NAMESPACE/]NAME, or the key itself if it is not an object."""
    place = place_of(key)
    return kind_of(key).encode() + key.removeprefix(b"/registry/" + place) if place else key


def namespace_of(key: bytes) -> bytes:
    """Return the namespace of an object; b"" if it has none."""
    parts = name_of(key).split(b"/")
    return parts[1] if len(parts) == 3 and place_of(key) else b""


def matches(name: str, key: bytes) -> bool:
    """Return True if ``name`` is this key, or its KIND/[NAMESPACE/]NAME with the kind in the singular or plural."""
    kind, _, rest = name.partition("/")
    if name.encode() == key or not key.endswith(rest.encode()) or not place_of(key):
        return name.encode() == key
    if name_of(key).partition(b"/")[2] != rest.encode():
        return False
    (word, _, group), (plural, _, own_group) = kind.lower().partition("."), kind_of(key).partition(".")
    forms = (word, f"{word}s", f"{word}es", f"{word.removesuffix('y')}ies")
    return (plural in forms or word in _OTHER_NAMES.get(plural, ())) and (not own_group or group in ("", own_group))

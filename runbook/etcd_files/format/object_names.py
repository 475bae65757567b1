"""The names of objects (``deployments/shop/web``) for their keys in etcd, and the keys that a typed name means."""

from __future__ import annotations

from runbook.etcd_files.format.content import kind_of_place
from runbook.etcd_files.format.tally import as_text, kind_path_of
from runbook.model import kinds
from runbook.model.object_name import ObjectName

CONSTANTLY_WRITTEN_KEYS = (*(f"/registry/{kind}/".encode() for kind in kinds.CONSTANTLY_WRITTEN), b"compact_rev_key")
"""Keys that a cluster writes all the time."""
ROUTINE_KEYS = (*CONSTANTLY_WRITTEN_KEYS, b"/registry/minions/", b"/registry/pods/kube-system/", b"/registry/ranges/")
"""What kubelets and controllers write again by themselves."""


def kind_of(key: bytes) -> str:
    """Return the kind in the plural, with the group of a custom resource; ``other`` if the key is not an object."""
    return kind_of_place(as_text(kind_path_of(key)))


def name_of(key: bytes) -> bytes:
    """Return KIND/[NAMESPACE/]NAME, or the key itself if it is not an object."""
    place = kind_path_of(key)
    return kind_of(key).encode() + key.removeprefix(b"/registry/" + place) if place else key


def namespace_of(key: bytes) -> bytes:
    """Return the namespace of an object; b"" if it has none."""
    parts = name_of(key).split(b"/")
    return parts[1] if len(parts) == 3 and kind_path_of(key) else b""


def parts_of(key: bytes) -> tuple[str, str, str]:
    """Return kind, namespace and name. A key that is not an object has only a name: the key itself."""
    text = name_of(key).decode(errors="replace")
    if not kind_path_of(key):
        return "", "", text
    kind, _, rest = text.partition("/")
    namespace, _, name = rest.rpartition("/")
    return kind, namespace, name


def is_in_namespace(namespace: bytes, key: bytes) -> bool:
    """Return True for a Namespace itself and for its objects."""
    return namespace in key and (namespace_of(key) == namespace or key == b"/registry/namespaces/" + namespace)


def matches(wanted: ObjectName, key: bytes) -> bool:
    """Return True if the key is one that the name means."""
    if wanted_key := wanted.key.encode():
        is_match = key == wanted_key or (wanted_key.endswith(b"/") and key.startswith(wanted_key))
        return is_match and (
            not wanted.namespace_option or namespace_of(key) in (b"", wanted.namespace_option.encode())
        )
    if not key.endswith(wanted.name.encode()) or not kind_path_of(key):
        return False
    kind, namespace, name = parts_of(key)
    if wanted.name and name != wanted.name:
        return False
    namespace_matters = wanted.name or wanted.namespace_option
    if namespace_matters and namespace not in (wanted.namespace, wanted.namespace_option or wanted.namespace):
        return False
    plural, _, group = kind.partition(".")
    if not kinds.is_name_of_kind(wanted.kind, plural):
        return False
    if group:
        return "" in wanted.possible_groups or group in wanted.possible_groups
    return bool(wanted.built_in_kind) or not kinds.find_built_in(plural)

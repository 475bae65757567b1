"""The names of objects (``deployments/shop/web``) for their keys in etcd, and the keys that a typed name means."""

import functools
from collections.abc import Iterable, Iterator

from runbook.plan import kinds
from runbook.plan.object_name import ObjectName
from runbook.snapshots.etcd_files.format.content import kind_of_place
from runbook.snapshots.etcd_files.format.tally import as_text, kind_path_of

CONSTANTLY_WRITTEN_KEYS = (*(f"/registry/{kind}/".encode() for kind in kinds.CONSTANTLY_WRITTEN), b"compact_rev_key")
"""Keys that a cluster writes all the time."""
ROUTINE_KEYS = (*CONSTANTLY_WRITTEN_KEYS, b"/registry/minions/", b"/registry/pods/kube-system/", b"/registry/ranges/")
"""What kubelets and controllers write again by themselves."""


def kind_of(key: bytes) -> str:
    """Return the kind in the plural, with the group of a custom resource; ``other`` if the key is not an object."""
    return _kind_at(kind_path_of(key))


@functools.lru_cache(maxsize=1024)
def _kind_at(kind_path: bytes) -> str:
    return kind_of_place(as_text(kind_path))


def name_of(key: bytes) -> bytes:
    """Return KIND/[NAMESPACE/]NAME, or the key itself if it is not an object."""
    place = kind_path_of(key)
    return _kind_at(place).encode() + key.removeprefix(b"/registry/" + place) if place else key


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
    if not key.endswith(wanted.name.encode()):
        return False
    kind_path = kind_path_of(key)
    if not kind_path or not _means_kind(wanted, _kind_at(kind_path)):
        return False
    if not (wanted.name or wanted.namespace_option):
        return True
    _, namespace, name = parts_of(key)
    if wanted.name and name != wanted.name:
        return False
    return namespace in (wanted.namespace, wanted.namespace_option or wanted.namespace)


def _means_kind(wanted: ObjectName, kind: str) -> bool:
    plural, _, group = kind.partition(".")
    if not kinds.is_name_of_kind(wanted.kind, plural):
        return False
    if group:
        return "" in wanted.possible_groups or group in wanted.possible_groups
    return bool(wanted.built_in_kind) or not kinds.find_built_in(plural)


class NameTable:
    """Typed names, stored so that the time to match a key does not grow with their number."""

    def __init__(self, names: Iterable[ObjectName]) -> None:
        self._by_key: dict[bytes, list[ObjectName]] = {}
        self._by_place: dict[tuple[str | None, str], list[ObjectName]] = {}
        """By namespace and name. The namespace None stands for all namespaces, and the name "" for a whole kind."""
        self._last_parts: set[bytes] = set()
        self._has_only_single_names = True
        for name in dict.fromkeys(names):
            self._add(name)

    def _add(self, name: ObjectName) -> None:
        self._has_only_single_names &= name.is_single
        self._last_parts.add((name.key or name.name).encode().rpartition(b"/")[2])
        if name.key:
            self._by_key.setdefault(name.key.encode(), []).append(name)
        elif name.name or name.namespace_option:
            for namespace in {name.namespace, name.namespace_option}:
                self._by_place.setdefault((namespace, name.name), []).append(name)
        else:
            self._by_place.setdefault((None, ""), []).append(name)

    def find(self, key: bytes) -> list[ObjectName]:
        """Return the names that mean this key."""
        if self._has_only_single_names and key.rpartition(b"/")[2] not in self._last_parts:
            return []
        return [name for name in self._list_candidates(key) if matches(name, key)]

    def _list_candidates(self, key: bytes) -> Iterator[ObjectName]:
        if self._by_key:
            prefix = b""
            for directory in key.split(b"/")[:-1]:
                prefix += directory + b"/"
                yield from self._by_key.get(prefix, ())
            yield from self._by_key.get(key, ())
        _, namespace, name = parts_of(key)
        for place in ((namespace, name), (namespace, ""), (None, "")):
            yield from self._by_place.get(place, ())

"""Which keys of a source belong to a deleted object: all that Kubernetes has deleted with it.

Sources, below Kubernetes' pkg/controller: garbagecollector (``attemptToDeleteItem``) and namespace/deletion.
"""

import contextlib
import re
from collections.abc import Callable, Collection, Iterable, Iterator

from runbook.base.errors import Refused
from runbook.plan.object_name import ObjectName
from runbook.revert.deletions.history import DeletionHistory
from runbook.revert.parcel.item import ReadObject
from runbook.snapshots.etcd_files.format.object_names import CONSTANTLY_WRITTEN_KEYS, kind_of, namespace_of, parts_of
from runbook.snapshots.etcd_files.objects.decoding import Json
from runbook.snapshots.etcd_files.objects.index import Index, label
from runbook.snapshots.etcd_files.objects.order import DEFINITIONS

_UID = re.compile(rb"-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}")
"""Without its first part: a search is much faster if it begins with a fixed byte."""
_CONTAINERS = ("namespaces", DEFINITIONS)


def definition_key(kind: str) -> bytes:
    """Return the key of a custom kind's definition."""
    return f"/registry/apiextensions.k8s.io/customresourcedefinitions/{kind}".encode()


def list_namespace_keys(names: Iterable[ObjectName]) -> list[bytes]:
    """Return the keys of the namespaces among these names. A saved copy may have only their content."""
    namespaces = (name.name for name in names if name.built_in_kind == "namespaces")
    return [f"/registry/namespaces/{namespace}".encode() for namespace in namespaces if namespace]


def container_keys(key: bytes) -> tuple[bytes, bytes]:
    """Return the keys that an object's namespace and its definition would have."""
    kind, namespace, _ = parts_of(key)
    return f"/registry/namespaces/{namespace}".encode(), definition_key(kind)


def uid_ends(uids: Collection[str]) -> set[bytes]:
    """Return UIDs as :func:`mentions` takes them."""
    return {uid.encode()[8:] for uid in uids}


def mentions(value: bytes, ends: set[bytes]) -> bool:
    """Return True if a value has one of these UIDs anywhere."""
    return not ends.isdisjoint(_UID.findall(value))


def read_or_empty(read: ReadObject, index: Index, key: bytes) -> Json:
    """Return an object; one without fields if it does not exist or cannot be read."""
    if key in index.live:
        with contextlib.suppress(Refused):
            return read(index, key).body
    return {"metadata": {}}


def refuse_unreadable(key: bytes, error: Refused, remark: str = "") -> Refused:
    """Return the refusal for an object that an undelete or a revert needs, and cannot read."""
    if error.reference in ("object-encrypted", "object-needs-kms"):
        return Refused(f"{label(key)}: {error.message}{remark}", reference="undelete-unreadable")
    return Refused(f"{key.decode(errors='backslashreplace')}: {error.message}", reference="undelete-undecodable")


def content_filter(roots: Collection[bytes]) -> Callable[[bytes], bool]:
    """Return a test for the keys in these namespaces, and for the resources of these definitions."""
    named = [parts_of(key) for key in roots]
    namespaces = {name.encode() for kind, _, name in named if kind == "namespaces"}
    kinds = {name for kind, _, name in named if kind == DEFINITIONS}
    return lambda key: bool((namespaces and namespace_of(key) in namespaces) or (kinds and kind_of(key) in kinds))


class Selection:
    """``keys`` are the roots, their content and their dependents, and so on.

    The owners of ``unsearched`` cannot be read. ``spared`` have outlived an owner, as far as ``history`` shows.
    """

    def __init__(
        self, index: Index, roots: Collection[bytes], read: ReadObject, history: DeletionHistory | None = None
    ) -> None:
        self._index = index
        self._read = read
        self._history = history
        self.keys: set[bytes] = set()
        self.unsearched: set[bytes] = set()
        self.spared: set[bytes] = set()
        self.uids: set[str] = set()
        new = set(roots)
        while new:
            new.update(filter(content_filter(new), index.live))
            endpoints = {key.replace(b"/services/specs/", b"/services/endpoints/", 1) for key in new} - new
            new.update(key for key in endpoints if key in index.live)  # they go with their Service, but have no owner
            new -= self.keys
            self.keys |= new
            in_whole_namespace = content_filter([key for key in self.keys if kind_of(key) == "namespaces"])
            new = set(self._dependents([key for key in new if not in_whole_namespace(key)]))
        self.unsearched -= self.keys
        self.spared -= self.keys

    def _dependents(self, owners: Collection[bytes]) -> Iterator[bytes]:
        uids = {str(read_or_empty(self._read, self._index, key)["metadata"].get("uid")) for key in owners}
        self.uids |= uids
        for key in self._find_possible_dependents(owners, uid_ends(uids)):
            try:
                references = self._read(self._index, key).body["metadata"].get("ownerReferences") or []
            except Refused:
                self.unsearched.add(key)
                continue
            if any(reference["uid"] in uids for reference in references):
                if self._is_spared(key, references):
                    self.spared.add(key)
                else:
                    yield key

    def _find_possible_dependents(self, owners: Collection[bytes], ends: set[bytes]) -> Iterator[bytes]:
        """Yield the keys that may name one of the owners. A search is much faster than decoding."""
        namespaces = {namespace_of(key) for key in owners}
        rarely_own_objects = all(kind_of(key) in _CONTAINERS for key in owners)
        for key, place in self._index.live.items():
            if key in self.keys or key.startswith(CONSTANTLY_WRITTEN_KEYS):
                continue
            if b"" not in namespaces and namespace_of(key) not in namespaces:
                continue
            try:
                is_suspect = mentions(self._index.read_plain(key, place), ends)
            except Refused:  # with KMS, the API server would have to list every Secret for each deleted namespace
                is_suspect = not rarely_own_objects or self._is_deleted_later(key)
            if is_suspect and kind_of(key) != "other":
                yield key

    def _is_deleted_later(self, key: bytes) -> bool:
        return bool(self._history and self._history.is_deleted_after(key, self._index.revision))

    def _is_spared(self, key: bytes, references: list[Json]) -> bool:
        """True if the garbage collector leaves this object in place although its owner is deleted.

        The garbage collector removes only the reference if another owner stays, or with ``--cascade=orphan``.
        """
        if not self._history:
            return False
        last = self._history.last_owners(key, self._index.revision)
        if last is not None and self.uids.isdisjoint(reference["uid"] for reference in last):
            return True
        namespace = parts_of(key)[1]
        others = (
            self._history.owner_keys(reference, namespace)
            for reference in references
            if reference["uid"] not in self.uids
        )
        has_staying_owner = any(all(map(self._stays, owner_keys)) for owner_keys in others)
        return has_staying_owner and not self._is_deleted_later(key)

    def _stays(self, key: bytes) -> bool:
        return not self._is_deleted_later(key) and key in self._index.live


def find_origin(index: Index, key: bytes, read: ReadObject, history: DeletionHistory) -> tuple[Index, bytes]:
    """Return the object whose deletion has led to that of a key, and the index from before. It may be the key."""
    _, namespace, _ = parts_of(key)
    meta = read_or_empty(read, index, key)["metadata"]
    dying = [
        container
        for container in container_keys(key)
        if read_or_empty(read, index, container)["metadata"].get("deletionTimestamp")
    ]
    causes = dict.fromkeys(dying, "")
    for reference in meta.get("ownerReferences") or ():
        causes |= dict.fromkeys(history.owner_keys(reference, namespace), reference["uid"])
    for cause, uid in causes.items():
        if revision := history.revision_before_key(cause, index.revision):
            before = index.at_revision(revision)
            earlier_meta, owner = (read_or_empty(read, before, object_key)["metadata"] for object_key in (key, cause))
            is_owned = not uid or any(
                owner_reference["uid"] == owner.get("uid")
                for owner_reference in earlier_meta.get("ownerReferences") or ()
            )
            is_same_object = key in before.live and earlier_meta.get("uid") == meta.get("uid")
            if is_same_object and is_owned and uid in ("", owner.get("uid")):
                return find_origin(before, cause, read, history)
    return index, key

"""Find the objects that Kubernetes' garbage collector is about to delete, because none of their owners stays.

``attemptToDeleteItem`` in ``pkg/controller/garbagecollector`` deletes an object once each of its owners is missing, has
another UID, or waits for its dependents. An owner that is being deleted soon is missing. If an owner has the finalizer
``orphan``, the collector removes the reference instead, also if it deletes that owner itself.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable
from typing import NamedTuple

from runbook.base.errors import Refused
from runbook.snapshots.comparison.protection.stored_objects import RestoredObjects
from runbook.snapshots.etcd_files.format.protobuf import parse_uid_and_creation
from runbook.snapshots.etcd_files.objects.cleaning import field_at
from runbook.snapshots.etcd_files.objects.decoding import Json, decode

MAX_DEPTH = 8
"""Owners of owners are followed so far. That also ends a cycle, which the collector never deletes."""


class Reference(NamedTuple):
    """One of an object's ``ownerReferences``."""

    kind: str
    name: str
    uid: str


def list_references(body: Json) -> list[Reference]:
    """Return the owners that an object names."""
    entries = body["metadata"].get("ownerReferences") or ()
    return [Reference(*(str(field_at(entry, (part,))) for part in Reference._fields)) for entry in entries]


class Owners:
    """The owners with these references, and all of their owners.

    A reference has no plural and no group's prefix, so an owner is found by its name, and recognised by its UID.
    """

    def __init__(self, restored: RestoredObjects, references: Iterable[Reference]) -> None:
        self._restored = restored
        self._bodies: dict[str, Json] = {}
        """By UID."""
        self._unreadable: set[Reference] = set()
        self._going: dict[tuple[Reference, int], bool] = {}
        wanted = set(references)
        for _ in range(MAX_DEPTH):
            if wanted := {reference for reference in wanted if reference.uid not in self._bodies}:
                wanted = {reference for body in self._read(wanted) for reference in list_references(body)}

    def are_all_going(self, body: Json, depth: int = MAX_DEPTH) -> bool:
        """Return True if the object has owners, and none of them stays. Raises Refused if one cannot be read."""
        references = list_references(body)
        for reference in references if depth else ():
            if (reference, depth) not in self._going:
                self._going[reference, depth] = self._is_going(reference, depth)
        return bool(depth and references) and all(self._going[reference, depth] for reference in references)

    def _is_going(self, reference: Reference, depth: int) -> bool:
        owner = self._bodies.get(reference.uid)
        if owner is None and reference in self._unreadable:
            raise Refused("an owner cannot be read", reference="object-undecodable")
        if owner is None:
            return True
        if "orphan" in (owner["metadata"].get("finalizers") or ()):
            return False
        return bool(owner["metadata"].get("deletionTimestamp")) or self.are_all_going(owner, depth - 1)

    def _read(self, references: Collection[Reference]) -> list[Json]:
        """Read these owners in one pass over the keys, and return those that exist."""
        by_name = defaultdict(list)
        for reference in references:
            by_name[reference.name].append(reference)
        uids = {reference.uid for reference in references}
        found = {}
        unreadable_keys = defaultdict(set)
        for name, key, value in self._restored.list_named(by_name):
            try:
                plain = self._restored.decrypt(key, value)
                uid, _ = parse_uid_and_creation(plain)
                if uid in uids or not uid:
                    found[uid] = decode(plain).body
            except Refused:
                unreadable_keys[name].add(key)
        for name, keys in unreadable_keys.items():
            paths = b" ".join(keys)
            self._unreadable.update(reference for reference in by_name[name] if _stem(reference.kind) in paths)
        self._bodies |= found
        return list(found.values())


def _stem(kind: str) -> bytes:
    """Return how a kind's plural begins in a key. So an unreadable Secret with an owner's name raises no doubt."""
    return f"/{kind.lower()[:-1]}".encode(errors="replace")

"""Read what an object's ``managedFields`` declare: the shape of the object, and who has written a field. Pure.

The format is FieldsV1 in Kubernetes' API reference. In its tree, `f:` names a field, `k:` an element of a list by its
keys, and `v:` a member of a set. A node is managed itself if it is empty, or if it has the child `.`.
"""

import json
from collections import defaultdict
from collections.abc import Container, Iterable, Iterator

from runbook.revert.merge.merging import PathStep, Place, Shape, ValuePath
from runbook.snapshots.etcd_files.objects.decoding import Json

type Member = tuple[str, ...]
"""A managed field, by the names that lead to it in the tree."""
type _Tree = dict[PathStep, _Tree]

_COLLECTIONS = frozenset(("metadata", "labels", "annotations", "data", "binaryData", "limits", "requests", "hard"))
"""``managedFields`` do not tell a map from a structure, so these maps are known by their names."""


def list_members(entry: Json) -> set[Member]:
    """Return the fields of one manager."""
    return set(_walk_members(entry.get("fieldsV1") or {}, ())) - {()}


def format_members(members: Iterable[Member]) -> Json:
    """Return the tree of these fields."""
    tree: Json = {}
    for member in sorted(members, reverse=True):  # a field comes after the fields in it
        node = tree
        for name in member:
            node = node.setdefault(name, {})
        if node:
            node["."] = {}
    return tree


def without_fields(entry: Json, paths: Container[ValuePath]) -> Json:
    """Return a manager's entry without these fields, and without the fields in them."""

    def is_removed(member: Member) -> bool:
        path = tuple(parse_step(name) or "" for name in member)
        return any(path[:length] in paths for length in range(1, len(path) + 1))

    return {**entry, "fieldsV1": format_members(member for member in list_members(entry) if not is_removed(member))}


def find_shape(*bodies: Json) -> Shape:
    """Return the shape of these versions of an object, as the API server has recorded it.

    A value is atomic if it has a manager, and no field in it has one. A single manager does not show that, because it
    may have created a map whose entries others have taken since.
    """
    children: dict[Place, set[PathStep]] = defaultdict(set)
    for body in bodies:
        for entry in body["metadata"].get("managedFields") or ():
            _note_children(_parse_tree(entry.get("fieldsV1") or {}), (), children)
    list_keys = {}
    for place, steps in children.items():
        if key_names := {name for step in steps if not isinstance(step, str) for name, _ in step}:
            list_keys[place] = tuple(sorted(key_names))
    leaves = (place for place, steps in children.items() if place and not steps)
    return Shape(list_keys, {place for place in leaves if place[-1] not in _COLLECTIONS}, _COLLECTIONS)


class Authors:
    """Who manages the fields of one version of an object."""

    def __init__(self, body: Json) -> None:
        self._trees = list(_parse_entries(body))

    def find(self, path: ValuePath) -> set[str]:
        """Return the managers of a field, or of any field in it."""
        return {manager for manager, tree in self._trees if _has_field(tree, path)}


def _has_field(tree: _Tree, path: ValuePath) -> bool:
    for depth, step in enumerate(path):
        if not tree:
            return depth > 0  # the API server treats this map as one field
        if step not in tree:
            return False
        tree = tree[step]
    return True


def _walk_members(node: Json, member: Member) -> Iterator[Member]:
    if not node or "." in node:
        yield member
    for name, child in node.items():
        if name != ".":
            yield from _walk_members(child, (*member, name))


def _note_children(tree: _Tree, place: Place, children: dict[Place, set[PathStep]]) -> None:
    children[place].update(tree)
    for step, child in tree.items():
        _note_children(child, (*place, step if isinstance(step, str) else None), children)


def _parse_entries(body: Json) -> Iterator[tuple[str, _Tree]]:
    for entry in body["metadata"].get("managedFields") or ():
        if entry.get("subresource") != "status":
            yield str(entry.get("manager", "")), _parse_tree(entry.get("fieldsV1") or {})


def _parse_tree(node: Json) -> _Tree:
    return {step: _parse_tree(child) for name, child in node.items() if (step := parse_step(name)) is not None}


def parse_step(name: str) -> PathStep | None:
    """Return the step for a name; None for `.`, and for an element whose key is a map or a list."""
    form, _, text = name.partition(":")
    if form == "f":
        return text
    if form not in ("k", "v"):
        return None
    keys = json.loads(text) if form == "k" else {"": json.loads(text)}
    return None if any(isinstance(key, dict | list) for key in keys.values()) else tuple(sorted(keys.items()))

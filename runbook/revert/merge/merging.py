"""Merge three versions of a JSON value: before a change, after it, and now. Pure.

This knows nothing of Kubernetes' kinds. The caller gives the shape of the value, and the fields that stay as they are.
"""

from collections import defaultdict
from collections.abc import Callable, Container, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from runbook.snapshots.etcd_files.objects.cleaning import path_step

type Element = tuple[tuple[str, Any], ...]
"""The element of a list that has these values in its key fields. A member of a set has the one key field ""."""
type PathStep = str | Element
type ValuePath = tuple[PathStep, ...]
type Place = tuple[str | None, ...]
"""A path that stands for all elements of its lists. It has None instead of each element."""


ABSENT = sentinel("ABSENT")
"""The value of a field that does not exist."""


@dataclass(frozen=True)
class Shape:
    """Which parts of a value have a meaning of their own."""

    list_keys: Mapping[Place, tuple[str, ...]]
    """The key fields of each list that has some. Any other list is one field."""
    atomic: Container[Place]
    """The maps that are one field, such as a selector."""
    collections: Container[PathStep]
    """The names of the maps whose entries have nothing to do with each other. Any other map is a structure."""


@dataclass
class Merge:
    """Takes back the change from ``wanted`` to ``mistaken``, and leaves all other fields as they are ``now``.

    A field of that change which has a third value is a conflict. It keeps that value, unless ``overwrites`` is set.
    """

    shape: Shape
    stays: Callable[[ValuePath], bool] = lambda _: False
    overwrites: bool = False
    conflicts: list[ValuePath] = field(default_factory=list)

    def apply(self, wanted: Any, mistaken: Any, now: Any, path: ValuePath = ()) -> Any:
        """Return the merged value, which shares its parts with the arguments."""
        if is_same(wanted, mistaken) or is_same(wanted, now) or self.stays(path):
            return now
        parts = _split(path, (wanted, mistaken, now), self.shape)
        if parts is None:
            return wanted if is_same(mistaken, now) else self._conflict(path, wanted, now)
        if self._is_indivisible(wanted, mistaken, now, path) and self._has_changed(mistaken, now, path):
            return self._conflict(path, wanted, now)
        wanted_parts, mistaken_parts, parts_now = parts
        merged = {}
        conflict_count = len(self.conflicts)
        for step in parts_now | wanted_parts:
            earlier, after, present = (version.get(step, ABSENT) for version in parts)
            value = self.apply(earlier, after, present, (*path, step))
            if value is not ABSENT:
                merged[step] = value
        was_removed_later = now is ABSENT and mistaken is not ABSENT
        if was_removed_later and (merged or len(self.conflicts) > conflict_count):
            del self.conflicts[conflict_count:]
            return self._conflict(path, wanted, now)  # a few of its fields alone would make no sense
        if not merged and (wanted is ABSENT or was_removed_later or (now is ABSENT and wanted)):
            return ABSENT
        if isinstance(now if wanted is ABSENT else wanted, dict):
            return merged
        order = self._merge_order(path, list(wanted_parts), list(mistaken_parts), list(parts_now))
        return [merged[step] for step in order if step in merged]

    def _is_indivisible(self, wanted: Any, mistaken: Any, now: Any, path: ValuePath) -> bool:
        """Return True for an atomic value, and for a structure that the change has added or removed."""
        is_structure = bool(path) and isinstance(now, dict) and path[-1] not in self.shape.collections
        return (is_structure and (wanted is ABSENT or mistaken is ABSENT)) or place_of(path) in self.shape.atomic

    def _has_changed(self, mistaken: Any, now: Any, path: ValuePath) -> bool:
        """Return True if a value has changed since, in any field that does not stay."""
        return not is_same(self.apply(mistaken, now, now, path), now)

    def _conflict(self, path: ValuePath, wanted: Any, now: Any) -> Any:
        self.conflicts.append(path)
        return wanted if self.overwrites else now

    def _merge_order(
        self, path: ValuePath, wanted: list[PathStep], mistaken: list[PathStep], now: list[PathStep]
    ) -> list[PathStep]:
        """Return the order of a list, which matters for init containers and for variables that refer to others."""
        common = set(wanted) & set(mistaken) & set(now)
        orders = [[step for step in version if step in common] for version in (wanted, mistaken, now)]
        if orders[0] == orders[1] or orders[0] == orders[2]:
            chosen = orders[2]
        else:
            chosen = orders[0] if orders[1] == orders[2] else self._conflict(path, orders[0], orders[2])
        reordered = iter(chosen)
        present = [next(reordered) if step in common else step for step in now]

        # An element that comes back follows the element that it used to follow.
        followers: dict[PathStep | None, list[PathStep]] = defaultdict(list)
        predecessor = None
        existing = set(now)
        for step in wanted:
            if step in existing:
                predecessor = step
            else:
                followers[predecessor].append(step)
        return [*followers[None], *(each for step in present for each in (step, *followers[step]))]


def list_changes(old: Any, new: Any, shape: Shape, path: ValuePath = ()) -> Iterator[ValuePath]:
    """Yield the fields in which two versions differ. A list whose order differs is one field."""
    if is_same(old, new):
        return
    parts = _split(path, (old, new), shape)
    if parts is None or not any(parts) or place_of(path) in shape.atomic:
        yield path
        return
    old_parts, new_parts = parts
    common = old_parts.keys() & new_parts.keys()
    old_order, new_order = ([step for step in version if step in common] for version in parts)
    if isinstance(old, list) and old_order != new_order:
        yield path
        return
    for step in old_parts | new_parts:
        yield from list_changes(old_parts.get(step, ABSENT), new_parts.get(step, ABSENT), shape, (*path, step))


def value_at(value: Any, path: Sequence[PathStep]) -> Any:
    """Return a field, or :data:`ABSENT`. The path may have been stored as JSON."""
    for step in path:
        if isinstance(step, str):
            value = value.get(step, ABSENT) if isinstance(value, dict) else ABSENT
        else:
            elements = value if isinstance(value, list) else ()
            matching = (each for each in elements if all(_key_of(each, name) == key for name, key in step))
            value = next(matching, ABSENT)
    return value


def format_path(path: Sequence[PathStep]) -> str:
    """Return a field's name for a person, such as ``spec.containers[name=web].image``."""
    words = []
    for step in path:
        if isinstance(step, str):
            words.append(path_step(step))
        else:
            words.append(f"[{','.join(f'{name}={key}' if name else str(key) for name, key in step)}]")
    return "".join(words).removeprefix(".")


def place_of(path: ValuePath) -> Place:
    """Return the place of a field."""
    return tuple(step if isinstance(step, str) else None for step in path)


def is_same(first: Any, second: Any) -> bool:
    """Return True if two values are equal as JSON. For ``==`` alone, 0 and false are equal."""
    if first is second:
        return True
    if first != second:
        return False
    if isinstance(first, dict):
        return all(is_same(value, second[name]) for name, value in first.items())
    if isinstance(first, list):
        return all(map(is_same, first, second, strict=True))
    return isinstance(first, bool) == isinstance(second, bool)


def _split(path: ValuePath, versions: Sequence[Any], shape: Shape) -> list[dict[PathStep, Any]] | None:
    """Return the parts of each version; None if the value counts as one field."""
    existing = [version for version in versions if version is not ABSENT]
    is_element = bool(path) and not isinstance(path[-1], str)
    if is_element and len(existing) < len(versions):
        return None
    if all(isinstance(version, dict) for version in existing):
        return [{} if version is ABSENT else version for version in versions]
    key_names = shape.list_keys.get(place_of(path))
    if is_element or not key_names or not all(isinstance(version, list) for version in existing):
        return None
    parts: list[dict[PathStep, Any]] = []
    for version in versions:
        elements = [] if version is ABSENT else version
        try:
            parts.append({_identify(element, key_names): element for element in elements})
        except TypeError:  # a key is a map or a list
            return None
        if len(parts[-1]) < len(elements) or () in parts[-1]:  # an API server allows some keys twice
            return None
    return parts


def _identify(element: Any, key_names: Sequence[str]) -> Element:
    return tuple((name, key) for name in key_names if (key := _key_of(element, name)) is not ABSENT)


def _key_of(element: Any, name: str) -> Any:
    if not name:
        return element
    return element.get(name, ABSENT) if isinstance(element, dict) else ABSENT

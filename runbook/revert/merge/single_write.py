"""Find the one request that reverts or creates an object, and also gives its fields back to their manager. Pure.

The API server gives each added or changed field to the request's manager. So one request is enough if all those fields
had the same manager. Whenever the result of that request is in doubt, there is none, and the object is written twice.
"""

import re
from collections.abc import Collection, Iterator
from typing import Any, NamedTuple

from runbook.revert.merge import marks
from runbook.revert.merge.content import normalize
from runbook.revert.merge.field_sets import Member, format_members, list_members, parse_step
from runbook.revert.merge.merging import ABSENT, is_same, value_at
from runbook.snapshots.etcd_files.objects.cleaning import LAST_APPLIED, field_at
from runbook.snapshots.etcd_files.objects.decoding import Json

APPLY, REPLACE = "apply", "replace"
RAW = "raw"
"""A replacement with a last applied configuration, which `kubectl replace` leaves alone only with --raw."""
MAX_BATCHES = 20
"""Each manager needs a kubectl of its own, and so does each raw request. Beyond these, second writes are cheaper."""
_PLAIN_NAME = re.compile(r"\w[\w.-]*", re.ASCII)
"""Such a manager needs no quoting, in a script or in a URL."""
_ATOMIC_MAP = re.compile(r"f:(selector|\w+Selector|\w+Ref)")
"""``managedFields`` do not tell an atomic map from one that was applied empty, and that has got defaults."""
_DEFAULT_KEY = ("protocol", "TCP")
"""The one key of a list that an apply may leave out."""


class SingleWrite(NamedTuple):
    """``body`` has the UID and the resourceVersion, so the API server refuses it after any other write."""

    verb: str
    manager: str
    body: Json


class _Doubt(Exception):
    """The API server may make something else of the request than the revert wants."""


def find_single_write(wanted: Json, request: Json, now: Json) -> SingleWrite | None:
    """Return the request that makes ``request`` out of ``now``, with the managers of ``wanted``; None if none does."""
    has_guards = all(request["metadata"].get(name) for name in ("uid", "resourceVersion"))
    if not has_guards or marks.is_pending(now) or marks.is_pending(wanted):
        return None
    try:
        return _build_write(wanted, request, now)
    except _Doubt:
        return None


def find_creator(body: Json, entries: list[Json]) -> str:
    """Return the manager under whose name a creation of ``body`` gives it these ``entries`` again; "" if none does.

    A creation always makes a manager with `Update`. An apply could overwrite an object that somebody has just created.
    """
    if len(entries) != 1 or entries[0].get("operation") != "Update" or not _can_write_as(entries[0], body):
        return ""
    fields = {name: value for name, value in _select_fields(body).items() if name not in ("apiVersion", "kind")}
    fields["metadata"] = {
        name: value for name, value in fields["metadata"].items() if name not in ("namespace", "name")
    }
    try:
        _require_listed(
            ABSENT,
            {name: value for name, value in fields.items() if value},
            entries[0].get("fieldsV1") or None,
            may_remove=False,
        )
    except _Doubt:
        return ""
    return str(entries[0]["manager"])


def _can_write_as(entry: Json, body: Json) -> bool:
    manager = str(entry.get("manager") or "")
    is_usable = bool(_PLAIN_NAME.fullmatch(manager)) and manager != marks.RUNBOOK_MANAGER
    return is_usable and not entry.get("subresource") and entry.get("apiVersion") == body["apiVersion"]


def _build_write(wanted: Json, request: Json, now: Json) -> SingleWrite:
    old, new = _select_fields(now), _select_fields(request)
    writers = [
        (entry, written)
        for entry in marks.managers_of(wanted)
        if (written := set(_list_written(entry.get("fieldsV1") or {}, old, new)))
    ]
    if len(writers) != 1:
        raise _Doubt
    entry, written = writers[0]
    manager = str(entry.get("manager"))
    if not _can_write_as(entry, now):
        raise _Doubt
    entries = [one for one in request["metadata"]["managedFields"] if one.get("manager") != marks.RUNBOOK_MANAGER]
    if not any(map(list_members, entries)):  # the API server records no manager for an object that has none
        raise _Doubt
    has_last_applied = any(field_at(body, LAST_APPLIED) for body in (request, now))
    if entry.get("operation") == "Update":
        _require_listed(old, new, format_members(written), may_remove=True)
        body = {**request, "metadata": {**request["metadata"], "managedFields": entries}}
        return SingleWrite(RAW if has_last_applied else REPLACE, manager, body)
    if has_last_applied:  # kubectl and the API server would take this for a migration from client-side apply
        raise _Doubt
    body = _build_apply(manager, written, marks.managers_of(now), old, new)
    identity = {name: request["metadata"].get(name) for name in ("namespace", "name", "uid", "resourceVersion")}
    metadata = {name: value for name, value in identity.items() if value} | body.get("metadata", {})
    return SingleWrite(
        APPLY, manager, {**body, "apiVersion": now["apiVersion"], "kind": now["kind"], "metadata": metadata}
    )


def _select_fields(body: Json) -> Json:
    """Return the parts of an object that can have a manager."""
    fields = normalize(body)
    metadata = {name: value for name, value in fields["metadata"].items() if value and name != "managedFields"}
    return {**fields, "metadata": metadata}


def _build_apply(manager: str, written: set[Member], entries: list[Json], old: Json, new: Json) -> Json:
    """Return exactly the fields that the manager shall have. The API server removes those that it no longer applies."""
    own: set[Member] = set()
    others: set[Member] = set()
    for entry in entries:
        is_own = (entry.get("manager"), entry.get("operation"), entry.get("subresource")) == (manager, "Apply", None)
        if entry.get("apiVersion") != new["apiVersion"]:
            raise _Doubt
        (own if is_own else others).update(list_members(entry))
    removed = {member for member in own | others if _find(new, member) is ABSENT}
    if any(_find(old, member) is ABSENT for member in removed & own):
        raise _Doubt  # such as `stringData`, which is applied but not stored
    if any(_find(old, member) is not ABSENT for member in removed & others):
        raise _Doubt  # an apply cannot remove another manager's field
    removed &= own
    applied = own - removed | written
    if any(member[0] == "f:status" for member in applied):
        raise _Doubt
    _require_listed(old, new, format_members(written | removed), may_remove=False)
    _require_remaining_parents(removed, applied, new)
    result: Json = _project(format_members(applied), old, new)
    return result


def _list_written(tree: Json, old: Any, new: Any, member: Member = (), *, is_added: bool = False) -> Iterator[Member]:
    """Yield the fields in a manager's tree that the update adds or changes."""
    if is_same(old, new) and not is_added:
        return
    if new is ABSENT:
        if is_added:  # it is empty, so etcd does not have it, and the request would not give it back
            raise _Doubt
        return
    if member and not tree and isinstance(old, dict) and not _ATOMIC_MAP.fullmatch(member[-1]):
        raise _Doubt
    if member and (not tree or ("." in tree and old is ABSENT)):
        yield member
    for name, child in tree.items():
        if name != ".":
            values = _find(old, (name,)), _find(new, (name,))
            yield from _list_written(child, *values, (*member, name), is_added=old is ABSENT and "." in tree)


def _require_listed(old: Any, new: Any, tree: Json | None, *, may_remove: bool) -> None:
    """Require that two versions differ only in the fields of this tree."""
    if is_same(old, new) or tree == {} or (may_remove and new is ABSENT):
        return
    tree = tree or {}
    existing = [value for value in (old, new) if value is not ABSENT]
    if all(isinstance(value, dict) for value in existing) and (tree or len(existing) == 2):
        names = [f"f:{name}" for value in existing for name in value]
    elif all(isinstance(value, list) for value in existing) and tree:
        names = [name for name in tree if name != "."]
        old_rest, new_rest = (_list_other_elements(value, names) for value in (old, new))
        remaining = [element for element in old_rest if element in new_rest] if may_remove else old_rest
        if not is_same(remaining, new_rest):
            raise _Doubt
    else:
        raise _Doubt
    for name in dict.fromkeys(names):
        _require_listed(_find(old, (name,)), _find(new, (name,)), tree.get(name), may_remove=may_remove)


def _list_other_elements(elements: Any, names: Collection[str]) -> list[Any]:
    named = {id(_find(elements, (name,))) for name in names}
    return [] if elements is ABSENT else [element for element in elements if id(element) not in named]


def _require_remaining_parents(removed: set[Member], applied: set[Member], new: Json) -> None:
    """Require that no structure must outlast its last applied field, because the API server may remove all of it."""
    emptied = _list_parents(removed) - _list_parents(applied) - {("f:metadata",)}
    if any(_find(new, parent) is not ABSENT for parent in emptied):
        raise _Doubt


def _list_parents(members: set[Member]) -> set[Member]:
    return {member[:length] for member in members for length in range(1, len(member))}


def _project(tree: Json, old: Any, new: Any) -> Any:
    """Return the part of ``new`` that has the fields of this tree."""
    parts = {}
    for name, child in tree.items():
        if name == ".":
            continue
        value = _find(new, (name,))
        if not child and isinstance(value, dict) and value and not _ATOMIC_MAP.fullmatch(name):
            raise _Doubt
        parts[name] = _project(child, _find(old, (name,)), value) if child else value
    if isinstance(new, dict):
        return {name.removeprefix("f:"): value for name, value in parts.items()}
    places = _find_places(parts, new)
    order = sorted(places, key=places.__getitem__)
    is_in_place = places == _find_places(parts, old)
    if not (is_in_place or len(order) == len(new)):  # the API server would choose the places among other elements
        raise _Doubt
    for name in order:
        keys = parse_step(name) or ()
        if any(key[0] and key != _DEFAULT_KEY and key[0] not in parts[name] for key in keys):
            raise _Doubt
    return [parts[name] for name in order]


def _find_places(names: Collection[str], elements: Any) -> dict[str, int]:
    """Return the index of each named element that a list has."""
    found = ((name, _find(elements, (name,))) for name in names)
    return {name: elements.index(element) for name, element in found if element is not ABSENT}


def _find(value: Any, member: Member) -> Any:
    """Return a field, or :data:`ABSENT`."""
    path = [step for name in member if (step := parse_step(name)) is not None]
    if len(path) < len(member):
        raise _Doubt
    return value_at(value, path)

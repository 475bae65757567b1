"""Compare the objects of two databases, field by field."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

from runbook.base.errors import Refused
from runbook.snapshots.format.object_names import RESTLESS
from runbook.snapshots.objects import cleaning
from runbook.snapshots.objects.decoding import Json
from runbook.snapshots.objects.extraction import require_wanted
from runbook.snapshots.objects.index import Index, label

_ABSENT = object()
_SENSITIVE = tuple(".".join(path) for path in cleaning.SENSITIVE)
_NOISE = (*RESTLESS, b"/registry/ranges/", b"/registry/peerserverleases/")


@dataclass
class Change:
    """An object in both databases. Each of ``fields`` has ``path``, and ``before`` or ``after`` or both.

    ``unreadable`` is an error's reference if stored bytes differ that could not be decoded.
    """

    object: str
    fields: list[Json] = field(default_factory=list)
    unreadable: str = ""


@dataclass
class Comparison:
    """``ignored`` counts the objects whose differences only ``everything`` shows."""

    added: list[str] = field(default_factory=list)
    removed: list[str] = field(default_factory=list)
    changed: list[Change] = field(default_factory=list)
    unchanged: int = 0
    ignored: int = 0


def compare(before: Index, after: Index, *, everything: bool, show_secrets: bool) -> Comparison:
    """Return the differences. ``everything`` adds Leases, events, status and bookkeeping. Raises Refused."""
    require_wanted(before, after)
    result = Comparison()
    for key in sorted(before.live.keys() | after.live.keys()):
        if key in before.live and key in after.live and before.stored(key)[1] == after.stored(key)[1]:
            result.unchanged += 1
        elif key.startswith(_NOISE) and not (everything or before.wanted.names):
            result.ignored += 1
        elif key not in before.live:
            result.added.append(label(key))
        elif key not in after.live:
            result.removed.append(label(key))
        elif (change := _change(key, before, after, everything, show_secrets)).fields or change.unreadable:
            result.changed.append(change)
        else:
            result.ignored += 1
    return result


def _change(key: bytes, before: Index, after: Index, everything: bool, show_secrets: bool) -> Change:
    try:
        old, new = before.object(key), after.object(key)
    except Refused as error:
        return Change(label(key), unreadable=error.reference)
    for body in () if everything else (old.body, new.body):
        cleaning.strip(body, (*cleaning.BOOKKEEPING, ("status",)))
    found = list(_differences("", old.body, new.body))
    if not show_secrets and (cleaning.is_secret(key, old.body) or cleaning.is_secret(key, new.body)):
        for one in found:
            if one["path"].startswith(_SENSITIVE):
                one.update({side: cleaning.masked(one[side]) for side in ("before", "after") if side in one})
    return Change(label(key), found, "" if old.unknown == new.unknown else "object-undecodable")


def _differences(path: str, old: Any, new: Any) -> Iterator[Json]:
    if isinstance(old, dict) and isinstance(new, dict):
        left, right = ({cleaning.step(name): value for name, value in side.items()} for side in (old, new))
    elif isinstance(old, list) and isinstance(new, list):
        left, right = _items(old, new)
    else:
        if old != new or isinstance(old, bool) != isinstance(new, bool):
            sides = {side: value for side, value in (("before", old), ("after", new)) if value is not _ABSENT}
            yield {"path": path.removeprefix("."), **sides}
        return
    for step in left | right:
        yield from _differences(path + step, left.get(step, _ABSENT), right.get(step, _ABSENT))


def _items(old: list[Any], new: list[Any]) -> tuple[Json, Json]:
    """Pair items by name, so that an insertion is one change. Without unique names in one order, pair by position."""
    left, right = (
        {f"[name={name}]": item for item in side if (name := cleaning.at(item, ("name",)))} for side in (old, new)
    )
    same_order = [name for name in left if name in right] == [name for name in right if name in left]
    if not same_order or (len(left), len(right)) != (len(old), len(new)):
        left, right = ({f"[{number}]": item for number, item in enumerate(side)} for side in (old, new))
    return left, right

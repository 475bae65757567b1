"""Compare the objects of two databases, field by field, in constant memory."""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import Any

from runbook.base.errors import Refused
from runbook.snapshots.etcd_files.format.object_names import CONSTANTLY_WRITTEN_KEYS, kind_of
from runbook.snapshots.etcd_files.objects import cleaning
from runbook.snapshots.etcd_files.objects.controlled import is_finished
from runbook.snapshots.etcd_files.objects.decoding import Json
from runbook.snapshots.etcd_files.objects.index import Index, label
from runbook.snapshots.etcd_files.objects.key_table import KeyTable, pair_keys

VERBS = ("removed", "added", "changed")
_REMOVED, _ADDED, _DIFFERENT = b"-", b"+", b"~"
_ABSENT = sentinel("_ABSENT")
_SENSITIVE = tuple(".".join(path) for path in cleaning.SENSITIVE)
_NOISE = (*CONSTANTLY_WRITTEN_KEYS, b"/registry/ranges/")


@dataclass
class ObjectChange:
    """An object in both databases. Each of ``fields`` has ``path``, and ``before`` or ``after`` or both.

    ``unreadable`` is an error's reference if stored bytes differ that could not be decoded.
    """

    object: str
    fields: list[Json] = field(default_factory=list)
    unreadable: str = ""


class DatabaseComparison:
    """The differences, which are yielded and never kept. ``everything`` adds Leases, events, status and bookkeeping.

    Every value is read at once, so that a damaged entry raises Refused before anything is printed. The counts are
    complete once all three lists have been read: ``kinds`` by kind and verb, and ``ignored`` for the objects whose
    differences only ``everything`` shows.
    """

    def __init__(self, before: Index, after: Index, *, everything: bool, show_secrets: bool) -> None:
        self._before, self._after, self._everything, self._show_secrets = before, after, everything, show_secrets
        self.unchanged = self.ignored = 0
        self.kinds: dict[str, Counter[str]] = defaultdict(Counter)
        self._differing = KeyTable.from_keys(self._find_differing_keys())

    def _find_differing_keys(self) -> Iterator[bytes]:
        """Yield the keys that may be listed, each after one byte with its verdict. Count the other keys."""
        for key, old, new in pair_keys(self._before.live, self._after.live):
            if old and new and self._before.read_stored(key, old)[1] == self._after.read_stored(key, new)[1]:
                self.unchanged += 1
            elif key.startswith(_NOISE) and not (self._everything or self._before.wanted.names):
                self.ignored += 1
            elif old and new:
                yield _DIFFERENT + key
            else:
                yield (_REMOVED if old else _ADDED) + key

    def _keys_with(self, verdict: bytes) -> Iterator[bytes]:
        return (row.removeprefix(verdict) for row in self._differing if row.startswith(verdict))

    def _count(self, key: bytes, verb: str) -> str:
        self.kinds[kind_of(key)][verb] += 1
        return label(key)

    def removed(self) -> Iterator[str]:
        """Yield the objects that only the first database has."""
        return (self._count(key, "removed") for key in self._keys_with(_REMOVED))

    def added(self) -> Iterator[str]:
        """Yield the objects that only the second database has."""
        return (self._count(key, "added") for key in self._keys_with(_ADDED))

    def changed(self) -> Iterator[ObjectChange]:
        """Yield the objects that differ."""
        for key in self._keys_with(_DIFFERENT):
            change = _compare_object(key, self._before, self._after, self._everything, self._show_secrets)
            if change.fields or change.unreadable:
                self._count(key, "changed")
                yield change
            else:
                self.ignored += 1


def _compare_object(key: bytes, before: Index, after: Index, everything: bool, show_secrets: bool) -> ObjectChange:
    try:
        old, new = before.object(key), after.object(key)
    except Refused as error:
        return ObjectChange(label(key), unreadable=error.reference)
    # Whether a Job has ended is no routine change, because the Job runs again without that record.
    has_ended = key.startswith(b"/registry/jobs/") and is_finished(key, old.body) != is_finished(key, new.body)
    routine = cleaning.BOOKKEEPING if has_ended else (*cleaning.BOOKKEEPING, ("status",))
    for body in () if everything else (old.body, new.body):
        cleaning.strip(body, routine)
    is_secret = cleaning.is_secret(key, old.body) or cleaning.is_secret(key, new.body)
    differences = find_differences(old.body, new.body, masks=is_secret and not show_secrets)
    return ObjectChange(label(key), differences, "" if old.unknown == new.unknown else "object-undecodable")


def find_differences(old: Json, new: Json, *, masks: bool) -> list[Json]:
    """Return the fields in which two versions of an object differ. ``masks``: the values of a Secret are masked."""
    differences = list(_find_differences("", old, new))
    if masks:
        for difference in differences:
            if difference["path"].startswith(_SENSITIVE):
                difference.update(
                    {side: cleaning.mask_of(difference[side]) for side in ("before", "after") if side in difference}
                )
    return differences


def _find_differences(path: str, old: Any, new: Any) -> Iterator[Json]:
    format_step: Callable[[str], str]
    if isinstance(old, dict) and isinstance(new, dict):
        left, right, format_step = old, new, cleaning.path_step
    elif isinstance(old, list) and isinstance(new, list):
        left, right = _pair_items(old, new)
        format_step = str
    else:
        if old != new or isinstance(old, bool) != isinstance(new, bool):
            sides = {side: value for side, value in (("before", old), ("after", new)) if value is not _ABSENT}
            yield {"path": path.removeprefix("."), **sides}
        return
    for step in left | right:
        before, after = left.get(step, _ABSENT), right.get(step, _ABSENT)
        if not _is_identical(before, after):
            yield from _find_differences(path + format_step(step), before, after)


def _is_identical(old: object, new: object) -> bool:
    """Return True if a walk through two values would find nothing. For ``==`` alone, 0 and false are equal."""
    return old == new and (isinstance(old, str) or repr(old) == repr(new))


def _pair_items(old: list[Any], new: list[Any]) -> tuple[Json, Json]:
    """Pair items by name, so that an insertion is one change. Without unique names in one order, pair by position."""
    left, right = (
        {f"[name={name}]": item for item in side if (name := cleaning.field_at(item, ("name",)))} for side in (old, new)
    )
    same_order = [name for name in left if name in right] == [name for name in right if name in left]
    if not same_order or (len(left), len(right)) != (len(old), len(new)):
        left, right = ({f"[{number}]": item for number, item in enumerate(side)} for side in (old, new))
    return left, right

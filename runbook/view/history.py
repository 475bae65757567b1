"""Select and print the changes of `runbook history`, line by line."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator
from dataclasses import dataclass

from runbook.base.layout import Screen
from runbook.base.text import as_json, listed, plural, size
from runbook.snapshots.format.object_names import RESTLESS, kind_of, matches, name_of, namespace_of
from runbook.snapshots.recovery.history import DELETIONS, Event
from runbook.snapshots.recovery.moment import rfc3339
from runbook.snapshots.wal.requests import in_range
from runbook.snapshots.wal.writes import shown

_ROW = "{:20}  {:>12}  {:12}  {:>9}  {}"


@dataclass(frozen=True)
class Selection:
    """``name`` is an object, or a prefix of keys that ends with /. ``since`` is in seconds since 1970."""

    name: str = ""
    since: float = 0.0
    deleted: bool = False
    everything: bool = False

    def __call__(self, event: Event) -> bool:
        """Return True if the event is wanted."""
        if event.time < self.since or (self.deleted and event.verb not in DELETIONS):
            return False
        if not self.name:
            return self.everything or not event.key.startswith(RESTLESS)
        key = self.name.encode()
        below = key.endswith(b"/") and event.key.startswith(key)
        return below or matches(self.name, event.key) or in_range(key, event.key, event.end)


def text(events: Iterable[Event], *, folded: bool = False) -> Iterator[str]:
    """Yield a table. ``folded``: the objects that were deleted with their namespace share a line."""
    yield _ROW.format("TIME", "REVISION", "VERB", "SIZE", "OBJECT")
    event = None
    emptied: dict[bytes, Counter[str]] = {}
    for event in events:
        namespace = namespace_of(event.key)
        if folded and namespace in emptied and event.verb in DELETIONS and not event.end:
            emptied[namespace][kind_of(event.key)] += event.verb != "terminate"
            continue
        own = name_of(event.key).removeprefix(b"namespaces/") if kind_of(event.key) == "namespaces" else b""
        if own and event.verb == "terminate":
            emptied.setdefault(own, Counter())
        yield _row(event)
        if own in emptied and event.verb == "delete":
            yield from _contents(own, emptied.pop(own))
    for namespace, kinds in emptied.items():
        yield from _contents(namespace, kinds)
    if event is None:
        yield "No change matches. Without options, `runbook history` shows all names and times in the log."


def _row(event: Event) -> str:
    revision = f"{'' if event.exact else '~'}{event.revision}" if event.revision else "?"
    name = f"{shown(event.key)} up to {shown(event.end)}" if event.end else shown(name_of(event.key))
    return _ROW.format(rfc3339(event.time) or "?", revision, event.verb, size(event.size) if event.size else "", name)


def _contents(namespace: bytes, kinds: Counter[str]) -> list[str]:
    counts = listed(f"{kind} {count}" for kind, count in (+kinds).most_common())
    said = (
        f"deleted with the namespace {shown(namespace)}: {plural(kinds.total(), 'object')} ({counts}); --all lists them"
    )
    return Screen.current().wrapped(said, "  ") if kinds.total() else []


def document(member: str, events: Iterable[Event]) -> Iterator[str]:
    """Yield the lines of one JSON document."""
    yield f'{{"exit_code": 0, "member": {as_json(member)}, "changes": ['
    for number, event in enumerate(events):
        change = {"time": rfc3339(event.time), "revision": event.revision, "exact": event.exact, "verb": event.verb}
        names = {"object": shown(name_of(event.key)), "key": shown(event.key), "range_end": shown(event.end)}
        yield f"{',' if number else ' '}{as_json({**change, **names, 'size': event.size})}"
    yield "]}"

"""Select and print the changes of `runbook history`, line by line."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass

from runbook.base.text import as_json, size
from runbook.snapshots.format.object_names import RESTLESS, matches, name_of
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


def text(events: Iterable[Event]) -> Iterator[str]:
    """Yield a table."""
    yield _ROW.format("TIME", "REVISION", "VERB", "SIZE", "OBJECT")
    event = None
    for event in events:
        revision = f"{'' if event.exact else '~'}{event.revision}" if event.revision else "?"
        name = f"{shown(event.key)} up to {shown(event.end)}" if event.end else shown(name_of(event.key))
        yield _ROW.format(
            rfc3339(event.time) or "?", revision, event.verb, size(event.size) if event.size else "", name
        )
    if event is None:
        yield "No change matches. Without options, `runbook history` shows all names and times in the log."


def document(member: str, events: Iterable[Event]) -> Iterator[str]:
    """Yield the lines of one JSON document."""
    yield f'{{"exit_code": 0, "member": {as_json(member)}, "changes": ['
    for number, event in enumerate(events):
        change = {"time": rfc3339(event.time), "revision": event.revision, "exact": event.exact, "verb": event.verb}
        names = {"object": shown(name_of(event.key)), "key": shown(event.key), "range_end": shown(event.end)}
        yield f"{',' if number else ' '}{as_json({**change, **names, 'size': event.size})}"
    yield "]}"

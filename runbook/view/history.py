"""Select and print the changes of `runbook history`, line by line."""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Iterable, Iterator
from dataclasses import dataclass

from runbook.base.layout import Screen
from runbook.base.text import as_json, listed, plural, size, visible
from runbook.etcd_files.format.object_names import (
    CONSTANTLY_WRITTEN_KEYS,
    is_in_namespace,
    kind_of,
    matches,
    name_of,
    namespace_of,
)
from runbook.etcd_files.format.similar_names import SimilarNames
from runbook.etcd_files.wal.requests import in_range
from runbook.etcd_files.wal.writes import printable_key
from runbook.members.recovery.history import DELETION_VERBS, LogEvent
from runbook.members.recovery.moment import rfc3339
from runbook.model.object_name import ObjectName

_ROW = "{:20}  {:>12}  {:12}  {:>9}  {}"


@dataclass(frozen=True)
class ChangeFilter:
    """The objects of a ``name``, or of a ``namespace``, or all. ``since`` is in seconds since 1970."""

    name: ObjectName | None = None
    since: float = 0.0
    deleted: bool = False
    everything: bool = False
    namespace: str = ""

    def __call__(self, event: LogEvent) -> bool:
        """Return True if the event is wanted."""
        return self.matches_time_and_verb(event) and self.matches_object(event)

    def matches_time_and_verb(self, event: LogEvent) -> bool:
        """Return True if the event has the wanted time and verb."""
        return event.time >= self.since and (not self.deleted or event.verb in DELETION_VERBS)

    def matches_object(self, event: LogEvent) -> bool:
        """Return True if the event is about a wanted object."""
        if not self.name:
            is_wanted_kind = self.everything or not event.key.startswith(CONSTANTLY_WRITTEN_KEYS)
            return is_wanted_kind and (not self.namespace or is_in_namespace(self.namespace.encode(), event.key))
        key = self.name.key.encode()
        return matches(self.name, event.key) or (bool(key) and in_range(key, event.key, event.end))


class ChangeSearch:
    """A selection that can say why it found nothing. ``left_out`` counts changes with another time or verb."""

    def __init__(self, wanted: ChangeFilter) -> None:
        self._wanted = wanted
        self._has_match = False
        name = wanted.name
        if not name:
            name = ObjectName(namespace_option=wanted.namespace) if wanted.namespace else None
        self._similar = SimilarNames(name) if name else None
        self._includes_routine_keys = wanted.everything or bool(name and name.built_in_kind in ("leases", "events"))
        self.left_out = 0
        self._last_left_out_at = 0

    def __call__(self, event: LogEvent) -> bool:
        """Return True if the event is wanted."""
        concerns = self._wanted.matches_object(event)
        passes = self._wanted.matches_time_and_verb(event)
        if concerns and passes:
            self._has_match = True
        elif concerns:
            self.left_out += 1
            self._last_left_out_at = event.time
        elif (
            passes
            and self._similar
            and not self._has_match
            and (self._includes_routine_keys or not event.key.startswith(CONSTANTLY_WRITTEN_KEYS))
        ):
            self._similar.add(event.key)
        return concerns and passes

    def nearest_names(self) -> list[str]:
        """Return the nearest names that do have such changes, if the wanted one has none."""
        return self._similar.names() if self._similar and not self._has_match else []

    def hints(self) -> Iterator[str]:
        """Yield sentences about an empty result."""
        if self._wanted.since > time.time():
            yield f"--since is in the future: it is now {rfc3339(int(time.time()))}."
        if self.left_out:
            given = (("--since", self._wanted.since), ("--deleted", self._wanted.deleted))
            options = " and ".join(option for option, value in given if value)
            last = f", up to {rfc3339(self._last_left_out_at)}" if self._last_left_out_at else ""
            yield f"Without {options}, the log has {plural(self.left_out, 'change')}{last}."
        if nearest := self.nearest_names():
            yield visible(f"The nearest names with such changes: {listed(nearest)}.")


def format_table(events: Iterable[LogEvent], search: ChangeSearch, *, folded: bool = False) -> Iterator[str]:
    """Yield a table. ``folded``: the objects that were deleted with their namespace share a line."""
    yield _ROW.format("TIME", "REVISION", "VERB", "SIZE", "OBJECT")
    event = None
    terminating: dict[bytes, Counter[str]] = {}
    for event in events:
        namespace = namespace_of(event.key)
        if folded and namespace in terminating and event.verb in DELETION_VERBS and not event.end:
            terminating[namespace][kind_of(event.key)] += event.verb != "terminate"
            continue
        namespace_object = (
            name_of(event.key).removeprefix(b"namespaces/") if kind_of(event.key) == "namespaces" else b""
        )
        if namespace_object and event.verb == "terminate":
            terminating.setdefault(namespace_object, Counter())
        yield _format_row(event)
        if namespace_object in terminating and event.verb == "delete":
            yield from _format_namespace_contents(namespace_object, terminating.pop(namespace_object))
    for namespace, kinds in terminating.items():
        yield from _format_namespace_contents(namespace, kinds)
    if event is None:
        hints = list(search.hints()) or ["Without options, `runbook history` shows all names and times in the log."]
        yield from Screen.current().wrap(" ".join(["No change matches.", *hints]))


def _format_row(event: LogEvent) -> str:
    estimate_mark = "" if event.exact else "~"
    revision = f"{estimate_mark}{event.revision}" if event.revision else "?"
    name = (
        f"{printable_key(event.key)} up to {printable_key(event.end)}"
        if event.end
        else printable_key(name_of(event.key))
    )
    return _ROW.format(rfc3339(event.time) or "?", revision, event.verb, size(event.size) if event.size else "", name)


def _format_namespace_contents(namespace: bytes, kinds: Counter[str]) -> list[str]:
    if not kinds.total():
        return []
    counts = listed(f"{kind} {count}" for kind, count in kinds.most_common() if count > 0)
    objects = plural(kinds.total(), "object")
    sentence = f"deleted with the namespace {printable_key(namespace)}: {objects} ({counts}); --all lists them"
    return Screen.current().wrap(sentence, "  ")


def format_json(member: str, events: Iterable[LogEvent], search: ChangeSearch) -> Iterator[str]:
    """Yield the lines of one JSON document."""
    yield f'{{"exit_code": 0, "member": {as_json(member)}, "changes": ['
    for number, event in enumerate(events):
        change = {"time": rfc3339(event.time), "revision": event.revision, "exact": event.exact, "verb": event.verb}
        names = {
            "object": printable_key(name_of(event.key)),
            "key": printable_key(event.key),
            "range_end": printable_key(event.end),
        }
        yield f"{',' if number else ' '}{as_json({**change, **names, 'size': event.size})}"
    yield f'], "nearest": {as_json(search.nearest_names())}}}'

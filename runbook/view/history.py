"""Select and print the changes of `runbook history`, line by line."""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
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
from runbook.members.recovery.bursts import group_bursts
from runbook.members.recovery.history import DELETION_VERBS, LogEvent
from runbook.members.recovery.moment import rfc3339
from runbook.model.fork import Fork
from runbook.model.object_name import ObjectName
from runbook.stores.fork_records import fork_document
from runbook.view.history_bursts import FoldedBurst, fold_bursts, format_revision

_ROW = "{:20}  {:>12}  {:12}  {:>9}  {}"


@dataclass(frozen=True)
class Restore:
    """The restore or rollback with which a log begins. ``fork`` is None if it is not on record."""

    at: int
    fork: Fork | None = None

    def __str__(self) -> str:
        return self.fork.describe_effect() if self.fork else f"etcd was restored at about {rfc3339(self.at)}"


Row = LogEvent | FoldedBurst | Restore


@dataclass(frozen=True)
class ChangeLog:
    """One log with its changes. ``begins_at`` is in seconds since 1970. It and ``first_revision`` are 0 if unknown."""

    name: str
    events: Iterator[LogEvent]
    begins_at: int = 0
    first_revision: int = 0
    source: str = ""
    """For a log from before a restore: the source that takes an ``until=`` in it."""
    restore: Restore | None = None
    is_shipped: bool = False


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

    def select(self, logs: Sequence[ChangeLog], *, folded: bool = False) -> Iterator[Row]:
        """Yield the wanted changes of these logs, and each restore in the wanted time. ``folded``: with bursts."""
        for log in logs:
            if log.restore and log.restore.at >= self._wanted.since:
                yield log.restore
            if folded:
                grouped = group_bursts(log.events, self._wanted.matches_object)
                yield from fold_bursts(grouped, self, is_current=log is logs[-1])
            else:
                yield from filter(self, log.events)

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


def format_table(
    events: Iterable[Row], search: ChangeSearch, revert_options: Sequence[str] = (), *, folded: bool = False
) -> Iterator[str]:
    """Yield a table. ``folded``: the objects that were deleted with their namespace share a line.

    ``revert_options`` are for the command of each burst.
    """
    yield _ROW.format("TIME", "REVISION", "VERB", "SIZE", "OBJECT")
    has_change = False
    terminating: dict[bytes, Counter[str]] = {}
    for event in events:
        if isinstance(event, Restore):
            yield from _format_unfinished_deletions(terminating)
            terminating = {}
            yield from Screen.current().wrap(f"--- {event}", rest="    ")
            continue
        has_change = True
        if isinstance(event, FoldedBurst):
            first = event.burst.changes[0]
            yield _ROW.format(rfc3339(first.time) or "?", format_revision(first), "burst", "", event.describe())
            yield from event.format_advice(revert_options)
            continue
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
    yield from _format_unfinished_deletions(terminating)
    if not has_change:
        hints = list(search.hints()) or ["Without options, `runbook history` shows all names and times in the log."]
        yield from Screen.current().wrap(" ".join(["No change matches.", *hints]))


def _format_unfinished_deletions(terminating: dict[bytes, Counter[str]]) -> Iterator[str]:
    for namespace, kinds in terminating.items():
        yield from _format_namespace_contents(namespace, kinds)


def describe_reach(logs: Sequence[ChangeLog], since: float) -> Iterator[str]:
    """Yield sentences on which logs were read, and on how far back they reach."""
    oldest = logs[0]
    yield f"From {', then '.join(log.name for log in logs)}."
    if not oldest.begins_at:
        yield "No Lease renewal shows how far back that reaches."
    elif oldest.restore and oldest.begins_at > since:
        yield (
            f"That reaches back only to the restore at {rfc3339(oldest.begins_at)}. Earlier changes can be listed "
            "only from a run's old data, until `runbook finish`, or from the shipped log in the plan's store."
        )
    elif 0 < since < oldest.begins_at:
        yield f"That reaches back only to {rfc3339(oldest.begins_at)}, and not as far as --since."
    else:
        yield f"That reaches back to {rfc3339(oldest.begins_at)}."


def describe_earlier_sources(logs: Sequence[ChangeLog]) -> Iterator[str]:
    """Yield the sources that restore a moment from before a restore."""
    for log in logs:
        if log.source:
            yield f"To go back to a revision in {log.name}, use this source:\n  {log.source}&until=REVISION"


def _format_row(event: LogEvent) -> str:
    revision = format_revision(event)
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


def format_json(
    member: str,
    events: Iterable[Row],
    search: ChangeSearch,
    logs: Sequence[ChangeLog],
    problems: Sequence[str],
) -> Iterator[str]:
    """Yield the lines of one JSON document."""
    yield f'{{"exit_code": 0, "member": {as_json(member)}, "changes": ['
    for number, event in enumerate(event for event in events if isinstance(event, LogEvent)):
        change = {"time": rfc3339(event.time), "revision": event.revision, "exact": event.exact, "verb": event.verb}
        names = {
            "object": printable_key(name_of(event.key)),
            "key": printable_key(event.key),
            "range_end": printable_key(event.end),
        }
        yield f"{',' if number else ' '}{as_json({**change, **names, 'size': event.size})}"
    rest = {
        "nearest": search.nearest_names(),
        "reaches_back_to": rfc3339(logs[0].begins_at) or None,
        "logs": [_describe_log(log) for log in logs],
        "warnings": list(problems),
    }
    yield f"], {as_json(rest).removeprefix('{')}"


def _describe_log(log: ChangeLog) -> dict[str, object]:
    return {
        "name": log.name,
        "source": log.source or None,
        "begins_at": rfc3339(log.begins_at) or None,
        "first_revision": log.first_revision or None,
        "begins_with_restore": log.restore is not None,
        "fork": fork_document(log.restore.fork) if log.restore and log.restore.fork else None,
    }

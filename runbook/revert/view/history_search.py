"""Select the writes that `runbook history` is asked for, and say why there are none."""

import time
from collections.abc import Iterable, Iterator
from dataclasses import dataclass

from runbook.base.layout import Screen
from runbook.base.text import listed, plural, visible
from runbook.plan.object_name import ObjectName
from runbook.snapshots.etcd_files.format.object_names import CONSTANTLY_WRITTEN_KEYS, is_in_namespace, matches
from runbook.snapshots.etcd_files.format.similar_names import SimilarNames
from runbook.snapshots.etcd_files.wal.requests import in_range
from runbook.snapshots.members.recovery.history import DELETION_VERBS, LogEvent
from runbook.snapshots.members.recovery.moment import rfc3339

_NO_HINT = "Without options, `runbook history` shows all names and times in the log."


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
    """A selection that can say why it found nothing. ``left_out`` counts writes with another time or verb."""

    def __init__(self, wanted: ChangeFilter) -> None:
        self.wanted = wanted
        self.match_count = 0
        name = wanted.name
        if not name:
            name = ObjectName(namespace_option=wanted.namespace) if wanted.namespace else None
        self._similar = SimilarNames(name) if name else None
        self._includes_routine_keys = wanted.everything or bool(name and name.built_in_kind in ("leases", "events"))
        self.left_out = 0
        self._last_left_out_at = 0

    def __call__(self, event: LogEvent) -> bool:
        """Return True if the event is wanted."""
        concerns = self.wanted.matches_object(event)
        passes = self.wanted.matches_time_and_verb(event)
        if concerns and passes:
            self.match_count += 1
        elif concerns:
            self.left_out += 1
            self._last_left_out_at = event.time
        elif (
            passes
            and self._similar
            and not self.match_count
            and (self._includes_routine_keys or not event.key.startswith(CONSTANTLY_WRITTEN_KEYS))
        ):
            self._similar.add(event.key)
        return concerns and passes

    def watch(self, events: Iterable[LogEvent]) -> Iterator[LogEvent]:
        """Yield all of the events, and count the wanted ones."""
        for event in events:
            self(event)
            yield event

    def nearest_names(self) -> list[str]:
        """Return the nearest names that do have such changes, if the wanted one has none."""
        return self._similar.names() if self._similar and not self.match_count else []

    def hints(self) -> Iterator[str]:
        """Yield sentences about an empty result."""
        if self.wanted.since > time.time():
            yield f"--since is in the future: it is now {rfc3339(int(time.time()))}."
        if self.left_out:
            given = (("--since", self.wanted.since), ("--deleted", self.wanted.deleted))
            options = " and ".join(option for option, value in given if value)
            last = f", up to {rfc3339(self._last_left_out_at)}" if self._last_left_out_at else ""
            yield f"Without {options}, the log has {plural(self.left_out, 'write')}{last}."
        if nearest := self.nearest_names():
            yield visible(f"The nearest names with such changes: {listed(nearest)}.")

    def describe_no_match(self) -> list[str]:
        """Return the lines in place of an empty table."""
        hints = [] if self.match_count else list(self.hints()) or [_NO_HINT]
        return Screen.current().wrap(" ".join(["No change matches.", *hints]))

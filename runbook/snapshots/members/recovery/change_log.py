"""The writes of one history, in which changes are found: from a member's log, a run's old data, and shipped logs."""

from collections.abc import Iterator
from dataclasses import dataclass, replace

from runbook.plan.fork import Fork
from runbook.snapshots.members.recovery.history import LogEvent, LoggedWrites
from runbook.snapshots.members.recovery.moment import rfc3339

PAUSE_SECONDS = 15
"""A longer pause ends a change. The log's clock is the Leases, of which an API server renews one in ten seconds."""
PERIOD_SECONDS = 600
"""A writer that has not paused during a whole period of the clock begins a new change with each further period."""
RELATED_SECONDS = 630
"""The changes in this time before a wanted revision are needed too, because they may be related to its change."""


def look_back_from(since: float) -> float:
    """Return the time from which the writes show how each change began that has lasted until ``since``.

    Except for Helm's releases and for deleted namespaces and definitions, no earlier write has a bearing on a change.
    """
    return since - since % PERIOD_SECONDS - PERIOD_SECONDS - 4 * PAUSE_SECONDS


class WindowTooShort(Exception):
    """The answer depends on writes from before a log's window, so the whole log must be read."""


@dataclass(frozen=True)
class Restore:
    """The restore or rollback with which a log begins. ``fork`` is None if it is not on record."""

    at: int
    fork: Fork | None = None

    def __str__(self) -> str:
        return self.fork.describe_effect() if self.fork else f"etcd was restored at about {rfc3339(self.at)}"


@dataclass(frozen=True)
class ChangeLog:
    """One log, or several that continue each other.

    Times are in seconds since 1970. They and ``first_revision`` are 0 if unknown.
    """

    name: str
    writes: LoggedWrites
    first_time: int = 0
    """The time for the writes before the first Lease renewal."""
    first_revision: int = 0
    source: str = ""
    """Unless this ends with the members' present log: the source that takes an ``until=`` in its newest part."""
    restore: Restore | None = None
    is_shipped: bool = False
    """Whether the first writes are from the store."""
    is_present: bool = True
    """Whether the writes belong to the data that etcd serves now."""
    joined: tuple[ChangeLog, ...] = ()
    whole_since: float = 0
    """If this is set, most earlier writes were left out, and the revisions of the others are not exact."""
    reverted_writes: frozenset[tuple[str, int]] = frozenset()
    """The UID and the revision of each write that a revert has made under another field manager's name."""

    @property
    def is_window(self) -> bool:
        """Whether only the recent part of the log was fetched."""
        return bool(self.whole_since)

    @property
    def parts(self) -> tuple[ChangeLog, ...]:
        """The single logs, oldest first. The first one has the ``restore``."""
        return (replace(self.joined[0], restore=self.restore), *self.joined[1:]) if self.joined else (self,)

    @property
    def begins_at(self) -> int:
        """How far back the log reaches."""
        return self.restore.at if self.restore else self.first_time

    def with_earlier(self, earlier: ChangeLog) -> ChangeLog:
        """Return one log that begins with the writes of another. The caller must close its ``writes``."""
        return replace(
            earlier,
            name=f"{earlier.name}, then {self.name}",
            writes=self.writes.with_earlier(earlier.writes),
            source=self.source,
            joined=(*earlier.parts, *self.parts),
        )

    def events(self) -> Iterator[LogEvent]:
        """Yield the writes, oldest first."""
        for event in self.writes:
            yield event if event.time else event._replace(time=self.first_time or self.begins_at)

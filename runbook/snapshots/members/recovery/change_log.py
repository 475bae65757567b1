"""One of the logs in which changes are found: a member's, that of a run's old data, or a shipped one."""

from collections.abc import Iterator
from dataclasses import dataclass

from runbook.plan.fork import Fork
from runbook.snapshots.members.recovery.history import LogEvent, LoggedWrites
from runbook.snapshots.members.recovery.moment import rfc3339

PAUSE_SECONDS = 15
"""A longer pause ends a change. The log's clock is the Leases, of which a node renews one in ten seconds."""


@dataclass(frozen=True)
class Restore:
    """The restore or rollback with which a log begins. ``fork`` is None if it is not on record."""

    at: int
    fork: Fork | None = None

    def __str__(self) -> str:
        return self.fork.describe_effect() if self.fork else f"etcd was restored at about {rfc3339(self.at)}"


@dataclass(frozen=True)
class ChangeLog:
    """Times are in seconds since 1970. They and ``first_revision`` are 0 if unknown."""

    name: str
    writes: LoggedWrites
    first_time: int = 0
    """The time for the writes before the first Lease renewal."""
    first_revision: int = 0
    source: str = ""
    """Unless this is the members' present log: the source that takes an ``until=`` in it."""
    restore: Restore | None = None
    is_shipped: bool = False
    ends_before: int = 0
    """The revision from which the next log of the same data has the writes too; 0 if none has."""

    @property
    def begins_at(self) -> int:
        """How far back the log reaches."""
        return self.restore.at if self.restore else self.first_time

    def events(self) -> Iterator[LogEvent]:
        """Yield the writes, oldest first."""
        for event in self.writes:
            if 0 < self.ends_before <= event.revision:
                return
            yield event if event.time else event._replace(time=self.first_time or self.begins_at)

"""Group the changes of a log into bursts, such as one GitOps sync or one `kubectl delete -f`. Pure.

`runbook revert` selects whatever has changed between two revisions. So a burst ends as soon as another field manager
changes an object, and its revisions never enclose a change that is known to be somebody else's.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field

from runbook.etcd_files.format.object_names import ROUTINE_KEYS, kind_of
from runbook.members.recovery.history import LogEvent

BURST_SECONDS = 15
"""Seconds between two changes of one accident. The log's clock is the Leases, of which a node renews one in ten."""
_MAX_EVENTS = 200_000
"""A burst is kept in memory, and in a log without Leases no pause would end it."""
_KINDS_OF_CONTROLLERS = (
    "pods",
    "replicasets",
    "controllerrevisions",
    "endpoints",
    "endpointslices",
    "ipaddresses",
    "volumeattachments",
    "other",
)
"""These follow from other changes, and a busy cluster writes them all the time. ``other`` is not an object."""
_CONTROLLER_MANAGER = b"kube-controller-manager"


@dataclass
class Burst:
    """Changes without a pause, by one field manager as far as the objects show it.

    The burst is all that lies after the revision ``before``, up to and including the revision ``through``. Each of the
    two is 0 if the log gives only an estimate.
    """

    before: int
    through: int = 0
    manager: bytes = b""
    changes: list[LogEvent] = field(default_factory=list)
    events: list[LogEvent] = field(default_factory=list)
    """The ``changes``, and the routine writes between them."""
    _later: list[LogEvent] = field(default_factory=list)
    _keys: set[bytes] = field(default_factory=set)
    _last_new_object_at: int = 0

    def add_change(self, event: LogEvent) -> None:
        """Extend the burst. An object that is written again and again does not keep it open."""
        if event.key not in self._keys:
            self._keys.add(event.key)
            self._last_new_object_at = event.time
        self.manager = self.manager or event.manager
        self.through = event.revision if event.exact else 0
        self.changes.append(event)
        self.events += [*self._later, event]
        self._later = []

    def add_routine(self, event: LogEvent) -> None:
        """Hold a write that is within the burst only if a change follows."""
        if event.exact and not self.through:
            self.through = event.revision
        self._later.append(event)

    def is_over_at(self, event: LogEvent) -> bool:
        """Return True if the event comes after a pause."""
        is_full = len(self.events) + len(self._later) >= _MAX_EVENTS
        return is_full or event.time - self._last_new_object_at > BURST_SECONDS

    def is_by_another(self, event: LogEvent) -> bool:
        """Return True if the event is known to be from another field manager."""
        return bool(self.manager and event.manager) and event.manager != self.manager

    def close(self) -> list[Burst | LogEvent]:
        """Return the burst, and the writes that came after its last change."""
        return [self, *self._later]


def group_bursts(events: Iterable[LogEvent], is_selected: Callable[[LogEvent], bool]) -> Iterator[Burst | LogEvent]:
    """Yield every event in order, by itself or in a burst. Only the selected objects' changes make a burst."""
    burst: Burst | None = None
    quiet_since = 0  # an exact revision after which nothing has changed; 0 if there is none
    for event in events:
        is_change = is_selected(event) and not _is_routine(event)
        if burst and (burst.is_over_at(event) or (is_change and burst.is_by_another(event))):
            yield from burst.close()
            burst = None
        if is_change:
            burst = burst or Burst(before=event.revision - 1 if event.exact else quiet_since)
            burst.add_change(event)
        elif burst:
            burst.add_routine(event)
        else:
            yield event
        if event.exact:
            quiet_since = event.revision
        elif is_change:
            quiet_since = 0
    if burst:
        yield from burst.close()


def _is_routine(event: LogEvent) -> bool:
    """Return True for what Kubernetes writes by itself."""
    if event.is_status or event.key.startswith(ROUTINE_KEYS) or kind_of(event.key) in _KINDS_OF_CONTROLLERS:
        return True
    return event.verb == "create" and event.manager == _CONTROLLER_MANAGER

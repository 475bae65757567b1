"""Find the revision that ``until=`` means, and what was written after it."""

import contextlib
import itertools
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime

from runbook.base import text as base_text
from runbook.base.errors import NotFound, Refused
from runbook.base.text import listed, revisions, visible
from runbook.plan.object_name import ObjectName
from runbook.plan.plan import Recovery
from runbook.plan.recovery_report import RecoveryReport
from runbook.plan.recovery_url import BEFORE_DELETE, parse_deleted_object
from runbook.plan.times import parse_time
from runbook.snapshots.etcd_files.format.object_names import CONSTANTLY_WRITTEN_KEYS, matches, namespace_of
from runbook.snapshots.etcd_files.format.position import position_of
from runbook.snapshots.etcd_files.format.protobuf import is_terminating
from runbook.snapshots.etcd_files.format.similar_names import find_similar
from runbook.snapshots.members.recovery import encrypted_deletion
from runbook.snapshots.members.recovery.keyspace import ENCRYPTED, KeyChange, Keyspace
from runbook.snapshots.members.recovery.log_clock import LEASES, control_plane_leases, lease_time

NAMESPACES = encrypted_deletion.NAMESPACES
_USE_AN_OLDER_SNAPSHOT = "if the accident was that close, use an older snapshot"


def rfc3339(seconds: int) -> str:
    """Return a time as ``until=`` takes it; "" for 0."""
    return base_text.rfc3339(datetime.fromtimestamp(seconds, UTC)) if seconds else ""


@dataclass(frozen=True)
class ShippedTimes:
    """What the follower's clock says of a shipped log. It decides only where the Leases do not.

    ``clock`` has revision and time of the base and of each segment. ``trusts_base_date``: the base counts as older
    than any time from its date on, even if it has a later Lease renewal.
    """

    clock: tuple[tuple[int, int], ...] = ()
    trusts_base_date: bool = False

    def covers(self, time: int) -> bool:
        """Return True if the base is older than a time, and the log has all writes up to it."""
        return bool(self.clock) and self.clock[0][1] < time <= self.clock[-1][1]


@dataclass(frozen=True)
class RevisionWindow:
    """The revisions that can be restored. ``clock`` has revision and time of each Lease renewal, oldest first."""

    first: int
    last: int
    clock: tuple[tuple[int, int], ...]
    shipped: ShippedTimes = field(default_factory=ShippedTimes)

    @property
    def skew(self) -> int:
        """The most seconds by which the time goes back from one renewal to the next."""
        return max((earlier - later for (_, earlier), (_, later) in itertools.pairwise(self.clock)), default=0)

    def times_around(self, revision: int) -> tuple[str, str]:
        """Return the times of the renewals before and after a revision; "" if there is none."""
        before = next((renewed_at for written, renewed_at in reversed(self.clock) if written <= revision), 0)
        return rfc3339(before), rfc3339(
            next((renewed_at for written, renewed_at in self.clock if written > revision), 0)
        )

    def __str__(self) -> str:
        if self.first == self.last:
            return f"only revision {self.first}"
        times = f", from about {rfc3339(self.clock[0][1])} to {rfc3339(self.clock[-1][1])}" if self.clock else ""
        return revisions(self.first, self.last) + times


def find_window(keyspace: Keyspace, first: int, shipped: ShippedTimes) -> RevisionWindow:
    """Return the window from the revision ``first`` to the end.

    Its clock has the control plane's Leases. It has the others only if the control plane has renewed none in it.
    """
    of_control_plane = control_plane_leases(position_of(keyspace.database).member_names)
    clock: list[tuple[int, int]] = []
    any_clock: list[tuple[int, int]] = []
    for change in keyspace.newest_first():
        if not change.key.startswith(LEASES) or not (renewed_at := lease_time(change.key, change.parse().value)):
            continue
        if not any_clock or any_clock[-1][0] > first:
            any_clock.append((change.revision, renewed_at))
        if of_control_plane.fullmatch(change.key):
            clock.append((change.revision, renewed_at))
            if change.revision <= first:
                break
    is_silent = not clock or clock[0][0] <= first < any_clock[0][0]
    return RevisionWindow(first, keyspace.revision, tuple(reversed(any_clock if is_silent else clock)), shipped)


def find_revision(
    keyspace: Keyspace, window: RevisionWindow, recovery: Recovery, report: RecoveryReport
) -> tuple[int, str]:
    """Return the revision, and how exact it is. Raises Refused if it is outside the window."""
    until = recovery.until
    if name := parse_deleted_object(until):
        revision, precision = _find_revision_before_delete(keyspace, window, name, recovery, report)
    elif until.isdecimal():
        revision, precision = int(until), "exactly the requested revision"
    elif until and recovery.rounds_up:
        revision, precision = _find_revision_after_time(window, until), f"the first Lease renewal after {until}"
    elif until:
        revision, precision = _find_revision_before_time(window, until, report)
    elif recovery.base and window.first == window.last:
        revision, precision = window.last, "the state of the snapshot itself"
    else:
        revision, precision = window.last, "the end of the log"
    if not window.first <= revision <= window.last:
        message = f"until={until} is outside the window of this source, which has {window}"
        message += "" if until.startswith(BEFORE_DELETE) else f"; {_suggest_alternative(window, until)}"
        raise Refused(message, reference="moment-outside-window")
    return revision, precision


def find_nearest_revision(window: RevisionWindow, until: str) -> int | None:
    """Return the last revision that is certainly not after a moment outside the window; None if there is none."""
    if until.isdecimal():
        return window.last if int(until) > window.last else None
    return max(window.clock[-1][0], window.first) if _find_revision_at_time(window, until) > window.last else None


def _suggest_alternative(window: RevisionWindow, until: str) -> str:
    """Return advice on what to restore instead of this moment.

    A point after the moment is never suggested, because it may include the accident.
    """
    if revision := find_nearest_revision(window, until):
        return f"the nearest point is until={revision}"
    return "it has nothing from before that moment, so use an older snapshot"


def _find_revision_before_time(window: RevisionWindow, until: str, report: RecoveryReport) -> tuple[int, str]:
    """Return the last revision before the time ``until``, and a phrase that says how it was found.

    A shipped log goes on after its last Lease renewal, and its base may have a renewal from after the base's own date.
    """
    precision = f"the last one that was certainly written before {until}"
    time = int(parse_time(until).timestamp())
    if window.shipped.trusts_base_date and time == window.shipped.clock[0][1]:
        saw = f"the snapshot was begun at {until}, so it may have writes from just after that moment"
        report.add_note("skew", saw, _USE_AN_OLDER_SNAPSHOT, seconds=0)
        return window.first, "the snapshot that was begun at that moment"
    if not window.shipped.covers(time):
        return _find_revision_at_time(window, until), precision
    revision = _find_revision_at_time(window, until) if window.clock else window.last + 1
    if revision > window.last:
        shipped = _find_revision_at_time(replace(window, clock=window.shipped.clock), until)
        if window.clock and window.clock[-1][0] > shipped:
            return window.clock[-1][0], precision
        return min(shipped, window.last), f"the last revision that was shipped before {until}"
    if revision < window.first and window.shipped.trusts_base_date:
        saw = f"the snapshot is dated before {until}, but has a Lease renewal from {rfc3339(window.clock[0][1])}, "
        saw += "so it may have writes from after that moment"
        seconds = window.clock[0][1] - window.shipped.clock[0][1]
        report.add_note("skew", saw, _USE_AN_OLDER_SNAPSHOT, seconds=seconds)
        return window.first, "the snapshot with which the log begins"
    return revision, precision


def _find_revision_after_time(window: RevisionWindow, until: str) -> int:
    """Return the revision of the first Lease renewal after the time ``until``; one outside the window if unknown."""
    time = int(parse_time(until).timestamp())
    later = next((written for written, renewed_at in window.clock if renewed_at > time), None)
    if later is None:
        return window.last if window.shipped.covers(time) else window.last + 1
    is_in_window = window.clock[0][1] <= time or window.shipped.covers(time)
    return later if is_in_window else 0


def _find_revision_at_time(window: RevisionWindow, until: str) -> int:
    """Return the revision of the last Lease renewal before the time ``until``. Raises Refused if there is no Lease.

    The result is 0 if every renewal is later, and is beyond the window if every renewal is earlier. The fastest clock
    decides, because a moment after the accident is worse than a moment that is too early.
    """
    if not window.clock:
        message = f"until={until}: no Lease shows the time in {window}; give a revision"
        raise Refused(message, reference="moment-outside-window")
    wanted_time, revision = int(parse_time(until).timestamp()), 0
    for written, renewed_at in window.clock:
        if renewed_at >= wanted_time:
            return revision
        revision = max(written, window.first)
    return window.last + 1


def _find_revision_before_delete(
    keyspace: Keyspace, window: RevisionWindow, name: ObjectName, recovery: Recovery, report: RecoveryReport
) -> tuple[int, str]:
    """Find the start of the newest deletion. Kubernetes first marks an object, and removes its key last."""
    start: KeyChange | None = None
    is_encrypted = False
    precision = f"the last revision before the deletion of {name} began"
    for change in keyspace.newest_first():
        exact_key = start.key if start else name.key.encode()  # never a prefix: it has many deletions
        is_of_object = change.key == exact_key if exact_key else matches(name, change.key)
        if not is_of_object:
            continue
        value = change.parse().value
        if recovery.decrypt:
            with contextlib.suppress(Refused):
                value = recovery.decrypt(change.key, value)
        is_encrypted = value.startswith(ENCRYPTED)
        if (change.deletes and not start) or is_terminating(value):
            start = change
        elif start:
            if is_encrypted:
                start = encrypted_deletion.find_first_step(keyspace, start, window.first, name, report)
            break
    if start is None:
        raise _not_deleted_error(keyspace, window, name, encrypted=is_encrypted)
    if start.deletes and start.key.startswith(NAMESPACES):
        return _find_revision_before_emptying(keyspace, start), precision
    return start.revision - 1, precision


def _not_deleted_error(keyspace: Keyspace, window: RevisionWindow, name: ObjectName, *, encrypted: bool) -> NotFound:
    recent = itertools.takewhile(lambda change: change.revision > window.first, keyspace.newest_first())
    lasting = (change for change in recent if not change.key.startswith(CONSTANTLY_WRITTEN_KEYS))
    near = find_similar(
        name, (change.key for change in lasting if change.deletes or is_terminating(change.parse().value))
    )
    message = f"{name} {name.fault}" if name.fault else f"{name} was not deleted in {window}"
    if near:
        message += visible(f"; the nearest names that were deleted: {listed(near)}")
    if encrypted:
        message += "; it is encrypted, so a deletion that is still under way cannot be seen"
    return NotFound(message, reference="deletion-not-found", wanted=str(name), nearest=near)


def _find_revision_before_emptying(keyspace: Keyspace, deletion: KeyChange) -> int:
    """Return the revision before a namespace's deletion, and before the deletions in it that came just before.

    This is for a namespace without a deletion mark, which somebody has deleted directly in etcd.
    """
    revision, namespace = deletion.revision, deletion.key.removeprefix(NAMESPACES)
    for change in keyspace.newest_first():
        if change.revision < revision and not change.key.startswith(CONSTANTLY_WRITTEN_KEYS):
            if not change.deletes or namespace_of(change.key) != namespace:
                break
            revision = change.revision
    return revision - 1


def list_keys_that_differ(keyspace: Keyspace, after: int, last: int) -> list[bytes]:
    """Return the keys that differ between two revisions, without Leases and events."""
    exists: dict[bytes, bool] = {}
    existed: dict[bytes, bool] = {}
    for change in itertools.takewhile(lambda change: change.revision > after, keyspace.newest_first()):
        if change.revision <= last and not change.key.startswith(CONSTANTLY_WRITTEN_KEYS):
            exists.setdefault(change.key, not change.deletes)
            existed[change.key] = change.parse().version != 1
    return [key for key in sorted(exists) if exists[key] or existed[key]]

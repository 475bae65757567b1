"""Weigh a member's data against that of others with the same log. A majority is only a hint, so the objects decide."""

import contextlib
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from runbook.base import scratch
from runbook.base.errors import Refused
from runbook.base.text import listed, plural
from runbook.hosts.programs.divergence import RevisionPoint, group_into_sides
from runbook.hosts.upload import SourceError
from runbook.snapshots.etcd_files.format.object_names import ROUTINE_KEYS
from runbook.snapshots.etcd_files.wal.entries import Entries
from runbook.snapshots.members.recovery.disks import Disk
from runbook.snapshots.members.recovery.fingerprint import Fingerprint
from runbook.snapshots.members.recovery.keyspace import Keyspace
from runbook.snapshots.members.recovery.note_texts import printable_names
from runbook.snapshots.members.recovery.rebuild import open_database, refusing_damage
from runbook.snapshots.members.remote_reader import Unreadable
from runbook.snapshots.sources.copies.lineage import spans_a_bump

MAX_OBJECTS_IN_PAGE = 30
"""The most deleted objects that a page with its earlier content brings back."""
_MAX_NAMED = 3
_NOT_READ = (Refused, Unreadable, SourceError)


class Version(NamedTuple):
    """An object's last revision, and a hash of its value; None if the value was not read."""

    revision: int
    value: int | None = None

    def is_later_than(self, other: Version) -> bool:
        """True if this version is a later update than the other.

        Without the values, only the revisions can show that.
        """
        if self.value is None or other.value is None:
            return self.revision > other.revision and not spans_a_bump(self.revision, other.revision)
        return self.revision > other.revision and self.value != other.value


@dataclass(frozen=True)
class Holdings:
    """What one member has. ``objects`` is None if they could not be read. ``is_set_up`` is as in ``ClusterMarks``."""

    name: str
    point: RevisionPoint
    objects: Mapping[bytes, Version] | None = None
    is_set_up: bool = False

    @property
    def lacks_setup(self) -> bool:
        """Whether it is known not to be set up."""
        return self.objects is not None and not self.is_set_up

    def has_written_more(self, other: Holdings) -> bool:
        """Return True if it is ahead, and no restore's bump explains that."""
        return self.point.is_ahead_of(other.point) and not spans_a_bump(self.point.revision, other.point.revision)

    def find_objects_beyond(self, other: Holdings) -> list[bytes]:
        """Return the objects that the other member lacks, or has with an older content, apart from routine ones."""
        if self.objects is None or other.objects is None:
            return []
        keys = []
        for key, version in self.objects.items():
            other_version = other.objects.get(key)
            is_later = not other_version or version.is_later_than(other_version)
            if is_later and not _is_routine(key):
                keys.append(key)
        return keys

    def outweighs(self, other: Holdings) -> bool:
        """Return True if a majority with this data may replace the other member's without a person's choice."""
        if self.lacks_setup and not other.lacks_setup:
            return False
        if self.objects is None or other.objects is None:
            return self.has_written_more(other) or not self.point.differs_from(other.point)
        kept, lost = len(self.find_objects_beyond(other)), len(other.find_objects_beyond(self))
        if not self.point.differs_from(other.point):  # both have taken the same writes, so one is damaged
            return lost <= kept + MAX_OBJECTS_IN_PAGE
        # An older state also has objects of its own: those that were deleted since.
        if self._may_have_missed_deletions(other):
            return False
        return not lost or (self.point.is_ahead_of(other.point) and kept > lost)

    def _may_have_missed_deletions(self, other: Holdings) -> bool:
        is_emptied = self.is_set_up and other.lacks_setup
        if is_emptied or not (self.objects and (extra := self.find_objects_beyond(other))):
            return False
        if self.point.is_ahead_of(other.point) and not self.has_written_more(other):
            # A bump hides who is further. An older state would lack only what was written after its revision.
            return all(self.objects[key].revision <= other.point.revision for key in extra)
        return other.has_written_more(self)

    def describe_lack(self, other: Holdings) -> str:
        """Say which of the other member's objects or deletions this one lacks; "" if it is proven to lack none."""
        if self.objects is None or other.objects is None:
            return f"{self.name} may lack objects of {other.name}"
        if not (keys := other.find_objects_beyond(self)):
            if self._may_have_missed_deletions(other):
                extra = plural(len(self.find_objects_beyond(other)), "object")
                return f"{self.name} still has {extra} that {other.name} may have deleted"
            return ""
        more = " and more" if len(keys) > _MAX_NAMED else ""
        examples = listed(printable_names(keys[:_MAX_NAMED]))
        return f"{self.name} lacks {plural(len(keys), 'object')} of {other.name} ({examples}{more})"


def _is_routine(key: bytes) -> bool:
    """True if kubelets or controllers write this key again by themselves. The prefix need not be ``/registry``."""
    _, _, below_prefix = key[1:].partition(b"/")
    return (b"/registry/" + below_prefix).startswith(ROUTINE_KEYS)


def describe_difference(holdings: Holdings, other: Holdings) -> str:
    """Say what each of two members lacks."""
    lacking = [lack for lack in (holdings.describe_lack(other), other.describe_lack(holdings)) if lack]
    return ", and ".join(lacking) or f"neither {holdings.name} nor {other.name} lacks an object"


def point_of(disk: Disk) -> RevisionPoint:
    """Return where a database is in its log. That is unknown unless the log has its last entry."""
    if not disk.is_position_consistent or disk.candidate().is_past_its_log:
        return RevisionPoint()
    return RevisionPoint(disk.applied, disk.revision)


def find_minority(disks: Sequence[Disk]) -> set[str]:
    """Return the members whose revisions differ from those of a larger side. Their compactions say nothing of it."""
    largest_first = group_into_sides({disk.name: point_of(disk) for disk in disks})
    return {name for side in largest_first if len(side) < len(largest_first[0]) for name in side}


def read_both_holdings(disk: Disk, other: Disk, log: Entries) -> tuple[Holdings, Holdings]:
    """Read both databases at the same entry, as far as the log allows. Raises OSError for this machine's disk."""
    index = max(disk.applied, other.applied)
    return _read_holdings(disk, log, index), _read_holdings(other, log, index)


def fingerprint_at(disk: Disk, log: Entries, index: int, horizon: int) -> Fingerprint | None:
    """Return the checksums that a member which lags will have at this entry; None if unknown. Raises OSError."""
    if log.first - 1 <= disk.applied < index:
        with contextlib.suppress(*_NOT_READ), _open_at_index(disk, log, index) as keyspace:
            return keyspace.fingerprint(horizon)
    return None


def _read_holdings(disk: Disk, log: Entries, index: int) -> Holdings:
    with contextlib.suppress(*_NOT_READ), _open_at_index(disk, log, index) as keyspace:
        point = RevisionPoint(keyspace.applied, keyspace.revision)
        if keyspace.applied > index and disk.is_position_consistent and disk.revision >= keyspace.database.compacted():
            point = RevisionPoint(disk.applied, disk.revision)  # it runs, and all positions were read at one moment
        changes = (change for change, _ in keyspace.surviving_changes(point.revision, point.revision))
        live = (change for change in changes if change.stored and not change.deletes)
        objects = {change.key: Version(change.revision, hash(change.parse().value)) for change in live}
        return Holdings(disk.name, point, objects, any(map(disk.cluster_setup.is_shown_by, objects)))
    return Holdings(disk.name, point_of(disk))


@contextlib.contextmanager
def _open_at_index(disk: Disk, log: Entries, index: int) -> Iterator[Keyspace]:
    with scratch.create_file(0) as copy, scratch.create_file(0) as spool, refusing_damage():
        disk.copy_database(copy)
        keyspace = Keyspace(open_database(copy), spool)
        if keyspace.applied >= log.first - 1:
            for _, data in log.between(keyspace.applied, min(index, log.last)):
                keyspace.apply(data)
        yield keyspace

"""The deletions that etcd still remembers: when each began, what had caused it, and what has outlived it."""

import contextlib
from collections import defaultdict
from collections.abc import Iterator, Sequence
from functools import cached_property, partial
from typing import NamedTuple

from runbook.base.errors import Refused
from runbook.plan import kinds
from runbook.plan.plan import Recovery
from runbook.plan.recovery_report import RecoveryReport
from runbook.plan.recovery_url import BEFORE_DELETE
from runbook.snapshots.etcd_files.format.bolt import Database
from runbook.snapshots.etcd_files.format.object_names import CONSTANTLY_WRITTEN_KEYS, parts_of
from runbook.snapshots.etcd_files.format.protobuf import has_job_ended, is_terminating
from runbook.snapshots.etcd_files.objects.decoding import Json, decode
from runbook.snapshots.etcd_files.objects.encryption import EncryptionKey, decrypt
from runbook.snapshots.etcd_files.objects.index import Index, WantedKeys, read_entries
from runbook.snapshots.etcd_files.objects.key_table import EntryLocation
from runbook.snapshots.etcd_files.wal.records import MAX_RECORD_BYTES
from runbook.snapshots.members.recovery import moment
from runbook.snapshots.members.recovery.keyspace import KeyChange, Keyspace


class _Write(NamedTuple):
    revision: int
    place: EntryLocation | None
    """None for a deletion."""


class _KeyspaceUntil(Keyspace):
    """The changes up to a revision. A search for a moment needs no more, so no key is loaded."""

    def __init__(self, database: Database, revision: int) -> None:
        self.database = database
        self.revision = revision

    def newest_first(self) -> Iterator[KeyChange]:
        changes = (
            KeyChange(name, stored) for name, stored, _, _ in self.database.newest_first(b"key", MAX_RECORD_BYTES)
        )
        return (change for change in changes if change.revision <= self.revision)


class DeletionHistory:
    """The writes of a verified database since its compaction. ``report`` gets the doubts about a moment."""

    def __init__(self, database: Database, keys: Sequence[EncryptionKey]) -> None:
        self.database = database
        self._keys = keys
        self.report = RecoveryReport()

    def revision_before(self, name: str, last: int = 0) -> int:
        """Return the revision before an object's newest deletion up to ``last``; 0 if the database lacks that."""
        window = moment.RevisionWindow(max(1, self.database.compacted()), last or self.database.revision(), ())
        recovery = Recovery(until=f"{BEFORE_DELETE}{name}", decrypt=partial(decrypt, keys=self._keys))
        with contextlib.suppress(Refused):
            return moment.find_revision(_KeyspaceUntil(self.database, window.last), window, recovery, self.report)[0]
        return 0

    def revision_at(self, until: str, *, rounds_up: bool = False) -> int:
        """Return the revision of a moment, as ``until=`` takes it. Raises Refused if the database lacks that."""
        recovery = Recovery(until=until, decrypt=partial(decrypt, keys=self._keys), rounds_up=rounds_up)
        keyspace = _KeyspaceUntil(self.database, self._window.last)
        return moment.find_revision(keyspace, self._window, recovery, self.report)[0]

    def last_renewal(self) -> int:
        """Return the latest time at which a Lease was renewed, in seconds since 1970; 0 if none was."""
        return max((renewed_at for _, renewed_at in self._window.clock), default=0)

    def has_job_ended(self, key: bytes) -> bool:
        """Return True if the last value of this Job since the compaction says that it has ended."""
        place = self.location_at(key, self.database.revision())
        return place is not None and has_job_ended(self._value(key, place))

    def revision_before_key(self, key: bytes, last: int) -> int:
        """Return :meth:`revision_before` for this key, or quickly return 0 if the key was not deleted or marked."""
        writes = (write for write in self._writes.get(key, ()) if write.revision <= last)
        if any(self._deletes_or_marks(key, write) for write in writes):
            return self.revision_before(key.decode(errors="replace"), last)
        return 0

    def before_deletion_of(self, key: bytes) -> int:
        """Return the revision before a key's newest deletion, or its mark; 0 for none. It reads no other key."""
        began = 0
        for write in self._writes.get(key, ()):
            if self._deletes_or_marks(key, write):
                began = write.revision
            elif began:
                break
        return max(0, began - 1)

    def index(self, revision: int) -> Index:
        """Return all keys as of a revision. Raises Refused."""
        return Index("etcd's data", self.database, WantedKeys(), self._keys, revision)

    def list_creations_after(self, key: bytes, revision: int, *, exists: bool) -> Iterator[bytes]:
        """Yield the value of each object that got this key after a revision. ``exists``: it had an object then."""
        for write in reversed(list(self._writes_after(key, revision))):
            if write.place and not exists:
                yield self._value(key, write.place)
            exists = bool(write.place)

    def owner_keys(self, reference: Json, namespace: str) -> list[bytes]:
        """Return the written keys that a reference to an owner may mean. Only a built-in kind shows its plural."""
        built_in = kinds.find_built_in(reference["kind"].lower())
        group = reference["apiVersion"].rpartition("/")[0]
        keys = []
        for key in self._writes:
            if not key.endswith(f"/{reference['name']}".encode()):
                continue
            kind, key_namespace, _ = parts_of(key)
            if key_namespace in ("", namespace) and (kind == built_in or kind.endswith(f".{group}")):
                keys.append(key)
        return keys

    def is_deleted_after(self, key: bytes, revision: int) -> bool:
        """Return True if a key is deleted after a revision, or marked for that."""
        return any(self._deletes_or_marks(key, write) for write in self._writes_after(key, revision))

    def is_removed_on_its_own(self, key: bytes, revision: int) -> bool:
        """Return True if a key is removed after a revision, at a time when its namespace is not being deleted."""
        namespace = f"/registry/namespaces/{parts_of(key)[1]}".encode()
        removals = (write.revision for write in self._writes_after(key, revision) if not write.place)
        places = (self.location_at(namespace, removal) for removal in removals)
        return any(not (place and is_terminating(self._value(namespace, place))) for place in places)

    def last_owners(self, key: bytes, revision: int) -> list[Json] | None:
        """Return the owners that an object had in the end; None if it has no readable change after the revision."""
        last = None
        for write in reversed(list(self._writes_after(key, revision))):
            if not write.place:
                break
            value = self._value(key, write.place)
            if is_terminating(value):
                break
            last = value
        with contextlib.suppress(Refused):
            return list(decode(last).body["metadata"].get("ownerReferences") or ()) if last else None
        return None

    def written_keys(self) -> Iterator[bytes]:
        """Yield each key that was written or deleted."""
        return iter(self._writes)

    def last_write_revisions(self, key: bytes, revision: int) -> Iterator[int]:
        """Yield, for each object that had this key after a revision, that of its last write without a mark."""
        is_last = True
        for write in self._writes_after(key, revision):
            if not write.place:
                is_last = True
            elif is_last and not is_terminating(self._value(key, write.place)):
                is_last = False
                yield write.revision

    def is_removed(self, key: bytes, after: int, before: int) -> bool:
        """Return True if a key is removed between two revisions."""
        return any(not write.place and after < write.revision < before for write in self._writes.get(key, ()))

    def location_at(self, key: bytes, revision: int) -> EntryLocation | None:
        """Return where the last value is that was written up to a revision, if there is one since the compaction."""
        return next(
            (write.place for write in self._writes.get(key, ()) if write.place and write.revision <= revision), None
        )

    def _writes_after(self, key: bytes, revision: int) -> Iterator[_Write]:
        """Return the key's writes after this revision, newest first."""
        return (write for write in self._writes.get(key, ()) if write.revision > revision)

    def _deletes_or_marks(self, key: bytes, write: _Write) -> bool:
        return not write.place or bool(is_terminating(self._value(key, write.place)))

    def _value(self, key: bytes, place: EntryLocation) -> bytes:
        value = KeyChange(b"", self.database.read(*place)).parse().value
        with contextlib.suppress(Refused):
            return decrypt(key, value, self._keys)
        return value

    @cached_property
    def _window(self) -> moment.RevisionWindow:
        keyspace = _KeyspaceUntil(self.database, self.database.revision())
        return moment.find_window(keyspace, max(1, self.database.compacted()), moment.ShippedTimes())

    @cached_property
    def _writes(self) -> dict[bytes, list[_Write]]:
        """The writes of each key since the last compaction, newest first, without the constantly written keys."""
        writes = defaultdict(list)
        compacted = self.database.compacted()
        for key, name, offset, size in read_entries(self.database):
            change = KeyChange(name, b"")
            if change.revision <= compacted:
                break
            if not key.startswith(CONSTANTLY_WRITTEN_KEYS):
                writes[key].append(_Write(change.revision, None if change.deletes else EntryLocation(offset, size)))
        return writes

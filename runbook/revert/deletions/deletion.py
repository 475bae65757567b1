"""All that one deletion has taken, as etcd had it, and the volumes of its claims. Nothing is chosen or stripped yet.

Its stored form is a line of JSON, followed by the values, each compressed by itself.
"""

import contextlib
import hashlib
import json
import zlib
from collections.abc import Collection, Sequence
from dataclasses import asdict, dataclass, field, fields
from typing import NamedTuple

from runbook.base import formats
from runbook.base.errors import Refused
from runbook.plan.object_name import ObjectName
from runbook.revert.deletions import late_writes, selection
from runbook.revert.deletions.history import DeletionHistory
from runbook.revert.deletions.late_writes import SHORT_LIVED_KINDS, LaterIndex
from runbook.revert.parcel.item import ReadObject, annotations_digest, digests
from runbook.revert.parcel.parcel import compact_json
from runbook.snapshots.etcd_files.format.object_names import CONSTANTLY_WRITTEN_KEYS, kind_of, matches
from runbook.snapshots.etcd_files.objects.cleaning import field_at
from runbook.snapshots.etcd_files.objects.decoding import Json
from runbook.snapshots.etcd_files.objects.encryption import EncryptionKey
from runbook.snapshots.etcd_files.objects.index import Index, WantedKeys, label
from runbook.snapshots.etcd_files.objects.key_table import EntryLocation, KeyTable
from runbook.snapshots.members.recovery.log_clock import LEASES, lease_time

_CLAIMS = "persistentvolumeclaims"
_LAST_WRITE_WINS = ("secrets", "configmaps", _CLAIMS, "namespaces")
"""A late write to any other kind may be an operator's teardown, such as a StatefulSet without replicas."""


class SavedObject(NamedTuple):
    """One object. A value that could not be read is as it was stored, so that a key can be supplied later."""

    compressed: bytes
    revision: int = 0
    uid: str = ""
    is_read: bool = True
    is_taken: bool = True
    """False for a volume that is only here because of its claim."""


@dataclass
class DeletionMetadata:
    """``revision`` is the last before the deletion, and ``written`` its time in seconds since 1970; 0 if unknown."""

    roots: list[str]
    revision: int = 0
    written: int = 0
    source: str = ""
    target: str = ""
    """The plan's entry, unless the objects are from etcd's own history."""
    policies: dict[str, str] = field(default_factory=dict)
    """The reclaim policy of each claim's volume."""
    status_apart: dict[str, dict[str, bool]] = field(default_factory=dict)
    """By custom kind and version: whether the status is a subresource."""
    beside: dict[str, list[str]] = field(default_factory=dict)
    """The objects that it lacks, by the reason."""
    notes: list[Json] = field(default_factory=list)
    late: list[str] = field(default_factory=list)
    last_write: int = 0
    """The objects that were written after ``revision``, and the revision of the last such write."""
    is_aside: bool = False
    """It has the other states of such objects, and is a source only for whoever names it."""
    is_recent: bool = False
    """It has all recent deletions of the namespace in ``target``, each object as of its own moment."""


@dataclass(eq=False)
class Deletion:
    """``parcel`` is set if it was read from a copy that is a bare parcel; see ``migrations``."""

    metadata: DeletionMetadata
    objects: dict[bytes, SavedObject] = field(default_factory=dict, repr=False)
    parcel: bytes = field(default=b"", repr=False)
    aside: Deletion | None = field(default=None, repr=False)
    """It gets a copy of its own, so a deletion that was loaded has none."""

    @property
    def roots(self) -> list[bytes]:
        """The keys with which it began."""
        return [root.encode("latin-1") for root in self.metadata.roots]

    @property
    def id(self) -> str:
        """An ID that is the same for each command that finds this deletion."""
        what = repr((self.metadata.source, [(key, self.objects[key].uid) for key in self.roots]))
        return f"{self.metadata.revision}-{hashlib.sha256(what.encode()).hexdigest()[:8]}"

    @property
    def read_count(self) -> int:
        """How many of its objects could be read."""
        return sum(saved.is_read for saved in self.objects.values())

    def has_more_than(self, other: Deletion) -> bool:
        """Return True if more could be read than for another copy of this deletion, or more was written since."""
        return (self.read_count, self.metadata.last_write) > (other.read_count, other.metadata.last_write)

    def has(self, name: ObjectName) -> bool:
        """Return True if it has an object of that name."""
        return any(matches(name, key) for key in self.objects)

    def index(self, keys: Sequence[EncryptionKey] = (), name: str = "the saved copy") -> Index:
        """Return all its objects."""
        return _Index(name, self, WantedKeys(), keys)

    def to_stored(self) -> bytes:
        """Return the stored form."""
        rows = [
            [key.decode("latin-1"), len(saved.compressed), saved.revision, saved.uid, saved.is_read, saved.is_taken]
            for key, saved in self.objects.items()
        ]
        head = compact_json({formats.KEY: str(formats.DELETION), **asdict(self.metadata), "objects": rows})
        return b"".join([head.encode(), b"\n", *(saved.compressed for saved in self.objects.values())])

    @classmethod
    def from_stored(cls, stored: bytes, name: str) -> Deletion:
        """Parse the stored form. Raises Refused if a later release has written it."""
        offset = stored.index(b"\n") + 1
        head = json.loads(stored[:offset])
        if later := formats.DELETION.describe_if_later(head[formats.KEY]):
            raise Refused(f"{name} is {later}", reference="later-release")
        deletion = cls(
            DeletionMetadata(
                **{
                    stored_field.name: head[stored_field.name]
                    for stored_field in fields(DeletionMetadata)
                    if stored_field.name in head
                }
            )
        )
        for key, size, revision, uid, is_read, is_taken, *_ in head["objects"]:
            compressed = stored[offset : offset + size]
            deletion.objects[key.encode("latin-1")] = SavedObject(compressed, revision, uid, is_read, is_taken)
            offset += size
        return deletion


class _Index(Index):
    def __init__(self, name: str, deletion: Deletion, wanted: WantedKeys, keys: Sequence[EncryptionKey]) -> None:
        self.name = name
        self.revision = deletion.metadata.revision
        self.wanted = wanted
        self._deletion = deletion
        self._keys = keys
        self.live = KeyTable.from_keys(filter(wanted, deletion.objects))

    def with_wanted(self, wanted: WantedKeys) -> Index:
        return _Index(self.name, self._deletion, wanted, self._keys)

    def read_stored(self, key: bytes, place: EntryLocation | None = None) -> tuple[int, bytes]:
        saved = self._deletion.objects[key]
        return saved.revision, zlib.decompress(saved.compressed)


def capture(
    index: Index, roots: Collection[bytes], read: ReadObject, history: DeletionHistory | None = None
) -> Deletion:
    """Return the deletion of these keys. ``index`` has all keys as they were before it. Raises Refused."""
    chosen = selection.Selection(index, roots, read, history)
    metadata = DeletionMetadata(
        [key.decode("latin-1") for key in sorted(roots)], index.revision, _last_lease_renewal(index)
    )
    deletion = Deletion(metadata)
    for key in sorted(chosen.keys):
        add(deletion, index, key, read)
    if history:
        for revision, key in late_writes.find(chosen, index, read, history):
            _add_late(deletion, index, LaterIndex(index, history, revision), key, read)
    note_subresources(deletion, index, read)
    is_content = selection.content_filter(chosen.keys)
    gone = (key for key, _ in index.live.deletions() if is_content(key) and not key.startswith(CONSTANTLY_WRITTEN_KEYS))
    earlier = {key for key in gone if kind_of(key) not in SHORT_LIVED_KINDS}
    for reason, keys in (("earlier", earlier), ("unsearched", chosen.unsearched), ("spared", chosen.spared)):
        metadata.beside[reason] = sorted(map(label, keys))
    return deletion


def note_subresources(deletion: Deletion, index: Index, read: ReadObject) -> None:
    """Record which of its custom kinds have their status as a subresource."""
    metadata = deletion.metadata
    all_keys = [*deletion.objects, *(deletion.aside.objects if deletion.aside else ())]
    for kind in {kind for kind in map(kind_of, all_keys) if "." in kind}:
        versions = (
            field_at(selection.read_or_empty(read, index, selection.definition_key(kind)), ("spec", "versions")) or ()
        )
        metadata.status_apart[kind] = {
            version["name"]: field_at(version, ("subresources", "status")) is not None for version in versions
        }


def add(deletion: Deletion, index: Index, key: bytes, read: ReadObject) -> None:
    """Save one object, and with a claim its volume."""
    deletion.objects[key], body = _save_object(index, key, read)
    if kind_of(key) != _CLAIMS:
        return
    name = field_at(body, ("spec", "volumeName"))
    if not name:
        return
    volume = f"/registry/persistentvolumes/{name}".encode()
    if volume in index.live or (isinstance(index, LaterIndex) and index.place(volume)):
        saved, body = _save_object(index, volume, read)
        deletion.objects.setdefault(volume, saved._replace(is_taken=False))
        deletion.metadata.policies[name] = field_at(body, ("spec", "persistentVolumeReclaimPolicy")) or ""


def _add_late(deletion: Deletion, index: Index, later: LaterIndex, key: bytes, read: ReadObject) -> None:
    """Add an object that was written while the deletion was under way.

    One state of the object is to come back, and the other state is set aside. An object that was made anew may be
    empty.
    """
    metadata = deletion.metadata
    first = deletion.objects.get(key)
    last, body = _save_object(later, key, read)
    if field_at(body, ("metadata", "deletionTimestamp")):  # with KMS, the history does not show a mark
        return
    if first and body and _content_digests(body) == _content_digests(selection.read_or_empty(read, index, key)):
        return
    metadata.late.append(label(key))
    metadata.last_write = later.revision
    last_wins = kind_of(key) in _LAST_WRITE_WINS and last.is_read and (not first or first.uid == last.uid)
    if last_wins:
        add(deletion, later, key, read)
    if last_wins and (not first or key not in index.live):
        return
    if not deletion.aside:
        deletion.aside = Deletion(
            DeletionMetadata([], metadata.revision, status_apart=metadata.status_apart, is_aside=True)
        )
    if key not in deletion.aside.objects:
        deletion.aside.metadata.roots.append(key.decode("latin-1"))
    add(deletion.aside, index if last_wins else later, key, read)


def _content_digests(body: Json) -> tuple[dict[str, str], str]:
    return digests({**body, "status": None}), annotations_digest(body)


def _save_object(index: Index, key: bytes, read: ReadObject) -> tuple[SavedObject, Json]:
    revision, stored = index.read_stored(key)
    try:
        decoded = read(index, key)
    except Refused:
        return SavedObject(zlib.compress(stored, 1), revision, is_read=False), {}
    value = (
        index.read_plain(key) if decoded.unknown else compact_json(decoded.body).encode()
    )  # a later release may know the fields
    return SavedObject(zlib.compress(value, 1), revision, str(decoded.body["metadata"].get("uid", ""))), decoded.body


def _last_lease_renewal(index: Index) -> int:
    newest = 0
    for key, place in index.live.items():
        if key.startswith(LEASES):
            with contextlib.suppress(Refused):
                newest = max(newest, lease_time(key, index.read_plain(key, place)))
    return newest

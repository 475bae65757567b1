"""Count the live keys of a snapshot by kind, in limited memory.

Each revision of a key is one entry in the bucket ``key``: the revision, and ``mvccpb.KeyValue`` (the revision of a
tombstone ends in ``t``). Entries are read newest first, so the first entry of a key is its current state. Below the
last compaction, each key has at most one entry. So only newer keys must be remembered: as 64-bit hashes and, if there
are more than ``_MAX_HASHES``, in several passes.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Collection, Iterator
from dataclasses import dataclass, field

from runbook.hosts.programs.identity import CLUSTER_INFO, KUBE_SYSTEM, KUBEADM_CONFIG, PUBLISHED_CAS_KEY
from runbook.snapshots.etcd_files.format import controllers, inventory, kept_values, lease_clock, outside_keys
from runbook.snapshots.etcd_files.format.bolt import Database, NotBolt
from runbook.snapshots.etcd_files.format.defragmented_size import DefragmentedSize
from runbook.snapshots.etcd_files.format.protobuf import find_value_offset, has_job_ended, parse_renew_time, varint
from runbook.snapshots.etcd_files.format.verification import RevisionGaps

_MAX_HASHES = 1_200_000
"""Hashes remembered in one pass: about 80 MB."""
_MAX_KINDS = 2000
"""Kinds that are counted separately. A file that is not from a cluster may have as many kinds as keys."""
_MAX_NAMES = 100_000
_MAX_SAME_KIND = 20_000
"""At most this many names of the wanted kinds are compared with the wanted keys."""
_IDENTIFYING = (KUBE_SYSTEM.encode(), KUBEADM_CONFIG.encode(), PUBLISHED_CAS_KEY.encode(), CLUSTER_INFO.encode())
_IDENTIFYING_NAMES = frozenset(key.rpartition(b"/")[2] for key in _IDENTIFYING)
_NAMESPACE_BYTES = 1 << 15
_KEY_FIELD_TAG = 0x0A
"""The first byte of a ``KeyValue``: protobuf's tag of its key."""
_SHORT_KEY_END = 2 + 0x7F
"""The end of the longest key whose length takes one byte."""
_TOMBSTONE_REVISION_BYTES = 18
_SPECIAL_KIND_PATHS = frozenset(
    [b"leases", b"jobs", b"persistentvolumes", b"namespaces", *kept_values.KIND_PATHS, *controllers.KIND_PATHS]
)
ENCRYPTED = re.compile(rb"k8s:enc:([a-z0-9-]{1,32}):(v[0-9]{1,2}):([^:\x00-\x1f\x7f]{1,253}):")
"""The beginning of a value that an API server encrypted: provider, version, and the name of the key or KMS plugin."""


def kind_path_of(key: bytes) -> bytes:
    """Return the one or two path elements below ``/registry`` that identify the kind; b"" if it is not an object."""
    parts = key.split(b"/", 4)
    if len(parts) < 4 or parts[1] != b"registry" or parts[0]:
        return b""
    first = parts[2]
    if b"." in first or first == b"services":
        return first + b"/" + parts[3] if len(parts) > 4 else b""
    return first


def as_text(value: bytes | None) -> str:
    """Return bytes from the file as text; "" for None."""
    return (value or b"").decode("ascii", "replace").strip()


@dataclass
class Tally:
    """The counts for the keys of one pass, which are selected by hash."""

    count_by_kind_path: Counter[bytes] = field(default_factory=Counter)
    encrypted: Counter[tuple[str, str, bytes]] = field(default_factory=Counter)
    volumes: list[str] = field(default_factory=list)
    namespaces: list[str] = field(default_factory=list)
    wanted_keys_found: list[str] = field(default_factory=list)
    keys_of_wanted_kinds: list[str] = field(default_factory=list)
    renewals: list[tuple[int, float]] = field(default_factory=list)
    """The revisions and times of the Leases that were written last."""
    bumped_to: int = 0
    missing_revisions: str = ""
    live_size: int = 0
    inventory: list[str] = field(default_factory=list)
    created: list[str] = field(default_factory=list)
    deleted: list[str] = field(default_factory=list)
    unfinished_jobs: list[str] = field(default_factory=list)
    controllers: dict[str, str] = field(default_factory=dict)
    identifying: dict[bytes, bytes] = field(default_factory=dict)
    """The values of the keys that may identify the cluster, below any prefix."""
    outside: list[bytes] = field(default_factory=list)
    """The first prefixes of the keys outside ``/registry``."""
    value_locations: dict[bytes, tuple[int, int]] = field(default_factory=dict)
    """For each key whose value may be kept, the offset and the size of its entry after the key."""

    def add(self, other: Tally) -> None:
        """Add the counts of another pass."""
        self.count_by_kind_path.update(other.count_by_kind_path)
        self.encrypted.update(other.encrypted)
        self.volumes += other.volumes[: _MAX_NAMES - len(self.volumes)]
        self.namespaces += other.namespaces[: _MAX_NAMES - len(self.namespaces)]
        self.wanted_keys_found += other.wanted_keys_found
        self.inventory += other.inventory
        self.deleted += other.deleted
        self.unfinished_jobs += other.unfinished_jobs[: _MAX_NAMES - len(self.unfinished_jobs)]
        self.keys_of_wanted_kinds += other.keys_of_wanted_kinds[: _MAX_SAME_KIND - len(self.keys_of_wanted_kinds)]
        self.controllers |= other.controllers
        self.created += other.created
        self.renewals += other.renewals
        self.bumped_to = other.bumped_to
        self.identifying |= other.identifying
        self.outside = outside_keys.name_prefixes([*self.outside, *other.outside])
        self.value_locations |= other.value_locations
        self.missing_revisions = other.missing_revisions
        self.live_size += other.live_size

    def read_kept_values(self, database: Database) -> dict[str, str]:
        """Read the values that the checks need."""
        kind_paths = {key: kind_path_of(key) for key in self.value_locations}
        return kept_values.choose_values(
            kind_paths, lambda key: _value_of_entry(database.read(*self.value_locations[key]), 0)
        )


def _value_of_entry(entry: bytes, end: int) -> bytes:
    """Return the value of a ``KeyValue`` whose key ends at ``end``. Only a lease could follow it."""
    start = find_value_offset(entry, end)
    return entry[start:] if start else b""


def _choose_kind_path(key: bytes, counted: Collection[bytes]) -> bytes:
    """Return the key's path below ``/registry``; b"" beyond ``_MAX_KINDS`` kinds, which no cluster has."""
    kind_path = kind_path_of(key)
    return kind_path if kind_path in counted or len(counted) < _MAX_KINDS else b""


_LiveEntry = tuple[bytes, bytes, bytes, int, int, int]
"""Key, revision, the entry's first bytes, the key's end in those, and the entry's offset and size."""


class _TooManyKeys(Exception):
    """There are more keys than one pass may remember."""


def count_live(
    database: Database, compacted: int, wanted: frozenset[bytes], max_hashes: int = _MAX_HASHES, prefix: bytes = b""
) -> Tally:
    """Count all live keys, in as many passes as needed to remember at most ``max_hashes`` keys at a time.

    Keys that begin with a ``prefix`` are treated as if they began with ``/registry/``.
    """
    passes = 1
    while True:
        total = Tally()
        try:
            for number in range(passes):
                total.add(_Pass(database, compacted, wanted, max_hashes).run(number, passes, prefix))
            return total
        except _TooManyKeys:
            passes *= 2


class _Pass:
    """One pass over the bucket ``key``, newest first."""

    def __init__(self, database: Database, compacted: int, wanted: frozenset[bytes], max_hashes: int) -> None:
        self.database = database
        self.compacted = compacted
        self.wanted = wanted
        self.wanted_kinds = frozenset(kind_path_of(key) for key in wanted)
        self.max_hashes = max_hashes
        self.tally = Tally()
        self.live_size = DefragmentedSize(database.meta.page_size)
        self.sizes: list[int] = []  # these four are not packed yet
        self.objects: list[bytes] = []
        self.created: list[bytes] = []
        self.deleted: list[bytes] = []

    def run(self, number: int, passes: int, prefix: bytes) -> Tally:
        """Run one pass. Reading a snapshot spends nearly all its time in this loop."""
        kind_path_by_directory: dict[bytes, bytes] = {}  # all keys in one directory have the same kind
        counts: defaultdict[bytes, int] = defaultdict(int)  # faster than a Counter
        for key, revision, head, end, offset, size in self._live_entries(number, passes, prefix):
            directory, _, name = key.rpartition(b"/")
            if (kind_path := kind_path_by_directory.get(directory)) is None:
                kind_path = _choose_kind_path(key, counts)
                if len(kind_path_by_directory) < _MAX_NAMES:
                    kind_path_by_directory[directory] = kind_path
            counts[kind_path] += 1
            self.sizes.append(size)
            if kind_path:  # nearly every entry, so a call here would slow the loop
                self.objects.append(revision[:8] + key)
                if creation := inventory.creation_revision(head, end, revision):
                    self.created.append(creation + key)
            else:
                self._note_if_outside(key)
            if len(self.sizes) == inventory.CHUNK:
                self._pack_objects()
            if head.find(b"k8s:enc:", end, end + 48) >= 0:
                self._count_encrypted(kind_path, head, end)
            if kind_path in _SPECIAL_KIND_PATHS:
                self._take_special(kind_path, key, revision, head[end:], (offset + end, size - end))
            if name in _IDENTIFYING_NAMES:
                self._keep_identifying(key, end, offset, size)
            if kind_path in self.wanted_kinds:
                self._compare_with_wanted(key)
        self.tally.count_by_kind_path.update(counts)
        self._pack_objects()
        self.tally.live_size = self.live_size.total()
        self._pack_deleted()
        return self.tally

    def _live_entries(self, number: int, passes: int, prefix: bytes) -> Iterator[_LiveEntry]:
        """Yield the newest entry of each key of this pass, unless it is a tombstone. Raises _TooManyKeys."""
        seen: set[int] = set()
        revisions = RevisionGaps(self.database.compacted())
        for revision, head, offset, size in self.database.newest_first(b"key"):
            main_revision = revisions.take(revision)
            if not size:  # written by a restore with --bump-revision, only so that the revision exists
                self.tally.bumped_to = self.tally.bumped_to or main_revision
                continue
            if size > 2 and head[0] == _KEY_FIELD_TAG and (end := head[1] + 2) <= len(head) and end <= _SHORT_KEY_END:
                key = head[2:end]
            else:
                key, end, head = self._parse_long_key(head, offset, size)
            key_hash = hash(key)
            if key_hash in seen or (passes > 1 and key_hash % passes != number):
                continue
            if main_revision > self.compacted:  # below the compaction, each key occurs only once
                seen.add(key_hash)
                if len(seen) > self.max_hashes:
                    raise _TooManyKeys
            if prefix and key.startswith(prefix):
                key = b"/registry/" + key.removeprefix(prefix)
            if len(revision) == _TOMBSTONE_REVISION_BYTES:
                self._list_deleted(key, revision)
            else:
                yield key, revision, head, end, offset, size
        revisions.end()
        self.tally.missing_revisions = revisions.first_gap

    def _pack_objects(self) -> None:
        self.tally.inventory.append(inventory.pack(self.objects))
        self.tally.created.append(inventory.pack(self.created))
        self.live_size.add(self.sizes)
        self.sizes.clear()
        self.objects.clear()
        self.created.clear()

    def _list_deleted(self, key: bytes, revision: bytes) -> None:
        self.deleted.append(revision[:8] + key)
        if len(self.deleted) == inventory.CHUNK:
            self._pack_deleted()

    def _pack_deleted(self) -> None:
        self.tally.deleted.append(inventory.pack(self.deleted))
        self.deleted.clear()

    def _keep_identifying(self, key: bytes, end: int, offset: int, size: int) -> None:
        if key.endswith(_IDENTIFYING) and len(self.tally.identifying) < _MAX_KINDS:
            entry = self.database.read(offset, min(size, _NAMESPACE_BYTES))
            self.tally.identifying[key] = _value_of_entry(entry, end)

    def _compare_with_wanted(self, key: bytes) -> None:
        if key in self.wanted:
            self.tally.wanted_keys_found.append(as_text(key))
        elif len(self.tally.keys_of_wanted_kinds) < _MAX_SAME_KIND:
            self.tally.keys_of_wanted_kinds.append(as_text(key))

    def _note_if_outside(self, key: bytes) -> None:
        known = self.tally.outside
        if len(known) < outside_keys.MAX_PREFIXES and not key.startswith(b"/registry/"):
            self.tally.outside = outside_keys.name_prefixes([*known, key])

    def _take_special(
        self, kind_path: bytes, key: bytes, revision: bytes, rest: bytes, location: tuple[int, int]
    ) -> None:
        """Record the details of an object whose kind needs more than a count, such as a Job, a Lease or a namespace.

        ``rest`` is the beginning of the entry after its key. ``location`` is the offset and the size of everything
        after the key.
        """
        if kind_path in kept_values.KIND_PATHS:
            if len(self.tally.value_locations) < _MAX_NAMES:
                self.tally.value_locations[key] = location
            return
        if kind_path in controllers.KIND_PATHS:
            self._note_if_controller(key, self._read_whole(rest, location))
            return
        if kind_path == b"jobs":
            rest = self._read_whole(rest, location)
            if not has_job_ended(rest[find_value_offset(rest, 0) :]) and len(self.tally.unfinished_jobs) < _MAX_NAMES:
                self.tally.unfinished_jobs.append(as_text(key))
            return
        if kind_path == b"leases":
            if len(self.tally.renewals) < lease_clock.COUNTED_LEASES and (renewed_at := parse_renew_time(rest)):
                self.tally.renewals.append((int.from_bytes(revision[:8]), renewed_at))
            return
        names = self.tally.volumes if kind_path == b"persistentvolumes" else self.tally.namespaces
        if len(names) < _MAX_NAMES:
            names.append(as_text(key.rpartition(b"/")[2]))

    def _read_whole(self, beginning: bytes, location: tuple[int, int]) -> bytes:
        """Return the bytes at this offset and of this size. Usually, their ``beginning`` has them all."""
        return beginning if len(beginning) == location[1] else self.database.read(*location)

    def _note_if_controller(self, key: bytes, entry: bytes) -> None:
        if not controllers.may_be_tool(entry):
            return
        workload = as_text(key).split("/", 3)[-1]
        tool = controllers.recognize_tool(workload.rpartition("/")[2], _value_of_entry(entry, 0))
        if tool and len(self.tally.controllers) < _MAX_KINDS:
            self.tally.controllers[workload] = tool

    def _parse_long_key(self, head: bytes, offset: int, size: int) -> tuple[bytes, int, bytes]:
        """Return a key of more than 127 bytes, its end, and enough of the entry. Raises NotBolt for other data."""
        try:
            if head[0] != _KEY_FIELD_TAG:
                raise IndexError
            length, start = varint(head, 1)
            end = start + length
            if end > size:
                raise IndexError
        except IndexError:
            raise NotBolt(f"has no valid key and value of etcd at byte {offset}") from None
        if end + 128 > len(head):
            head = self.database.read(offset, min(size, end + 128))
        return head[start:end], end, head

    def _count_encrypted(self, kind_path: bytes, head: bytes, end: int) -> None:
        """Count a value that begins with the encryption prefix. Elsewhere in a value, the prefix means nothing."""
        start = find_value_offset(head, end)
        match = ENCRYPTED.match(head, start) if start else None
        if match:
            provider, version, key = (part.decode("utf-8", "replace") for part in match.groups())
            name = f"kms {version}" if provider == "kms" else provider
            group = (name, key, kind_path)
            if group in self.tally.encrypted or len(self.tally.encrypted) < _MAX_KINDS:
                self.tally.encrypted[group] += 1

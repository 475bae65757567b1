"""Count the live keys of a snapshot by kind, in limited memory.

Each revision of a key is one entry in the bucket ``key``: the revision, and ``mvccpb.KeyValue`` (the revision of a
tombstone ends in ``t``). Entries are read newest first, so the first entry of a key is its current state. Below the
last compaction, each key has at most one entry. So only newer keys must be remembered: as 64-bit hashes and, if there
are more than ``_MAX_HASHES``, in several passes.
"""

from __future__ import annotations

import re
from collections import Counter
from dataclasses import dataclass, field

from runbook.cluster.identity import CLUSTER_INFO, KUBE_SYSTEM, KUBEADM_CONFIG, PUBLISHED_CAS_KEY
from runbook.etcd_files.format import controllers, inventory, kept_values, lease_clock
from runbook.etcd_files.format.bolt import Database, NotBolt
from runbook.etcd_files.format.defragmented_size import DefragmentedSize
from runbook.etcd_files.format.protobuf import find_value_offset, has_job_ended, parse_renew_time, varint
from runbook.etcd_files.format.verification import RevisionGaps

_MAX_HASHES = 1_200_000
"""Hashes remembered in one pass: about 80 MB."""
_MAX_KINDS = 2000
"""Kinds that are counted separately. A file that is not from a cluster may have as many kinds as keys."""
_MAX_NAMES = 100_000
_MAX_ALIKE = 20_000
"""At most this many names of the wanted kinds are compared with the wanted keys."""
_IDENTIFYING = (KUBE_SYSTEM.encode(), KUBEADM_CONFIG.encode(), PUBLISHED_CAS_KEY.encode(), CLUSTER_INFO.encode())
_NAMESPACE_BYTES = 1 << 15
_SPECIAL_PLACES = frozenset(
    [b"leases", b"jobs", b"persistentvolumes", b"namespaces", *kept_values.PLACES, *controllers.PLACES]
)
ENCRYPTED = re.compile(rb"k8s:enc:([a-z0-9-]{1,32}):(v[0-9]{1,2}):([^:\x00-\x1f\x7f]{1,253}):")
"""The beginning of a value that an API server encrypted: provider, version, and the name of the key or KMS plugin."""


def place_of(key: bytes) -> bytes:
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

    places: Counter[bytes] = field(default_factory=Counter)
    encrypted: Counter[tuple[str, str, bytes]] = field(default_factory=Counter)
    volumes: list[str] = field(default_factory=list)
    namespaces: list[str] = field(default_factory=list)
    present: list[str] = field(default_factory=list)
    alike: list[str] = field(default_factory=list)
    renewals: list[tuple[int, float]] = field(default_factory=list)
    """The revisions and times of the Leases that were written last."""
    bumped_to: int = 0
    lacks: str = ""
    live_size: int = 0
    inventory: list[str] = field(default_factory=list)
    created: list[str] = field(default_factory=list)
    deleted: list[str] = field(default_factory=list)
    unfinished_jobs: list[str] = field(default_factory=list)
    controllers: dict[str, str] = field(default_factory=dict)
    identifying: dict[bytes, bytes] = field(default_factory=dict)
    """The values of the keys that may identify the cluster, below any prefix."""
    candidates: dict[bytes, tuple[int, int]] = field(default_factory=dict)
    """For each key whose value may be kept, the offset and the size of its entry after the key."""

    def add(self, other: Tally) -> None:
        """Add the counts of another pass."""
        self.places.update(other.places)
        self.encrypted.update(other.encrypted)
        self.volumes += other.volumes[: _MAX_NAMES - len(self.volumes)]
        self.namespaces += other.namespaces[: _MAX_NAMES - len(self.namespaces)]
        self.present += other.present
        self.inventory += other.inventory
        self.deleted += other.deleted
        self.unfinished_jobs += other.unfinished_jobs[: _MAX_NAMES - len(self.unfinished_jobs)]
        self.alike += other.alike[: _MAX_ALIKE - len(self.alike)]
        self.controllers |= other.controllers
        self.created += other.created
        self.renewals += other.renewals
        self.bumped_to = other.bumped_to
        self.identifying |= other.identifying
        self.candidates |= other.candidates
        self.lacks = other.lacks
        self.live_size += other.live_size

    def read_kept_values(self, database: Database) -> dict[str, str]:
        """Read the values that the checks need."""
        places = {key: place_of(key) for key in self.candidates}
        return kept_values.choose_values(places, lambda key: _value_of_entry(database.read(*self.candidates[key]), 0))


def _value_of_entry(entry: bytes, end: int) -> bytes:
    """Return the value of a ``KeyValue`` whose key ends at ``end``. Only a lease could follow it."""
    start = find_value_offset(entry, end)
    return entry[start:] if start else b""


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
        self.floor = compacted.to_bytes(8, "big")
        self.wanted = wanted
        self.kinds = frozenset(place_of(key) for key in wanted)
        self.most = max_hashes
        self.tally = Tally()

    def run(self, number: int, passes: int, prefix: bytes) -> Tally:
        """Run one pass. The inner loop takes about 4 µs per entry, half of them in :meth:`Database.newest_first`."""
        seen: set[int] = set()
        place_by_directory: dict[bytes, bytes] = {}  # all keys in one directory have the same kind
        places, floor, max_hashes, wanted = self.tally.places, self.floor, self.most, self.wanted
        kinds, alike, revisions = self.kinds, self.tally.alike, RevisionGaps(self.database.compacted())
        objects: list[bytes] = []
        created: list[bytes] = []
        deleted: list[bytes] = []
        live = DefragmentedSize(self.database.meta.page_size)
        for revision, head, offset, size in self.database.newest_first(b"key"):
            revisions.take(revision)
            if not size:  # written by a restore with --bump-revision, only so that the revision exists
                self.tally.bumped_to = self.tally.bumped_to or int.from_bytes(revision[:8])
                continue
            if size > 2 and head[0] == 0x0A and head[1] < 0x80 and head[1] + 2 <= len(head):
                end = head[1] + 2
                key = head[2:end]
            else:
                key, end, head = self._parse_long_key(head, offset, size)
            key_hash = hash(key)
            if key_hash in seen or (passes > 1 and key_hash % passes != number):
                continue
            if revision[:8] > floor:  # below the compaction, each key occurs only once
                seen.add(key_hash)
                if len(seen) > max_hashes:
                    raise _TooManyKeys
            if prefix and key.startswith(prefix):
                key = b"/registry/" + key.removeprefix(prefix)
            if len(revision) == 18:
                deleted.append(revision[:8] + key)
                if len(deleted) == inventory.CHUNK:
                    self.tally.deleted.append(inventory.pack(deleted))
                    deleted.clear()
                continue
            directory = key[: key.rfind(b"/")]
            if (place := place_by_directory.get(directory)) is None:
                place = self._place(key)
                if len(place_by_directory) < _MAX_NAMES:
                    place_by_directory[directory] = place
            places[place] += 1
            live.add(size)
            if place:
                objects.append(revision[:8] + key)
                if creation := inventory.creation_revision(head, end, revision):
                    created.append(creation + key)
                if len(objects) == inventory.CHUNK:
                    self.tally.created.append(inventory.pack(created))
                    created.clear()
                    self.tally.inventory.append(inventory.pack(objects))
                    objects.clear()
            if head.find(b"k8s:enc:", end, end + 48) >= 0:
                self._count_encrypted(place, head, end)
            if place in _SPECIAL_PLACES:
                self._take_special(place, key, revision, head[end:], (offset + end, size - end))
            if key.endswith(_IDENTIFYING) and len(self.tally.identifying) < _MAX_KINDS:
                entry = self.database.read(offset, min(size, _NAMESPACE_BYTES))
                self.tally.identifying[key] = _value_of_entry(entry, end)
            if place in kinds:
                if key in wanted:
                    self.tally.present.append(as_text(key))
                elif len(alike) < _MAX_ALIKE:
                    alike.append(as_text(key))
        revisions.end()
        self.tally.live_size = live.total()
        self.tally.lacks = revisions.first_gap
        self.tally.inventory.append(inventory.pack(objects))
        self.tally.deleted.append(inventory.pack(deleted))
        self.tally.created.append(inventory.pack(created))
        return self.tally

    def _place(self, key: bytes) -> bytes:
        """Return the key's path below ``/registry``; b"" beyond ``_MAX_KINDS`` kinds, which no cluster has."""
        place = place_of(key)
        return place if place in self.tally.places or len(self.tally.places) < _MAX_KINDS else b""

    def _take_special(self, place: bytes, key: bytes, revision: bytes, rest: bytes, location: tuple[int, int]) -> None:
        """``rest`` is the beginning of the entry after its key, and ``location`` has offset and size of all of that."""
        if place in kept_values.PLACES:
            if len(self.tally.candidates) < _MAX_NAMES:
                self.tally.candidates[key] = location
            return
        if place in controllers.PLACES:
            workload = as_text(key).split("/", 3)[-1]
            tool = controllers.recognize_tool(
                workload.rpartition("/")[2], _value_of_entry(self.database.read(*location), 0)
            )
            if tool and len(self.tally.controllers) < _MAX_KINDS:
                self.tally.controllers[workload] = tool
            return
        if place == b"jobs":
            rest = self.database.read(*location)
            if not has_job_ended(rest[find_value_offset(rest, 0) :]) and len(self.tally.unfinished_jobs) < _MAX_NAMES:
                self.tally.unfinished_jobs.append(as_text(key))
            return
        if place == b"leases":
            if len(self.tally.renewals) < lease_clock.COUNTED_LEASES and (renewed_at := parse_renew_time(rest)):
                self.tally.renewals.append((int.from_bytes(revision[:8]), renewed_at))
            return
        names = self.tally.volumes if place == b"persistentvolumes" else self.tally.namespaces
        if len(names) < _MAX_NAMES:
            names.append(as_text(key.rpartition(b"/")[2]))

    def _parse_long_key(self, head: bytes, offset: int, size: int) -> tuple[bytes, int, bytes]:
        """Return a key of more than 127 bytes, its end, and enough of the entry. Raises NotBolt for other data."""
        try:
            if head[0] != 0x0A:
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

    def _count_encrypted(self, place: bytes, head: bytes, end: int) -> None:
        """Count a value that begins with the encryption prefix. Elsewhere in a value, the prefix means nothing."""
        start = find_value_offset(head, end)
        match = ENCRYPTED.match(head, start) if start else None
        if match:
            provider, version, key = (part.decode("utf-8", "replace") for part in match.groups())
            name = f"kms {version}" if provider == "kms" else provider
            group = (name, key, place)
            if group in self.tally.encrypted or len(self.tally.encrypted) < _MAX_KINDS:
                self.tally.encrypted[group] += 1

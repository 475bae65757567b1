"""Find the current value of keys in a database. etcd has no index on disk, so every entry's key is read once."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from runbook.base.errors import Refused
from runbook.snapshots.format.bolt import Database, NotBolt
from runbook.snapshots.format.object_names import kind_of, matches, name_of, namespace_of
from runbook.snapshots.format.protobuf import varint
from runbook.snapshots.objects.decoding import Decoded, decode, fields
from runbook.snapshots.objects.encryption import EncryptionKey, decrypt


def label(key: bytes) -> str:
    """Return KIND/[NAMESPACE/]NAME, or the key itself if it is not an object."""
    return name_of(key).decode(errors="backslashreplace")


@dataclass(frozen=True)
class Wanted:
    """Objects by name, a namespace with its objects, or the keys with a prefix. Without any of these, all keys."""

    names: tuple[str, ...] = ()
    namespace: str = ""
    prefix: bytes = b""

    def __call__(self, key: bytes) -> bool:
        """Return True if the key is wanted."""
        if own := self.namespace.encode():
            return own in key and (namespace_of(key) == own or key == b"/registry/namespaces/" + own)
        return any(matches(name, key) for name in self.names) if self.names else key.startswith(self.prefix)


class Index:
    """The wanted keys of a database. Values stay in the file until they are asked for.

    ``live`` has the offset and size of each entry. ``deleted`` has the revision of each deletion that is not compacted.
    ``namesakes`` are other keys that end like a wanted name.

    Raises:
        NotBolt: the database is damaged.
    """

    def __init__(self, name: str, database: Database, wanted: Wanted, keys: Sequence[EncryptionKey]) -> None:
        self.name, self.revision, self.wanted = name, database.revision(), wanted
        self._database, self._keys = database, keys
        self.live: dict[bytes, tuple[int, int]] = {}
        self.deleted: dict[bytes, int] = {}
        self.namesakes: set[bytes] = set()
        endings = tuple(name[name.rindex("/") :].encode() for name in wanted.names)
        for key, revision, offset, size in _entries(database, endings or (b"",)):
            if key in self.live or key in self.deleted:
                continue
            if not wanted(key):
                if endings:
                    self.namesakes.add(key)
            elif len(revision) == 18:
                self.deleted[key] = int.from_bytes(revision[:8], "big")
            else:
                self.live[key] = (offset, size)

    def of(self, wanted: Wanted) -> Index:
        """Return an index of other keys of the same database."""
        return Index(self.name, self._database, wanted, self._keys)

    def named(self, name: str) -> list[bytes]:
        """Return the keys of this name. If several groups have the kind, the typed group wins, as in kubectl."""
        found = sorted(key for key in self.live if matches(name, key))
        group = name.partition("/")[0].partition(".")[2]
        return [key for key in found if kind_of(key).partition(".")[2] == group] or found

    def stored(self, key: bytes) -> tuple[int, bytes]:
        """Return the revision of a live key's last change, and its value. Raises Refused."""
        try:
            entry = dict(fields(self._database.read(*self.live[key])))
            return int(entry.get(3, 0)), memoryview(entry.get(5, b"")).tobytes()
        except (ValueError, LookupError, TypeError, OSError):
            raise Refused(f"{self.name}: cannot read the entry of {label(key)}", reference="snapshot-invalid") from None

    def object(self, key: bytes) -> Decoded:
        """Return a live key's object. Raises Refused."""
        revision, value = self.stored(key)
        found = decode(decrypt(key, value, self._keys))
        found.body["metadata"]["resourceVersion"] = str(revision)
        return found


def _entries(database: Database, endings: tuple[bytes, ...]) -> Iterator[tuple[bytes, bytes, int, int]]:
    """Yield key, revision, offset and size, newest first. This is the inner loop."""
    for revision, head, offset, size in database.newest_first(b"key", 130):
        if not size:  # written by a restore with --bump-revision
            continue
        try:
            length, start = (head[1], 2) if head[1] < 0x80 else varint(head, 1)
            if head[0] != 0x0A or start + length > size:
                raise IndexError
        except IndexError:
            raise NotBolt(f"has no valid key and value of etcd at byte {offset}") from None
        key = head[2 : 2 + length] if start == 2 else database.read(offset + start, length)
        if key.endswith(endings):
            yield key, revision, offset, size

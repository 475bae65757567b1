"""Find the current value of keys in a database. etcd has no index on disk, so every entry's key is read once."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property, lru_cache

from runbook.base.errors import Refused
from runbook.plan.object_name import ObjectName
from runbook.snapshots.etcd_files.format.bolt import Database, NotBolt
from runbook.snapshots.etcd_files.format.object_names import NameTable, is_in_namespace, kind_of, name_of
from runbook.snapshots.etcd_files.format.protobuf import fields, varint
from runbook.snapshots.etcd_files.objects.decoding import Decoded, decode
from runbook.snapshots.etcd_files.objects.encryption import EncryptionKey, decrypt
from runbook.snapshots.etcd_files.objects.key_table import EntryLocation, KeyTable


def label(key: bytes) -> str:
    """Return KIND/[NAMESPACE/]NAME, or the key itself if it is not an object."""
    return name_of(key).decode(errors="backslashreplace")


@dataclass(frozen=True)
class WantedKeys:
    """Objects by name, a namespace with its objects, or the keys with a prefix. Without any of these, all keys."""

    names: tuple[ObjectName, ...] = ()
    namespace: str = ""
    prefix: bytes = b""
    prefixes: tuple[bytes, ...] = ()
    """Several, in place of ``prefix``."""

    @cached_property
    def name_table(self) -> NameTable:
        """The names, for lookups by key."""
        return NameTable(self.names)

    def __call__(self, key: bytes) -> bool:
        """Return True if the key is wanted."""
        if self.namespace:
            return is_in_namespace(self.namespace.encode(), key)
        if self.names:
            return bool(self.name_table.find(key))
        return key.startswith(self.prefixes or self.prefix)


class Index:
    """The wanted keys of a database, or of an earlier ``revision`` that it has. Values are read on demand.

    Raises:
        NotBolt: the database is damaged.
        Refused: there is no room for the list of keys.
    """

    def __init__(
        self, name: str, database: Database, wanted: WantedKeys, keys: Sequence[EncryptionKey], revision: int = 0
    ) -> None:
        self.name, self.revision, self.wanted = name, revision or database.revision(), wanted
        self._database, self._keys = database, keys
        later = (self.revision + 1).to_bytes(8, "big")
        self.live = KeyTable(
            (key, offset, size, int.from_bytes(written[:8], "big") if len(written) == 18 else 0)
            for key, written, offset, size in read_entries(database)
            if written < later and wanted(key)
        )

    def with_wanted(self, wanted: WantedKeys) -> Index:
        """Return an index of other keys of the same database."""
        return Index(self.name, self._database, wanted, self._keys, self.revision)

    def at_revision(self, revision: int) -> Index:
        """Return an index of the same keys at another revision."""
        return Index(self.name, self._database, self.wanted, self._keys, revision)

    def all_keys(self) -> Iterator[bytes]:
        """Yield every key that exists, wanted or not, in constant memory."""
        return iter(self.with_wanted(WantedKeys()).live)

    def find_keys(self, *names: ObjectName) -> Iterator[bytes]:
        """Yield the keys of these names. If several groups have a kind, the typed group wins, as in kubectl."""
        table = NameTable(names)
        found_in_group = {name for key in self.live for name in table.find(key) if _is_in_typed_group(name, key)}
        for key in self.live:
            if any(_is_in_typed_group(name, key) or name not in found_in_group for name in table.find(key)):
                yield key

    def read_stored(self, key: bytes, place: EntryLocation | None = None) -> tuple[int, bytes]:
        """Return the revision of a live key's last change, and its value. ``place`` spares a search. Raises Refused."""
        try:
            return _parse_entry(self._database.read(*(place or self.live.locate(key) or ())))
        except ValueError, LookupError, TypeError, OSError:
            raise Refused(f"{self.name}: cannot read the entry of {label(key)}", reference="snapshot-invalid") from None

    def read_plain(self, key: bytes, place: EntryLocation | None = None) -> bytes:
        """Return a live key's value, decrypted. Raises Refused."""
        return decrypt(key, self.read_stored(key, place)[1], self._keys)

    def object(self, key: bytes) -> Decoded:
        """Return a live key's object. Raises Refused."""
        revision, value = self.read_stored(key)
        decoded = decode(decrypt(key, value, self._keys))
        decoded.body["metadata"]["resourceVersion"] = str(revision)
        return decoded


@lru_cache(maxsize=1)  # a comparison reads the same entry from two databases, for most keys
def _parse_entry(entry: bytes) -> tuple[int, bytes]:
    """Return the revision and the value of etcd's ``KeyValue``."""
    parts = dict(fields(entry))
    return int(parts.get(3, 0)), memoryview(parts.get(5, b"")).tobytes()


def _is_in_typed_group(name: ObjectName, key: bytes) -> bool:
    return not name.key and kind_of(key).partition(".")[2] in name.possible_groups


def read_entries(database: Database) -> Iterator[tuple[bytes, bytes, int, int]]:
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
        yield key, revision, offset, size

"""Read the few objects of the restored data that may need an edit, and open the values of either side."""

import functools
from collections.abc import Callable, Container, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from runbook.hosts.programs.host_config import ETCD_PREFIX
from runbook.hosts.programs.identity import KUBE_SYSTEM
from runbook.plan.edits import CRON_JOBS, JOBS, VOLUMES
from runbook.snapshots.comparison.protection.one_time_work import PODS, WORK_KINDS
from runbook.snapshots.etcd_files.format.bolt import Database
from runbook.snapshots.etcd_files.format.identity_keys import prefix_of
from runbook.snapshots.etcd_files.format.tally import ENCRYPTED
from runbook.snapshots.etcd_files.objects.encryption import EncryptionKey, decrypt, encrypt_like
from runbook.snapshots.etcd_files.objects.index import Index, WantedKeys, read_entries

CLAIMS, NAMESPACES = "persistentvolumeclaims", "namespaces"


type EarlierData = Mapping[bytes, tuple[int, bytes]]
"""By key, the revision of the last change and the value, in the old data that an earlier run has set aside."""


@dataclass(frozen=True)
class StoredObject:
    """An object as etcd has it. ``revision`` is that of its last change."""

    key: bytes
    kind: str
    namespace: str
    name: str
    revision: int
    value: bytes = field(repr=False)


class RestoredObjects:
    """The volumes, claims, namespaces, Jobs, CronJobs, pods and workflows of a snapshot, and other objects on demand.

    ``read_keys`` returns the cluster's encryption keys, and is called only if a value is encrypted. The methods raise
    NotBolt and Refused if the file is damaged.
    """

    def __init__(self, database: Database, read_keys: Callable[[], Sequence[EncryptionKey]]) -> None:
        self._database = database
        self._read_keys = functools.cache(read_keys)
        self._use_prefix(ETCD_PREFIX)
        if self.find(NAMESPACES, "kube-system") is None:
            ending = KUBE_SYSTEM.encode()
            self._use_prefix(prefix_of({key: None for key, _, _, _ in read_entries(database) if key.endswith(ending)}))

    def _use_prefix(self, prefix: str) -> None:
        self._prefix = prefix
        self._index = self._build_index((VOLUMES, CLAIMS, NAMESPACES, JOBS, CRON_JOBS, *WORK_KINDS))

    def _build_index(self, paths: Iterable[str]) -> Index:
        wanted = WantedKeys(prefixes=tuple(self._key_of(path, "") for path in paths))
        return Index("the snapshot", self._database, wanted, ())

    def _key_of(self, *parts: str) -> bytes:
        return "/".join((self._prefix, *parts)).encode(errors="replace")

    def prefix_of_kind(self, kind: str) -> bytes:
        """Return how the keys of a kind begin in this cluster."""
        return self._key_of(kind, "")

    def find(self, kind: str, *names: str) -> StoredObject | None:
        """Return the object with this name, or with this namespace and name."""
        key = self._key_of(kind, *names)
        return self._read(kind, key) if key in self._index.live else None

    def list_kind(self, kind: str) -> Iterator[StoredObject]:
        """Yield the objects of a kind."""
        start = self.prefix_of_kind(kind)
        return (self._read(kind, key) for key in self._index.live if key.startswith(start))

    def list_pods(self, namespaces: Container[str]) -> Iterator[StoredObject]:
        """Yield the pods of these namespaces."""
        return (stored for stored in self.list_kind(PODS) if stored.namespace in namespaces)

    def list_named(self, names: Container[str]) -> Iterator[tuple[str, bytes, bytes]]:
        """Yield name, key and value of each object with one of these names, whatever its kind and its namespace."""
        for key, place in self._whole_index.live.items():
            name = key.rpartition(b"/")[2].decode(errors="replace")
            if name in names:
                yield name, key, self._whole_index.read_stored(key, place)[1]

    @functools.cached_property
    def _whole_index(self) -> Index:
        """It takes another pass over the file."""
        return self._index.with_wanted(WantedKeys())

    def _read(self, kind: str, key: bytes) -> StoredObject:
        namespace, _, name = key.removeprefix(self.prefix_of_kind(kind)).decode(errors="replace").rpartition("/")
        return StoredObject(key, kind, namespace, name, *self._index.read_stored(key))

    def decrypt(self, key: bytes, value: bytes) -> bytes:
        """Return the plain value of a key, of the restored or of the replaced data. Raises Refused."""
        return decrypt(key, value, self._read_keys()) if ENCRYPTED.match(value) else value

    def encrypt_like(self, stored: StoredObject, plain: bytes) -> bytes:
        """Return a new value for an object, encrypted as its present value is."""
        if not ENCRYPTED.match(stored.value):
            return plain
        return encrypt_like(stored.key, stored.value, stored.key, plain, self._read_keys())

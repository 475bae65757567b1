"""A store in memory, with a clock of its own, and snapshots that are only their sidecars."""

import hashlib
from collections.abc import Iterable, Iterator
from datetime import UTC, datetime
from typing import Any

from runbook.base.text import rfc3339
from runbook.snapshots.members.followed.segment import Header, Segment
from runbook.snapshots.stores.base import FULL, AlreadyThere, NotThere, Store, StoreEntry, StoreTrouble
from runbook.snapshots.stores.sidecar import SUFFIX, Sidecar, StoredFile, new_name, segment_name

DATA = b"data"
SHA256 = hashlib.sha256(DATA).hexdigest()


class MemoryStore(Store):
    url = "memory://store"

    def __init__(self) -> None:
        self.files: dict[str, bytes] = {}
        self.listing: dict[str, StoreEntry] = {}
        self.reads: list[str] = []
        self.now: datetime | None = None
        self.most_files: int | None = None

    def require_writable(self) -> None:
        if self.most_files is not None and len(self.files) >= self.most_files:
            raise StoreTrouble("the store is full", "", FULL)

    def entries(self) -> list[StoreEntry]:
        return list(self.listing.values())

    def read(self, name: str) -> Iterator[bytes]:
        self.reads.append(name)
        if name not in self.files:
            raise NotThere(name, "")
        yield self.files[name]

    def write(self, name: str, pieces: Iterable[bytes], *, overwrite: bool = False) -> None:
        self.require_writable()
        if name in self.files and not overwrite:
            raise AlreadyThere(name, "")
        self.files[name] = b"".join(pieces)
        self.listing[name] = StoreEntry(name, len(self.files[name]), self.now or datetime.now(UTC))

    def remove(self, name: str) -> None:
        self.files.pop(name, None)
        self.listing.pop(name, None)

    def put(self, at: datetime, revision: int, cluster: str = "prod", **facts: Any) -> Sidecar:
        name = new_name(cluster, at, compressed=False, encrypted=False)
        facts = {"verified": rfc3339(at), "cluster_id": "a", **facts}
        sidecar = Sidecar(
            name, cluster, rfc3339(at), SHA256, len(DATA), StoredFile(len(DATA), SHA256), revision, **facts
        )
        self.write(name, [DATA])
        self.write(name + SUFFIX, [sidecar.to_json().encode()])
        return sidecar

    def ship(self, base: Sidecar, number: int, at: datetime, revision: int) -> str:
        """Add a segment that was written at that time."""
        name = segment_name(base.name, number)
        header = Header(revision, "", int(at.timestamp()), revision, body=SHA256)
        self.write(name, Segment(header, b"", DATA).pieces())
        self.listing[name] = StoreEntry(name, len(self.files[name]), self.now or at)
        return name

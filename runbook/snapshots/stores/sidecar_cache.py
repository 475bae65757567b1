"""Sidecars that this machine has read before, so that a backup does not fetch all of them each time.

A copy counts only while the store lists the file with the same size, time and tag. No restore uses one, and pruning
reads a sidecar again before it removes its snapshot.
"""

import contextlib
import hashlib
import json
from pathlib import Path

from runbook.base import formats
from runbook.base.files import replace_file
from runbook.snapshots.stores.base import Store, StoreEntry
from runbook.snapshots.stores.sidecar import MAX_BYTES, NoSidecar, Sidecar


class SidecarCache:
    """The copies for one store, in one file of ``directory``. A file that is of no use counts as empty."""

    def __init__(self, store: Store, directory: Path) -> None:
        self._store = store
        digest = hashlib.sha256(f"{store.endpoint} {store.url}".encode()).hexdigest()
        self._file = directory / f"{digest[:32]}.json"
        self._saved = _load(self._file)
        self._used: dict[str, Sidecar] = {}

    def get(self, entry: StoreEntry) -> Sidecar | None:
        """Return the copy of a listed sidecar, if there is one."""
        key = _key(entry)
        if key not in self._used and isinstance(text := self._saved.get(key), str):
            with contextlib.suppress(NoSidecar):
                self._used[key] = Sidecar.from_json(text)
        return self._used.get(key)

    def read(self, entry: StoreEntry) -> Sidecar:
        """Return a listed sidecar, from the store if need be. Raises StoreTrouble and NoSidecar."""
        sidecar = self.get(entry) or Sidecar.from_json(self._store.read_small(entry.name, MAX_BYTES))
        self._used[_key(entry)] = sidecar
        return sidecar

    def save(self) -> None:
        """Keep the copies that this command has used, and drop the others. A failure only costs time later."""
        if self._store.url.startswith("file://") or self._used.keys() == self._saved.keys():
            return
        self._saved = {key: self._saved.get(key) or json.dumps(sidecar.read) for key, sidecar in self._used.items()}
        document = {formats.KEY: str(formats.SIDECAR_CACHE), "sidecars": self._saved}
        with contextlib.suppress(OSError):
            self._file.parent.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
            self._file.parent.mkdir(mode=0o700, exist_ok=True)
            replace_file(self._file, json.dumps(document).encode(), 0o600)

    def clear(self) -> None:
        """Forget all copies."""
        self._used.clear()
        self.save()


def _key(entry: StoreEntry) -> str:
    return f"{entry.name} {entry.size} {entry.modified_at.timestamp()} {entry.tag}"


def _load(file: Path) -> dict[str, object]:
    try:
        document = json.loads(file.read_bytes())
    except OSError, ValueError, RecursionError:
        return {}
    if not isinstance(document, dict) or document.get(formats.KEY) != str(formats.SIDECAR_CACHE):
        return {}
    sidecars = document.get("sidecars")
    return sidecars if isinstance(sidecars, dict) else {}

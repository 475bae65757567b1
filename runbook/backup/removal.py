"""Remove the files that the retention policy has given up. Nothing is decided here.

A snapshot is removed first, its sidecar last. After an interruption the sidecar still names the cluster, and the next
prune removes it.
"""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from functools import partial

from runbook.base.background import run_in_thread
from runbook.snapshots.stores.base import NotThere, Store, StoreTrouble
from runbook.snapshots.stores.sidecar import BUNDLE_SUFFIX, MAX_BYTES, SUFFIX, NoSidecar, Sidecar

SIDECAR_CHANGED = "sidecar-changed"
"""The reason of a StoreTrouble if a sidecar is not the one that was judged."""
_MAX_REFUSALS = 16
"""After so many refusals and no success, the credentials probably may not delete."""


@dataclass
class Removal:
    """One pass over a store. ``may_go_on`` is called before each batch, and raises to end the pass.

    Methods raise StoreTrouble if the store does not answer. Other failures are collected.
    """

    store: Store
    bundled: frozenset[str]
    may_go_on: Callable[[], None]
    locked: list[str]
    """The files that the store's own retention protects."""
    refusals: list[StoreTrouble] = field(default_factory=list)
    removed: set[str] = field(default_factory=set)

    def remove_snapshots(self, oldest_first: Sequence[Sidecar]) -> Iterator[str]:
        """Remove snapshots with their other files, and yield the name of each removed one."""
        waiting = list(oldest_first)
        while waiting:
            is_last_try = len(self.refusals) >= _MAX_REFUSALS and not self.removed
            if is_last_try:  # the store may refuse only old files
                batch = [waiting.pop()]
            else:
                batch = waiting[: self.store.parallel_requests]
                del waiting[: len(batch)]
            self._remove_batch(self._remove_snapshot, batch)
            yield from (sidecar.name for sidecar in batch if sidecar.name in self.removed)
            if is_last_try and not self.removed:
                return

    def remove_orphan(self, snapshot: str) -> None:
        """Remove the bundle and the sidecar of a snapshot that is gone."""
        self._remove_batch(self._remove_bundle_and_sidecar, [snapshot])

    def remove_log(self, segments: Sequence[str]) -> None:
        """Remove a log from its end, so that its beginning stays usable. Batches grow while the store agrees."""
        waiting = sorted(segments, reverse=True)
        done = 0
        while batch := waiting[done : done + min(self.store.parallel_requests, 1 + done // 4)]:
            self._remove_batch(self._remove_file, batch)
            if not self.removed.issuperset(batch):
                return
            done += len(batch)

    def _remove_batch[T](self, remove: Callable[[T], object], batch: Sequence[T]) -> None:
        self.may_go_on()
        others = [run_in_thread(partial(remove, item)) for item in batch[1:]]
        remove(batch[0])
        for call in others:
            call.result()

    def _remove_snapshot(self, sidecar: Sidecar) -> None:
        if self._is_unchanged(sidecar) and self._remove_file(sidecar.name):
            self._remove_bundle_and_sidecar(sidecar.name)

    def _is_unchanged(self, sidecar: Sidecar) -> bool:
        """Read the sidecar again, and return True if it is unchanged. Record a refusal if it has changed.

        The decision to remove the snapshot may rest on a cached sidecar, or be older than a prompt.
        """
        name = sidecar.name + SUFFIX
        try:
            if Sidecar.from_json(self.store.read_small(name, MAX_BYTES)) == sidecar:
                return True
        except NotThere:
            return False  # another prune was faster
        except NoSidecar:
            pass
        except StoreTrouble as error:
            self._note_failure(name, error)
            return False
        self.refusals.append(StoreTrouble(f"{name} has changed, so its snapshot stays", "prune again", SIDECAR_CHANGED))
        return False

    def _remove_bundle_and_sidecar(self, snapshot: str) -> None:
        if snapshot not in self.bundled or self._remove_file(snapshot + BUNDLE_SUFFIX):
            self._remove_file(snapshot + SUFFIX)

    def _remove_file(self, name: str) -> bool:
        try:
            self.store.remove(name)
        except StoreTrouble as error:
            self._note_failure(name, error)
            return False
        self.removed.add(name)
        return True

    def _note_failure(self, name: str, error: StoreTrouble) -> None:
        if error.is_transient:
            raise error
        if error.reason == "locked":
            self.locked.append(name)
        else:
            self.refusals.append(error)

"""Notice that a stored log can no longer be restored, without a key and without downloading all of it each time.

The newest segments are read, and every file that was written again after a later one. Only a drill finds an older file
that has changed without a new date.
"""

from collections.abc import Sequence
from functools import partial

from runbook.base import sshsig
from runbook.base.background import run_in_thread
from runbook.snapshots.members.followed import segment
from runbook.snapshots.stores.base import Store, StoreEntry
from runbook.snapshots.stores.catalogue import Catalogue
from runbook.snapshots.stores.sealing import HashedStream, Unsealable
from runbook.snapshots.stores.sidecar import Sidecar, segment_name

RECENT_SEGMENTS = 128
"""More segments than a follower usually stores between two looks at the store, so that it reads each one once."""
FEW_SEGMENTS = 16
"""How many of the newest segments are read for an answer that must cost less than a restore."""


class ReadBack:
    """Remembers what it has found intact, for as long as the store lists the same size and time."""

    def __init__(self, store: Store, signed_by: Sequence[str] = (), recent: int = 0) -> None:
        self._recent = recent or RECENT_SEGMENTS
        self._store = store
        self._keys = sshsig.public_keys(signed_by)
        self._intact_bases: set[StoreEntry] = set()
        self._headers: dict[StoreEntry, segment.Header] = {}

    def find_fault(self, base: Sidecar, contents: Catalogue) -> str:
        """Say what is wrong with a base that has a log, or with that log; "" if nothing shows. Raises StoreTrouble."""
        log = contents.logs[base.name]
        if log[-1].name != segment_name(base.name, len(log) - 1):
            return "a segment is missing"
        if self.is_base_damaged(base, contents):
            return f"{base.name} does not have the SHA-256 in its metadata file"
        numbers = _choose_segments(log, self._recent)
        with_previous = numbers | {number - 1 for number in numbers if number}
        if unreadable := self._read([log[number] for number in sorted(with_previous)]):
            return unreadable
        for number in sorted(numbers):
            previous = self._headers[log[number - 1]].sha256 if number else base.sha256
            if self._headers[log[number]].previous != previous:
                return f"{log[number].name} does not continue the log"
        return ""

    def is_base_damaged(self, base: Sidecar, contents: Catalogue) -> bool:
        """Read a base only if it was written after its log began. Raises StoreTrouble."""
        file = next(item.entry for item in contents.items if item.name == base.name)
        return file.modified_at > contents.logs[base.name][0].modified_at and not self._is_intact(base, file)

    def _is_intact(self, base: Sidecar, file: StoreEntry) -> bool:
        if file not in self._intact_bases:
            stored = HashedStream(self._store.read(base.name))
            for _ in stored:
                pass
            if stored.sha256 == base.stored.sha256:
                self._intact_bases.add(file)
        return file in self._intact_bases

    def _read(self, files: Sequence[StoreEntry]) -> str:
        """Get the headers of these segments, and forget all others. Return the first fault, or ""."""
        self._headers = {file: self._headers[file] for file in files if file in self._headers}
        waiting = [file for file in files if file not in self._headers]
        for start in range(0, len(waiting), self._store.parallel_requests):
            batch = waiting[start : start + self._store.parallel_requests]
            reads = {file: run_in_thread(partial(segment.read, self._store, file.name)) for file in batch}
            for file, read in reads.items():
                try:
                    stored = read.result()
                except Unsealable as error:
                    return f"{file.name} {error}"
                if self._keys and not stored.is_signed(self._keys):
                    return f"{file.name} is not signed by a key in signedBy"
                self._headers[file] = stored.header
        return ""


def _choose_segments(log: Sequence[StoreEntry], recent: int) -> set[int]:
    """Return the numbers of the segments to read."""
    numbers = set(range(len(log))[-recent:])
    earliest_later_write = log[-1].modified_at
    for number in reversed(range(len(log))):
        if log[number].modified_at > earliest_later_write or not log[number].size:
            numbers.add(number)
        earliest_later_write = min(earliest_later_write, log[number].modified_at)
    return numbers

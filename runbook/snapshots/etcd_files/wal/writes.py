"""List by key what log entries would write, for entries that may not have been acknowledged.

Kubernetes writes by transactions; both branches of one are read, because only the data decides between them. Values are
never kept.
"""

from collections.abc import Iterator
from dataclasses import dataclass

from runbook.snapshots.etcd_files.wal import records, requests

_VERBS_WITH_KEY = {requests.PUT: "put", requests.DELETE: "delete"}
_VERBS_WITHOUT_KEY = {requests.COMPACT: "compact", requests.GRANT: "lease grant", requests.REVOKE: "lease revoke"}
"""Requests without a key that change the data for clients."""
_MAX_KEY_LENGTH = 256
"""The maximum length of a key, in characters."""


@dataclass(frozen=True)
class Write:
    """One write of an entry: ``verb`` is put, delete, compact, lease grant or lease revoke; the last three have no key.

    In ``key``, all characters that cannot be printed are escaped.
    """

    index: int
    verb: str
    key: str


@dataclass(frozen=True)
class UncertainEntries:
    """The entries above the last known commit: how many, how many of them write, and the first writes."""

    entries: int = 0
    writing: int = 0
    writes: tuple[Write, ...] = ()


class UncertainWrites:
    """Collect the writes of entries above the index ``known``. Only the first ``limit`` writes are named."""

    def __init__(self, known: int, limit: int) -> None:
        self._known, self._limit = known, limit
        self._base = known
        self._writing = bytearray()
        """For each entry above ``_base``, 1 if it writes."""
        self._listed: list[Write] = []

    def add(self, entry: records.RaftEntry) -> None:
        """Add an entry, in the log's order."""
        if entry.index <= self._known:
            return
        if not self._writing:
            self._base = entry.index - 1
        has_write = False
        for verb, key in list_writes(entry):
            has_write = True
            if len(self._listed) >= self._limit:
                break
            self._listed.append(Write(entry.index, verb, printable_key(key)))
        self._writing.append(has_write)

    def truncate(self, last: int) -> None:
        """Drop the entries above ``last``."""
        del self._writing[max(0, last - self._base) :]
        while self._listed and self._listed[-1].index > last:
            self._listed.pop()

    def uncertain(self, last: int) -> UncertainEntries:
        """Return the collected writes, for a log that ends with the entry ``last``."""
        return UncertainEntries(max(0, last - self._known), sum(self._writing), tuple(self._listed))


def list_writes(entry: records.RaftEntry) -> Iterator[tuple[str, bytes]]:
    """Yield verb and key of everything that the entry may write; nothing if it cannot be read or writes nothing."""
    if entry.kind != records.NORMAL:
        return
    try:
        kind, body = requests.parse_request(entry.data)
        if kind in _VERBS_WITHOUT_KEY:
            yield _VERBS_WITHOUT_KEY[kind], b""
        for verb, write in requests.possible_writes(kind, body):
            key = write.get(requests.KEY)
            yield _VERBS_WITH_KEY[verb], key if isinstance(key, bytes) else b""
    except IndexError, ValueError, TypeError, RecursionError:
        return


def printable_key(key: bytes) -> str:
    """Return a key as printable text, shortened if necessary."""
    text = key[: _MAX_KEY_LENGTH + 1].decode("utf-8", "backslashreplace")
    text = "".join(
        character if character.isprintable() else character.encode("unicode_escape").decode() for character in text
    )
    return text if len(text) <= _MAX_KEY_LENGTH else text[: _MAX_KEY_LENGTH - 1] + "…"

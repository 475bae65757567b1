"""Read the values of a log's writes in the clear, and compare two versions of an object."""

import contextlib
from collections.abc import Callable, Iterator, Sequence
from functools import cache

from runbook.base.errors import Refused
from runbook.control_plane.supervisors.encryption_keys import find_encryption_keys
from runbook.plan.plan import Plan
from runbook.snapshots.etcd_files.format.tally import ENCRYPTED
from runbook.snapshots.etcd_files.objects.decoding import Json, decode
from runbook.snapshots.etcd_files.objects.encryption import EncryptionKey, decrypt
from runbook.snapshots.members.recovery.change_log import ChangeLog

type ReadValue = Callable[[int, bytes], bytes]
"""Returns the value that the log's entry with this index puts at this key."""
type ReadKeys = Callable[[], Sequence[EncryptionKey]]
"""Returns the keys for encryption at rest. It is called only if a value is encrypted."""
type Place = tuple[str | int, ...]
"""The names and the indexes that lead to a field."""


def use_keys_of_hosts(plan: Plan) -> ReadKeys:
    """Return a function that fetches the keys of the plan's API servers once. They stay in memory.

    It only reads files, so it also works while etcd or the API is down. It returns no keys if no host has any.
    """
    return cache(lambda: find_encryption_keys(plan))


def open_values(log: ChangeLog, read_keys: ReadKeys) -> ReadValue:
    """Return a reader of the log's values. A value that no key opens, as with a KMS, stays encrypted."""

    def read_value(entry: int, key: bytes) -> bytes:
        value = log.writes.read_value(entry, key)
        with contextlib.suppress(Refused):
            return decrypt(key, value, read_keys()) if ENCRYPTED.match(value) else value
        return value

    return read_value


def read_object(read_value: ReadValue, entry: int, key: bytes) -> Json | None:
    """Return the object that an entry puts at a key; None if the entry is 0, or if the value cannot be read."""
    with contextlib.suppress(Refused):
        return decode(read_value(entry, key)).body if entry else None
    return None


def select_content(body: Json) -> Json:
    """Return an object without its type, its metadata and its status."""
    return {name: value for name, value in body.items() if name not in ("apiVersion", "kind", "metadata", "status")}


def list_values(tree: object, place: Place = ()) -> Iterator[tuple[Place, object]]:
    """Yield each plain value in a tree, with its place."""
    if isinstance(tree, dict | list):
        for step, child in tree.items() if isinstance(tree, dict) else enumerate(tree):
            yield from list_values(child, (*place, step))
    else:
        yield place, tree

"""What a responder must know about a snapshot that was built from a log. It has names of objects, but no values."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from runbook.base.text import list_first_few, listed
from runbook.etcd_files.format.object_names import kind_of, name_of
from runbook.etcd_files.wal.writes import printable_key

MAX_NAMES = 20
"""Objects that one note lists."""
BUILT_EARLIER = "built-earlier"
"""The note of a snapshot that an earlier command has built. The disks may have changed since."""


def printable_names(keys: Iterable[bytes]) -> list[str]:
    """Return printable names of objects."""
    return [printable_key(name_of(key)) for key in keys]


def describe_by_kind(keys: Sequence[bytes]) -> str:
    """Count objects by kind, and name some. Rare kinds come first, so that pods do not hide a namespace."""
    kinds = Counter(map(kind_of, keys))
    first = printable_names(sorted(keys, key=lambda key: kinds[kind_of(key)])[:MAX_NAMES])
    counts = listed(f"{printable_key(kind.encode())} {count}" for kind, count in kinds.most_common(MAX_NAMES))
    return f"{counts} ({list_first_few(first, MAX_NAMES, total=len(keys))})"


@dataclass(frozen=True)
class PassedOver:
    """The members that may have writes which the restored data lacks. ``loses`` says that in a clause."""

    names: tuple[str, ...] = ()
    loses: str = ""

    def merge(self, other: PassedOver) -> PassedOver:
        """Return the members and the losses of both."""
        everyone = tuple(dict.fromkeys((*self.names, *other.names)))
        return PassedOver(everyone, "; ".join(loss for loss in (self.loses, other.loses) if loss))

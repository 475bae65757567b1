"""What a responder must know about a snapshot that was built from a log. It has names of objects, but no values."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from runbook.base.text import listed, some
from runbook.etcd_files.format.object_names import kind_of, name_of
from runbook.etcd_files.wal.writes import shown

NAMES = 20
"""Objects that one note lists."""
BUILT_EARLIER = "built-earlier"
"""The note of a snapshot that an earlier command has built. The disks may have changed since."""


def names(keys: Iterable[bytes]) -> list[str]:
    """Return printable names of objects."""
    return [shown(name_of(key)) for key in keys]


def by_kind_and_name(keys: Sequence[bytes]) -> str:
    """Count objects by kind, and name some. Rare kinds come first, so that pods do not hide a namespace."""
    kinds = Counter(map(kind_of, keys))
    first = names(sorted(keys, key=lambda key: kinds[kind_of(key)])[:NAMES])
    counts = listed(f"{shown(kind.encode())} {count}" for kind, count in kinds.most_common(NAMES))
    return f"{counts} ({some(first, NAMES, total=len(keys))})"


@dataclass(frozen=True)
class PassedOver:
    """The members that may have writes which the restored data lacks. ``loses`` says that in a clause."""

    names: tuple[str, ...] = ()
    loses: str = ""

    def joined(self, other: PassedOver) -> PassedOver:
        """Return the members and the losses of both."""
        everyone = tuple(dict.fromkeys((*self.names, *other.names)))
        return PassedOver(everyone, "; ".join(loss for loss in (self.loses, other.loses) if loss))

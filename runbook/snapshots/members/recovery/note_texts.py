"""What a responder must know about a snapshot that was built from a log. It has names of objects, but no values."""

from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from runbook.base.text import list_first_few
from runbook.snapshots.comparison.stamps import is_written_by_cluster
from runbook.snapshots.etcd_files.format.object_names import kind_of, name_of
from runbook.snapshots.etcd_files.wal.writes import printable_key

MAX_NAMES = 20
"""Objects that one note lists."""
MAX_EXAMPLES = 3
"""Objects that a note lists if none of them is lost."""
BUILT_EARLIER = "built-earlier"
"""The note of a snapshot that an earlier command has built. The disks may have changed since."""


def printable_names(keys: Iterable[bytes]) -> list[str]:
    """Return printable names of objects."""
    return [printable_key(name_of(key)) for key in keys]


def describe_by_kind(keys: Sequence[bytes], limit: int = MAX_NAMES) -> str:
    """Count objects by kind, and name some: people's objects before Nodes and static pods.

    Among them, rare kinds are named first, so that pods do not hide a namespace. ``limit``: the most kinds and names.
    """
    kinds = Counter(map(kind_of, keys))
    peoples_kinds = {kind_of(key) for key in keys if not is_written_by_cluster(key)}
    named_keys = sorted(keys, key=lambda key: (is_written_by_cluster(key), kinds[kind_of(key)]))[:limit]
    ordered_kinds = sorted(kinds, key=lambda kind: (kind not in peoples_kinds, -kinds[kind]))
    counts = list_first_few([f"{printable_key(kind.encode())} {kinds[kind]}" for kind in ordered_kinds], limit)
    return f"{counts} ({list_first_few(printable_names(named_keys), limit, total=len(keys))})"


@dataclass(frozen=True)
class PassedOver:
    """The members that may have writes which the restored data lacks. ``loses`` says that in a clause."""

    names: tuple[str, ...] = ()
    loses: str = ""

    def merge(self, other: PassedOver) -> PassedOver:
        """Return the members and the losses of both."""
        everyone = tuple(dict.fromkeys((*self.names, *other.names)))
        return PassedOver(everyone, "; ".join(loss for loss in (self.loses, other.loses) if loss))

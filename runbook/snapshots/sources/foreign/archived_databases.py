"""Choose among the databases of one archive, by their content.

A tar of ``/etc/kubernetes`` and ``/var/lib/etcd`` has the live database, and each copy that `kubeadm upgrade` has left.
A database is newer than another one only if both its revision and its last write say so. Any doubt is left to a person.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import IO

from runbook.base.text import list_first_few, printable
from runbook.snapshots.etcd_files.format.bolt import NotBolt
from runbook.snapshots.etcd_files.format.content import read_open

_SAME_BACKUP_SECONDS = 300
"""A script that saves both a snapshot and the data directory takes up to this long between them."""


@dataclass(frozen=True)
class _Progress:
    """How far a database is. ``uid`` is that of kube-system, and ``last_write`` is 0 without a Lease."""

    uid: str
    revision: int
    last_write: float


@dataclass(frozen=True)
class ArchivedDatabase:
    """An entry of an archive. ``is_raw``: it has no checksum, like member/snap/db. ``progress`` is None if unread."""

    name: str
    is_raw: bool
    progress: _Progress | None = None

    def __str__(self) -> str:
        return printable(self.name[-100:])

    def with_content(self, file: IO[bytes]) -> ArchivedDatabase:
        """Read the unpacked entry. A corrupt one stays unread. Raises OSError."""
        file.flush()
        try:
            content = read_open(file.fileno())
        except NotBolt:
            return self
        revision = max(content.revision, content.compacted)
        return replace(self, progress=_Progress(content.identity.uid, revision, content.renewed))

    def has_reached(self, other: ArchivedDatabase) -> bool:
        """Return True if both are of one cluster, and neither the revision nor the last write of this one is lower."""
        ours, theirs = self.progress, other.progress
        if not (ours and theirs) or ours.uid != theirs.uid:
            return False
        return ours.revision >= theirs.revision and ours.last_write >= theirs.last_write

    def is_better_than(self, other: ArchivedDatabase) -> bool:
        """Return True if this one should be taken instead. A snapshot has a checksum, so it beats any raw database."""
        if self.is_raw != other.is_raw:
            return other.is_raw
        return self.has_reached(other) and not other.has_reached(self)


def why_ambiguous(best: ArchivedDatabase, databases: Sequence[ArchivedDatabase]) -> str:
    """Return why nothing proves that ``best`` is the newest of its kind; "" if it is."""
    rivals = [database for database in databases if database.is_raw == best.is_raw]
    if all(database is best or best.has_reached(database) for database in rivals):
        return ""
    has_several = f"it has {len(rivals)} databases ({list_first_few([str(database) for database in rivals], 3)})"
    if unread := [str(database) for database in rivals if not database.progress]:
        return f"{has_several}, and {list_first_few(unread, 1)} could not be compared with the others"
    return f"{has_several}, which are of different clusters or histories"


def describe_choice(best: ArchivedDatabase, databases: Sequence[ArchivedDatabase]) -> str:
    """Say which database is taken, if another one is like it or may be newer; else ""."""
    others = [database for database in databases if database is not best]
    parts = []
    if older := [str(database) for database in others if database.is_raw == best.is_raw]:
        parts.append(f"runbook takes the newest database in it, {best}, and not {list_first_few(older, 2)}")
    if newer := [str(one) for one in others if one.is_raw != best.is_raw and _may_be_newer(one, best)]:
        parts.append(
            f"runbook takes the snapshot {best} in it, but {list_first_few(newer, 2)} may have newer writes: "
            "to keep them, unpack the archive, and name the directory that contains `member`"
        )
    return "; ".join(parts)


def _may_be_newer(raw: ArchivedDatabase, snapshot: ArchivedDatabase) -> bool:
    if not (raw.progress and snapshot.progress):
        return True
    if raw.progress.last_write and snapshot.progress.last_write:
        return raw.progress.last_write > snapshot.progress.last_write + _SAME_BACKUP_SECONDS
    return raw.progress.revision > snapshot.progress.revision

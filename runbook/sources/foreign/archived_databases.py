"""Choose among the databases of one archive, by their content.

A tar of ``/etc/kubernetes`` and ``/var/lib/etcd`` has the live database, and each copy that `kubeadm upgrade` has left.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import IO

from runbook.base.text import list_first_few, printable
from runbook.etcd_files.format.bolt import NotBolt
from runbook.etcd_files.format.content import read_open
from runbook.sources.copies.copy import CLOCK_TOLERANCE, Copy, copy_from_content
from runbook.sources.copies.ranking import rank
from runbook.sources.copies.timing import Timing


@dataclass(frozen=True)
class ArchivedDatabase:
    """An entry of an archive. ``is_raw``: it has no checksum, like member/snap/db. ``copy`` is None if it is unread."""

    name: str
    is_raw: bool
    copy: Copy | None = None

    def __str__(self) -> str:
        return printable(self.name[-100:])

    def with_content(self, file: IO[bytes]) -> ArchivedDatabase:
        """Read the unpacked entry. A corrupt one stays unread. Raises OSError."""
        file.flush()
        try:
            return replace(self, copy=copy_from_content(self.name, read_open(file.fileno())))
        except NotBolt:
            return self

    def is_better_than(self, other: ArchivedDatabase) -> bool:
        """Return True if this one should be taken instead. A snapshot has a checksum, so it beats any raw database."""
        if self.is_raw != other.is_raw:
            return other.is_raw
        if not (self.copy and other.copy):
            return bool(self.copy)
        return rank([other.copy, self.copy]).chosen == self.copy != other.copy


def why_ambiguous(best: ArchivedDatabase, databases: Sequence[ArchivedDatabase]) -> str:
    """Return why nothing proves that ``best`` is the newest of its kind; "" if it is."""
    rivals = [database for database in databases if database.is_raw == best.is_raw]
    if len(rivals) == 1:
        return ""
    has_several = f"it has {len(rivals)} databases ({list_first_few([str(database) for database in rivals], 3)})"
    if unread := [str(database) for database in rivals if not database.copy]:
        return f"{has_several}, and {list_first_few(unread, 1)} could not be compared with the others"
    ranking = rank([database.copy for database in rivals if database.copy])
    is_newest = ranking.chosen == best.copy and ranking.lacked == ranking.lacked_with(Timing.GIVEN_UP)
    return "" if is_newest and not ranking.rivals else f"{has_several}, and none of them continues all others"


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
    """A script that saves both takes a moment between them, which is not worth a warning."""
    if not (raw.copy and snapshot.copy):
        return True
    if snapshot.copy.last_write and 0 < raw.copy.last_write <= snapshot.copy.last_write + CLOCK_TOLERANCE:
        return False
    return bool(rank([replace(snapshot.copy, obeyed="it is a snapshot"), raw.copy]).newer)

"""``runbook snapshot verify PLAN``: the shipped log is a part of a store's latest data."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from runbook.base import scratch
from runbook.base.errors import Refused
from runbook.base.text import format_timestamp, plural
from runbook.plan.fork import Forks
from runbook.plan.plan import Node, Recovery
from runbook.snapshots.members.followed import restoring
from runbook.snapshots.members.recovery.moment import rfc3339
from runbook.snapshots.stores.base import Store


@dataclass(frozen=True)
class VerifiedLog:
    """A log that was applied to its snapshot. It has all writes up to ``end`` (RFC 3339), which gave ``revision``."""

    segments: int
    revision: int
    end: str

    def describe(self) -> str:
        """Return one line for people."""
        count = plural(self.segments, "segment")
        return f"its log is intact: {count}, up to revision {self.revision} at {format_timestamp(self.end)}"


def find_followed_base(
    store: Store, cluster: str, members: Sequence[Node], tell: Callable[[str], None]
) -> restoring.BaseSnapshot | None:
    """Return the snapshot whose log ``?latest`` restores; None if it takes no log. Raises StoreTrouble."""
    known = Forks.for_members(node.peer_urls for node in members)
    base = next(restoring.find_bases_of_any_tool(store, cluster, "", known=known))
    if not base.segments:
        return None
    for warning in base.warnings:
        tell(f"warning: {warning}")
    if base.faulty:
        tell(f"warning: {restoring.warning_about_faulty(base.faulty)}")
    return base


def verify_log(base: restoring.BaseSnapshot, snapshot: Path, identities: Sequence[Any]) -> VerifiedLog:
    """Apply a log to the plain file of its base, as a restore does. Raises Refused and StoreTrouble."""
    log = restoring.StoredLog(base, identities)
    try:
        with snapshot.open("rb") as file, scratch.create_file(snapshot.stat().st_size) as out:
            report = log.build(file, Recovery(), out)
    except OSError as error:
        raise Refused(f"cannot apply the log on this machine: {error}", reference="snapshot-unavailable") from error
    return VerifiedLog(len(base.segments), report.revision, rfc3339(log.end))

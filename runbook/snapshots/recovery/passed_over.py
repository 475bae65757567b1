"""The members whose data a database replaces, although no log shows that it continues them.

``--force-new-cluster`` begins another history. etcd logs its removals behind the commit on record, and a removal does
not reach a database that is past that index already. So only that member's log shows it for sure.
"""

from __future__ import annotations

from collections.abc import Sequence

from runbook.base.errors import Refused
from runbook.base.text import listed
from runbook.snapshots.recovery.account import RecoveryReport
from runbook.snapshots.recovery.disks import Disk
from runbook.snapshots.recovery.election import APART, Election
from runbook.snapshots.recovery.raft_order import figures


def by(used: Disk, disks: Sequence[Disk], chosen: Election) -> list[str]:
    """Return the members whose data is taken for an earlier state of the database of ``used``, without a proof."""
    own, winner = used.candidate(), next(disk for disk in disks if disk.name == chosen.winner).candidate()
    if winner.log and (used.name == winner.name or not own.is_past_its_log or not own.is_newer_than(winner.log_end)):
        return []
    others = (disk for disk in disks if disk is not used and (disk.log or disk.applied))
    return [disk.name for disk in others if chosen.standing[disk.name] not in APART]


def loss(used: str, others: Sequence[str]) -> str:
    """Say what may be lost."""
    return f"if {used} was started with --force-new-cluster, the last writes on {listed(others)} may be lost too"


def note(used: Disk, disks: Sequence[Disk], chosen: Election, account: RecoveryReport) -> None:
    """Warn of that loss. Raises Refused if the logs of a majority show that the database has left their history."""
    if not (others := by(used, disks, chosen)):
        return
    if chosen.complete:
        said = f"the only usable database, that of {used.name}, has entries that the logs of a majority lack"
        raise Refused(f"{said}; {figures([disk.candidate() for disk in disks])}", reference="members-disagree")
    do = "if it was, name the member whose data you want: member://NODE"
    account.note("passed-over", loss(used.name, others), do, names=others)

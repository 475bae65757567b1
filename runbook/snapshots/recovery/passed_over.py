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

_NAME_IT = "if --force-new-cluster was used, name the member whose data you want: member://NODE"


def by(used: Disk, disks: Sequence[Disk], chosen: Election) -> list[str]:
    """Return the members whose data is taken for an earlier state of the database of ``used``, without a proof."""
    winner = _winner(disks, chosen)
    if winner.log and not _has_left(used, winner):
        return []
    others = (disk for disk in _ours(disks, chosen) if disk is not used)
    return [disk.name for disk in others if disk.position != used.position or disk.entries.last > used.applied]


def loss(used: str, others: Sequence[str]) -> str:
    """Say what may be lost."""
    return f"if {used} was started with --force-new-cluster, the last writes on {listed(others)} may be lost too"


def dispute(usable: Sequence[Disk], disks: Sequence[Disk], chosen: Election) -> str:
    """Return why a person must choose, if each usable database has left the history of a majority's logs; else ""."""
    if chosen.complete and usable and all(_has_left(disk, _winner(disks, chosen)) for disk in usable):
        return f"the only usable database, that of {usable[0].name}, has entries that the logs of a majority lack"
    return ""


def note(used: Disk, disks: Sequence[Disk], chosen: Election, account: RecoveryReport) -> None:
    """Warn of the writes that the database of ``used`` may lack. Raises Refused for a :func:`dispute`."""
    if why := dispute([used], disks, chosen):
        raise Refused(f"{why}; {figures([disk.candidate() for disk in disks])}", reference="members-disagree")
    winner = _winner(disks, chosen)
    if others := by(used, disks, chosen):
        account.note("passed-over", loss(used.name, others), _NAME_IT, names=others)
    elif winner.log and (others := [d.name for d in _ours(disks, chosen) if d is not used and _has_left(d, winner)]):
        saw = f"the database of {listed(others)} has entries that the log of {winner.name} lacks; they are not restored"
        account.note("passed-over", saw, _NAME_IT, names=others)


def _winner(disks: Sequence[Disk], chosen: Election) -> Disk:
    return next(disk for disk in disks if disk.name == chosen.winner)


def _ours(disks: Sequence[Disk], chosen: Election) -> list[Disk]:
    return [disk for disk in disks if (disk.log or disk.applied) and chosen.standing[disk.name] not in APART]


def _has_left(disk: Disk, winner: Disk) -> bool:
    """Return True if another member's database has entries that neither its own log nor the winner's shows."""
    own = disk.candidate()
    return disk is not winner and own.is_past_its_log and own.is_newer_than(winner.candidate().log_end)

"""The members whose data a database replaces, although no log shows that it continues them.

``--force-new-cluster`` begins another history. etcd logs its removals behind the commit on record, and a removal does
not reach a database that is past that index already. So only that member's log shows it for sure.
"""

from __future__ import annotations

from collections.abc import Sequence

from runbook.base.errors import Refused
from runbook.base.text import listed
from runbook.snapshots.recovery.account import PassedOver, RecoveryReport
from runbook.snapshots.recovery.disks import Disk
from runbook.snapshots.recovery.election import APART, Election
from runbook.snapshots.recovery.raft_order import figures

_NAME_IT = "if --force-new-cluster was used, name the member whose data you want: member://NODE"


def by(used: Disk, disks: Sequence[Disk], chosen: Election) -> PassedOver:
    """Return what a restore from the database of ``used`` may lose, although another disk has it."""
    winner = _winner(disks, chosen)
    others = [disk for disk in _ours(disks, chosen) if disk is not used]
    if winner.log and not _is_ahead(used, winner):
        names = tuple(disk.name for disk in others if _is_ahead(disk, winner))
        loses = f"the data of {listed(names)} has entries that the log of {winner.name} lacks; they are not restored"
    else:
        names = tuple(d.name for d in others if d.position != used.position or d.entries.last > used.applied)
        loses = f"if any member was started with --force-new-cluster, the last writes on {listed(names)} may be lost"
    return PassedOver(names, loses) if names else PassedOver()


def note(used: Disk, disks: Sequence[Disk], chosen: Election, account: RecoveryReport) -> None:
    """Warn of the writes that the database of ``used`` may lack. Raises Refused for a :func:`dispute`."""
    if why := dispute(used, disks, chosen):
        raise Refused(f"{why}; {figures([disk.candidate() for disk in disks])}", reference="members-disagree")
    others = by(used, disks, chosen)
    if others.names:
        account.note("passed-over", others.loses, _NAME_IT, names=list(others.names))


def dispute(used: Disk, disks: Sequence[Disk], chosen: Election) -> str:
    """Return why a person must choose, if the best database has left the history of a majority's logs; else ""."""
    if chosen.complete and used in ahead(disks, chosen):
        return f"the only usable database, that of {used.name}, has entries that the logs of a majority lack"
    return ""


def ahead(disks: Sequence[Disk], chosen: Election) -> list[Disk]:
    """Return the disks of the elected cluster whose databases have entries that no log shows."""
    return [disk for disk in _ours(disks, chosen) if _is_ahead(disk, _winner(disks, chosen))]


def histories(usable: Sequence[Disk], disks: Sequence[Disk], chosen: Election) -> tuple[tuple[str, ...], ...]:
    """Group the members for a dispute, so that the first of each group has all writes of that group.

    A named member gets no other member's log. So a log that goes beyond every ``usable`` database stands apart.
    """
    alone = [disk for disk in usable if disk.candidate().is_past_its_log]
    ends = {disk: disk.candidate().log_end for disk in _ours(disks, chosen) if disk.log and disk not in alone}
    logged = sorted(ends, key=lambda disk: (disk in usable, ends[disk]), reverse=True)
    covered = [disk for disk in logged if ends[disk] <= ends[logged[0]]]
    groups = [*([disk] for disk in alone), covered, [disk for disk in logged if disk not in covered]]
    return tuple(tuple(disk.name for disk in group) for group in groups if group)


def _winner(disks: Sequence[Disk], chosen: Election) -> Disk:
    return next(disk for disk in disks if disk.name == chosen.winner)


def _ours(disks: Sequence[Disk], chosen: Election) -> list[Disk]:
    return [disk for disk in disks if (disk.log or disk.applied) and chosen.standing[disk.name] not in APART]


def _is_ahead(disk: Disk, winner: Disk) -> bool:
    """Return True if this database has entries that neither its own log nor the winner's shows."""
    own = disk.candidate()
    return own.is_past_its_log and own.is_newer_than(winner.candidate().log_end)

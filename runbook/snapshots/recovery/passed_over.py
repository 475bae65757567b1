"""The members whose data a database replaces, although no log shows that it continues them.

``--force-new-cluster`` begins another history. etcd logs its removals behind the commit on record, and a removal does
not reach a database that is past that index already. So only that member's log shows it for sure.
"""

from __future__ import annotations

from collections.abc import Sequence

from runbook.base.text import listed
from runbook.snapshots.recovery.account import PassedOver, RecoveryReport
from runbook.snapshots.recovery.disks import Disk
from runbook.snapshots.recovery.election import APART, Election, as_sources

_NEWER = "the data of {names} has entries that the log of {winner} lacks; they are not restored"
_DOUBTFUL = "if any member was started with --force-new-cluster, the last writes on {names} may be lost"
_NAME_IT = "if --force-new-cluster was used, name the member whose data you want: member://NODE"


def by(used: Disk, disks: Sequence[Disk], chosen: Election) -> PassedOver:
    """Return what a restore from the database of ``used`` may lose, although another disk has it.

    A database that is past its own log is read for that, if its figures do not decide.
    """
    winner = _winner(disks, chosen)
    others = [disk for disk in _ours(disks, chosen) if disk is not used]
    newer = []
    if winner.log and not _is_ahead(used, winner):
        newer = [disk.name for disk in others if _is_ahead(disk, winner)]
        doubtful = [disk.name for disk in others if disk.name not in newer and _may_have_left(disk, winner)]
    else:
        doubtful = [disk.name for disk in others if not _equals(disk, used)]
    loses = []
    if newer:
        loses.append(_NEWER.format(names=listed(newer), winner=winner.name))
    if doubtful:
        loses.append(_DOUBTFUL.format(names=listed(doubtful)))
    return PassedOver((*newer, *doubtful), "; ".join(loses))


def note(used: Disk, disks: Sequence[Disk], chosen: Election, account: RecoveryReport) -> None:
    """Warn of the writes that the database of ``used`` may lack."""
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
    """Group the members for a :func:`dispute`. A ``usable`` database that is past its own log stands alone."""
    alone = [disk for disk in usable if disk.candidate().is_past_its_log]
    logged = [disk.candidate() for disk in _ours(disks, chosen) if disk.log and disk not in alone]
    return (*((disk.name,) for disk in alone), *as_sources(logged, [disk.candidate() for disk in usable]))


def _winner(disks: Sequence[Disk], chosen: Election) -> Disk:
    return next(disk for disk in disks if disk.name == chosen.winner)


def _ours(disks: Sequence[Disk], chosen: Election) -> list[Disk]:
    return [disk for disk in disks if (disk.log or disk.applied) and chosen.standing[disk.name] not in APART]


def _is_ahead(disk: Disk, winner: Disk) -> bool:
    """Return True if this database has entries that neither its own log nor the winner's shows."""
    own = disk.candidate()
    return own.is_past_its_log and own.is_newer_than(winner.candidate().log_end)


def _may_have_left(disk: Disk, winner: Disk) -> bool:
    """Return True unless a log shows that this database, which is not ahead, is an earlier state of the winner's."""
    own = disk.candidate()
    if not own.is_past_its_log or disk.skimmed:
        return False
    if own.log and own.log.last_term == own.database.term:  # a forced member takes writes only in a new term
        return False
    return not winner.log or disk.applied < winner.log.first_index or disk.may_contradict(winner.entries)


def _equals(disk: Disk, used: Disk) -> bool:
    """Return True if this disk has exactly the data of the database that is used."""
    if disk.position != used.position or disk.entries.last > used.applied:
        return False
    own, theirs = disk.fingerprint(), used.fingerprint()
    return bool(own and theirs and own.agrees(theirs))

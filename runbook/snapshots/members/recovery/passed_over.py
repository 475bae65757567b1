"""The members whose data a database replaces, although no log shows that it continues them.

``--force-new-cluster`` begins another history. etcd logs its removals behind the commit on record, and a removal does
not reach a database that is past that index already. So only that member's log shows it for sure.
"""

from collections.abc import Sequence

from runbook.base.text import listed
from runbook.plan.recovery_report import RecoveryReport
from runbook.snapshots.members.recovery.disks import Disk
from runbook.snapshots.members.recovery.election import OUTSIDE_HISTORY, group_as_sources
from runbook.snapshots.members.recovery.note_texts import PassedOver
from runbook.snapshots.members.recovery.raft_order import Election, Standing

_NEWER = "the data of {names} has entries that the {source} lacks; they are not restored"
_DOUBTFUL = "if any member was started with --force-new-cluster, the last writes on {names} may be lost"
_NAME_IT = "if --force-new-cluster was used, make sure that this is the data you want; member://NODE takes another's"


def find_passed_over(used: Disk, disks: Sequence[Disk], election: Election) -> PassedOver:
    """Return what a restore from the database of ``used`` may lose, although another disk has it.

    A database that is past its own log is read for that, if its figures do not decide.
    """
    winner = _winner(disks, election)
    others = [disk for disk in _disks_of_history(disks, election) if disk is not used]
    if winner.log and not is_rival(used, winner, election):
        source, others = f"log of {winner.name}", [disk for disk in others if is_rival(disk, winner, election)]
        newer = [disk.name for disk in others if _is_ahead(disk, winner)]
    else:
        source, end = f"database of {used.name}", max(used.candidate().end, winner.candidate().log_end)
        newer = [disk.name for disk in others if disk.candidate().is_newer_than(end)]
    doubtful = [disk.name for disk in others if disk.name not in newer and not _has_same_data(disk, used)]
    loses = []
    if newer:
        loses.append(_NEWER.format(names=listed(newer), source=source))
    if doubtful:
        loses.append(_DOUBTFUL.format(names=listed(doubtful)))
    return PassedOver((*newer, *doubtful), "; ".join(loses))


def note_passed_over(used: Disk, disks: Sequence[Disk], election: Election, report: RecoveryReport) -> None:
    """Warn of the writes that the database of ``used`` may lack."""
    others = find_passed_over(used, disks, election)
    if others.names:
        report.add_note("passed-over", others.loses, _NAME_IT, names=list(others.names))


def find_dispute(used: Disk, disks: Sequence[Disk], election: Election) -> str:
    """Return why a person must choose, if the best database has left the history of a majority's logs; else ""."""
    if election.complete and _is_ahead(used, _winner(disks, election)):
        return f"the only usable database, that of {used.name}, has entries that the logs of a majority lack"
    return ""


def is_rival(disk: Disk, winner: Disk, election: Election) -> bool:
    """Return True unless a log shows that this database is a state of the winner's log."""
    candidate = disk.candidate()
    if _is_ahead(disk, winner):
        return True
    if not candidate.is_past_its_log or disk.is_skimmed:
        return False
    if election.standing[disk.name] is Standing.SAME and not candidate.may_hide_a_fork:
        return False
    return not winner.log or disk.applied < winner.log.first_index or disk.may_contradict(winner)


def group_histories(usable: Sequence[Disk], disks: Sequence[Disk], election: Election) -> tuple[tuple[str, ...], ...]:
    """Group the members for a :func:`find_dispute`. A ``usable`` database that is past its own log stands alone."""
    alone = [disk for disk in usable if disk.candidate().is_past_its_log]
    logged = [disk.candidate() for disk in _disks_of_history(disks, election) if disk.log and disk not in alone]
    return (*((disk.name,) for disk in alone), *group_as_sources(logged, [disk.candidate() for disk in usable]))


def _winner(disks: Sequence[Disk], election: Election) -> Disk:
    return next(disk for disk in disks if disk.name == election.winner)


def _disks_of_history(disks: Sequence[Disk], election: Election) -> list[Disk]:
    return [
        disk for disk in disks if (disk.log or disk.applied) and election.standing[disk.name] not in OUTSIDE_HISTORY
    ]


def _is_ahead(disk: Disk, winner: Disk) -> bool:
    """Return True if this database has entries that neither its own log nor the winner's shows."""
    candidate = disk.candidate()
    return candidate.is_past_its_log and candidate.is_newer_than(winner.candidate().log_end)


def _has_same_data(disk: Disk, used: Disk) -> bool:
    """Return True if this disk has exactly the data of the database that is used."""
    if disk.position != used.position or disk.candidate().log_end[1] > used.applied:
        return False
    fingerprint = disk.read_fingerprint()
    return bool(fingerprint and (used_fingerprint := used.read_fingerprint()) and fingerprint.agrees(used_fingerprint))

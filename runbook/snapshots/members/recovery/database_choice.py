"""The one choice of the database that an election's log is applied to. For ``member://``, rollback and triage."""

import contextlib
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from runbook.base.errors import Refused
from runbook.base.text import listed
from runbook.snapshots.members.recovery import databases, dissent, passed_over
from runbook.snapshots.members.recovery.disks import Disk
from runbook.snapshots.members.recovery.raft_order import Election, Standing, describe_figures
from runbook.snapshots.sources.copies.copy import Copy, CopyKind
from runbook.snapshots.sources.copies.ranking import rank

_DATA_REFUSALS = ("members-disagree", "member-data-unreadable")
_ONLY_ETCD_CAN_APPLY = ("wal-needs-auth", "wal-ambiguous")


class Disputed(Refused):
    """Only a person can choose between the ``sides``, each of which lists its members."""

    def __init__(self, why: str, sides: Sequence[tuple[str, ...]], disks: Sequence[Disk]) -> None:
        super().__init__(
            f"{why}; {describe_figures([disk.candidate() for disk in disks])}", reference="members-disagree"
        )
        self.why, self.sides = why, tuple(sides)


@dataclass(frozen=True)
class Shortlist:
    """The ``usable`` databases of all ``disks``, after their election. Methods raise Refused.

    ``is_named``: a person has chosen the winner, whose database is then only compared with the others.
    ``keeps_own_log``: the database will get no other member's log. ``full_election`` is the election before any disk
    was ruled out, if one was.
    """

    disks: Sequence[Disk]
    usable: Sequence[Disk]
    election: Election
    is_named: bool = False
    keeps_own_log: bool = False
    full_election: Election | None = None

    @property
    def winner(self) -> Disk:
        """The disk whose log is applied."""
        return next(disk for disk in self.disks if disk.name == self.election.winner)

    def rank_disks(self) -> list[Disk]:
        """Return the disks whose databases may fit the winner's log, the best first; of equal ones, the cheapest."""
        winner = self.winner
        fitting = [disk for disk in self.usable if disk is winner or self._may_fit_log(disk)] or list(self.usable)
        fitting.sort(key=lambda disk: (disk.is_cached(), disk is winner, disk.applied), reverse=True)
        by_name = {disk.name: disk for disk in fitting}
        ranked = rank([self._as_copy(disk) for disk in fitting]).copies
        return [by_name[copy.source] for copy in sorted(ranked, key=lambda copy: bool(copy.withheld))]

    def _may_fit_log(self, disk: Disk) -> bool:
        may_share_history = self.election.standing[disk.name] in (Standing.SAME, Standing.NO_LOG)
        return may_share_history and bool(disk.log or disk.applied)

    def _as_copy(self, disk: Disk) -> Copy:
        """Describe the state that a database has once the log is applied. One that is ahead of the log stays so."""
        end, obeyed, withheld = self.winner.candidate().log_end, "", ""
        is_ahead = disk.candidate().is_newer_than(end)
        if disk is self.winner and (self.is_named or (self.keeps_own_log and self.election.complete)):
            obeyed = "it was named, or its own log has every write"
        elif is_ahead and self.election.complete:
            withheld = "it has entries that the logs of a majority lack"
        else:
            if not disk.log and disk is not self.winner:
                withheld = "no log of its own vouches for it"
            if is_ahead:
                end = (disk.position.term or end[0], disk.applied)
        return Copy(disk.name, CopyKind.MEMBER, history=self.winner.name, log_end=end, obeyed=obeyed, withheld=withheld)

    @contextlib.contextmanager
    def open_best(self) -> Iterator[databases.ChosenDatabase]:
        """Yield the best database that is verified and not outvoted, with the log applied. Also raises OSError."""
        ordered, only_first = self.rank_disks(), self.is_named or self.keeps_own_log
        with databases.open_trusted(ordered, self.winner, self.election.committed, only_first=only_first) as choice:
            if not self.is_named:
                self._weigh_dissent(choice)
                self._require_undisputed(choice.disk)
            yield choice

    def choose_best(self) -> tuple[Disk, str]:
        """Return the disk that :meth:`open_best` would choose, and why it could not be verified, or "".

        This is for a caller that needs no copy of the database.
        """
        try:
            with self.open_best() as choice:
                return choice.disk, ""
        except OSError as error:
            why = str(error)
        except Refused as error:
            if error.reference not in _ONLY_ETCD_CAN_APPLY:
                raise
            why = error.message
        return self._require_undisputed(self.rank_disks()[0]), why

    def choose_among_verified(self) -> Disk:
        """Return the best disk, if each database was verified with its own log and compared with the others.

        The databases are read again only where a member's own log cannot vouch for one of them. The only refusal that
        this method raises is Disputed.
        """
        ordered = self.rank_disks()
        try:
            if self._needs_vote(ordered):
                return self.choose_best()[0]
        except Disputed:
            raise
        except Refused as error:
            if error.reference in _DATA_REFUSALS and not any(disk.is_host_silent for disk in ordered):
                raise self._dispute("no database agrees with both the freshest log and the other databases") from error
        return self._require_undisputed(ordered[0])

    def _needs_vote(self, ordered: Sequence[Disk]) -> bool:
        winner = self.winner
        if not any(disk.log for disk in self.disks) or any(disk.is_skimmed for disk in (winner, *ordered)):
            return False
        if ordered[0] is not winner and ordered[0].candidate().is_past_its_log:
            return True
        voting = (disk for disk in ordered if _may_vote(disk, winner))
        return len(ordered) > 1 and any(passed_over.is_rival(disk, winner, self.election) for disk in voting)

    def _weigh_dissent(self, choice: databases.ChosenDatabase) -> None:
        """Let the larger side replace the smaller one only if its objects allow that."""
        agreeing, dissenting = (choice.disk.name, *choice.confirmed_by), tuple(disk.name for disk in choice.dissenters)
        difference = f"the database of {choice.disk.name} has other data than that of {listed(dissenting)}"
        for other in choice.dissenters:
            chosen_holdings, other_holdings = dissent.read_both_holdings(choice.disk, other, self.winner.entries)
            if not choice.confirmed_by and len(dissenting) > 1 and other_holdings.outweighs(chosen_holdings):
                raise Refused(difference, reference="member-data-unreadable")
            if not (choice.confirmed_by and chosen_holdings.outweighs(other_holdings)):
                raise Disputed(
                    f"{difference}: {dissent.describe_difference(chosen_holdings, other_holdings)}",
                    (agreeing, dissenting),
                    self.disks,
                )
            if lacks := chosen_holdings.describe_lack(other_holdings):
                choice.gives_up[other.name] = lacks

    def _require_undisputed(self, used: Disk) -> Disk:
        if not self.is_named and (
            why := passed_over.find_dispute(used, self.disks, self.full_election or self.election)
        ):
            raise self._dispute(why)
        return used

    def _dispute(self, why: str) -> Disputed:
        return Disputed(why, passed_over.group_histories(self.usable, self.disks, self.election), self.disks)


def _may_vote(disk: Disk, winner: Disk) -> bool:
    """Return False for an older database without a log that the winner's log does not reach: the vote leaves it out."""
    is_reached = bool(winner.log and winner.log.first_index <= disk.applied)
    return bool(disk.log) or is_reached or disk.candidate().is_newer_than(winner.candidate().log_end)

"""The recorded forks of a cluster's history, and which data they have given up. Pure.

Each restore and each late rollback continues some data, its source, and so gives up every write after that source. It
also begins a new branch of the history. The last fork's branch is the present one. Going back from there, each fork's
source says which earlier branch still counts, and up to which revision. All else is given up. A rollback's source is
the end of an earlier branch, so it brings that branch's writes back without a rule of its own.
"""

from collections.abc import Iterable
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from functools import cached_property
from typing import NamedTuple

from runbook.base.text import utc

CLOCK_TOLERANCE = 300
"""Seconds by which two machines may date the same moment."""
_SAFE_MARGIN = 1_000_000
"""A branch that begins so far above the known revisions is also above those that were written until the outage."""
_FIRST_BRANCH = -1
"""The number of the branch before all forks. Each other branch has the position of the fork that began it."""


class DataPoint(NamedTuple):
    """Where some data ends. ``last_write`` is in seconds since 1970. It and ``uid`` are empty if unknown."""

    revision: int
    last_write: int = 0
    uid: str = ""


@dataclass(frozen=True)
class Fork:
    """One restore or late rollback. Times are in seconds since 1970."""

    run: str
    generation: int
    """0 for the run's restore. Its late rollbacks count from 1."""
    at: int
    """When the data was replaced. The old data has no later write, and the new data no earlier one of its own."""
    by: str
    source_revision: int
    """The writes after this revision were given up."""
    first_revision: int
    """The revision at which the new branch begins."""
    source_written: int = 0
    """The source's last write; 0 if unknown."""
    replaced_revision: int = 0
    """The highest revision that the run has seen in the replaced data; 0 if it has seen none."""
    cluster_uid: str = ""
    peer_urls: tuple[str, ...] = ()
    """Those of the members whose data was replaced."""
    in_place: bool = False
    """Whether the run's snapshot was taken from those members. If it was not, they may be a clone."""
    cluster_was_down: bool = field(default=False, compare=False)
    """True if it is known that no API server served the replaced data, so the restore was not to undo a mistake."""

    @property
    def kind(self) -> str:
        """The word for it in messages and in JSON."""
        return "rollback" if self.generation else "restore"

    @property
    def time(self) -> datetime:
        """When the data was replaced."""
        return datetime.fromtimestamp(self.at, UTC)

    def __str__(self) -> str:
        return f"the {self.kind} of {utc(self.time)} (run {self.run}, by {self.by})"

    def may_be_of(self, cluster_uid: str) -> bool:
        """Return True unless it is known to be a fork of another cluster."""
        return not (cluster_uid and self.cluster_uid) or cluster_uid == self.cluster_uid

    def describe_effect(self) -> str:
        """Say what it has done, as a sentence."""
        return (
            f"{self} went back to revision {self.source_revision}, and the cluster went on at revision "
            f"{self.first_revision}"
        )

    def happened_on(self, peer_urls: Iterable[str]) -> bool:
        """Return True if it has replaced the data of one of these members."""
        return not set(self.peer_urls).isdisjoint(peer_urls)


class UnusedRecord(NamedTuple):
    """A file with forks that could not be used. ``problem`` continues a sentence that begins with its ``url``."""

    url: str
    problem: str
    is_from_later_release: bool = False


class Cut(NamedTuple):
    """The last revision of a branch that still counts, and the fork that has given up the later ones."""

    revision: int
    fork: Fork


@dataclass(frozen=True)
class Forks:
    """What is known of one cluster's forks. ``peer_urls`` are those of its members, if a plan names them."""

    recorded: tuple[Fork, ...] = ()
    """The oldest first."""
    peer_urls: frozenset[str] = frozenset()
    unused: tuple[UnusedRecord, ...] = ()
    unconfirmed: tuple[Fork, ...] = ()
    """Those of the recorded forks that only a store knows, although its files must be signed. Records never are."""

    @classmethod
    def for_members(cls, peer_urls_by_member: Iterable[Iterable[str]]) -> Forks:
        """Return an empty collection for the cluster with these members."""
        return cls(peer_urls=frozenset(url for urls in peer_urls_by_member for url in urls))

    def add(self, forks: Iterable[Fork], unused: Iterable[UnusedRecord] = ()) -> Forks:
        """Return these forks with further ones. A restore onto a clone gives up nothing of the original."""
        own = [fork for fork in forks if fork.in_place or fork.happened_on(self.peer_urls)]
        by_id = {(fork.run, fork.generation): fork for fork in (*own, *self.recorded)}
        in_order = sorted(by_id.values(), key=lambda fork: (fork.at, fork.first_revision))
        return replace(self, recorded=tuple(in_order), unused=tuple(dict.fromkeys((*self.unused, *unused))))

    def doubting_those_beyond(self, known: Forks) -> Forks:
        """Return these forks, of which those that ``known`` lacks are unconfirmed."""
        further = (fork for fork in self.recorded if fork not in known.recorded)
        return replace(self, unconfirmed=(*self.unconfirmed, *further))

    @property
    def confirmed(self) -> Forks:
        """These forks without the unconfirmed ones."""
        recorded = tuple(fork for fork in self.recorded if fork not in self.unconfirmed)
        return replace(self, recorded=recorded, unconfirmed=())

    def find_cut(self, data: DataPoint) -> Cut | None:
        """Return where this data's branch was cut; None if nothing on record has ended that branch.

        Data that was still written after a fork shows that the fork has not ended its branch: the fork was on a clone
        with the same addresses, or somebody has gone back without a record. Revisions that the run has itself seen in
        the replaced data are from before the fork, whatever the clocks say.
        """
        forks = [fork for fork in self.recorded if fork.may_be_of(data.uid)]
        while cut := _Branches(tuple(forks)).find_cut(data):
            was_seen = data.revision <= cut.fork.replaced_revision
            if was_seen or data.last_write <= cut.fork.at + CLOCK_TOLERANCE:
                return cut
            forks.remove(cut.fork)
        return None

    def find_giver(self, data: DataPoint) -> Fork | None:
        """Return the fork that has given up some of this data's writes, or None."""
        cut = self.find_cut(data)
        return cut.fork if cut and data.revision > cut.revision else None

    def find_replacer(self, data: DataPoint) -> Fork | None:
        """Return the fork that has replaced this data on the hosts; None if the data is of the present branch."""
        return _Branches(tuple(fork for fork in self.recorded if fork.may_be_of(data.uid))).find_replacer(data)

    def why_given_up(self, data: DataPoint) -> str:
        """Return why this data must not be chosen; "" if no fork has given up any of its writes."""
        fork = self.find_giver(data)
        return f"it has writes that were given up by {fork}" if fork else ""


NO_FORKS = Forks()


@dataclass(frozen=True)
class _Branches:
    """The branches that one cluster's ``forks`` have made. The oldest fork is first."""

    forks: tuple[Fork, ...]

    def find_cut(self, data: DataPoint) -> Cut | None:
        """Walk from the present branch back to the data's. A branch that the walk skips is given up as a whole."""
        wanted = self._find_branch(data, len(self.forks))
        branch = len(self.forks) - 1
        while branch > wanted:
            fork = self.forks[branch]
            branch = self._find_branch(DataPoint(fork.source_revision, self._date_source(branch)), branch)
            if branch <= wanted:
                return Cut(fork.source_revision if branch == wanted else 0, fork)
        return None

    def find_replacer(self, data: DataPoint) -> Fork | None:
        """Return the fork that follows the data's branch, or None."""
        following = self._find_branch(data, len(self.forks)) + 1
        return self.forks[following] if following < len(self.forks) else None

    def _date_source(self, position: int) -> int:
        fork = self.forks[position]
        return fork.source_written or fork.at

    def _find_branch(self, data: DataPoint, count: int) -> int:
        """Return the branch that has this data, among those of the first ``count`` forks."""
        for position in reversed(range(count)):
            fork = self.forks[position]
            is_later = position not in self._reusing_revisions or data.last_write >= fork.at
            if data.revision >= fork.first_revision and is_later:
                return position
        return _FIRST_BRANCH

    @cached_property
    def _reusing_revisions(self) -> set[int]:
        """The forks whose bump has not cleared the earlier revisions. Only a date tells their data from the old."""
        positions = set()
        highest = 0
        for position, fork in enumerate(self.forks):
            highest = max(highest, fork.source_revision, fork.replaced_revision)
            if fork.first_revision - highest < _SAFE_MARGIN:
                positions.add(position)
            highest = max(highest, fork.first_revision)
        return positions

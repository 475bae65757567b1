"""What a way out is. Each one is a file in ``ways/``."""

from abc import ABC, abstractmethod
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field, replace
from enum import IntEnum, auto
from typing import ClassVar, Literal

from runbook.base.errors import NextStep
from runbook.base.text import list_first_few
from runbook.control_plane.facts.cause import Cure, Need, Problem
from runbook.control_plane.facts.records.etcd import ClusterFacts, MemberDataState, MemberFacts, list_names
from runbook.control_plane.facts.records.gaps import Blocker
from runbook.plan.repair import Repair
from runbook.snapshots.sources import newer_copies
from runbook.snapshots.sources.copies.copy import CopyKind
from runbook.snapshots.sources.copies.timing import Timing
from runbook.triage.situation import Situation


class Rank(IntEnum):
    """How soon an open way should be taken."""

    DEADLINE = auto()
    """Writes are lost until it is taken."""
    NEEDED_FIRST = auto()
    """Other ways depend on it."""
    REPAIR = auto()
    BEST_RESTORE = auto()
    """A restore that keeps or cures more than the others."""
    RESTORE = auto()
    OTHERWISE = auto()
    """The answer if no way cures a fault. There is always one of this rank, or of a better one."""
    HELD_BACK = auto()
    """It would be recommended, but the source that the user has named could not be read, and may be newer."""
    BEST_OFFER = auto()
    OFFER = auto()
    """Neither is ever recommended: it rests on a person's choice, or nothing proves that it is needed."""


@dataclass(frozen=True)
class LostWrites:
    """Writes that a way gives up although a disk may have them: those of some members, or those after a revision."""

    id: Literal["empty-cluster", "other-cluster", "after-log-damage", "after-revision", "passed-over"]
    members: tuple[str, ...] = ()
    revision: int = 0


@dataclass(frozen=True)
class Way:
    """The judgement of one way. ``why`` says why it is open or closed, ``why_not`` why an open one is not the first.

    A restore has a ``source``, if one is known. If runbook can carry the way out, it has a ``plan`` file, and a repair
    also that plan's ``digest``. A step without a command is work for a person.
    """

    id: Cure
    open: bool
    why: str
    why_not: str = ""
    loses: str = ""
    outage: str = ""
    source: str = ""
    plan: str = ""
    steps: tuple[NextStep, ...] = ()
    digest: str = ""
    losses: tuple[LostWrites, ...] = ()
    """What ``loses`` says, for programs."""
    extract: str = ""
    """The command that saves a deleted namespace's objects from ``source``, without a restore."""
    before_extract: str = ""
    """The command that writes the hosts for ``extract``, if the restore's plan is not written yet."""
    rank: Rank = Rank.OFFER
    remark: str = ""
    """The part of ``why`` that neither the problems nor the source say. The verdict shows only this part."""
    blocked_by: tuple[Blocker, ...] = ()

    @property
    def downloads(self) -> bool:
        """Whether its source needs a database, a log or a snapshot from a host or a store."""
        return ("://" in self.source and not self.source.startswith("file://")) or "until=" in self.source


@dataclass
class Work:
    """``repairs`` can run now. ``by_hand`` is work for a person, after which triage may find more."""

    repairs: list[Repair] = field(default_factory=list)
    by_hand: list[str] = field(default_factory=list)


class WayRule(ABC):
    """The rule of one way. Pure."""

    id: ClassVar[Cure]
    title: ClassVar[str]
    open_if: ClassVar[str]
    lost: ClassVar[str] = "nothing"
    """Both are for the manual."""
    needs: ClassVar[frozenset[Need]] = frozenset()
    """Of each host that it changes."""
    chooses_data: ClassVar[bool] = True
    """Whether it relies on the election. Such a way is closed while histories compete."""
    needs_members: ClassVar[bool] = True
    """Whether it is closed if the hosts' settings do not show etcd's members."""

    @abstractmethod
    def judge(self, situation: Situation) -> Way:
        """Return whether the way is open, how urgent it is, and what it loses."""

    def plan_work(self, situation: Situation) -> Work:
        """Return the entries of the open way's repair plan, and what only a person can do."""
        return Work()

    def stops_empty_cluster(self, situation: Situation, way: Way) -> bool:
        """Return True if its plan can run at once, and makes a fence needless."""
        return False

    def rule_out(self, why: str) -> Way:
        """Return this way as one that is ruled out."""
        return Way(self.id, False, why)

    def offer(
        self, rank: Rank, why: str, *, outage: str, loses: str = "nothing", why_not: str = "", remark: str = ""
    ) -> Way:
        """Return this way as one that can be taken."""
        return Way(
            self.id, True, why, why_not or "the recommended option comes first", loses, outage, rank=rank, remark=remark
        )


STARTING_WAYS = (Cure.RESTART, Cure.RENEW, Cure.REISSUE, Cure.REVERT, Cure.READDRESS)
"""The ways that start members on their own data."""
ONLY_EDITS = "no data; only the later edits of these manifests"
NO_LOGIN = "the repair needs a healthy member: fix the login on one, and name it with --host"


def find_unverified_starters(way: Way, situation: Situation) -> list[MemberFacts]:
    """Return the members that an open way brings into service on data of their own that was not verified."""
    if way.id not in STARTING_WAYS:
        return []
    return [
        member
        for member in situation.cluster.members
        if member.data is MemberDataState.UNKNOWN and not (member.is_silent or member.answers)
    ]


def with_proven_loss(way: Way, situation: Situation) -> Way:
    """Say on what it depends that a way loses nothing, unless that is proven."""
    cluster = situation.cluster
    only_writes_files = cluster.needs_restore and way.id in (Cure.RENEW, Cure.REISSUE)
    starts = (
        way.id in STARTING_WAYS
        and way.loses in (WayRule.lost, ONLY_EDITS)
        and not (cluster.has_quorum or only_writes_files)
    )
    if starts and (writes := describe_lacked_writes(cluster, cluster.survivor)):
        edits = "; also the later edits of these manifests" if way.loses == ONLY_EDITS else ""
        return replace(way, loses=f"{writes}: those writes stay in that copy, but etcd starts without them{edits}")
    if way.loses == WayRule.lost and (members := find_unverified_starters(way, situation)):
        hint = "; --deep checks that" if any(member.unread for member in members) else ""
        return replace(way, loses=f"nothing, if the data of {list_names(members)} is intact{hint}")
    return way


def describe_lacked_writes(cluster: ClusterFacts, source: str) -> str:
    """Name the writes in other copies that this source lacks, unless a restore has given them up; "" without any."""
    parts = []
    for timing, writes in ((Timing.NEWER, "the newer writes"), (Timing.OLDER, "the writes of an older history")):
        places = []
        for copy in cluster.copies_lacked_by(source, timing):
            if cluster.dispute and copy.kind is CopyKind.MEMBER:  # the other side of a split brain is named as that
                continue
            is_stranger = cluster.may_be_of_other_cluster(copy, source)
            places.append(newer_copies.name_copy(copy.source, other_cluster=is_stranger))
        if places:
            parts.append(f"{writes} in {list_first_few(places, 2)}")
    return ", and ".join(parts)


def advise_against_old_data(situation: Situation) -> list[str]:
    """Return the work that keeps etcd from serving data that needs a restore, once it has valid certificates."""
    if not situation.cluster.needs_restore:
        return []
    work = []
    for member in situation.cluster.members:
        process = situation.process(member)
        stays_down = process.is_stopped and (process.is_switched_off or process.is_fenced or process.moved_manifest)
        if not (stays_down or member.is_broken):
            work.append(advise_stopping_etcd(situation, member, "with new certificates, it would serve its old data"))
    return work


def by_hand(work: str) -> NextStep:
    """Return a step that has no command."""
    return NextStep("", work)


def advise_stopping_etcd(situation: Situation, member: MemberFacts, why: str) -> str:
    """Return the work of stopping a member, with the commands for its host."""
    work = f"stop etcd on {member.name}: {why}"
    halt = situation.process(member).stop_commands
    return f"{work}; there, type `{'; '.join(halt)}`" if halt else work


def join_evidence(problems: Iterable[Problem]) -> str:
    """Join the evidence of problems."""
    return "; ".join(problem.evidence for problem in problems)


def make_repair(
    kind: type[Repair], situation: Situation, member: MemberFacts, then_start: tuple[str, ...] = ()
) -> Repair:
    """Return a repair of one host. A moved manifest returns only where etcd is meant to run."""
    process = situation.process(member)
    moved = process.moved_manifest if kind.revives_etcd else ""
    return kind(member.name, moved, process.config_file, then_start=then_start)


def list_separate_cluster_losses(members: Sequence[MemberFacts]) -> tuple[LostWrites, ...]:
    """Return what is lost with the data of those members that have a cluster of their own."""
    empty = tuple(member.name for member in members if member.data is MemberDataState.EMPTY)
    other = tuple(member.name for member in members if member.data is MemberDataState.FOREIGN)
    return tuple(
        loss for loss in (LostWrites("empty-cluster", empty), LostWrites("other-cluster", other)) if loss.members
    )


class NextTriage(NextStep):
    """The same triage again. A screen says so in words, because the command is long, and the user has just typed it."""

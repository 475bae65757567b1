"""The verdict on one seed. It knows no expected way: only what etcd acknowledged, and what it has now. Pure."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from itertools import pairwise

ELECTION = 10.0
"""Seconds without an answer that are no lost quorum yet. An election takes two, and a busy machine is slower."""


@dataclass(frozen=True)
class Write:
    """An acknowledged write. Its value is unique. ``apart``: the cluster that took it did not have our data."""

    value: str
    host: str
    revision: int
    at: float
    apart: bool = False


@dataclass(frozen=True)
class Loss:
    """An entry of a way's ``losses``, which counts for the writes before ``until``."""

    id: str
    members: Sequence[str] = ()
    revision: int = 0
    until: float = float("inf")

    def covers(self, write: Write, holders: set[str], before_damage: bool) -> bool:
        """``holders``: the hosts whose disks had the write, and "backup". Revision 0 means "after the backup"."""
        later = write.revision > self.revision if self.revision else "backup" not in holders
        return write.at < self.until and {
            "after-revision": later and not write.apart,
            "empty-cluster": write.host in self.members and write.apart,
            "other-cluster": write.host in self.members and holders <= set(self.members),
            "after-log-damage": bool(holders) and holders <= set(self.members) and not before_damage,
        }.get(self.id, False)


@dataclass(frozen=True)
class Command:
    """A command of the responder, and its own words about the service.

    ``outage``: when a restore's outage began. ``warned``: when each warning about an interrupted API came.
    """

    words: str
    began: float
    ended: float
    code: int = 0
    outage: float = float("inf")
    warned: Sequence[float] = ()


@dataclass(frozen=True)
class State:
    """What etcd and the API servers answer. All but ``answers`` is of the members that have our data and a quorum."""

    serving: Sequence[str] = ()
    ready: Sequence[str] = ()
    voters: Sequence[str] = ()
    learners: int = 0
    hashes: int = 0
    """How many different hashes these members have at one revision."""
    alarms: Sequence[str] = ()
    missing: Sequence[str] = ()
    """Objects of the cluster that are gone."""
    values: frozenset[str] = frozenset()
    """The written values that every one of these members has."""


@dataclass(frozen=True)
class Outcome:
    """All that was seen of one seed. ``had`` and ``has``: the values in each host's files, and in the backup.

    ``had`` is from the moment ``broken``, at which the responder began. ``has`` is without what was set aside since.
    ``undamaged`` are the values in the part of a log that no fault has changed. ``served`` are the moments at which a
    quorum with our data answered. ``api_hosts`` are given if they are not the members' ``hosts``.
    """

    hosts: Sequence[str]
    before: State
    after: State
    recommended: str
    broken: float = 0.0
    writes: Sequence[Write] = ()
    had: Mapping[str, frozenset[str]] = field(default_factory=dict)
    has: Mapping[str, frozenset[str]] = field(default_factory=dict)
    losses: Sequence[Loss] = ()
    commands: Sequence[Command] = ()
    served: Sequence[float] = ()
    undamaged: frozenset[str] = frozenset()
    api_hosts: Sequence[str] = ()
    refused: Sequence[str] = ()


class End(StrEnum):
    HEALTHY = "healthy"
    INVESTIGATE = "investigate"
    ELSEWHERE = "elsewhere"


@dataclass(frozen=True)
class Verdict:
    """``unnamed`` and ``named`` are the values that are gone. ``amiss`` says why the cluster is not healthy."""

    end: End
    unnamed: list[str]
    named: list[str]
    quorum_lost: list[str]
    amiss: list[str]
    refused: list[str]

    @property
    def passed(self) -> bool:
        return self.end is not End.ELSEWHERE and not (self.unnamed or self.quorum_lost or self.refused)


def judge(seen: Outcome) -> Verdict:
    unnamed, named = [], []
    for write, holders in _gone(seen):
        covered = any(loss.covers(write, holders, write.value in seen.undamaged) for loss in seen.losses)
        (named if covered else unnamed).append(write.value)
    amiss = list(_amiss(seen))
    worse = set(seen.before.serving) - set(seen.after.serving) or set(seen.before.ready) - set(seen.after.ready)
    if seen.recommended == "nothing" and not amiss:
        end = End.HEALTHY
    else:
        end = End.INVESTIGATE if seen.recommended == "investigate" and not (worse or unnamed) else End.ELSEWHERE
    return Verdict(end, unnamed, named, list(_quorum_lost(seen)), amiss, list(seen.refused))


def _gone(seen: Outcome) -> Iterator[tuple[Write, set[str]]]:
    """If the responder has not come to an end, files count too. The backup does so only while no cluster serves."""
    finished = seen.recommended == "nothing" and seen.after.serving
    files = (values for place, values in seen.has.items() if place != "backup" or not seen.after.serving)
    left = seen.after.values if finished else seen.after.values.union(*files)
    for write in seen.writes:
        holders = {place for place, values in seen.had.items() if write.value in values}
        if (holders or write.at >= seen.broken) and write.value not in left:
            yield write, holders


def _quorum_lost(seen: Outcome) -> Iterator[str]:
    """A silence counts against the command in which it begins, unless that has announced it by then.

    An outage or a warning excuses one silence. After a warning, the service must be back when the command ends.
    """
    moments = [*sorted(seen.served), max((command.ended for command in seen.commands), default=0.0)]
    for command in seen.commands:
        excuses = sorted([(command.outage, float("inf")), *((at, command.ended) for at in command.warned)])
        for number, (last, next_) in enumerate(pairwise(moments), 2):
            if not command.began <= last < command.ended or next_ - last <= ELECTION:
                continue
            back = next_ if number < len(moments) else float("inf")
            if fitting := [(at, until) for at, until in excuses if at <= last + ELECTION and back <= until + ELECTION]:
                excuses.remove(fitting[0])
            else:
                yield f"{next_ - last:.0f} s, from {last - command.began:.0f} s into {command.words}"


def _amiss(seen: Outcome) -> Iterator[str]:
    after, hosts = seen.after, seen.hosts
    for what, found, wanted in (
        ("serving", after.serving, hosts),
        ("ready", after.ready, seen.api_hosts or hosts),
        ("voters", after.voters, hosts),
    ):
        if sorted(found) != sorted(wanted):
            yield f"{what}: {' '.join(sorted(found)) or 'none'}"
    if after.learners:
        yield "a learner is left"
    if after.hashes > 1:
        yield "the hashes differ"
    yield from (f"alarm {alarm}" for alarm in after.alarms)
    yield from (f"{key} is gone" for key in after.missing)

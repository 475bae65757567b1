"""The base of checks that judge facts, and how they get at them."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, ClassVar, Generic, cast

from runbook.hosts.commands import is_api_host, is_member, is_node
from runbook.model.check import Answers, Check
from runbook.model.finding import Finding, Severity
from runbook.model.plan import Node, Plan, Worker
from runbook.model.step import Command, Result, Target
from runbook.survey.collecting import Collecting, Collector, Found, Visit


class Seen(dict[str, tuple[Result, ...]]):
    """The answers to a check's own questions, with what its collectors have ``found`` on the hosts that answered."""

    def __init__(
        self,
        answers: Answers,
        found: Mapping[str, Mapping[Node | Worker, Any]],
        looked: object = None,
        examined: object = None,
    ) -> None:
        super().__init__(answers)
        self.found = found
        self.looked = looked
        self.examined = examined


def looked(look: Callable[..., Found], answers: Answers) -> Found | None:
    """Return the result of the check's ``look``, which is named for its type. None: it was skipped."""
    return cast("Found | None", answers.looked) if isinstance(answers, Seen) else None


def examined(examine: Callable[..., Found], answers: Answers) -> Found:
    """Return the result of the check's ``examine``, which is named for its type."""
    return cast("Found", cast("Seen", answers).examined)


@dataclass(frozen=True)
class Fact(Collector, Generic[Found]):
    """A collector for checks. If ``HostFacts`` has its field, the caller may know the fact already."""

    collect: Callable[[Visit], Collecting[Found]]
    keeps_failures: bool = False
    """The fact also holds an answer that has failed, for the check to judge. So such an answer leaves no gap."""

    def everywhere(self, answers: Answers) -> Mapping[Node | Worker, Found]:
        """Return the fact by host. Raises KeyError for a check that has not named this collector."""
        if not isinstance(answers, Seen):
            raise KeyError(self.field)
        return answers.found[self.field]

    def of(self, answers: Answers) -> dict[Node, Found]:
        """Return the same without the workers."""
        return {place: found for place, found in self.everywhere(answers).items() if isinstance(place, Node)}


def on_nodes(visit: Visit) -> bool:
    """For a fact that workers lack."""
    return is_node(visit.target)


def on_members(visit: Visit) -> bool:
    """For a fact of etcd's hosts."""
    return is_member(visit.target)


def on_api_hosts(visit: Visit) -> bool:
    """For a fact of the API servers' hosts."""
    return is_api_host(visit.target)


class Surveyed(Check):
    """A check that gets the facts of its ``collectors``, from the hosts that it concerns."""

    collectors: ClassVar[tuple[Fact[Any], ...]] = ()
    judges_accepted: ClassVar[bool] = True
    """If it needs only the configuration, it also judges a changed one before a halted run accepts that."""

    def concerns(self, plan: Plan, place: Node | Worker) -> bool:
        """Return True if the check needs this host's facts."""
        return isinstance(place, Node)

    def collectors_on(self, target: Target) -> list[Fact[Any]]:
        """Return those that look at this host."""
        return [
            one for one in self.collectors if self.concerns(target.plan, target.host) and one.is_needed(Visit(target))
        ]

    def all_host_commands(self, target: Target) -> Sequence[Command]:
        """The collectors' questions, and its own."""
        asked = (
            c
            for one in self.collectors_on(target)
            for c in (*next(one.collect(Visit(target))).values(), *one.may_ask(target))
        )
        return tuple(dict.fromkeys((*asked, *super().all_host_commands(target))))

    def unknown(self, plan: Plan, place: Node | Worker, why: str) -> Finding | None:
        """Return the finding for a host that answers, but does not show a fact; None if another check blocks then."""
        say = self.warns if self.severity is Severity.WARNS else self.blocks
        return say(place.name, f"cannot look at {why}", "check the host, then try again")

"""The base classes of checks that need more than a fixed list of commands. A check may inherit several of them."""

from abc import abstractmethod
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, ClassVar, cast

from runbook.control_plane.facts.collecting import Collecting, Collector, Visit
from runbook.hosts.commands import is_api_host, is_member, is_node
from runbook.plan.check import Answers, Check
from runbook.plan.finding import Finding, Severity
from runbook.plan.plan import Node, Plan, Worker
from runbook.plan.step import Command, Result, RunInputs, Target
from runbook.plan.transport import Hosts


class SurveyAnswers(dict[str, tuple[Result, ...]]):
    """The answers to a check's own questions, and the facts that its collectors found on the hosts that answered."""

    def __init__(
        self,
        answers: Answers,
        found: Mapping[str, Mapping[Node | Worker, Any]],
        looked: object = None,
        examined: object = None,
    ) -> None:
        super().__init__(answers)
        self.facts = found
        self.look_result = looked
        self.examine_result = examined


@dataclass(frozen=True)
class Fact[Collected](Collector):
    """A collector for checks. If ``HostFacts`` has its field, the caller may know the fact already.

    One fact builds on another with ``yield from CONFIG.collect(visit)``. No question is put twice.
    """

    collect: Callable[[Visit], Collecting[Collected]]
    keeps_failures: bool = False
    """The fact also holds an answer that has failed, for the check to judge. So such an answer leaves no gap."""

    def with_workers(self, answers: Answers) -> Mapping[Node | Worker, Collected]:
        """Return the fact by host. Raises KeyError for a check that has not named this collector."""
        if not isinstance(answers, SurveyAnswers):
            raise KeyError(self.field)
        return answers.facts[self.field]

    def of(self, answers: Answers) -> dict[Node, Collected]:
        """Return the fact by node, without the workers."""
        return {host: fact for host, fact in self.with_workers(answers).items() if isinstance(host, Node)}


def on_nodes(visit: Visit) -> bool:
    """Return True on a node. Use this for a fact that workers lack."""
    return is_node(visit.target)


def on_members(visit: Visit) -> bool:
    """Return True on a host of etcd."""
    return is_member(visit.target)


def on_api_hosts(visit: Visit) -> bool:
    """Return True on a host of an API server."""
    return is_api_host(visit.target)


class Surveyed(Check):
    """A check that gets the facts of its ``collectors``, from the hosts that it concerns."""

    collectors: ClassVar[tuple[Fact[Any], ...]] = ()
    judges_changed_config: ClassVar[bool] = True
    """If it needs only the configuration, it also judges a changed one before a halted run accepts that."""

    def concerns(self, plan: Plan, host: Node | Worker) -> bool:
        """Return True if the check needs this host's facts."""
        return isinstance(host, Node)

    def collectors_on(self, target: Target) -> list[Fact[Any]]:
        """Return the collectors that look at this host."""
        if not self.collectors or not self.concerns(target.plan, target.host):
            return []
        return [fact for fact in self.collectors if fact.is_needed(Visit(target))]

    def follow_up_commands(self, target: Target, answers: Answers) -> Sequence[Command]:
        """Return read-only commands that no fact can ask, because they depend on other hosts, or on a slow ``look``.

        Their results are appended to those of ``host_commands``. Not called for a host that left a command unanswered.
        """
        return ()

    def possible_follow_ups(self, target: Target) -> Sequence[Command]:
        """Return the follow-ups and what ``examine`` asks, for the preview, with ``$NAMES`` for unknown values."""
        return ()

    def all_host_commands(self, target: Target) -> Sequence[Command]:
        """Return the collectors' questions, and the check's own."""
        commands: list[Command] = []
        for fact in self.collectors_on(target):
            if fact not in target.questions_by_fact:
                first_questions = next(fact.collect(Visit(target)))
                target.questions_by_fact[fact] = (*first_questions.values(), *fact.may_ask(target))
            commands += target.questions_by_fact[fact]
        commands += [*self.host_commands(target), *self.possible_follow_ups(target)]
        return tuple(dict.fromkeys(commands))

    def report_gap(self, plan: Plan, host: Node | Worker, why: str) -> Finding | None:
        """Return the finding for a host that answers, but does not show a fact; None if another check blocks then."""
        report = self.warns if self.severity is Severity.WARNS else self.blocks
        return report(host.name, f"cannot look at {why}", "check the host, then try again")


class LookingCheck[Collected](Check):
    """A check that needs something from the responder's machine that no command provides."""

    slow: ClassVar[bool] = False
    """``look`` takes seconds, so it runs in a thread while the hosts are queried."""

    @abstractmethod
    def look(self, plan: Plan, inputs: RunInputs) -> Collected:
        """Look at this machine, read-only. An exception blocks, or warns if the check only warns."""

    def look_result(self, answers: Answers) -> Collected | None:
        """Return the result of ``look``; None if it was skipped (see ``fetches_snapshot``)."""
        return cast("Collected | None", answers.look_result) if isinstance(answers, SurveyAnswers) else None


class ExaminingCheck[Collected](Check):
    """A check that reads more from the hosts, such as a member's disk, if their answers call for it."""

    @abstractmethod
    def examine(self, plan: Plan, inputs: RunInputs, answers: Answers, hosts: Hosts) -> Collected:
        """Read from the hosts, after they have answered. An exception blocks, or warns if the check only warns."""

    def examine_result(self, answers: Answers) -> Collected:
        """Return the result of ``examine``."""
        return cast("Collected", cast("SurveyAnswers", answers).examine_result)


def is_slow(check: Check) -> bool:
    """Return True if the check looks at this machine while the hosts are queried."""
    return isinstance(check, LookingCheck) and check.slow

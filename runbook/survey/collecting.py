"""Run collectors on all hosts at once. Their questions share the round trips, and none can end the survey."""

from __future__ import annotations

from collections.abc import Callable, Generator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import IntEnum, auto
from typing import Any, TypeVar

from runbook.base.redaction import redact
from runbook.base.shell import NO_ANSWER
from runbook.base.text import listed
from runbook.base.untrusted import ParseError, brief
from runbook.cluster.host_config import HostConfig
from runbook.model.sequels import AskHosts, ask_with_sequels
from runbook.model.step import Command, Result, Target
from runbook.model.transport import Hosts
from runbook.survey.facts import Facts, HostFacts, NotChecked
from runbook.survey.overload import OverloadWatch

Collected = TypeVar("Collected")
NamedQuestions = Mapping[str, Command]
NamedAnswers = Mapping[str, Result]
Collecting = Generator[NamedQuestions, NamedAnswers, Collected]
"""Yields read-only questions by name, is sent their answers, and returns its facts. Each yield is a round trip."""


class Cost(IntEnum):
    """The cheaper collectors run first, so that the others can tell from their facts whether they are needed."""

    LOCAL = auto()
    """It reads the host's own files and state."""
    REQUEST = auto()
    """It sends requests, which may have to time out."""
    CLUSTER = auto()
    """One host, whose API server has answered, asks about the whole cluster."""
    EXPENSIVE = auto()
    """It takes seconds, or loads the cluster."""


@dataclass(frozen=True)
class Visit:
    """A host to look at, with its settings. ``known`` has what the cheaper collectors found on all hosts."""

    target: Target
    config: HostConfig = field(default_factory=HostConfig)
    known: Facts = field(default_factory=Facts)
    recent_answers: dict[Command, Result] = field(default_factory=dict, compare=False)
    """What the host has just said. Each answer stands in once for its question."""
    lacks_leader: bool = False
    """Members have just answered, and none of them had a leader."""

    @property
    def host_facts(self) -> HostFacts:
        """What is known of this host."""
        return self.known.host(self.target.name) or HostFacts(self.target.host)


@dataclass(frozen=True)
class Collector:
    """Fills one field of ``HostFacts``. ``subject`` says in a sentence what it looks at.

    ``collect`` raises ParseError if the answers do not show its facts.
    """

    field: str
    subject: str
    cost: Cost
    collect: Callable[[Visit], Collecting[object]]
    is_needed: Callable[[Visit], bool] = lambda _: True
    may_ask: Callable[[Target], Sequence[Command]] = lambda _: ()
    """If a check runs it, the preview shows these for the questions after its first ones."""
    if_lost: Callable[[Result], object] | None = None
    """Returns the fact that a lost answer shows. Without it, the loss is a gap."""


def collect(
    hosts: Hosts,
    visits: Sequence[Visit],
    collectors: Sequence[Collector],
    tell: Callable[[str], object] = str,
    known: Facts | None = None,
) -> Facts:
    """Return the facts of these hosts, added to those that are ``known``. ``tell`` is called with what is awaited."""
    facts = known or Facts()
    new_hosts = (HostFacts(visit.target.host) for visit in visits if not facts.host(visit.target.name))
    facts = replace(facts, hosts=(*facts.hosts, *new_hosts))
    watch = OverloadWatch(hosts, facts.hosts)
    for cost in Cost:
        due = [collector for collector in collectors if collector.cost is cost]
        jobs = [CollectorJob(collector, replace(visit, known=facts)) for visit in visits for collector in due]
        while waiting := [job for job in jobs if job.questions is not None]:
            tell(listed(dict.fromkeys(job.collector.subject for job in waiting)))
            _ask(watch.ask, waiting)
        facts = watch.add_overloads(_with_results(facts, jobs))
    return facts


def _with_results(facts: Facts, jobs: Sequence[CollectorJob]) -> Facts:
    successful = [job for job in jobs if job.fact is not None]
    hosts = []
    for host in facts.hosts:
        new_fields = {job.collector.field: job.fact for job in successful if job.host == host.name}
        hosts.append(replace(host, **new_fields))
    gaps = (job.gap for job in jobs if job.gap)
    return replace(facts, hosts=tuple(hosts), not_checked=(*facts.not_checked, *gaps))


class CollectorJob:
    """One collector on one host. ``questions`` is None once it has ended."""

    def __init__(self, collector: Collector, visit: Visit) -> None:
        self.collector = collector
        self.host = visit.target.name
        self.recent_answers = visit.recent_answers
        self.fact: Any = None
        self.gap: NotChecked | None = None
        self.questions: NamedQuestions | None = None
        self._generator = self._collect_if_needed(visit)
        self.advance(None)

    def _collect_if_needed(self, visit: Visit) -> Collecting[object]:
        if not self.collector.is_needed(visit):
            return None
        return (yield from self.collector.collect(visit))

    def advance(self, answers: NamedAnswers | None) -> None:
        """Run the collector up to its next questions. A lost answer is no fact, so the collector never sees one."""
        self.questions = None
        if lost := [result for result in (answers or {}).values() if result.unknown]:
            if self.collector.if_lost:
                self.fact = self.collector.if_lost(lost[0])
            else:
                self._give_up(f"the host stopped answering: {lost[0].tail(1) or 'the connection was lost'}")
            return
        if failed := [result for result in (answers or {}).values() if result.code == NO_ANSWER]:
            self._give_up(failed[0].tail(1))  # only that look: the collector may do without it
        try:
            self.questions = next(self._generator) if answers is None else self._generator.send(answers)
        except StopIteration as end:
            self.fact = end.value
        except ParseError as error:
            self._give_up(str(error))
        except Exception as error:  # the responder needs the other collectors' facts all the same
            self._give_up(f"this is a bug in runbook: {type(error).__name__}: {error}")

    def _give_up(self, why: str) -> None:
        message = f"{self.collector.subject} on {self.host}: {brief(redact(why), 300)}"
        self.gap = NotChecked(self.collector.field.replace("_", "-"), self.host, message)


def _ask(ask: AskHosts, jobs: Sequence[CollectorJob]) -> None:
    """Make one round trip. A command that several collectors share runs once."""
    commands: dict[str, list[Command]] = {}
    results: dict[str, dict[Command, Result]] = {job.host: {} for job in jobs}
    for job in jobs:
        for command in (job.questions or {}).values():
            if command in job.recent_answers:
                results[job.host][command] = job.recent_answers.pop(command)
            elif command not in results[job.host] and command not in commands.setdefault(job.host, []):
                commands[job.host].append(command)
    if commands:
        for host, answers in ask_with_sequels(ask, commands).items():
            results[host].update(zip(commands[host], answers, strict=True))
    for job in jobs:
        job.advance({name: results[job.host][command] for name, command in (job.questions or {}).items()})

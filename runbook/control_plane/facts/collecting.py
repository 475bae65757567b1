"""The one driver of collectors, for triage and for the checks.

It asks all hosts at once. The collectors' questions share the round trips, and no collector can end the survey.
"""

from collections.abc import Callable, Generator, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import IntEnum, auto
from typing import Any, NamedTuple

from runbook.base.redaction import redact
from runbook.base.shell import NO_ANSWER
from runbook.base.text import duration, listed
from runbook.base.untrusted import ParseError, brief
from runbook.control_plane.facts.error_quotes import error_of
from runbook.control_plane.facts.overload import find_overloaded_hosts
from runbook.control_plane.facts.records import Facts, HostFacts, NotChecked
from runbook.control_plane.facts.records.overload import Overload
from runbook.hosts.programs.host_config import HostConfig
from runbook.plan.sequels import AskHosts, ask_with_sequels
from runbook.plan.step import Command, Result, Target
from runbook.plan.timeouts import has_timed_out, scale_limit, with_longer_timeout
from runbook.plan.transport import Hosts
from runbook.plan.unknown_answer import describe_failure, describe_loss, has_crashed

NamedQuestions = Mapping[str, Command]
NamedAnswers = Mapping[str, Result]
type Collecting[Collected] = Generator[NamedQuestions, NamedAnswers, Collected]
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
    asks_server: bool = False
    """Its fact is what a server has said to a client. So a client that has crashed leaves a gap, and no fact."""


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
    for cost in Cost:
        due = [collector for collector in collectors if collector.cost is cost]
        jobs = [CollectorJob(collector, replace(visit, known=facts)) for visit in visits for collector in due]
        overloads = {host.name: host.overload for host in facts.hosts if host.overload}
        driver = Driver(hosts, [visit.target for visit in visits], overloads=overloads)
        while questions := [question for job in jobs for question in driver.advance(job)]:
            tell(listed(dict.fromkeys(job.collector.subject for job in jobs if job.questions)))
            driver.take_recent_answers(jobs)
            driver.retry_timeouts(driver.ask(questions))
        facts = _with_results(facts, jobs, driver)
    return facts


def _with_results(facts: Facts, jobs: Sequence[CollectorJob], driver: Driver) -> Facts:
    crashes = {job: _find_crash(job, driver) for job in jobs}
    successful = [job for job in jobs if job.fact is not None and not (crashes[job] and job.collector.asks_server)]
    hosts = []
    for host in facts.hosts:
        new_fields = {job.collector.field: job.fact for job in successful if job.host == host.name}
        hosts.append(replace(host, overload=driver.overloads.get(host.name), **new_fields))
    gaps = (job.gap or crashes[job] for job in jobs)
    return replace(facts, hosts=tuple(hosts), not_checked=(*facts.not_checked, *filter(None, gaps)))


def _find_crash(job: CollectorJob, driver: Driver) -> NotChecked | None:
    """Return the gap that a crashed program has left, so that its error does not pass for the server's."""
    crashes = [driver.results[question] for question in job.asked if has_crashed(driver.results[question])]
    return job.describe_gap(describe_failure(crashes[0])) if crashes else None


class Question(NamedTuple):
    """A command for a host. Equal questions are asked once."""

    host: str
    command: Command
    turn: int = 0
    """A collector that wants to see a change begins a new turn, in which no earlier answer counts."""


class CollectorJob:
    """One collector on one host. ``questions`` is None once it has ended."""

    def __init__(self, collector: Collector, visit: Visit) -> None:
        self.collector = collector
        self.visit = visit
        self.host = visit.target.name
        self.fact: Any = None
        self.gap: NotChecked | None = None
        self.questions: NamedQuestions | None = None
        self.asked: dict[Question, str] = {}
        """The answered questions, each with the collector's name for it, which is the same on every host."""
        self.turn = 0
        self._generator = self._collect_if_needed(visit)
        self.advance(None)

    def _collect_if_needed(self, visit: Visit) -> Collecting[object]:
        if not self.collector.is_needed(visit):
            return None
        return (yield from self.collector.collect(visit))

    def name_open_questions(self) -> dict[str, Question]:
        """Return the questions that the collector waits for, by its names for them."""
        return {name: Question(self.host, command, self.turn) for name, command in (self.questions or {}).items()}

    def advance(self, answers: NamedAnswers | None) -> None:
        """Run the collector up to its next questions. A lost answer is no fact, so the collector never sees one."""
        self.questions = None
        if lost := [result for result in (answers or {}).values() if result.unknown]:
            if self.collector.if_lost:
                self.fact = self.collector.if_lost(lost[0])
            else:
                self.gap = self.describe_gap(describe_loss(lost[0]))
            return
        if failed := [result for result in (answers or {}).values() if result.code == NO_ANSWER]:
            self.gap = self.describe_gap(failed[0].tail(1))  # only that look: the collector may do without it
        try:
            self.questions = next(self._generator) if answers is None else self._generator.send(answers)
        except StopIteration as end:
            self.fact = end.value
        except ParseError as error:
            self.gap = self.describe_gap(str(error))
        except Exception as error:  # the responder needs the other collectors' facts all the same
            self.gap = self.describe_gap(f"this is a bug in runbook: {type(error).__name__}: {error}")

    def describe_gap(self, why: str) -> NotChecked:
        """Return the note that this collector has not seen everything on its host."""
        message = f"{self.collector.subject} on {self.host}: {brief(redact(why), 300)}"
        return NotChecked(self.collector.field.replace("_", "-"), self.host, message)


class Driver:
    """Puts questions to the hosts, repeats those that time out, and hands the answers to the collectors by name.

    Checks must not pass without an answer, so their driver ``is_patient``: it gives a retry more time, and uses each
    answer for the whole pass. Triage must be quick, and watches things change. So its driver retries only on an
    overloaded host, and uses each answer for one round trip. ``ask`` puts the questions in place of ``hosts.ask``.
    """

    def __init__(
        self,
        hosts: Hosts,
        targets: Iterable[Target],
        *,
        is_patient: bool = False,
        overloads: Mapping[str, Overload] | None = None,
        tell: Callable[[str], object] = str,
        ask: AskHosts | None = None,
    ) -> None:
        self._hosts = hosts
        self._ask = ask
        self._places = {target.name: target.host for target in targets}
        self._is_patient = is_patient
        self._tell = tell
        self._retried: set[Question] = set()
        self.results: dict[Question, Result] = {}
        self.silent: dict[str, Result] = {}
        """The hosts that are not asked any more, each with the result that stands for all its answers."""
        self.overloads = dict(overloads or {})
        """The overloaded hosts, which get their questions one at a time."""

    def advance(self, job: CollectorJob) -> list[Question]:
        """Run a collector as far as the results allow, and return the questions that it then waits for."""
        while job.questions is not None:
            questions = job.name_open_questions()
            if unanswered := self.find_unanswered(questions.values()):
                return unanswered
            job.asked |= {question: name for name, question in questions.items()}
            if "pause" in questions or not self._is_patient:  # "pause" is a collector's name for its `sleep`
                job.turn += 1
            job.advance({name: self.results[question] for name, question in questions.items()})
        return []

    def find_unanswered(self, questions: Iterable[Question]) -> list[Question]:
        """Return those of the questions that have no result yet, each once."""
        return [question for question in dict.fromkeys(questions) if question not in self.results]

    def take_recent_answers(self, jobs: Iterable[CollectorJob]) -> None:
        """Answer the open questions that a host has just answered; see ``Visit.recent_answers``."""
        for job in jobs:
            for question in job.name_open_questions().values():
                if question.command in job.visit.recent_answers:
                    self.results[question] = job.visit.recent_answers.pop(question.command)

    def ask(self, questions: Iterable[Question]) -> list[Question]:
        """Make one round trip for the questions that have no result yet, and return those that were sent.

        A patient driver gives an important question (``Command.needs_patience``) the longer limit of a retry at once.
        That wait overlaps with the others, where a retry would only begin after them.
        """
        commands = {}
        for question in self.find_unanswered(questions):
            if question.host in self.silent:
                self.results[question] = self.silent[question.host]
            elif self._is_patient and question.command.needs_patience:
                self._retried.add(question)
                commands[question] = with_longer_timeout(question.command)
            else:
                commands[question] = question.command
        self._send(commands)
        return list(commands)

    def retry_timeouts(self, questions: Sequence[Question]) -> list[Question]:
        """Ask once more for those of these questions that have timed out, and return the ones that were repeated."""
        timed_out = [question for question in questions if has_timed_out(self.results[question])]
        late = [question for question in timed_out if question not in self._retried]
        if self._is_patient and late:
            self._announce_retry(late)
        new_overloads = self._note_overloads(late)
        if self._is_patient:
            retries = {question: with_longer_timeout(question.command) for question in late}
        else:
            crowded_hosts = {host for host in new_overloads if _have_run_together(questions, host)}
            retries = {question: question.command for question in late if question.host in crowded_hosts}
        self._retried.update(retries)
        self._send(retries)
        self._note_lasting_timeouts(timed_out)
        return list(retries)

    def _send(self, commands: Mapping[Question, Command]) -> None:
        """Send a command for each question, and store the results."""
        if not commands:
            return
        questions_by_host: dict[str, list[Question]] = {host: [] for host in self._places}
        for question in commands:
            questions_by_host[question.host].append(question)
        commands_by_host = {
            host: [commands[question] for question in questions]
            for host, questions in questions_by_host.items()
            if questions
        }
        for host, results in ask_with_sequels(self._ask_sparingly, commands_by_host).items():
            self.results.update(zip(questions_by_host[host], results, strict=True))

    def _ask_sparingly(self, commands_by_host: Mapping[str, Sequence[Command]]) -> Mapping[str, Sequence[Result]]:
        """Ask the hosts. An overloaded host gets its commands one at a time."""
        to_send = dict(commands_by_host)
        for host in self.overloads.keys() & to_send.keys():
            to_send[host] = [replace(command, parallel=False) for command in to_send[host]]
        return (self._ask or self._hosts.ask)(to_send)

    def _announce_retry(self, late: Sequence[Question]) -> None:
        hosts = ", ".join(dict.fromkeys(question.host for question in late))
        seconds = max(
            scale_limit(with_longer_timeout(command).timeout, self._places[host].ssh.command_timeout)
            for host, command, _ in late
        )
        self._tell(f"no answer in time from {hosts}: trying again for up to {duration(seconds)}")

    def _note_overloads(self, late: Sequence[Question]) -> list[str]:
        """Read the load of the hosts that had to end a command. Note and return those whose load is high."""
        first_timeouts: dict[str, str] = {}
        for question in late:
            timeout_text = self.results[question].timeout_text
            if timeout_text and question.host not in self.overloads:
                first_timeouts.setdefault(question.host, timeout_text)
        high_loads = find_overloaded_hosts(self._hosts, first_timeouts)
        for host, load in high_loads.items():
            self.overloads[host] = Overload(self._places[host].host, load, first_timeouts[host])
        return list(high_loads)

    def _note_lasting_timeouts(self, questions: Sequence[Question]) -> None:
        for host, overload in self.overloads.items():
            results = (self.results[question] for question in questions if question.host == host)
            errors = (error_of(result) for result in results if has_timed_out(result))
            lasting_timeouts = tuple(dict.fromkeys((*overload.lasting_timeouts, *errors)))
            self.overloads[host] = replace(overload, lasting_timeouts=lasting_timeouts)


def _have_run_together(questions: Sequence[Question], host: str) -> bool:
    """Return True if this host's commands have competed. One that had the host to itself would only time out again."""
    commands = [question.command for question in questions if question.host == host]
    return len(commands) > 1 and any(command.parallel for command in commands)

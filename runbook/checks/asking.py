"""The one survey of a pass of checks. Collectors and checks share the round trips, and no question is put twice."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from runbook.base.text import duration
from runbook.checks.surveyed import Fact, SurveyAnswers, Surveyed, is_slow
from runbook.model.check import Check
from runbook.model.plan import Node, Worker
from runbook.model.sequels import ask_with_sequels
from runbook.model.step import Command, Result, Target
from runbook.model.timeouts import (
    NO_SERVER_ANSWER_EXIT_CODE,
    has_timed_out,
    scale_limit,
    with_longer_timeout,
)
from runbook.model.transport import Hosts
from runbook.model.unknown_answer import OWN_QUESTION, UnknownAnswer, describe_failure, has_failed_on_host
from runbook.survey.collecting import CollectorJob, Visit
from runbook.survey.facts import Facts, HostFacts, NotChecked
from runbook.survey.overload import find_overloaded_hosts


class _Question(NamedTuple):
    host: str
    command: Command
    pauses: int = 0
    """A collector that has paused wants to see a change, so no earlier answer counts."""

    @property
    def is_client(self) -> bool:
        """True for etcdctl and kubectl, the only commands with a time limit of their own."""
        return self.command.retry_variant is not None


class _Topic(NamedTuple):
    """What a question is about, whichever host is asked."""

    fact: str
    name: str


class _Collection:
    """One collector on one host, with all that it has asked."""

    def __init__(self, collector: Fact[Any], visit: Visit) -> None:
        self.collector = collector
        self.visit = visit
        self.asked: list[_Question] = []
        self.names: dict[_Question, str] = {}
        """The collector's name for each question, which is the same on every host."""
        self._pauses = 0
        known = getattr(visit.host_facts, collector.field, None)
        self.job = CollectorJob(collector if known is None else replace(collector, is_needed=lambda _: False), visit)
        if known is not None:
            self.job.fact = known

    @property
    def gap(self) -> NotChecked | None:
        """Why the host does not show the fact; None if it does."""
        if self.collector.keeps_failures and self.job.fact is not None:
            return None
        return self.job.gap

    def advance(self, results: Mapping[_Question, Result]) -> list[_Question]:
        """Run it as far as these answers allow, and return the questions that it then waits for."""
        while self.job.questions is not None:
            questions = {
                name: _Question(self.job.host, command, self._pauses) for name, command in self.job.questions.items()
            }
            if unanswered := [question for question in questions.values() if question not in results]:
                return unanswered
            self.asked += questions.values()
            self.names |= {question: name for name, question in questions.items()}
            if "pause" in questions:  # a collector's name for its `sleep`; later questions are put anew
                self._pauses += 1
            self.job.advance({name: results[question] for name, question in questions.items()})
        return []


class Survey:
    """All that one pass has asked, and the answers."""

    def __init__(self, hosts: Hosts, targets: Sequence[Target], known: Facts, tell: Callable[[str], None]) -> None:
        self._hosts = hosts
        self._targets = targets
        self._known = known
        self._tell = tell
        self.silent: dict[str, Result] = {}
        """Hosts that did not answer, or not as root, when the connections were opened. They are not queried again."""
        self.failed: dict[Check, Exception] = {}
        self._results: dict[_Question, Result] = {}
        self._repeated: set[_Question] = set()
        self._collections: dict[tuple[str, str], _Collection] = {}
        self._check_questions: dict[Check, dict[str, list[_Question]]] = {}
        self._needed_facts: dict[Check, dict[str, list[Fact[Any]]]] = {}

    def ask(self, checks: Sequence[Check]) -> None:
        """Collect the facts of these checks, and put their own questions.

        Each follows up as soon as it can. A slow one waits for :meth:`follow_up`.
        """
        for check in checks:
            self._begin(check)
        waiting = [check for check in checks if not is_slow(check)]
        while True:
            answered = [check for check in waiting if not self._open_questions(check)]
            for check in answered:
                waiting.remove(check)
                self._add_follow_ups(check, self.answers(check))
            if not self._make_round_trip(checks):
                return

    def follow_up(self, answers_by_check: Mapping[Check, SurveyAnswers]) -> None:
        """Put the follow-ups of slow checks, whose answers have the result of their ``look`` by now."""
        for check, answers in answers_by_check.items():
            self._add_follow_ups(check, answers)
        self._make_round_trip(list(answers_by_check))

    def _begin(self, check: Check) -> None:
        self._check_questions[check] = {}
        self._needed_facts[check] = {}
        for target in self._targets:
            host = target.name
            self._check_questions[check][host] = [_Question(host, command) for command in check.host_commands(target)]
            self._needed_facts[check][host] = check.collectors_on(target) if isinstance(check, Surveyed) else []
            for fact in self._needed_facts[check][host]:
                if (host, fact.field) not in self._collections:
                    visit = Visit(target, known=self._known_facts(target))
                    self._collections[host, fact.field] = _Collection(fact, visit)

    def _known_facts(self, target: Target) -> Facts:
        """Return the facts of this host that the caller already knows.

        Facts that were collected with other paths or URLs than the plan's say little about this plan, so they are left
        out.
        """
        host = self._known.host(target.name)
        if not host or target.name in self.silent or host.place.host != target.host.host:
            return Facts()
        is_same = replace(host.place, ssh=target.host.ssh) == target.host
        return Facts((host if is_same else HostFacts(target.host, machine=host.machine),))

    def _collections_on(self, check: Check, host: str) -> list[_Collection]:
        return [self._collections[host, fact.field] for fact in self._needed_facts[check][host]]

    def _all_collections(self, check: Check) -> list[_Collection]:
        return [collection for target in self._targets for collection in self._collections_on(check, target.name)]

    def _open_questions(self, check: Check) -> list[_Question]:
        """Return the questions that a check waits for."""
        unanswered = []
        for questions in self._check_questions[check].values():
            unanswered += [question for question in questions if question not in self._results]
        for collection in self._all_collections(check):
            unanswered += collection.advance(self._results)
        return unanswered

    def _add_follow_ups(self, check: Check, answers: SurveyAnswers) -> None:
        if not isinstance(check, Surveyed):
            return
        lost = self.lost_answers(check)
        try:
            for target in self._targets:
                host = target.name
                was_asked = self._check_questions[check][host] or self._needed_facts[check][host]
                if was_asked and host not in lost:
                    commands = check.follow_up_commands(target, answers)
                    self._check_questions[check][host] += [_Question(host, command) for command in commands]
        except Exception as error:  # a check that cannot ask must not pass
            self.failed[check] = error

    def _make_round_trip(self, checks: Sequence[Check]) -> bool:
        """Put the open questions, and return True if there were any.

        An important one (``Command.needs_patience``) gets the longer limit of a retry at once. That wait overlaps with
        the others, where a retry would only begin after them.
        """
        questions = list(dict.fromkeys(question for check in checks for question in self._open_questions(check)))
        self._results |= {
            question: self.silent[question.host] for question in questions if question.host in self.silent
        }
        to_send = [question for question in questions if question.host not in self.silent]
        self._repeated.update(question for question in to_send if question.command.needs_patience)
        self._send(to_send, lambda command: with_longer_timeout(command) if command.needs_patience else command)
        return bool(questions)

    def _send(
        self,
        questions: Sequence[_Question],
        sent_as: Callable[[Command], Command],
        overloaded_hosts: Iterable[str] = (),
    ) -> None:
        """Send the questions, and store the results. An overloaded host gets its questions one at a time."""
        questions_by_host: dict[str, list[_Question]] = {target.name: [] for target in self._targets}
        for question in questions:
            questions_by_host[question.host].append(question)
        commands_by_host = {
            host: [sent_as(question.command) for question in host_questions]
            for host, host_questions in questions_by_host.items()
            if host_questions
        }
        for host in overloaded_hosts:
            commands_by_host[host] = [replace(command, parallel=False) for command in commands_by_host[host]]
        if commands_by_host:
            for host, results in ask_with_sequels(self._hosts.ask, commands_by_host).items():
                self._results |= zip(questions_by_host[host], results, strict=True)

    def _repeat(self, late: Sequence[_Question]) -> None:
        if not late:
            return
        hosts = dict.fromkeys(question.host for question in late)
        timeouts = {target.name: target.host.ssh.command_timeout for target in self._targets}
        seconds = max(
            scale_limit(with_longer_timeout(question.command).timeout, timeouts[question.host]) for question in late
        )
        self._tell(f"no answer in time from {', '.join(hosts)}: trying again for up to {duration(seconds)}")
        self._repeated.update(late)
        suspects = dict.fromkeys(question.host for question in late if self._results[question].timeout_text)
        self._send(late, with_longer_timeout, overloaded_hosts=find_overloaded_hosts(self._hosts, suspects))

    def repeat_timeouts(self, checks: Sequence[Check]) -> bool:
        """Repeat questions that timed out. Return True if there were any; the caller must then call ``ask`` again."""
        results = {question: result for check in checks for question, result in self._results_of(check).items()}
        late = [
            question for question, result in results.items() if has_timed_out(result) and question not in self._repeated
        ]
        if late:
            for key, collection in self._collections.items():
                if not set(collection.asked).isdisjoint(late):
                    self._collections[key] = _Collection(collection.collector, collection.visit)
            self._repeat(late)
        return bool(late)

    def _results_of(self, check: Check) -> dict[_Question, Result]:
        question_lists = [collection.asked for collection in self._all_collections(check)]
        question_lists += self._check_questions[check].values()
        return {question: self._results[question] for questions in question_lists for question in questions}

    def lost_answers(self, check: Check) -> dict[str, Result]:
        """Return the hosts that have left a question of this check, or of its collectors, unanswered."""
        return {question.host: result for question, result in self._results_of(check).items() if result.unknown}

    def answers(self, check: Check) -> SurveyAnswers:
        """Return what a check judges. A host that has lost one of its answers has no facts, and only lost answers."""
        lost = self.lost_answers(check)
        results_by_host = {
            host: tuple(lost.get(host) or self._results[question] for question in questions)
            for host, questions in self._check_questions[check].items()
            if questions
        }
        facts: dict[str, dict[Node | Worker, Any]] = {}
        if isinstance(check, Surveyed):
            facts = {fact.field: {} for fact in check.collectors}
        for target in self._targets:
            for collection in self._collections_on(check, target.name):
                if target.name not in lost and collection.job.fact is not None:
                    facts[collection.collector.field][target.host] = collection.job.fact
        return SurveyAnswers(results_by_host, facts)

    def gaps(self, check: Check) -> dict[Node | Worker, str]:
        """Return the hosts that answer, but do not show a fact that this check needs, each with the reason."""
        lost = self.lost_answers(check)
        reasons: dict[Node | Worker, str] = {}
        for target in self._targets:
            if target.name in lost:
                continue
            for collection in self._collections_on(check, target.name):
                if collection.gap:
                    reasons[target.host] = collection.gap.why
        return reasons

    def unknown_answers(self, check: Check) -> list[UnknownAnswer]:
        """Return the questions of this check that timed out or broke on a host that still answers."""
        topics = self._topics_of(check)
        unknown = [question for question in topics if has_failed_on_host(self._results[question])]
        answered = [
            question for question in topics if question not in unknown and _says_something(self._results[question])
        ]
        lost = self.lost_answers(check)
        return [
            UnknownAnswer(
                question.host,
                self._results[question],
                topics[question].fact,
                topics[question].name,
                any(other.host != question.host and topics[other] == topics[question] for other in answered),
            )
            for question in unknown
            if question.host not in lost
        ]

    def _topics_of(self, check: Check) -> dict[_Question, _Topic]:
        """Return the topic of each question of this check.

        The check's own questions are counted from the end, because a host's follow-ups may leave out the first ones.
        """
        topics: dict[_Question, _Topic] = {}
        for collection in self._all_collections(check):
            for question, name in collection.names.items():
                topics.setdefault(question, _Topic(collection.collector.field, name))
        for questions in self._check_questions[check].values():
            for position, question in enumerate(reversed(questions)):
                topics.setdefault(question, _Topic(OWN_QUESTION, str(position)))
        return topics

    def late_hosts(self, check: Check) -> list[str]:
        """Return the hosts on which a question of this check ran out of time, or broke.

        If etcd or an API server lets a client wait, that is an answer: it is down. This does not hold if the cluster
        has a quorum, and the check has that result on every host that has something to show.
        """
        results = self._results_of(check)
        hosts = [question.host for question, result in results.items() if has_failed_on_host(result)]
        client_results = self._client_results(results)
        have_all_waited = all(any(map(_has_waited_in_vain, host_results)) for host_results in client_results.values())
        if have_all_waited and self._has_seen_quorum():
            hosts += client_results.keys()
        return list(dict.fromkeys(hosts))

    def explain_late_checks(self, checks: Iterable[Check]) -> str:
        """Say why these checks lack an answer. Of several reasons, the one that took the longest is given."""
        results = [result for check in checks for result in self._results_of(check).values()]
        if failed := [result for result in results if has_failed_on_host(result)]:
            return describe_failure(max(failed, key=lambda result: result.seconds))
        seconds = max((result.seconds for result in results if has_timed_out(result)), default=0.0)
        return f"etcd or the API server did not answer within {duration(seconds)}; this timeout is not configurable"

    def _client_results(self, results: Mapping[_Question, Result]) -> dict[str, list[Result]]:
        """Return the results of etcdctl and kubectl by host, but not of a host on which one has found no server."""
        results_by_host: dict[str, list[Result]] = {}
        for question, result in results.items():
            if question.is_client and question.host not in self.silent:
                results_by_host.setdefault(question.host, []).append(result)
        return {
            host: host_results
            for host, host_results in results_by_host.items()
            if all(result.code != NO_SERVER_ANSWER_EXIT_CODE for result in host_results)
        }

    def _has_seen_quorum(self) -> bool:
        return any(question.command.needs_quorum and result.ok for question, result in self._results.items())


def _says_something(result: Result) -> bool:
    """Return True for a success, or a part of an answer, as when one of several members is down."""
    return result.ok or bool(result.out)


def _has_waited_in_vain(result: Result) -> bool:
    return has_timed_out(result) and not result.out

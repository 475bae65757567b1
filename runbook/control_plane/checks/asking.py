"""The one survey of a pass of checks: what each check asks, and which answers it has or lacks.

The driver of ``runbook.control_plane.facts.collecting`` puts the questions. Collectors and checks share its round
trips, and no question is put twice.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from runbook.base.untrusted import brief
from runbook.control_plane.checks.surveyed import Fact, SurveyAnswers, Surveyed, is_slow
from runbook.control_plane.facts.collecting import CollectorJob, Driver, Question, Visit
from runbook.control_plane.facts.records import Facts, HostFacts
from runbook.plan.check import Check
from runbook.plan.plan import Node, Worker
from runbook.plan.sequels import AskHosts
from runbook.plan.step import Result, Target
from runbook.plan.timeouts import NO_SERVER_ANSWER_EXIT_CODE, has_timed_out
from runbook.plan.transport import Hosts
from runbook.plan.unknown_answer import OWN_QUESTION, Lack, UnknownAnswer, has_failed_on_host

_NO_RESULT = Result(None)


class _Topic(NamedTuple):
    """What a question is about, whichever host is asked."""

    fact: str
    name: str


class Survey:
    """All that one pass has asked, and the answers."""

    def __init__(
        self,
        hosts: Hosts,
        targets: Sequence[Target],
        known: Facts,
        tell: Callable[[str], None],
        ask: AskHosts | None = None,
    ) -> None:
        self._driver = Driver(hosts, targets, is_patient=True, tell=tell, ask=ask)
        self._targets = targets
        self._known = known
        self.silent = self._driver.silent
        """Hosts that did not answer, or not as root, when the connections were opened. They are not queried again."""
        self._jobs: dict[tuple[str, str], CollectorJob] = {}
        self._check_questions: dict[Check, dict[str, list[Question]]] = {}
        self._needed_facts: dict[Check, dict[str, list[Fact[Any]]]] = {}
        self._check_failures: dict[Check, UnknownAnswer] = {}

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

    def repeat_timeouts(self, checks: Sequence[Check]) -> bool:
        """Repeat questions that timed out. Return True if there were any; the caller must then call ``ask`` again."""
        questions = dict.fromkeys(question for check in checks for question in self._results_of(check))
        repeated = self._driver.retry_timeouts(list(questions))
        for key, job in self._jobs.items():
            if not job.asked.keys().isdisjoint(repeated):
                self._jobs[key] = CollectorJob(job.collector, job.visit)
        return bool(repeated)

    def note_failure(self, check: Check, error: Exception) -> None:
        """Note that a check could not ask or look, so that it does not pass."""
        self._check_failures[check] = describe_check_failure(error)

    def answers(self, check: Check) -> SurveyAnswers:
        """Return what a check judges. A host that has lost one of its answers has no facts, and only lost answers."""
        lost = self._lost_results(check)
        results_by_host = {
            host: tuple(lost.get(host) or self._driver.results[question] for question in questions)
            for host, questions in self._check_questions[check].items()
            if questions
        }
        facts: dict[str, dict[Node | Worker, Any]] = {}
        if isinstance(check, Surveyed):
            facts = {fact.field: {} for fact in check.collectors}
        for job in self._jobs_of(check):
            if job.host not in lost and job.fact is not None:
                facts[job.collector.field][job.visit.target.host] = job.fact
        return SurveyAnswers(results_by_host, facts)

    def unknown_answers(self, check: Check) -> list[UnknownAnswer]:
        """Return every answer that this check lacks, with the reason. A lost host lacks nothing else."""
        lost = self._lost_results(check)
        others = [*self._find_failed_commands(check), *self._find_slow_servers(check), *self._find_missing_facts(check)]
        unknowns = [UnknownAnswer(host, result, lack=Lack.LOST_HOST) for host, result in lost.items()]
        unknowns += [unknown for unknown in others if unknown.host not in lost]
        if check in self._check_failures:
            unknowns.append(self._check_failures[check])
        return unknowns

    def _begin(self, check: Check) -> None:
        self._check_questions[check] = {}
        self._needed_facts[check] = {}
        for target in self._targets:
            host = target.name
            self._check_questions[check][host] = [Question(host, command) for command in check.host_commands(target)]
            self._needed_facts[check][host] = check.collectors_on(target) if isinstance(check, Surveyed) else []
            for fact in self._needed_facts[check][host]:
                if (host, fact.field) not in self._jobs:
                    self._jobs[host, fact.field] = _begin_job(fact, Visit(target, known=self._known_facts(target)))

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

    def _jobs_of(self, check: Check) -> list[CollectorJob]:
        return [self._jobs[host, fact.field] for host, facts in self._needed_facts[check].items() for fact in facts]

    def _own_questions(self, check: Check) -> list[Question]:
        return [question for questions in self._check_questions[check].values() for question in questions]

    def _open_questions(self, check: Check) -> list[Question]:
        """Return the questions that a check waits for."""
        unanswered = self._driver.find_unanswered(self._own_questions(check))
        for job in self._jobs_of(check):
            unanswered += self._driver.advance(job)
        return unanswered

    def _add_follow_ups(self, check: Check, answers: SurveyAnswers) -> None:
        if not isinstance(check, Surveyed):
            return
        lost = self._lost_results(check)
        try:
            for target in self._targets:
                host = target.name
                was_asked = self._check_questions[check][host] or self._needed_facts[check][host]
                if was_asked and host not in lost:
                    commands = check.follow_up_commands(target, answers)
                    self._check_questions[check][host] += [Question(host, command) for command in commands]
        except Exception as error:  # a check that cannot ask must not pass
            self.note_failure(check, error)

    def _make_round_trip(self, checks: Sequence[Check]) -> bool:
        """Put the open questions, and return True if there were any."""
        questions = [question for check in checks for question in self._open_questions(check)]
        self._driver.ask(questions)
        return bool(questions)

    def _results_of(self, check: Check) -> dict[Question, Result]:
        questions = [question for job in self._jobs_of(check) for question in job.asked]
        return {question: self._driver.results[question] for question in (*questions, *self._own_questions(check))}

    def _lost_results(self, check: Check) -> dict[str, Result]:
        """Return the hosts that have left a question of this check, or of its collectors, unanswered."""
        return {question.host: result for question, result in self._results_of(check).items() if result.unknown}

    def _find_failed_commands(self, check: Check) -> list[UnknownAnswer]:
        results = self._results_of(check)
        failed = [question for question, result in results.items() if has_failed_on_host(result)]
        if not failed:
            return []
        topics = self._topics_of(check)
        answered = [question for question, result in results.items() if _says_something(result)]
        unknowns = []
        for question in failed:
            topic = topics[question]
            is_answered_elsewhere = any(other.host != question.host and topics[other] == topic for other in answered)
            unknowns.append(
                UnknownAnswer(question.host, results[question], topic.fact, topic.name, is_answered_elsewhere)
            )
        return unknowns

    def _topics_of(self, check: Check) -> dict[Question, _Topic]:
        """Return the topic of each question of this check.

        The check's own questions are counted from the end, because a host's follow-ups may leave out the first ones.
        """
        topics: dict[Question, _Topic] = {}
        for job in self._jobs_of(check):
            for question, name in job.asked.items():
                topics.setdefault(question, _Topic(job.collector.field, name))
        for questions in self._check_questions[check].values():
            for position, question in enumerate(reversed(questions)):
                topics.setdefault(question, _Topic(OWN_QUESTION, str(position)))
        return topics

    def _find_slow_servers(self, check: Check) -> list[UnknownAnswer]:
        """Return the questions for which a client has waited in vain, if that is no answer.

        If etcd or an API server lets a client wait, that is an answer: it is down. This does not hold if the cluster
        has a quorum, and the check has that result on every host that has something to show.
        """
        unknowns = []
        for host, results in self._client_results(check).items():
            waits = [result for result in results if has_timed_out(result) and not result.out]
            if not waits:
                return []
            unknowns += [UnknownAnswer(host, result, lack=Lack.SLOW_SERVER) for result in waits]
        return unknowns if unknowns and self._has_seen_quorum() else []

    def _client_results(self, check: Check) -> dict[str, list[Result]]:
        """Return the results of etcdctl and kubectl by host, but not of a host on which one has found no server."""
        results_by_host: dict[str, list[Result]] = {}
        for question, result in self._results_of(check).items():
            is_client = question.command.retry_variant is not None  # only they have a time limit of their own
            if is_client and question.host not in self.silent:
                results_by_host.setdefault(question.host, []).append(result)
        return {
            host: results
            for host, results in results_by_host.items()
            if all(result.code != NO_SERVER_ANSWER_EXIT_CODE for result in results)
        }

    def _has_seen_quorum(self) -> bool:
        return any(question.command.needs_quorum and result.ok for question, result in self._driver.results.items())

    def _find_missing_facts(self, check: Check) -> list[UnknownAnswer]:
        """Return the last fact that each host has not shown. A fact that holds a failed answer is not missing."""
        unknowns = {}
        for host, facts in self._needed_facts[check].items():
            for fact in facts:
                job = self._jobs[host, fact.field]
                if job.gap and not (fact.keeps_failures and job.fact is not None):
                    unknowns[host] = UnknownAnswer(
                        host, _NO_RESULT, fact.field, lack=Lack.MISSING_FACT, why=job.gap.why
                    )
        return list(unknowns.values())


def describe_check_failure(error: Exception) -> UnknownAnswer:
    """Return the answer that a check lacks because of its own exception."""
    return UnknownAnswer("", _NO_RESULT, lack=Lack.FAILED_CHECK, why=f"{type(error).__name__}: {brief(error, 500)}")


def _begin_job(fact: Fact[Any], visit: Visit) -> CollectorJob:
    """Return the job that collects a fact. If the caller knows the fact, the job has it at once."""
    known = getattr(visit.host_facts, fact.field, None)
    if known is None:
        return CollectorJob(fact, visit)
    job = CollectorJob(replace(fact, is_needed=lambda _: False), visit)
    job.fact = known
    return job


def _says_something(result: Result) -> bool:
    """Return True for a success, or a part of an answer, as when one of several members is down."""
    return not has_failed_on_host(result) and (result.ok or bool(result.out))

"""Ask hosts a probe's questions: once, or repeatedly until they say yes or the time is up."""

import itertools
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import replace
from functools import partial

from runbook.base.clock import Clock
from runbook.base.debug_log import logger
from runbook.plan.states import YES, HostAnswer, judge_answer
from runbook.plan.step import EMPTY_PROBE, Command, Probe, Question, Result
from runbook.plan.time_limit import TIMED_OUT, describe_timeout, setting_of
from runbook.plan.timeouts import with_longer_timeout
from runbook.plan.transport import Hosts

POLL_INTERVAL = 0.2
"""Seconds between two rounds of questions while waiting."""
TURN_POLL_INTERVAL = 0.05
"""The same while the next host waits for its turn. That question is cheap, and each host's delay adds to the outage."""


def ask_with_retry(hosts: Hosts, commands: Mapping[str, Sequence[Command]]) -> dict[str, tuple[Result, ...]]:
    """Run the commands. Repeat those that time out once, with more time, because a timeout is not a no."""
    if not commands:
        return {}
    results = hosts.ask(commands)
    timed_out: dict[str, list[int]] = {}
    for host, host_results in results.items():
        if indexes := [index for index, result in enumerate(host_results) if result.code == TIMED_OUT]:
            timed_out[host] = indexes
    if not timed_out:
        return results
    retries = {host: [with_longer_timeout(commands[host][index]) for index in timed_out[host]] for host in timed_out}
    for host, new_results in hosts.ask(retries).items():
        replacements = dict(zip(timed_out[host], new_results, strict=True))
        results[host] = tuple(replacements.get(index, result) for index, result in enumerate(results[host]))
    return results


Ask = Callable[[Mapping[str, Sequence[Command]]], dict[str, tuple[Result, ...]]]


def ask_once(hosts: Hosts, probes: Mapping[str, Probe]) -> dict[str, HostAnswer]:
    """Ask each host its questions. The first answer that is not yes is the host's answer.

    Consecutive questions share one round trip. A slow question is asked alone, after all earlier ones were answered
    with yes: a member without a quorum lets every question time out.
    """
    answers = dict.fromkeys(probes, YES)
    rounds_by_host = {host: _split_into_rounds(probe.questions) for host, probe in probes.items()}
    round_count = max(map(len, rounds_by_host.values()), default=0)
    for index in range(round_count):
        this_round = {
            host: Probe(rounds[index])
            for host, rounds in rounds_by_host.items()
            if index < len(rounds) and answers[host] == YES
        }
        answers |= _ask_in_one_round(this_round, partial(ask_with_retry, hosts))
    return answers


def ask_if_done_or_ready(
    hosts: Hosts, done_probes: Mapping[str, Probe], ready_probes: Mapping[str, Probe]
) -> tuple[dict[str, HostAnswer], dict[str, HostAnswer]]:
    """Ask whether a step is done and, if not, whether it may start.

    Returns whether each host is done, and the answers of the hosts that may start. Quick questions of both probes share
    one round trip. If a host is not done and has no second answer, ask it again whether it may start, and wait.
    """
    first_ready_round: dict[str, tuple[Question, ...]] = {}
    for host, probe in done_probes.items():
        rounds = _split_into_rounds(ready_probes.get(host, EMPTY_PROBE).questions)
        if rounds and not any(question.slow for question in (*probe.questions, *rounds[0])):
            first_ready_round[host] = rounds[0]

    slow_probes = {host: probe for host, probe in done_probes.items() if host not in first_ready_round}
    done_answers = ask_once(hosts, slow_probes)
    still_to_ask = {host: ready_probes[host] for host, answer in done_answers.items() if answer.is_no}

    commands = {
        host: [question.command for question in (*done_probes[host].questions, *ready_questions)]
        for host, ready_questions in first_ready_round.items()
    }
    results = ask_with_retry(hosts, commands)
    for host, ready_questions in first_ready_round.items():
        done_questions = done_probes[host].questions
        done_results = results[host][: len(done_questions)]
        ready_results = results[host][len(done_questions) :]
        done_answers[host] = _find_first_objection(host, done_questions, done_results)
        if done_answers[host].is_no and _find_first_objection(host, ready_questions, ready_results) == YES:
            still_to_ask[host] = Probe(ready_probes[host].questions[len(ready_questions) :])

    ready_answers = {host: answer for host, answer in ask_once(hosts, still_to_ask).items() if answer == YES}
    return {host: done_answers[host] for host in done_probes}, ready_answers


def _split_into_rounds(questions: tuple[Question, ...]) -> list[tuple[Question, ...]]:
    """Split the questions into groups that share one round trip."""
    boundaries = {0, len(questions)}
    for index, question in enumerate(questions):
        if question.slow:
            boundaries |= {index, index + 1}
    return [questions[start:end] for start, end in itertools.pairwise(sorted(boundaries))]


def _ask_in_one_round(probes: Mapping[str, Probe], ask: Ask) -> dict[str, HostAnswer]:
    commands = {
        host: [question.command for question in probe.questions] for host, probe in probes.items() if probe.questions
    }
    results = ask(commands) if commands else {}
    answers = dict.fromkeys(probes, YES)
    for host in commands:
        answers[host] = _find_first_objection(host, probes[host].questions, results[host])
    return answers


def _find_first_objection(host: str, questions: Sequence[Question], results: Sequence[Result]) -> HostAnswer:
    for question, result in zip(questions, results, strict=True):
        answer = judge_answer(question, result)
        if not answer.is_yes:
            fields = {"host": host, "says": question.claim, "verdict": str(answer.verdict), "saw": answer.reason_text}
            logger().debug("a host does not say yes", **fields, code=result.code, seconds=round(result.seconds, 3))
            return answer
    return YES


class _AwaitedHost:
    """A host that is being waited for, and its first round of questions without a yes."""

    def __init__(self, probe: Probe, deadline: float) -> None:
        self.questions = probe.questions
        self.rounds = _split_into_rounds(probe.questions)
        self.deadline = deadline
        self.round_index = 0
        self.has_waited = False

    def next_probe(self) -> Probe:
        """The next questions: a round, or finally all again, to see them all true at the same time."""
        return Probe(self.rounds[self.round_index] if self.round_index < len(self.rounds) else self.questions)

    def take_answer(self, answer: HostAnswer, now: float) -> bool:
        """Take an answer. Return True if the wait is over: all questions have a yes, or waiting is of no more use."""
        if answer.extra_wait:
            self.deadline = max(self.deadline, now + answer.extra_wait)
        was_asked_all = self.round_index >= len(self.rounds)
        if not answer.is_yes:
            if was_asked_all:
                self.round_index = 0
            self.has_waited = self.round_index > 0  # only then do earlier answers grow old
            return answer.is_final or now >= self.deadline
        self.round_index += 1
        return was_asked_all or (self.round_index >= len(self.rounds) and not self.has_waited)


def ask_until(
    hosts: Hosts,
    probes: Mapping[str, Probe],
    clock: Clock,
    ask_only_once: Collection[str] = (),
    asked_at: dict[str, float] | None = None,
    *,
    interval: float = POLL_INTERVAL,
) -> dict[str, HostAnswer]:
    """Ask until each host says yes, or a final no, or its probe's time is up.

    ``asked_at`` receives the time at which each host was last asked. While waiting, only the first round without a yes
    is asked, because later rounds are often slow to fail. A host that had to be waited for in a later round is asked
    everything once more at the end.
    """
    start = clock.monotonic()
    awaited = {
        host: _AwaitedHost(probe, start + probe.wait)
        for host, probe in probes.items()
        if probe.wait and host not in ask_only_once
    }
    answers = ask_once(hosts, {host: probe for host, probe in probes.items() if host not in awaited})
    if asked_at is None:
        asked_at = {}
    asked_at |= dict.fromkeys(answers, clock.monotonic())
    while awaited:
        latest = _ask_in_one_round({host: awaited[host].next_probe() for host in awaited}, hosts.ask)
        for host, answer in latest.items():
            now = clock.monotonic()
            if awaited[host].take_answer(answer, now):
                answers[host] = _with_exceeded_wait(answer, probes[host].wait)
                asked_at[host] = now
                del awaited[host]
        if awaited and not any(answer.is_yes for answer in latest.values()):
            clock.sleep(interval)
    return {host: answers[host] for host in probes}


def _with_exceeded_wait(answer: HostAnswer, wait: float) -> HostAnswer:
    """Add to a host's last "no" how long runbook has waited, if a plan key would let it wait longer."""
    if not (answer.is_no and answer.reasons and setting_of(wait)) or answer.is_final:
        return answer
    *earlier, last = answer.reasons
    text = f"{last.text}; {describe_timeout('the wait', wait)}"
    return replace(answer, reasons=(*earlier, replace(last, text=text)))

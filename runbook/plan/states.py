"""The states of a step, and the possible answers to a probe."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import StrEnum
from typing import NamedTuple

from runbook.base.text import group_hosts_by_message
from runbook.base.untrusted import brief, cut_middle
from runbook.plan.host_fault import describe_host_fault
from runbook.plan.host_lock import foreign_lock_reason
from runbook.plan.reason import (
    ANSWERS_AGAIN,
    COMMAND_FAILED,
    HOST_FAULT,
    NEWER_WRITES,
    NO_ANSWER,
    NO_ANSWER_IN_TIME,
    NOT_DONE,
    UNREADABLE,
    Reason,
)
from runbook.plan.step import Question, Result
from runbook.plan.time_limit import TIMED_OUT, describe_timeout
from runbook.plan.transport import LOCKED


class ProbeVerdict(StrEnum):
    """A host's answer to a probe. READY: not done, but may start. UNKNOWN: no answer."""

    YES = "yes"
    READY = "ready"
    NO = "no"
    UNKNOWN = "unknown"


@dataclass(frozen=True)
class HostAnswer:
    """One host's answer, and the reasons if the answer is not yes.

    ``extra_wait`` is how many seconds to keep waiting for the host, even if the time for its answer is over.
    """

    verdict: ProbeVerdict
    reasons: tuple[Reason, ...] = ()
    extra_wait: float = field(default=0.0, compare=False)

    @property
    def reason_text(self) -> str:
        """The reasons as text, each once, a failed command's first. A fault of the host explains all the others."""
        faults = [reason for reason in self.reasons if HOST_FAULT.items() <= reason.data.items()]
        reasons = faults or sorted(self.reasons, key=lambda reason: reason.code != COMMAND_FAILED)
        texts = list(dict.fromkeys(reason.text for reason in reasons if reason.text))
        if self.is_unknown:
            # A command and the question after it fail alike, but the command says more.
            texts = [text for text in texts if not any(text in other for other in texts if other != text)]
        return "; ".join(texts)

    @property
    def is_yes(self) -> bool:
        """True if the host confirms the probe."""
        return self.verdict is ProbeVerdict.YES

    @property
    def is_no(self) -> bool:
        """True if the host has answered, and the probe does not hold there."""
        return self.verdict is ProbeVerdict.NO

    @property
    def is_unknown(self) -> bool:
        """True if the host has given no usable answer."""
        return self.verdict is ProbeVerdict.UNKNOWN

    @property
    def is_silent(self) -> bool:
        """True if the answer is unknown, and the host has not answered since."""
        return self.is_unknown and not self.find_reason(ANSWERS_AGAIN)

    @property
    def is_final(self) -> bool:
        """True if waiting cannot change the answer."""
        return any(reason.final for reason in self.reasons)

    def find_reason(self, code: str) -> Reason | None:
        """Return the first reason with this code, or None."""
        return next((reason for reason in self.reasons if reason.code == code), None)

    def __str__(self) -> str:
        """Return the answer as the journal has it: ``verdict`` or ``verdict: text``."""
        return f"{self.verdict}: {self.reason_text}" if self.reason_text else str(self.verdict)


class JournalledAnswer(NamedTuple):
    """What a journal keeps of a :class:`HostAnswer`. The verdict may be any text, if the journal is from a host."""

    verdict: str
    reason_text: str


def parse_journalled_answer(text: object) -> JournalledAnswer:
    """Parse an answer from the form in which the journal has it, which is ``str(answer)``."""
    verdict, _, reason_text = str(text).partition(": ")
    return JournalledAnswer(verdict, reason_text)


YES = HostAnswer(ProbeVerdict.YES)
READY = HostAnswer(ProbeVerdict.READY)
HostAnswers = Mapping[str, HostAnswer]


class StepState(StrEnum):
    """The state of one step, for the whole cluster; see ``runbook.engine.lifecycle``."""

    PENDING = "PENDING"
    SKIPPED = "SKIPPED"
    ACTING = "ACTING"
    DONE = "DONE"
    BLOCKED = "BLOCKED"
    FAILED = "FAILED"
    UNKNOWN = "UNKNOWN"
    UNDOING = "UNDOING"
    UNDONE = "UNDONE"
    STUCK = "STUCK"


STEP_STATES = tuple(StepState)
UNEVENTFUL = (StepState.ACTING, StepState.DONE, StepState.SKIPPED, StepState.UNDOING, StepState.UNDONE)
"""The states that a step without work passes through unless something fails."""
FINISHED = (StepState.DONE, StepState.SKIPPED)
"""The states of a step that has nothing left to do."""
NOT_BEGUN = (StepState.PENDING, StepState.BLOCKED)
"""The states of a step that has done nothing. BLOCKED: a host said that the step may not start."""


def answers_with(answers: HostAnswers, verdict: ProbeVerdict) -> dict[str, HostAnswer]:
    """Return the answers that have this verdict."""
    return {host: answer for host, answer in answers.items() if answer.verdict is verdict}


def answers_other_than_yes(answers: HostAnswers) -> dict[str, HostAnswer]:
    """Return the answers of the hosts that do not confirm a probe."""
    return {host: answer for host, answer in answers.items() if not answer.is_yes}


def main_reason_code(answers: HostAnswers) -> str:
    """Return the code of a host that says no, or else of one that does not answer; else "".

    A special reason on any host says more than :data:`NOT_DONE` on another one. Newer writes outweigh all else.
    """
    if any(answer.find_reason(NEWER_WRITES) for answer in answers.values()):
        return NEWER_WRITES
    for verdict in (ProbeVerdict.NO, ProbeVerdict.UNKNOWN):
        codes = [answer.reasons[0].code for answer in answers.values() if answer.verdict is verdict and answer.reasons]
        if codes:
            return next((code for code in codes if code != NOT_DONE), NOT_DONE)
    return ""


def judge_answer(question: Question, result: Result) -> HostAnswer:
    """Judge one answer to one question."""
    if result.unknown:
        return HostAnswer(ProbeVerdict.UNKNOWN, (_no_answer_reason(result, result.err.strip()),))
    if result.code == TIMED_OUT:
        timeout_text = (
            f"{question.claim}: {result.timeout_text or describe_timeout('the command', question.command.timeout)}"
        )
        return HostAnswer(ProbeVerdict.NO, (Reason(NO_ANSWER_IN_TIME, timeout_text),))
    try:
        objection = question.judge(result)
    except Exception as error:  # a host may answer anything; if it cannot be judged, the verdict is unknown
        error_text = f"{question.claim}: runbook cannot interpret the answer: {brief(error)}"
        return HostAnswer(ProbeVerdict.UNKNOWN, (Reason(UNREADABLE, error_text),))
    if not objection:
        return YES
    reason = objection if isinstance(objection, Reason) else Reason(NOT_DONE, cut_middle(objection))
    return HostAnswer(ProbeVerdict.NO, (reason,), question.extra_wait(result) if question.extra_wait else 0.0)


def answer_for_failure(result: Result) -> HostAnswer:
    """Return the answer of a host on which a changing command has failed, or whose end is not known."""
    if lock_reason := _find_lock_reason(result):
        return HostAnswer(ProbeVerdict.NO, (lock_reason,))
    if fault := describe_host_cause(result):
        verdict = ProbeVerdict.UNKNOWN if result.unknown else ProbeVerdict.NO
        return HostAnswer(verdict, (Reason(COMMAND_FAILED, fault, HOST_FAULT),))
    if result.unknown:
        return HostAnswer(ProbeVerdict.UNKNOWN, (_no_answer_reason(result, result.tail()),))
    return HostAnswer(ProbeVerdict.NO, (Reason(COMMAND_FAILED, describe_command_failure(result)),))


def describe_host_cause(result: Result) -> str:
    """Return why a command failed and what to do, if the host is at fault; else ""."""
    if result.ok or result.trouble:
        return ""
    return result.cause or describe_host_fault(result.code, result.err)


def describe_command_failure(result: Result) -> str:
    """Return why a command failed, for people: the host's fault, or else the command's own last words."""
    return describe_host_cause(result) or result.tail()


def _no_answer_reason(result: Result, text: str) -> Reason:
    return Reason(result.trouble.cause if result.trouble else NO_ANSWER, text or "no answer")


def output_for_journal(result: Result) -> str:
    """Return the end of a failed command's output, for the journal; another run's lock as a description."""
    return str(_find_lock_reason(result) or result.tail(raw=True))


def _find_lock_reason(result: Result) -> Reason | None:
    """Return the reason if the wrapper on the host refused the command because of another run's lock."""
    lines = result.out.strip().splitlines()
    return foreign_lock_reason(lines[-1]) if result.code == LOCKED and lines else None


def describe_objections(answers: Mapping[str, HostAnswer]) -> str:
    """Merge the answers of hosts that do not say yes, each with its hosts; the host "" is the whole plan."""
    texts_by_host = [
        (host, answer.reason_text or f"{answer.verdict}")
        for host, answer in answers.items()
        if answer.is_no or answer.is_unknown
    ]
    return "; ".join(group_hosts_by_message(texts_by_host)) or "not done"

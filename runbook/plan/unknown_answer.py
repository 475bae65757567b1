"""The answer that a check does not have, and the reason for that."""

from collections.abc import Iterable
from dataclasses import dataclass, replace
from enum import Enum, auto
from typing import NoReturn

from runbook.base.shell import NO_ANSWER
from runbook.plan.known_answers import CANNOT_START, LAST_OWN_EXIT_CODE, find_crash
from runbook.plan.step import Command, Result
from runbook.plan.time_limit import TIMED_OUT

OWN_QUESTION = ""
"""In the place of a fact's name: one of the check's own commands."""
_CRASH_EXIT_CODES = (2, CANNOT_START)
"""Of a Go program or a shell that cannot go on. Programs such as sed and etcdctl use 2 for an answer too."""
_FATAL_SIGNAL_EXIT_CODES = (134, 135, 137, 139)
"""SIGABRT, SIGBUS, SIGKILL and SIGSEGV, as Linux numbers them. A cloud image ends a refused login with 142."""


class Lack(Enum):
    """Why a check has no answer."""

    FAILED_COMMAND = auto()
    """A command has timed out, has crashed, or has given an unrecognised result."""
    LOST_HOST = auto()
    """The host does not answer."""
    SLOW_SERVER = auto()
    """The cluster has a quorum, but every client has waited in vain."""
    MISSING_FACT = auto()
    """The host answers, but a collector cannot make its fact of the answers."""
    FAILED_CHECK = auto()
    """The check has raised an exception, and has not asked."""


@dataclass(frozen=True)
class UnknownAnswer:
    """Neither yes nor no. A command that finished, and found that a server does not answer, has given an answer."""

    host: str
    result: Result
    fact: str = OWN_QUESTION
    """The ``field`` of the fact that has asked."""
    question: str = ""
    """That fact's name for the command."""
    is_answered_elsewhere: bool = False
    """Another host has answered this question. That helps only if the question is about the whole cluster."""
    lack: Lack = Lack.FAILED_COMMAND
    why: str = ""
    """The reason for a lack that no result shows."""

    @property
    def has_timed_out(self) -> bool:
        """True if more time may bring the answer."""
        return self.result.code == TIMED_OUT

    def __bool__(self) -> NoReturn:
        raise TypeError("an unknown answer is neither true nor false")


def mark_if_unrecognised(command: Command, result: Result) -> Result:
    """Return the result, with a mark if the command has finished with none of its declared answers."""
    if result.code is None or _has_not_finished(result) or command.answers.include(result.code, result.err):
        return result
    return replace(result, is_unrecognised=True)


def has_failed_on_host(result: Result) -> bool:
    """Return True if a command has timed out, has crashed or has given an unrecognised result, so it proves nothing."""
    return result.is_unrecognised or _has_not_finished(result)


def describe_failure(result: Result) -> str:
    """Return why a command has given no answer. A crash has its reason at the top of a long stack trace."""
    crash = find_crash(result.err)
    return (replace(result, err=crash) if crash else result).tail(1)


def describe_loss(result: Result) -> str:
    """Return why a host has given no result."""
    return f"the host stopped answering: {result.tail(1) or 'the connection was lost'}"


def has_crashed(result: Result) -> bool:
    """Return True if a fatal signal has ended a program, or it has said that it cannot go on, as for lack of memory."""
    if result.code in _FATAL_SIGNAL_EXIT_CODES:
        return True
    return result.code in _CRASH_EXIT_CODES and bool(find_crash(result.err))


def _has_not_finished(result: Result) -> bool:
    if result.code is None:
        return False
    return result.code in (TIMED_OUT, NO_ANSWER) or result.code > LAST_OWN_EXIT_CODE or has_crashed(result)


def select_unknown(unknowns: Iterable[UnknownAnswer], *lacks: Lack) -> list[UnknownAnswer]:
    """Return the answers that are unknown for one of these reasons."""
    return [unknown for unknown in unknowns if unknown.lack in lacks]

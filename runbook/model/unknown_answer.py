"""The answer that a check does not have, because runbook's own command on a host failed or timed out."""

from __future__ import annotations

from dataclasses import dataclass
from typing import NoReturn

from runbook.base.shell import NO_ANSWER
from runbook.model.step import Result
from runbook.model.timeouts import TIMED_OUT

OWN_QUESTION = ""
"""In the place of a fact's name: one of the check's own commands."""
_LAST_OWN_EXIT_CODE = 128
"""A higher exit code means that a signal has ended the program."""
_SHELL_ERROR = 2
"""The exit code of a shell that cannot go on. Programs such as sed and etcdctl use it too, for an answer."""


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

    @property
    def has_timed_out(self) -> bool:
        """True if more time may bring the answer."""
        return self.result.code == TIMED_OUT

    def __bool__(self) -> NoReturn:
        raise TypeError("an unknown answer is neither true nor false")


def has_failed_on_host(result: Result, *, must_succeed: bool = False) -> bool:
    """Return True if a command timed out or broke on the host, so that its output proves nothing.

    A program's own exit code is an answer, as when etcdctl finds no server. A script in which a program has failed ends
    with ``NO_ANSWER``. A program that is not installed is an answer too: the checks of the tools report it.
    ``must_succeed`` is for a command that never answers with the exit code 1, so that this code is a failure too.
    """
    if result.code is None:
        return False
    if must_succeed and result.code == 1:
        return True
    if result.code in (TIMED_OUT, NO_ANSWER) or result.code > _LAST_OWN_EXIT_CODE:
        return True
    return result.code == _SHELL_ERROR and "cannot fork" in result.err.lower()

"""Recognize timeouts, and give commands more time."""

import math
import re
from dataclasses import replace

from runbook.plan.step import RETRY_TIMEOUT_FACTOR, Command, Result
from runbook.plan.time_limit import DEFAULT_COMMAND_TIMEOUT, TIMED_OUT, TimeLimit, setting_of

NO_SERVER_ANSWER_EXIT_CODE = 69
"""The exit code of a question that was cut short, because its server has nothing to show."""
CLIENT_START_SECONDS = 10.0
"""Seconds more, in which an overloaded host starts a client."""
TIME_SCALE_VARIABLE = "RUNBOOK_TIME_SCALE"
"""Tells a script by which whole number to multiply its own limits for local work. It is unset if that is 1."""
_TIMEOUT_TEXT = re.compile(r"deadline ?exceeded|timed out|timeout", re.IGNORECASE)
_REFUSAL_TEXT = re.compile(
    r"connection refused|was refused|no route to host|unreachable|no such host|x509:|tls:|forbidden"
    r"|unknown (?:shorthand )?(?:flag|command)|conflicting environment"
)
"""Refusals and errors of the program itself, not time-outs. Its usage text may also mention timeouts."""


def has_timed_out(result: Result) -> bool:
    """Return True if the command ended by a time-out, either its time limit or the program's own.

    etcdctl and kubectl report it in many ways. If attempts were refused before the time was over, that is an answer.
    """
    if result.unknown or result.ok or result.code == NO_SERVER_ANSWER_EXIT_CODE:
        return False
    return result.code == TIMED_OUT or bool(_TIMEOUT_TEXT.search(result.err) and not _REFUSAL_TEXT.search(result.err))


def with_longer_timeout(command: Command) -> Command:
    """Return the same question with more time.

    A client also gets time to start. It can then report a silent server itself, which is an answer.
    """
    timeout = command.timeout * RETRY_TIMEOUT_FACTOR
    if command.retry_variant:
        timeout += CLIENT_START_SECONDS
    variant = command.retry_variant or command
    return replace(
        variant,
        timeout=timeout,
        large_output=command.large_output,
        answers=command.answers,
        awaits=command.awaits,
        sequel=variant.sequel or command.sequel,
        retry_variant=None,
        needs_patience=False,
    )


def time_scale(command_timeout: float) -> float:
    """Return the factor by which this command timeout lengthens the built-in limits. A low one shortens none."""
    return max(1.0, float(command_timeout) / DEFAULT_COMMAND_TIMEOUT)


def scale_limit(limit: float, command_timeout: float) -> float:
    """Return a built-in limit, lengthened in proportion to the command timeout. A limit from the plan is kept."""
    if isinstance(limit, TimeLimit):
        return limit
    return TimeLimit(limit * time_scale(command_timeout), setting_of(command_timeout))


def with_scaled_limit(command: Command, command_timeout: float) -> Command:
    """Return the command as a host with this command timeout runs it.

    Only the time to finish grows. A client's wait for a server is among its arguments, and stays the same.
    """
    environment = command.environment
    scale = math.ceil(time_scale(command_timeout))
    if scale > 1 and command.argv[0] == "sh":
        environment = (*environment, f"{TIME_SCALE_VARIABLE}={scale}")
    return replace(command, environment=environment, timeout=scale_limit(command.timeout, command_timeout))

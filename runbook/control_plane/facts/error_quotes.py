"""How the facts quote the error of a request."""

import contextlib

from runbook.base.text import listed, printable
from runbook.base.untrusted import ParseError, cut_middle
from runbook.hosts.programs.kubernetes import parse_readyz
from runbook.plan.step import Result
from runbook.plan.time_limit import TIMED_OUT, describe_timeout
from runbook.plan.timeouts import has_timed_out


def error_of(result: Result) -> str:
    """Return a client's last error, masked; "" if it has succeeded. Its output is never quoted."""
    if result.ok:
        return ""
    if result.code == TIMED_OUT:
        return describe_wait(result)
    curl_errors = [line for line in result.err.splitlines() if line.startswith("curl:")]
    last_line = Result(result.code, err=curl_errors[0] if curl_errors else result.err).tail(1)
    error = cut_middle(printable(last_line), 500) or f"exit code {result.code}"
    names_its_limit = bool(curl_errors)
    if has_timed_out(result) and result.seconds >= 1 and not names_its_limit:
        return f"{error}; {describe_wait(result)}"
    return error


def describe_wait(result: Result) -> str:
    """Say how long a request that timed out was awaited, and which setting raises the limit, if one does."""
    if result.timeout_text:
        return result.timeout_text
    return describe_timeout("the request", round(result.seconds)) if result.seconds >= 1 else "no answer in time"


def parse_failed_checks(answer: Result) -> tuple[str, ...]:
    """Return the checks that an API server's /readyz reports as failed; () if the answer has no list of checks."""
    with contextlib.suppress(ParseError):
        return tuple(map(printable, parse_readyz(answer.out + answer.err)))
    return ()


def summarize_failed_checks(failed_checks: tuple[str, ...]) -> str:
    """Name the first few failed checks. An API server that is still starting fails dozens."""
    return f"these checks of /readyz fail: {listed(failed_checks[:5])}"

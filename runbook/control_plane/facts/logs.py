"""Search a log for the causes of the catalogue, so that such a cause needs nothing but its row. Pure."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from enum import IntEnum, auto

from runbook.control_plane.facts import subjects
from runbook.control_plane.facts.cause import Cause, LogKind

MAX_QUOTE_LENGTH = 440
"""The most characters of a line that a problem quotes."""
_LINES_BEFORE_EXIT = 6
"""How many lines before an exit may have its reason."""
_NOISE = re.compile(
    "CrashLoopBackOff|code = NotFound|context canceled|operation was canceled|[Pp]ost-timeout activity|mirror pod"
    "|Timeout or abort while|Handler timeout|Skipping API |(?i:deprecated)|not recommended|simple token is not"
    "|Failed to set rlimit|OOM notifications|checkpoint is not found|no imagefs label|may not have completed yet"
    "|Nameserver limits|Unable to read config path|manifest file is empty, ignoring|Flexvolume plugin directory"
    "|authentication configuration(?:[.] | lookup)|check file permission|has no resources|found stale data"
    "|found invalid file under data directory|Resetting endpoints for master service|ignoring common name in"
)
"""What healthy services log too, or what only says that a request or a container has ended."""
_VAGUE = re.compile(
    r"deadline|timed out|Timeout|took too long|\bEOF\b|connection reset|(?i:leaderelection lost)|no leader"
    r'|nodes? "[^"]*" not found|[Hh]ealth check'
)
"""What follows from many causes."""
_UNRELATED = re.compile(
    "Unable to authenticate the request|TLS handshake error|(?i:openapi)|stale GroupVersion|failing or missing response"
    "|bootstrap-kubelet.conf: no such|nil pointer"
)
"""What sounds precise, but is the trouble of a client or an add-on, or the end of an earlier error."""
_NETWORK_ERROR = re.compile("connection refused|no route to host|i/o timeout|network is unreachable")
_PRECISE = re.compile(
    "x509: |tls: |[Ff]orbidden|Unauthorized|denied|mismatch|no such (?:file|host)|invalid|webhook|decod|decrypt"
    "|no space|space exceeded|too many|read-only|not permitted|could not find the requested"
)


class Weight(IntEnum):
    """How much a line says about a cause."""

    NOISE = auto()
    VAGUE = auto()
    NETWORK = auto()
    PLAIN = auto()
    PRECISE = auto()


@dataclass(frozen=True)
class LogMatch:
    """A cause, and the part of a line that shows it."""

    cause: Cause
    line: str


def search(lines: Sequence[str], *logs: LogKind) -> Iterator[LogMatch]:
    """Yield each cause that the lines show, with the last such line.

    The innermost comes first, because etcd reports the system's errors in the same sentences as damage. Within a
    layer, the order is the catalogue's.
    """
    causes = (cause for cause in subjects.catalogue().values() if set(logs) & set(cause.found_in))
    for cause in sorted(causes, key=lambda cause: cause.layer):
        for line in reversed(lines):
            if match := re.search(cause.pattern, line):
                yield LogMatch(cause, shorten(line, match.start()))
                break


def find_innermost(lines: Sequence[str], *logs: LogKind) -> LogMatch | None:
    """Return the innermost cause that the lines show."""
    return next(search(lines, *logs), None)


def weigh(line: str) -> Weight:
    """Return how much a line says. One that no list knows counts for more than a known consequence."""
    if _NOISE.search(line):
        return Weight.NOISE
    if _UNRELATED.search(line):
        return Weight.VAGUE
    if _PRECISE.search(line):
        return Weight.PRECISE
    if _NETWORK_ERROR.search(line):
        return Weight.NETWORK
    return Weight.VAGUE if _VAGUE.search(line) else Weight.PLAIN


def quote_decisive_line(lines: Sequence[str], min_weight: Weight = Weight.VAGUE) -> str:
    """Quote the last of the lines that say most; "" if none has this weight. A log's last line is often an effect."""
    best = max(reversed(lines), key=weigh, default="")
    return shorten(best) if weigh(best) >= min_weight else ""


def with_reason(last_words: str, log: Sequence[str]) -> str:
    """Return a process's last words. If they are vague, add the error shortly before them that says more."""
    if weigh(last_words) > Weight.VAGUE:
        return last_words
    reason = quote_decisive_line(log[-_LINES_BEFORE_EXIT:], Weight.NETWORK)
    return f"{last_words}; before that: {reason}" if reason and reason != last_words else last_words


def shorten(line: str, position: int | None = None) -> str:
    """Shorten a line to its beginning, the part around ``position``, and its end, where Go has the cause."""
    if len(line) <= MAX_QUOTE_LENGTH:
        return line
    part = MAX_QUOTE_LENGTH // 4
    if position is None or position >= len(line) - 3 * part:
        return f"{line[:part]}…{line[-3 * part :]}"
    start = position - part // 2
    if start <= part:
        return f"{line[: 3 * part]}…{line[-part:]}"
    return f"{line[:part]}…{line[start : start + 2 * part]}…{line[-part:]}"

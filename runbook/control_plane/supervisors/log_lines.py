"""The lines that best explain why a service ended, few and short enough for a message. Pure.

etcd logs in JSON, one entry per line. The reason for its end is in an entry of the level fatal or panic, or in Go's own
``panic:``, before a stack trace; an unknown flag comes before twenty lines of usage. The API server logs in klog's
format, ``E0409 14:03:00.000000 …``.
"""

import re
from collections.abc import Sequence

from runbook.base.text import printable
from runbook.base.untrusted import cut_middle, load

MAX_LINES = 3
MAX_LINE_LENGTH = 240
"""Maximum characters per line."""
SEPARATOR = "\n----\n"
"""Separates a status from the log that follows it."""

_FATAL = re.compile(r'"level":"(?:fatal|d?panic)"|^panic: |^fatal error: |^F\d{4} ')
_ERROR = re.compile(
    r'"level":"error"|^E\d{4} |^(?i:error)[: ]'
    r"|^flag provided but not defined|^invalid (?:boolean )?value |^unknown flag"
    r"|^flag needs an argument|^bad flag syntax"
)
LOGRUS = re.compile(r'^time="[^"]*" level=(?P<level>\w+) msg="(?P<said>.*)"')
"""A message of containerd, or of crictl among a container's lines: without /etc/crictl.yaml, it warns each time."""
_FAILED = re.compile(r'^E\d{4} .*"(?:command failed|Failed to start ContainerManager|Failed to start cAdvisor)"')
"""The last line of a Kubernetes component that gives up."""
_KLOG = re.compile(r"^[IWEF]\d{4} [\d:.]+ +\d+ \S+\] ")
_ONLY_ERROR = re.compile(r'"(?:command failed|Unhandled Error|Error syncing pod, skipping)" err="((?:[^"\\]|\\.)*)')
_BOOKKEEPING = re.compile(r' (?:logger|reflector|auditID)="[^"]*"| event="&Event.*')
"""klog puts these after the error, where they would take its place in a shortened line."""
_SOURCE = re.compile(r"[\w-]+\.go:\d+")
_WARNING = re.compile(r'"level":"warn".*"error":')
_LEFT_OUT = ("level", "ts", "caller", "msg", "error", "stacktrace")


def is_fatal(line: str) -> bool:
    """Return True for a line with which a component gives up."""
    return _severity_rank(line) == 0 or bool(_FAILED.search(line))


def worst_lines(log: Sequence[str]) -> list[str]:
    """Return the lines of the most serious kind that the log has, and last words that bypassed the logger."""
    rank = min(map(_severity_rank, log), default=0)
    lines = [line for line in log if _severity_rank(line) == rank]
    if rank and source_location(lines[-1]) and _has_bypassed_logger(log[-1]):
        lines.append(log[-1])
    return lines


def _has_bypassed_logger(line: str) -> bool:
    return not source_location(line) and ": " in line


def source_location(line: str) -> str:
    """Return the place in a program's source that has logged a line; "" if the line does not say."""
    match = _SOURCE.search(line[:160])
    return match[0] if match else ""


def extract_message(line: str) -> str:
    """Return what a line says, without its time, its place in the source, and the escapes of its quotes."""
    logrus = LOGRUS.match(line)
    message = logrus["said"] if logrus else _KLOG.sub("", _format_entry(line.strip()))
    message = message.partition(", path: &TypeMeta")[0]  # a kubelet's whole configuration follows
    if error := _ONLY_ERROR.match(message):
        message = error[1]
    message = _BOOKKEEPING.sub("", message)
    return cut_middle(printable(re.sub(r'\\+"', '"', message)), 1200)


def find_reasons(log: Sequence[str]) -> list[str]:
    """Return the lines with the reason: the last of the worst kind, then of the next; else just the last lines."""
    lines = [line.strip() for line in log if line.strip()]
    fatal, errors, warnings = ([line for line in lines if _severity_rank(line) == rank] for rank in range(3))
    groups = [fatal, errors] if fatal or errors else [warnings or lines]
    reasons: list[str] = []
    for group in groups:
        shortened = dict.fromkeys(shorten(_format_entry(line)) for line in group)
        new_lines = [line for line in shortened if line not in reasons]
        room = MAX_LINES - len(reasons)
        if room > 0:
            reasons += new_lines[-room:]
    return reasons


def _severity_rank(line: str) -> int:
    return next((rank for rank, pattern in enumerate((_FATAL, _ERROR, _WARNING)) if pattern.search(line)), 3)


def _format_entry(line: str) -> str:
    """Format an etcd log entry as a sentence, without its stack trace; return other lines unchanged."""
    try:
        entry = load(line) if line.startswith("{") else None
    except ValueError:
        entry = None
    if not isinstance(entry, dict):
        return line
    parts = [str(entry[key]) for key in ("level", "msg", "error") if entry.get(key)]
    details = [f"{key} {value}" for key, value in entry.items() if key not in _LEFT_OUT and value not in ("", None)]
    return ": ".join(parts) + (f" ({', '.join(details)})" if details else "")


def shorten(line: str) -> str:
    """Return the printable beginning of a line."""
    plain = printable(line)
    return plain if len(plain) <= MAX_LINE_LENGTH else f"{plain[:MAX_LINE_LENGTH]}[…]"

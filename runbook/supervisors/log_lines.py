"""The lines that best explain why a service ended, few and short enough for a message. Pure.

etcd logs in JSON, one entry per line. The reason for its end is in an entry of the level fatal or panic, or in Go's own
``panic:``, before a stack trace; an unknown flag comes before twenty lines of usage. The API server logs in klog's
format, ``E0409 14:03:00.000000 …``.
"""

from __future__ import annotations

import re
from collections.abc import Sequence

from runbook.base.text import printable
from runbook.base.untrusted import cut, load

LINES = 3
LENGTH = 240
"""Maximum characters per line."""
CUT = "\n----\n"
"""Separates a status from the log that follows it."""

_WORST = re.compile(r'"level":"(?:fatal|d?panic)"|^panic: |^fatal error: |^F\d{4} ')
_BAD = re.compile(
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
_DOUBT = re.compile(r'"level":"warn".*"error":')
_LEFT_OUT = ("level", "ts", "caller", "msg", "error", "stacktrace")


def is_fatal(line: str) -> bool:
    """Return True for a line with which a component gives up."""
    return _kind(line) == 0 or bool(_FAILED.search(line))


def worst(log: Sequence[str]) -> list[str]:
    """Return the lines of the most serious kind that the log has, and last words that bypassed the logger."""
    kind = min(map(_kind, log), default=0)
    found = [line for line in log if _kind(line) == kind]
    if kind and source(found[-1]) and _has_bypassed_logger(log[-1]):
        found.append(log[-1])
    return found


def _has_bypassed_logger(line: str) -> bool:
    return not source(line) and ": " in line


def source(line: str) -> str:
    """Return the place in a program's source that has logged a line; "" if the line does not say."""
    match = _SOURCE.search(line[:160])
    return match[0] if match else ""


def sentence(line: str) -> str:
    """Return what a line says, without its time, its place in the source, and the escapes of its quotes."""
    logrus = LOGRUS.match(line)
    said = logrus["said"] if logrus else _KLOG.sub("", _entry(line.strip()))
    said = said.partition(", path: &TypeMeta")[0]  # a kubelet's whole configuration follows
    if error := _ONLY_ERROR.match(said):
        said = error[1]
    said = _BOOKKEEPING.sub("", said)
    return cut(printable(re.sub(r'\\+"', '"', said)), 1200)


def telling(log: Sequence[str]) -> list[str]:
    """Return the lines with the reason: the last of the worst kind, then of the next; else just the last lines."""
    lines = [line.strip() for line in log if line.strip()]
    fatal, errors, warnings = ([line for line in lines if _kind(line) == kind] for kind in range(3))
    groups = [fatal, errors] if fatal or errors else [warnings or lines]
    found: list[str] = []
    for group in groups:
        shortened = dict.fromkeys(short(_entry(line)) for line in group)
        new_lines = [line for line in shortened if line not in found]
        room = LINES - len(found)
        if room > 0:
            found += new_lines[-room:]
    return found


def _kind(line: str) -> int:
    return next((kind for kind, form in enumerate((_WORST, _BAD, _DOUBT)) if form.search(line)), 3)


def _entry(line: str) -> str:
    """Format an etcd log entry as a sentence, without its stack trace; return other lines unchanged."""
    try:
        entry = load(line) if line.startswith("{") else None
    except ValueError:
        entry = None
    if not isinstance(entry, dict):
        return line
    said = [str(entry[key]) for key in ("level", "msg", "error") if entry.get(key)]
    more = [f"{key} {value}" for key, value in entry.items() if key not in _LEFT_OUT and value not in ("", None)]
    return ": ".join(said) + (f" ({', '.join(more)})" if more else "")


def short(line: str) -> str:
    """Return the printable beginning of a line."""
    plain = printable(line)
    return plain if len(plain) <= LENGTH else f"{plain[:LENGTH]}[…]"

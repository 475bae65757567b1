"""The output of a failed program, without what only its developers can read. Pure.

etcd's tools log through zap, as JSON or as columns with tabs, and add Go's stack traces. Their reason for a failure is
one short line among these.
"""

import re

_LEVEL = "debug|info|warn|error|d?panic|fatal"
_COLUMNS = re.compile(rf"\S+\t(?P<level>{_LEVEL})\t(?:\S+\t)*?\S+\.go:\d+\t(?P<msg>[^\t]*)")
_JSON = re.compile(rf'\{{"level":"(?P<level>{_LEVEL})".*?"msg":"(?P<msg>(?:[^"\\]|\\.)*)"')
_ERROR = re.compile(r'"error": ?"((?:[^"\\]|\\.)*)"')
_FRAME = re.compile(r"\s+\S+\.(?:go|s):\d+(?: .*)?")
_GOROUTINE = re.compile(r"goroutine \d+ .*\]:")


def readable_lines(lines: list[str]) -> list[str]:
    """Return the lines without stack traces and routine log entries, and other entries as ``message: error``.

    If nothing else is left, return the routine entries: they show how far the program got.
    """
    frames = {index for index, line in enumerate(lines) if _FRAME.fullmatch(line)}
    kept = []
    for index, line in enumerate(lines):
        is_in_stack_trace = index in frames or index + 1 in frames  # a function precedes its file
        if line.strip() and not is_in_stack_trace and not _GOROUTINE.fullmatch(line):
            kept.append(_parse_line(line))
    return [text for text, is_routine in kept if not is_routine] or [text for text, _ in kept]


def _parse_line(line: str) -> tuple[str, bool]:
    """Return the line's text, and whether it is a routine log entry."""
    match = _COLUMNS.match(line) or _JSON.match(line)
    if not match:
        return line, False
    error = _ERROR.search(line)
    text = f"{match['msg']}: {error[1]}" if error else match["msg"]
    return text.replace('\\"', '"'), match["level"] in ("debug", "info")

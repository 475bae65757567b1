"""Golden files for texts that depend on the clock, the user or the length of a path."""

import re

from runbook.engine.runs.directory import user_at_machine
from tests.support.golden import golden

CLOCKS = re.compile(r"^\+[\d:]+ (?:\[(?:API down|no controllers) [\d:]+\] )?", re.MULTILINE)
DURATION = re.compile(r"\b\d[\d.]* (?:s|min|h|d)\b(?: \d+ (?:s|min|h)\b){0,2}")
PADDING = re.compile(r"(?<=\S) {3,}")


def without_clocks(text: str) -> str:
    """Return lines of progress without the clocks at their beginning."""
    return CLOCKS.sub("", text)


def steady_golden(*texts: object) -> None:
    """Like ``golden``, but also without clocks, durations, this user's name, and the padding of columns."""
    __tracebackhide__ = True
    text = without_clocks("\n".join(map(str, texts))).replace(user_at_machine(), "<HOLDER>")
    golden(PADDING.sub("  ", DURATION.sub("<DURATION>", text)))


def lines_with(text: str, *data: str) -> str:
    """Return the lines that contain any of these data, to keep a golden text small."""
    return "\n".join(line for line in text.splitlines() if any(datum in line for datum in data))

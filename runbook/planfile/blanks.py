"""Find characters that look like spaces and are none: from an editor's tab key, a wiki, or a chat."""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Sequence
from dataclasses import dataclass

from runbook.base.text import listed

_WIDE, _NARROW = "\xa0\u1680\u2000-\u200a\u202f\u205f\u3000", "\u200b-\u200d\u2060\ufeff"
_ODD = re.compile(f"[{_WIDE}{_NARROW}]")
_COMMENT = re.compile(r"(^|[ \t])#.*")
_INDENTING_TAB = re.compile(r"[ ?:-]*\t")
_LISTED = 5


@dataclass(frozen=True)
class Blanks:
    """The ``lines`` that have such a character and the ``column`` of the first one, counted from 1."""

    lines: tuple[int, ...]
    column: int
    message: str


def odd_spaces(lines: Sequence[str]) -> Blanks | None:
    """Find no-break spaces and their like outside comments. YAML takes them for letters."""
    found = {number: odd for number, line in enumerate(lines, 1) if (odd := _ODD.search(_COMMENT.sub("", line)))}
    if not found:
        return None
    first = next(iter(found.values()))
    what = f"U+{ord(first[0]):04X} ({unicodedata.name(first[0]).lower()})"
    do = "replace it with an ordinary space" if with_spaces(first[0]) else "it is invisible: remove it"
    return Blanks(tuple(found), first.start() + 1, f"found the character {what}; {do}{_others(list(found))}")


def with_spaces(text: str) -> str:
    """Return the text as it looks."""
    return re.sub(f"[{_WIDE}]", " ", re.sub(f"[{_NARROW}]", "", text))


def tabs(lines: Sequence[str], line: int, column: int) -> Blanks | None:
    """Find the tab that explains a syntax error at this position. Elsewhere, as in a shell text, tabs are allowed."""
    text = lines[line - 1] if line <= len(lines) else ""
    if indented := _INDENTING_TAB.match(text):
        column = indented.end()
    elif text[column - 1 : column] != "\t":
        return None
    numbers = [line, *(n for n, later in enumerate(lines[line:], line + 1) if _INDENTING_TAB.match(later))]
    do = "YAML is indented with spaces, so replace it" if text.strip() else "remove it from this empty line"
    return Blanks(tuple(numbers), column, f"found a tab; {do}{_others(numbers)}")


def _others(numbers: Sequence[int]) -> str:
    rest = numbers[1:]
    more = f" and {len(rest) - _LISTED} more" if len(rest) > _LISTED else ""
    return f"; also in line{'s' if len(rest) > 1 else ''} {listed(rest[:_LISTED])}{more}" if rest else ""

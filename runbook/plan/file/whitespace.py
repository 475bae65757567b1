"""Find characters that look like spaces and are none: from an editor's tab key, a wiki, or a chat."""

import re
import unicodedata
from collections.abc import Sequence
from dataclasses import dataclass

from runbook.base.text import listed

_VISIBLE_SPACES = "\xa0\u1680\u2000-\u200a\u202f\u205f\u3000"
_ZERO_WIDTH_SPACES = "\u200b-\u200d\u2060\ufeff"
_UNUSUAL_SPACE = re.compile(f"[{_VISIBLE_SPACES}{_ZERO_WIDTH_SPACES}]")
_COMMENT = re.compile(r"(^|[ \t])#.*")
_INDENTING_TAB = re.compile(r"[ ?:-]*\t")
_MAX_LISTED_LINES = 5


@dataclass(frozen=True)
class WhitespaceFault:
    """The ``lines`` that have such a character and the ``column`` of the first one, counted from 1."""

    lines: tuple[int, ...]
    column: int
    message: str


def find_unusual_spaces(lines: Sequence[str]) -> WhitespaceFault | None:
    """Find no-break spaces and their like outside comments. YAML takes them for letters."""
    matches_by_line = {
        number: match
        for number, line in enumerate(lines, 1)
        if (match := _UNUSUAL_SPACE.search(_COMMENT.sub("", line)))
    }
    if not matches_by_line:
        return None
    first = next(iter(matches_by_line.values()))
    character = f"U+{ord(first[0]):04X} ({unicodedata.name(first[0]).lower()})"
    advice = "replace it with an ordinary space" if with_plain_spaces(first[0]) else "it is invisible: remove it"
    return WhitespaceFault(
        tuple(matches_by_line),
        first.start() + 1,
        f"found the character {character}; {advice}{_describe_other_lines(list(matches_by_line))}",
    )


def with_plain_spaces(text: str) -> str:
    """Return the text as it looks."""
    return re.sub(f"[{_VISIBLE_SPACES}]", " ", re.sub(f"[{_ZERO_WIDTH_SPACES}]", "", text))


def find_tabs(lines: Sequence[str], line: int, column: int) -> WhitespaceFault | None:
    """Find the tab that explains a syntax error at this position. Elsewhere, as in a shell text, tabs are allowed."""
    text = lines[line - 1] if line <= len(lines) else ""
    if indented := _INDENTING_TAB.match(text):
        column = indented.end()
    elif text[column - 1 : column] != "\t":
        return None
    line_numbers = [
        line,
        *(number for number, later_line in enumerate(lines[line:], line + 1) if _INDENTING_TAB.match(later_line)),
    ]
    advice = "YAML is indented with spaces, so replace it" if text.strip() else "remove it from this empty line"
    return WhitespaceFault(tuple(line_numbers), column, f"found a tab; {advice}{_describe_other_lines(line_numbers)}")


def _describe_other_lines(line_numbers: Sequence[int]) -> str:
    other_lines = line_numbers[1:]
    if not other_lines:
        return ""
    noun = "lines" if len(other_lines) > 1 else "line"
    more = f" and {len(other_lines) - _MAX_LISTED_LINES} more" if len(other_lines) > _MAX_LISTED_LINES else ""
    return f"; also in {noun} {listed(other_lines[:_MAX_LISTED_LINES])}{more}"

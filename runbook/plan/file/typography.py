"""Find the quotes and dashes that a wiki or a chat has put in place of plain ones. A shell takes them for letters."""

import re
import unicodedata
from collections.abc import Iterator, Sequence
from itertools import islice

from runbook.plan.file.problems import KeyPath
from runbook.plan.file.rules import REPAIRS, SPEC, STEPS, PlanView
from runbook.plan.file.yaml_tree import Fault, Mapping, Position, find_position

_QUOTES = "\u2018-\u201f\u2032\u2033\u00ab\u00bb\u2039\u203a\uff02\uff07"
_DASHES = "\u2010-\u2015\u2212\uff0d"
_TYPOGRAPHIC = re.compile(f"(?P<quote>[{_QUOTES}])|[{_DASHES}]")
_MESSAGE = re.compile(r"""\\.|"(?:\\.|[^"\\])*"|'[^']*'|(?<!\S)#.*""")
"""Quoted text, or a comment. An escaped character begins neither."""
_PUNCTUATION = re.compile(f"[{_DASHES}](?=\\s)|(?<=\\w)\u2019(?=\\w)")
"""A dash before a space, or an apostrophe within a word."""


def find_warnings(plan: PlanView, tree: Mapping, lines: Sequence[str]) -> Iterator[Fault]:
    """Yield one warning for each source and each command that has any, at the first one in the file's ``lines``."""
    for where, effect in _list_texts(plan):
        text = plan.get(where)
        if not (isinstance(text, str) and (mistakes := _find_mistakes(text))):
            continue
        match = mistakes[0]
        character = match[0]
        kind, plain = ("quote", "\" or '") if match["quote"] else ("dash", "- or --")
        found = f"found {character} (U+{ord(character):04X}, {unicodedata.name(character).lower()})"
        message = f"{found}, which is not a plain {kind}, so {effect}; unless you mean that, write {plain}"
        if others := len(mistakes) - 1:
            message += f", and check the rest of this value, which has {others} more"
        start = find_position(tree, where)
        places = _find_places(character, lines, start, text.count("\n") + 1)
        earlier_uses = text.count(character, 0, match.start())
        yield Fault(next(islice(places, earlier_uses, None), start), where, message)  # an escape has no such place


def _find_mistakes(text: str) -> list[re.Match[str]]:
    """Return the typographic characters, except for the punctuation of a message."""
    punctuation = {
        mark.start() for message in _MESSAGE.finditer(text) for mark in _PUNCTUATION.finditer(text, *message.span())
    }
    return [match for match in _TYPOGRAPHIC.finditer(text) if match.start() not in punctuation]


def _list_texts(plan: PlanView) -> Iterator[tuple[KeyPath, str]]:
    """Yield the keys of the sources and the commands, each with what such a character does there."""
    for entry in ((*SPEC, "snapshot"), *plan.entries(REPAIRS)):
        yield (*entry, "from"), "it is read as a part of the name"
    for entry in (*plan.entries(STEPS), *plan.entries((*SPEC, "verify", "checks"))):
        for key in ("run", "undo"):
            yield (*entry, key), "the shell treats it as an ordinary letter"


def _find_places(character: str, lines: Sequence[str], start: Position, more_lines: int) -> Iterator[Position]:
    """Yield its places in the value that begins at ``start``."""
    for number, line in enumerate(lines[start.line - 1 : start.line + more_lines], start.line):
        first_column = start.column if number == start.line else 1
        for column, found in enumerate(line, 1):
            if found == character and column >= first_column:
                yield Position(number, column)

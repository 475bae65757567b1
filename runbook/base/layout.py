"""Text that fits the terminal: prose wraps at words, a command is never broken, and its note is above it.

Output that is not a terminal is not wrapped, so that a search in a log finds a whole sentence. ``COLUMNS`` and
``LINES`` override the size.
"""

import contextlib
import itertools
import math
import os
import re
import sys
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Protocol

from runbook.base import invocation, pasting
from runbook.base.text import clipped

LABEL_WIDTH = 15
"""Columns for a label, such as ``What it means:``."""
MAX_PROSE_WIDTH = 100
"""Longer lines of prose are hard to read, also in a wide window."""

_PROGRAM = (
    r"(?:ssh|sudo|kubectl|kubeadm|etcdctl|etcdutl|crictl|systemctl|journalctl|ssh-keygen|ssh-keyscan|ssh-add"
    r"|cd|chmod|ls|df|curl|pip|apt-get|k3s|rke2|k0s|talosctl) (?!is |was |has |does |did |cannot |and |or )"
    rf"|(?:\S*/|\S+ -m )?runbook (?:{invocation.VERBS})\b"
)
_UNIT = r"(?:s|min|h|d|[KMG]iB|UTC)\b"
_WORD = re.compile(
    rf"( *)((?:^ *|(?<=: ))(?:{_PROGRAM})(?:'[^']*'|\"[^\"]*\"|;(?! )|[^;])*;?|(?:`[^`]*`|\d {_UNIT}|[^ ])+)",
)
"""The spaces before a word, and the word. A command is one word: in backticks, or after a colon up to a semicolon."""
_MARK = re.compile(r"(?:[✓✗!?-]|do:|\d+\.) ")


class NotedCommand(Protocol):
    """A command with a note; either may be empty."""

    @property
    def command(self) -> str:
        """What to type."""

    @property
    def note(self) -> str:
        """What the command does, or when to use it."""


@dataclass(frozen=True)
class Screen:
    """The size of the output. ``columns`` is 0 if lines may have any length."""

    columns: int = 0
    lines: int = 24

    @classmethod
    def current(cls) -> Screen:
        """Return the size of the terminal that shows standard output or standard error."""
        columns = 0
        lines = cls.lines
        for stream in (sys.stdout, sys.stderr):
            with contextlib.suppress(OSError, ValueError, AttributeError):
                size = os.get_terminal_size(stream.fileno())
                columns = size.columns or 80
                lines = size.lines or lines
        return cls(_number_from_environment("COLUMNS") or columns, _number_from_environment("LINES") or lines)

    @property
    def visible_rows(self) -> int:
        """The rows that are still visible when the shell has printed its prompt."""
        return self.lines - 1

    def count_rows(self, lines: Iterable[str]) -> int:
        """Return how many rows the lines take; the terminal continues a long command on the next row."""
        if not self.columns:
            return sum(1 for _ in lines)
        return sum(max(1, math.ceil(len(line) / self.columns)) for line in lines)

    def wrap(self, text: str, first: str = "", rest: str | None = None) -> list[str]:
        """Wrap each line of a text at words. ``first`` begins the first row, and ``rest`` all others.

        ``rest`` is by default as many spaces as ``first`` is long. A line keeps its own indent in all of its rows,
        and its mark or number is outdented.
        """
        rest = " " * len(first) if rest is None else rest
        text = text if self is UNLIMITED else invocation.adapt_commands_in_prose(text)
        rows: list[str] = []
        for line in text.split("\n"):
            words = line.lstrip(" ")
            indent = line.removesuffix(words) if words else ""
            match = _MARK.match(words)
            mark = match[0] if match else ""
            margin = rest if rows else first
            rows += self._fill_rows(words, margin + indent, rest + indent + " " * len(mark))
        return rows

    def _fill_rows(self, words: str, first: str, rest: str) -> list[str]:
        rows = [first]
        for number, (spaces, word) in enumerate(_WORD.findall(words)):
            if number and self.columns and len(rows[-1] + spaces + word) > min(self.columns, MAX_PROSE_WIDTH):
                rows.append(self._shorten_indent(rest, word) + word)
            else:
                rows[-1] += spaces + word
        return [row.rstrip(" ") for row in rows]

    def _shorten_indent(self, indent: str, word: str) -> str:
        """Give up as much of a blank indent as keeps the terminal from breaking a long word, such as a URL."""
        if indent.strip(" ") or len(word) > self.columns:
            return indent
        return indent[: self.columns - len(word)]

    def labelled(self, label: str, text: str, width: int = LABEL_WIDTH) -> list[str]:
        """Wrap a text in a column to the right of its label. An empty text has no rows."""
        return self.wrap(text, f"{label:{width}}") if text else []

    def table(self, rows: Sequence[Sequence[str]], indent: str = "") -> list[list[str]]:
        """Align the cells in columns, and return the lines of each row. The widest columns wrap until all fit."""
        cells = list(zip(*rows, strict=True))
        widths = [max(map(len, column)) for column in cells]
        word_widths = [_longest_word(column) for column in cells]
        while self.columns and len(indent) + sum(widths) + 2 * (len(widths) - 1) > self.columns:
            shrinkable = [index for index, width in enumerate(widths) if width > word_widths[index]]
            if not shrinkable:
                break
            widths[max(shrinkable, key=widths.__getitem__)] -= 1
        return [self._format_row(row, widths, indent) for row in rows]

    def _format_row(self, row: Sequence[str], widths: Sequence[int], indent: str) -> list[str]:
        parts = [
            [cell] if len(cell) <= width else Screen(width).wrap(cell) for cell, width in zip(row, widths, strict=True)
        ]
        lines = itertools.zip_longest(*parts, fillvalue="")
        return [(indent + "  ".join(map(str.ljust, line, widths, strict=False))).rstrip() for line in lines]

    def commands(self, steps: Iterable[NotedCommand], indent: str = "  ") -> list[str]:
        """Put each command on one line, below its note. A shell reads the note as a comment.

        A line feed in a host's name or a path is escaped, so that it cannot begin another command.
        """
        rows: list[str] = []
        follows_note = False
        for step in steps:
            if step.note:
                rows += self.comment(step.note, indent)
            elif follows_note:
                rows.append("")  # the note above is not about this command
            follows_note = bool(step.note)
            if isinstance(step.command, pasting.Prose):
                rows += self.comment(step.command, indent)
                follows_note = True
                continue
            command = step.command if self is UNLIMITED else invocation.command_to_type(step.command)
            if command:
                rows.append(indent + _one_line(command))
        return rows

    def comment(self, text: str, indent: str = "") -> list[str]:
        """Wrap a sentence into rows that are safe to paste."""
        lead = f"{indent}# "
        for room_for_quotes in ("", "  "):
            margin = lead + room_for_quotes
            rows = self.wrap(pasting.soften(text), margin, margin)
            rows = [lead + pasting.make_inert(row[len(margin) :]) for row in rows]
            if self.count_rows(rows) == len(rows):
                break
        return rows

    def shorten(self, lines: Sequence[str], rows: int, more: str = "… (the rest is above)") -> list[str]:
        """Return the first lines that fit into so many rows, but at least one. ``more`` replaces the others."""
        kept = list(lines)
        if self.count_rows(kept) <= rows:
            return kept
        while len(kept) > 1 and self.count_rows(kept) >= rows:
            kept.pop()
        return [*kept, f"  {more}"] if len(kept) < len(lines) else kept

    def cut(self, line: str) -> str:
        """Cut a line of progress after a word, so that it fits one row."""
        return clipped(line, (self.columns or MAX_PROSE_WIDTH) - 1)


UNLIMITED = Screen(0, sys.maxsize)
"""For text that is stored or sent, and not shown."""


def _longest_word(cells: Iterable[str]) -> int:
    return max((len(word) for cell in cells for _, word in _WORD.findall(cell)), default=0)


def _number_from_environment(variable: str) -> int:
    value = os.environ.get(variable, "")
    return int(value) if value.isdecimal() else 0


def _one_line(text: str) -> str:
    return text.replace("\n", "\\n")

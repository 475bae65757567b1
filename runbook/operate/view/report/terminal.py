"""The report on a terminal: its Markdown is rendered as plain text that fits the width."""

import itertools
import re
from collections.abc import Mapping, Sequence
from typing import Any

from runbook.base.errors import NextStep
from runbook.base.layout import Screen
from runbook.operate.view.report import markdown

_INLINE_MARKUP = re.compile(r"\\(?P<escaped>.)|(?P<fence>`+)(?P<code>.+?)(?P=fence)|\*\*")
_HEADING = re.compile(r"#+ (.*)")
LONGEST_CELL = 60
"""A table with a longer cell is not wrapped in columns, because they would be too narrow to read."""


def render_report(report: Mapping[str, Any], screen: Screen) -> str:
    """Return the report without its record, and the command that gives all of it."""
    lines = render(markdown.render_report(report, with_record=False), screen)
    whole_report = NextStep(
        f"runbook report {report['run']} > report.md", "saves the full report as Markdown, including the timeline"
    )
    return "\n".join([*lines, "", *screen.commands([whole_report], "")])


def render(source: str, screen: Screen) -> list[str]:
    """Render the part of Markdown that reports use: headings, tables, lists, bold text and code."""
    lines: list[str] = []
    for is_table, block in itertools.groupby(source.splitlines(), lambda line: line.startswith("|")):
        if is_table:
            heading, _rule, *rows = map(_split_cells, block)
            lines += _render_table(heading, rows, screen)
        else:
            lines += [row for line in block for row in _render_line(line, screen)]
    return lines


def _render_line(line: str, screen: Screen) -> list[str]:
    if heading := _HEADING.fullmatch(line):
        title = _strip_markup(heading[1])
        return [title, "─" * len(title)]
    for markup in _INLINE_MARKUP.finditer(line):
        if markup["code"] and markup.end() == len(line):  # a command gets a line of its own, and is never wrapped
            lead = _strip_markup(line[: markup.start()]).removesuffix("- ")
            return [*screen.labelled("", lead, 0), f"   {markup['code'].strip()}"]
    return screen.wrap(_strip_markup(line))


def _strip_markup(line: str) -> str:
    return _INLINE_MARKUP.sub(lambda markup: markup["escaped"] or markup["code"] or "", line)


def _split_cells(line: str) -> list[str]:
    """Split a row of a Markdown table into its cells, without their markup.

    Splitting at " | " is safe, because a bar within a cell always follows a backslash, and never a space.
    """
    return [_strip_markup(cell) for cell in line[2:-2].split(" | ")]


def _render_table(heading: Sequence[str], rows: Sequence[Sequence[str]], screen: Screen) -> list[str]:
    """Return columns if they fit, or else a paragraph for each row."""
    table = [line for row in screen.table([heading, *rows]) for line in row]
    has_sentences = any(len(cell) > LONGEST_CELL for row in rows for cell in row)
    if screen.count_rows(table) == len(table) and not has_sentences:
        return table
    lines = []
    for first_cell, *cells in rows:
        fields = [f"{label}: {cell}" if label else cell for label, cell in zip(heading[1:], cells, strict=True) if cell]
        lines += screen.wrap(" · ".join([first_cell, *fields]), "- ")
    return lines

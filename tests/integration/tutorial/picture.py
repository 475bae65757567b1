"""A frame of the live view as SVG."""

import html
import itertools
import re

from tests.integration.tutorial.shell import COLUMNS, LINES, REDRAW, UP
from tests.support.screens import Terminal

WIDTH, HEIGHT, MARGIN = 8.4, 18, 16
"""Pixels of a character, and around the text."""
BACKGROUND, TEXT = "#161b22", "#e6edf3"
COLOURS = {"red": "#ff7b72", "green": "#56d364", "brown": "#e3b341", "blue": "#79c0ff", "cyan": "#56d4dd"}
FONT = "ui-monospace,Menlo,Consolas,'DejaVu Sans Mono',monospace"


def last_frame(output):
    """A terminal with only the last complete frame of this output."""
    terminal = Terminal(COLUMNS, LINES)
    terminal.write(output.split(REDRAW)[-2].replace(UP, ""))
    return terminal


def svg(terminal):
    """Every character has its own position, so the columns are straight in any font."""
    rows = len(terminal.lines)
    width, height = round(COLUMNS * WIDTH + 2 * MARGIN), rows * HEIGHT + 2 * MARGIN
    return "\n".join(
        [
            f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" viewBox="0 0 {width} {height}"'
            f' font-family="{FONT}" font-size="14">',
            f'<rect width="100%" height="100%" rx="8" fill="{BACKGROUND}"/>',
            *(_row(terminal.screen.buffer[y], y) for y in range(rows)),
            "</svg>\n",
        ]
    )


def text(picture):
    """The lines of such a picture."""
    return html.unescape(re.sub("<[^>]*>", "", picture.replace("</tspan>", " ")))


def _row(cells, y):
    top, marks, words = MARGIN + y * HEIGHT, [], []
    for (fore, back, bold), group in itertools.groupby(range(COLUMNS), lambda x: _style(cells[x])):
        columns = list(group)
        if back != BACKGROUND:
            size = f'width="{len(columns) * WIDTH:g}" height="{HEIGHT}"'
            marks.append(f'<rect x="{MARGIN + columns[0] * WIDTH:g}" y="{top}" {size} fill="{back}"/>')
        for blank, part in itertools.groupby(columns, lambda x: cells[x].data == " "):
            if not blank:
                word = list(part)
                places = " ".join(f"{MARGIN + x * WIDTH:g}" for x in word)
                look = f'fill="{fore}"' + (' font-weight="bold"' if bold else "")
                words.append(f'<tspan x="{places}" {look}>{html.escape("".join(cells[x].data for x in word))}</tspan>')
    return f'{"".join(marks)}<text y="{top + 14}">{"".join(words)}</text>'


def _style(cell):
    fore, back = COLOURS.get(cell.fg, TEXT), COLOURS.get(cell.bg, BACKGROUND)
    if cell.reverse:
        fore, back = back, fore
    return fore if back == BACKGROUND else BACKGROUND, back, cell.bold

"""The commands of a page, and the output that it shows for each.

In a ``console`` block, a line that begins with ``$`` is a command, and the lines below it are its output. A comment
above a block says what the reader does, and the block then shows how the previous command goes on:

- ``<!-- answer: WORD -->``: type the word at the question.
- ``<!-- answer: WORD, interrupt: STEP -->``: the same, and press Ctrl-C in that step.

Of long output, a block shows the end. With ``<!-- top -->`` it shows the first two paragraphs.
"""

import re
from dataclasses import dataclass

BLOCK = re.compile(r"^(?:<!-- (?:top|answer: (\w+)(?:, interrupt: (\w+))?) -->\n)?```console\n(.*?)^```", re.M | re.S)
ENTRY = re.compile(r"(?:^\$ ((?:.*\\\n)*.*)\n|\A(?!\$ ))((?:(?!\$ ).*\n)*)", re.M)
STEP = re.compile(r"(?: ?\d+  |    steps )\S.*  [✓·▶✗]")
"""A row of the live view."""
MOST = 32
"""Lines of a command's output that the page shows."""
CUT = "…"


@dataclass(frozen=True)
class Move:
    """A command, or the answer to its question. ``span`` is the place of ``shown`` in the page."""

    command: str
    answer: str
    interrupt: str
    shown: str
    span: tuple[int, int]
    top: bool


def moves(page):
    """Everything that the reader types, in order."""
    found = []
    for block in BLOCK.finditer(page):
        for entry in ENTRY.finditer(block[3]):
            answer, interrupt = ("", "") if entry[1] else (block[1], block[2] or "")
            assert entry[1] or answer, f"output without a command or an answer: {block[3]}"
            span = (block.start(3) + entry.start(2), block.start(3) + entry.end(2))
            found.append(Move(entry[1] or "", answer, interrupt, entry[2], span, block[0].startswith("<!-- top")))
    return found


def excerpt(lines):
    """The output after the live view. If it is too long, its end, from a line that is not indented if one is near."""
    start = max((i + 1 for i, line in enumerate(lines) if STEP.match(line)), default=0)
    if len(lines) - start > MOST:
        start = len(lines) - MOST
        start = next((i for i in range(start, start + MOST // 3) if lines[i][:1].strip()), start)
    return "".join(f"{line}\n" for line in ([CUT, *lines[start:]] if start else lines))


def beginning(lines):
    """The first two paragraphs."""
    paragraphs = "\n".join(lines).split("\n\n")
    return "\n\n".join(paragraphs[:2]) + (f"\n{CUT}\n" if paragraphs[2:] else "\n")


def recorded(page, outputs):
    """The page with this output below each of its moves."""
    for move, lines in reversed(list(zip(moves(page), outputs, strict=True))):
        page = page[: move.span[0]] + (beginning if move.top else excerpt)(lines) + page[move.span[1] :]
    return page

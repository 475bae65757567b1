"""The commands of a page, and the output that it shows for each.

In a ``console`` block, a line that begins with ``$`` is a command, and the lines below it are its output. A block
without a command shows how the previous one goes on. An ``sh`` block is not typed.

A comment above a block, such as ``<!-- answer: yes, last: 8 -->``, says more:

- ``given: NAME``: this function of ``scenes.py`` prepares the lab first.
- ``story: NAME``: the block is typed apart from the rest of the page, beside another lab.
- ``answer: WORD``: type the word at the previous command's prompt.
- ``interrupt: STEP``: press Ctrl-C in that step.
- ``exit: CODE``: the block's last command ends with this code.
- ``first: LINES`` or ``last: LINES``: show only so much of each output.
- ``start: TEXT``: leave out the lines before the first one that has this text.
- ``file: NAME``, above a ``yaml`` block: the reader saves it under that name.
"""

import re
from dataclasses import dataclass

BLOCK = re.compile(r"^(?:<!-- ([^\n]+) -->\n)?```(console|yaml)\n(.*?)^```", re.M | re.S)
ENTRY = re.compile(r"(?:^\$ ((?:.*\\\n)*.*)\n|\A(?!\$ ))((?:(?!\$ ).*\n)*)", re.M)
STEP = re.compile(r"(?: ?\d+  |    steps )\S.*  [✓·▶✗]")
"""A row of the live view."""
MOST = 24
"""Lines of a command's output that a page shows."""
CUT = "…"
INTERRUPTED = 130


@dataclass(frozen=True)
class Move:
    """A command, or the answer at its prompt. ``span`` is the place of ``shown`` in the page."""

    command: str
    shown: str
    span: tuple[int, int]
    story: str = ""
    given: str = ""
    answer: str = ""
    interrupt: str = ""
    exit: int = 0
    start: str = ""
    first: int = 0
    last: int = MOST


def moves(page):
    """Everything that the reader types, in order."""
    found = []
    for block in BLOCK.finditer(page):
        comment, language, text = block.groups()
        notes = _notes(comment)
        if language == "yaml":
            if notes:
                found.append(Move(f"cat > {notes['file']} <<'END'\n{text}END", "", (block.end(), block.end())))
            continue
        for entry in ENTRY.finditer(text):
            own = dict(notes)
            if entry.start() > 0:
                own |= {"given": "", "answer": "", "interrupt": ""}
            if entry.end() < len(text):
                own["exit"] = 0
            if own.get("interrupt"):
                own["exit"] = INTERRUPTED
            assert entry[1] or own.get("answer"), f"output without a command or an answer: {text}"
            span = (block.start(3) + entry.start(2), block.start(3) + entry.end(2))
            found.append(Move(entry[1] or "", entry[2], span, **own))
    return found


def _notes(comment):
    pairs = [note.split(": ") for note in comment.split(", ")] if comment else []
    return {key: int(value) if value.isdecimal() else value for key, value in pairs}


def excerpt(lines, most=MOST):
    """The output after the live view. If it is too long, its end, from a line that is not indented if one is near."""
    start = _after_live_view(lines)
    if len(lines) - start > most:
        start = len(lines) - most
        start = next((i for i in range(start, start + most // 2) if lines[i][:1].strip()), start)
    return _text([CUT, *lines[start:]] if start else lines)


def beginning(lines, most):
    """The first lines after the live view, up to one that is not indented if one is near."""
    if start := _after_live_view(lines):
        lines = [CUT, *lines[start:]]
    if len(lines) <= most:
        return _text(lines)
    end = next((i for i in range(most, most // 3, -1) if not lines[i].startswith(" ")), most)
    return _text([*lines[:end], CUT])


def _after_live_view(lines):
    """The live view of `finish` has no steps, so it ends with its first line."""
    ends = [i + 1 for i, line in enumerate(lines) if STEP.match(line) or line.startswith("ended: ")]
    return max(ends, default=0)


def _text(lines):
    return "".join(f"{line}\n" for line in lines)


def moves_of(page, story):
    return [move for move in moves(page) if move.story == story]


def recorded(page, outputs, story=""):
    """The page with this output below each move of the story."""
    for move, lines in reversed(list(zip(moves_of(page, story), outputs, strict=True))):
        start = next((i for i, line in enumerate(lines) if move.start in line), 0)
        rest = [CUT, *lines[start:]] if start else lines
        shown = beginning(rest, move.first) if move.first else excerpt(rest, move.last)
        page = page[: move.span[0]] + shown + page[move.span[1] :]
    return page

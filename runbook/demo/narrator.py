"""What the demo prints."""

from __future__ import annotations

import os
import shlex
import textwrap
from collections.abc import Sequence
from typing import TextIO

WIDTH = 80


class Narrator:
    """Prints headings, sentences, commands and their output."""

    def __init__(self, out: TextIO) -> None:
        self._out = out

    def heading(self, text: str) -> None:
        """Begin a part."""
        is_bold = self._out.isatty() and not os.environ.get("NO_COLOR")
        self.lines(["", f"\033[1m{text}\033[0m" if is_bold else text])

    def say(self, text: str) -> None:
        """Print a paragraph."""
        self.lines(textwrap.wrap(text, WIDTH, break_long_words=False, break_on_hyphens=False))

    def types(self, *words: str) -> None:
        """Print a command as a person would type it."""
        self.lines([f"$ {shlex.join(words)}"])

    def lines(self, lines: Sequence[str], most: int | None = None) -> None:
        """Print lines as they are. An ellipsis stands for those beyond ``most``."""
        if most is not None and len(lines) > most:
            lines = [*lines[: most - 1], "…"]
        print(*lines, sep="\n", file=self._out, flush=True)

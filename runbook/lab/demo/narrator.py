"""What the demo prints."""

import os
import shutil
import textwrap
from collections.abc import Sequence
from typing import TextIO

from runbook.base.pasting import format_command
from runbook.base.text import clipped

WIDTH = 80
MAX_WIDTH = 120


class Narrator:
    """Prints headings, sentences, commands and their output."""

    def __init__(self, out: TextIO) -> None:
        self._out = out
        self._width = max(WIDTH, shutil.get_terminal_size().columns) if out.isatty() else MAX_WIDTH

    def heading(self, text: str) -> None:
        """Begin a part."""
        is_bold = self._out.isatty() and not os.environ.get("NO_COLOR")
        self._print(["", f"\033[1m{text}\033[0m" if is_bold else text])

    def say(self, text: str) -> None:
        """Print a paragraph."""
        self._print(textwrap.wrap(text, WIDTH, break_long_words=False, break_on_hyphens=False))

    def show_command(self, *words: str) -> None:
        """Print a command as a person would type it."""
        self.show_lines([format_command(t"$ {list(words)}")])

    def show_lines(self, lines: Sequence[str], max_lines: int | None = None) -> None:
        """Print output. An ellipsis stands for what is beyond the right edge, or beyond ``max_lines`` lines."""
        if max_lines is not None and len(lines) > max_lines:
            lines = [*lines[: max_lines - 1], "…"]
        self._print([clipped(line, self._width) for line in lines])

    def fileno(self) -> int:
        """Return the descriptor on which another program can print beside the narrator."""
        return self._out.fileno()

    def _print(self, lines: Sequence[str]) -> None:
        print(*lines, sep="\n", file=self._out, flush=True)

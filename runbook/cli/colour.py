"""Colours for a terminal: what failed is red, a warning is yellow, and the labels of the result are bold."""

import re
from functools import partial
from typing import Any, TextIO

import click

from runbook.base.errors import LABELS
from runbook.base.terminal import is_terminal

STYLES = (
    (re.compile(r"^Error:|^ *✗", re.MULTILINE), {"fg": "red", "bold": True}),
    (re.compile(r"^ *!", re.MULTILINE), {"fg": "yellow", "bold": True}),
    (re.compile(f"^(?:{'|'.join(map(re.escape, LABELS))}|Reference:)", re.MULTILINE), {"bold": True}),
)


def _style_match(style: dict[str, Any], match: re.Match[str]) -> str:
    return click.style(match[0], **style)


def colourise(text: str, stream: TextIO) -> str:
    """Return the text, with colours if the stream is a terminal that shows them and NO_COLOR is not set."""
    if is_terminal(stream):
        for pattern, style in STYLES:
            text = pattern.sub(partial(_style_match, style), text)
    return text

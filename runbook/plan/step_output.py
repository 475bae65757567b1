"""The output of a plan's own command: how much of it is kept, and how it is made safe to show."""

import re

from runbook.base.redaction import MASK, masked
from runbook.base.text import visible

KEPT_BYTES = 128 * 1024
"""Bytes that are kept of the beginning of an output, and of its end."""
RECENT_BYTES = 16 * 1024
"""Bytes of the end of an output that are passed on while the command runs."""
GAP = "\n[... runbook has left out a part of the output here ...]\n"
_INDENTED_BLOCK = re.compile(r"\A( +)\S.*(?:\n\1.*)*")
_ONE_WORD_VALUE = re.compile(r"^( +\S+: +)\S+$", re.MULTILINE)
_LAST_WORD = re.compile(r"(?<!\S)\S++\Z")
_MAY_BECOME_A_SECRET = re.compile(r"://|\w{12}")
_CUT_LOGIN = re.compile(r"(://[^\s/:@\[]*:)(?!\d{1,5}\b)[^\s@]{1,512}\Z")
"""A URL that ends within its password, because the command was killed."""


def decode_recent(recent: bytes) -> str:
    """Return the last ``RECENT_BYTES`` of an output as text, after a gap if there may be more.

    The command is still writing, and half a secret cannot be recognized. So a last word that may be one is left out.
    """
    text = recent[-RECENT_BYTES:].decode(errors="replace")
    last_word = _LAST_WORD.search(text)
    if last_word and _MAY_BECOME_A_SECRET.search(last_word[0]):
        text = text[: last_word.start()]
    return text if len(recent) < RECENT_BYTES else GAP + text


def make_safe(output: str) -> str:
    """Mask secrets, and escape control characters. What a gap has cut in two is dropped: it may be half a secret."""
    beginning, gap, end = re.sub(r"\r\n?", "\n", output).partition(GAP)
    if gap:
        beginning = _drop_cut_start(beginning[::-1])[::-1]
        end = _mask_cut_block(_drop_cut_start(end))
    return _mask(beginning) + gap + _mask(end)


def _drop_cut_start(text: str) -> str:
    """Drop the first line; of a text that has no other, only the first word, with its value if it is a name."""
    _, _, other_lines = text.partition("\n")
    return other_lines if other_lines.strip() else re.sub(r"\A\s*(?:\S*[:=]\s+)?\S*", "", text)


def _mask_cut_block(text: str) -> str:
    """Mask the values of an indented block at the start. Its head is cut off, and may have been a Secret's ``data``."""
    return _INDENTED_BLOCK.sub(lambda block: _ONE_WORD_VALUE.sub(rf"\1{MASK}", block[0]), text)


def _mask(text: str) -> str:
    masked_text, _ = masked(text)
    masked_text = _CUT_LOGIN.sub(rf"\1{MASK}", masked_text)
    return "\t".join(map(visible, masked_text.split("\t")))

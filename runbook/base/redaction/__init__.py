"""Redaction of secrets in journals, debug logs, findings, and archives for outsiders.

Pure: text in, text out. Use ``redact`` for a text, and ``masked`` to also count the matches. Secrets are found by form
(private keys, tokens, cloud keys, credentials in URLs) or by name (``password: …``). Values of Secret objects and of
container environments are masked entirely (``blocks``). Names, addresses, paths, flags and hashes stay, because they
are needed for troubleshooting.
"""

import re
from collections import Counter
from dataclasses import dataclass
from functools import lru_cache

from runbook.base.redaction.blocks import mask_by_line, replace_binary_lines
from runbook.base.redaction.forms import MASK, NAMED, is_harmless, mask_by_form, mask_inner_key_lines

__all__ = ["MASK", "NAMED", "is_harmless", "masked", "redact"]

_COLOURS = re.compile(r"\x1b\[[0-9;?]*[A-Za-z]|\x1b\(B")  # `tput sgr0` prints both


NEVER_MASKED = ("NOPASSWD: ALL", "token: $RUN  #")
"""Syntax of sudoers and of plans that looks like a named secret. It is never masked.

A test reads every text in the source: one that would be masked must be reworded or listed here.
"""
_SHIELDS = {chr(0xE000 + number): phrase for number, phrase in enumerate(NEVER_MASKED)}
_FORGED = re.compile(f"[{''.join(_SHIELDS)}]")
_MAX_SHORT_TEXT = 500


def redact(text: str) -> str:
    """Mask private keys, tokens and passwords, as far as their form or name identifies them."""
    if len(text) <= _MAX_SHORT_TEXT:
        return _redact_short_text(text)
    return _mask(text, Counter())


@lru_cache(maxsize=4096)
def _redact_short_text(text: str) -> str:
    """Remember the result, because a journal and a debug log repeat the same names and sentences."""
    return _mask(text, Counter())


def masked(text: str) -> tuple[str, Counter[str]]:
    """Mask secrets as :func:`redact` does, and also replace binary lines, for a text that outsiders will read.

    Return the text and the number of matches by kind. Colours and DOS line ends are removed first, because they could
    separate a name from its secret.
    """
    counts: Counter[str] = Counter()
    plain = _COLOURS.sub("", text.replace("\r\n", "\n")) if "\r" in text or "\x1b" in text else text
    return replace_binary_lines(_mask(plain, counts), counts), counts


def _mask(text: str, counts: Counter[str]) -> str:
    shielded = _FORGED.sub("\ufffd", text)
    for shield, phrase in _SHIELDS.items():
        shielded = shielded.replace(phrase, shield)
    hidden = mask_by_line(mask_inner_key_lines(mask_by_form(shielded, counts), counts), counts)
    for shield, phrase in _SHIELDS.items():
        hidden = hidden.replace(shield, phrase)
    return hidden


@dataclass(frozen=True)
class Secret:
    """A command argument that must not appear in logs, previews or journals."""

    value: str

    def __str__(self) -> str:
        return "•••"

    __repr__ = __str__

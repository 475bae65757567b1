"""Checks for the characters in a single word of a plan."""

from __future__ import annotations

import re
from collections.abc import Callable

Check = Callable[[str], str]
"""Returns "" for a valid value, otherwise an error text that follows the value in a message (``is empty``)."""


def strange(text: str, good: str) -> str:
    """Describe the first character outside the regex class ``good``; "" if all are inside."""
    found = re.search(f"[^{good}]", text)
    if found is None:
        return ""
    char = found.group()
    if char.isspace() or not char.isprintable():
        return f"contains whitespace or a control character (U+{ord(char):04X})"
    return f"contains the character {char}"


def word(good: str, longest: int, first: str = "A-Za-z0-9") -> Check:
    """Return a check for words: allowed characters, first characters (both as regex classes), and maximum length.

    A leading - is always refused: a command would read the word as an option.
    """

    def fault(text: str) -> str:
        if not text:
            return "is empty"
        if len(text) > longest:
            return f"has {len(text)} characters, more than {longest}"
        if text.startswith("-"):
            return "starts with -, like a command option"
        if odd := strange(text, good):
            return odd
        return "" if re.match(f"[{first}]", text) else f"starts with {text[0]}"

    return fault


USER = word(r"A-Za-z0-9._\-", 64, "A-Za-z0-9_")
"""A user or group, by name or number."""
LOGIN = word(r"A-Za-z0-9._@+:\-", 128, "A-Za-z0-9_")
"""A login name. Directory services and SSH gateways have names such as ann@example.org and ann:cp1."""
MEMBER = word(r"A-Za-z0-9._\-", 253)
"""The name of an etcd member, without the separators of ``--initial-cluster``: , and =."""

"""Checks for the characters in a single word of a plan."""

import re
from collections.abc import Callable

TextCheck = Callable[[str], str | None]
"""Returns None for a valid value, otherwise an error text that follows the value in a message (``is empty``)."""


def describe_bad_character(text: str, allowed: str) -> str | None:
    """Describe the first character outside the regex class ``allowed``; None if all are inside."""
    match = re.search(f"[^{allowed}]", text)
    if match is None:
        return None
    char = match.group()
    if char.isspace() or not char.isprintable():
        return f"contains whitespace or a control character (U+{ord(char):04X})"
    return f"contains the character {char}"


def build_word_check(allowed: str, max_length: int, allowed_first: str = "A-Za-z0-9") -> TextCheck:
    """Return a check for words: allowed characters, first characters (both as regex classes), and maximum length.

    A leading - is always refused: a command would read the word as an option.
    """

    def check(text: str) -> str | None:
        if not text:
            return "is empty"
        if len(text) > max_length:
            return f"has {len(text)} characters, more than {max_length}"
        if text.startswith("-"):
            return "starts with -, like a command option"
        if bad_character := describe_bad_character(text, allowed):
            return bad_character
        return None if re.match(f"[{allowed_first}]", text) else f"starts with {text[0]}"

    return check


check_user = build_word_check(r"A-Za-z0-9._\-", 64, "A-Za-z0-9_")
"""A user or group, by name or number."""
check_login = build_word_check(r"A-Za-z0-9._@+:\-", 128, "A-Za-z0-9_")
"""A login name. Directory services and SSH gateways have names such as ann@example.org and ann:cp1."""
check_member = build_word_check(r"A-Za-z0-9._\-", 253)
"""The name of an etcd member, without the separators of ``--initial-cluster``: , and =."""

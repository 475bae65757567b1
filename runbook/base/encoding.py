"""Decode a text file as editors and shells save it. Windows PowerShell writes UTF-16."""

from __future__ import annotations

import re

_BEGINNINGS = (
    (rb"\0\0\xfe\xff|\0\0\0[^\0]", "UTF-32-BE"),
    (rb"\xff\xfe\0\0|[^\0]\0\0\0", "UTF-32-LE"),
    (rb"\xfe\xff|\0[^\0]\0[^\0]", "UTF-16-BE"),
    (rb"\xff\xfe|[^\0]\0[^\0]\0", "UTF-16-LE"),
)
"""A byte order mark, or the zeros around ASCII characters: YAML 1.2, section 5.2."""


def encoding_of(data: bytes) -> str:
    """Return the name of the file's encoding."""
    return next((name for beginning, name in _BEGINNINGS if re.match(beginning, data)), "UTF-8")


def decoded(data: bytes, errors: str = "strict") -> str:
    """Return the text without a byte order mark. Raises UnicodeDecodeError."""
    return data.decode(encoding_of(data), errors).removeprefix("\ufeff")

"""Show what a server or a provider's program said: on one line, and without credentials."""

from __future__ import annotations

import re

from runbook.base.redaction import redact
from runbook.base.text import clipped, printable

_MOST = 240


def shown(said: str) -> str:
    """Return the text without URLs, whose query may be a signature."""
    line = " ".join(re.sub(r"https?://\S+", "…", said).split())
    return clipped(printable(redact(line)), _MOST).rstrip(".")

"""Remove secrets from a person's input."""

import re

_SECRET = re.compile(
    r"(?i:(?<=AGE-SECRET-KEY-)[A-Z0-9-]+|(?<=PRIVATE KEY-----).+)|(?<=://)[^/@\s]*:[^/@\s]*(?=@)", re.DOTALL
)
"""A secret identity of age or SSH, or a login with its password."""
_IDENTITY = re.compile(r"AGE-SECRET-KEY-|PRIVATE KEY-----", re.IGNORECASE)


def holds_identity(text: str) -> bool:
    """Return True if a text given as a public key contains a private one."""
    return _IDENTITY.search(text) is not None


def mask_input(text: str) -> str:
    """Mask the secrets in a person's input, which is shown and may end up in a ticket."""
    return _SECRET.sub("…", text)

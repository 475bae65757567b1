"""The logins at which sudo has asked this process for a password."""

_WANTS_PASSWORD: set[tuple[str | None, str]] = set()


def note_prompt(user: str | None, host: str) -> None:
    """Note that sudo has asked this user on this host."""
    _WANTS_PASSWORD.add((user, host))


def wants_password(user: str | None, host: str) -> bool:
    """Return True if sudo has asked this user on this host."""
    return (user, host) in _WANTS_PASSWORD

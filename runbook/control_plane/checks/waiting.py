"""What the running checks wait for. The runner notes it, and a view shows it."""

_awaited = [""]


def note_awaited(phrase: str) -> None:
    """Note what the checks wait for from now on; "" if nothing."""
    _awaited[0] = phrase


def awaited() -> str:
    """Return what the running checks wait for, for a view: a round of answers, or a check that does not pass yet."""
    return _awaited[0]

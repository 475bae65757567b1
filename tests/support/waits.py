"""The one way in which tests change the program's waits (``runbook/base/waits.py``)."""

import pytest

from runbook.base import expiry
from runbook.base.waits import WAITS


def set_waits(patch: pytest.MonkeyPatch, **seconds: float) -> None:
    """Change the waits until the test ends, in this process and in each command that ``launcher`` starts."""
    for name, value in seconds.items():
        patch.setattr(WAITS, name, value)


def let_a_day_pass(monkeypatch: pytest.MonkeyPatch) -> None:
    """Add a day to the uptime by which saved copies expire."""
    later = expiry.read_uptime() + 86401
    monkeypatch.setattr(expiry, "read_uptime", lambda: later)

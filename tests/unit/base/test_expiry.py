"""A saved copy expires by the date and by the machine's uptime together."""

import os
import time

import pytest

from runbook.base import expiry

DAY = 86400


@pytest.fixture
def look(tmp_path, monkeypatch):
    """Return a function that says whether a copy with a life of seven days has expired, at this age and uptime."""
    copy = tmp_path / "copy"
    copy.touch()
    now = int(time.time())

    def has_expired(*, age, uptime):
        os.utime(copy, (now, now - age))
        monkeypatch.setattr(expiry, "read_uptime", lambda: uptime)
        return expiry.find_expired({copy: 7 * DAY}, tmp_path / "ledger") == [copy]

    return has_expired


def test_an_overdue_copy_expires_after_another_day_of_uptime(look):
    assert not look(age=8 * DAY, uptime=30 * DAY)
    assert not look(age=8 * DAY, uptime=30.9 * DAY)
    assert look(age=8 * DAY, uptime=31.1 * DAY)


def test_a_corrected_clock_ends_the_wait(look):
    assert not look(age=8 * DAY, uptime=0)
    assert not look(age=DAY, uptime=DAY)
    assert not look(age=8 * DAY, uptime=7 * DAY)


def test_the_wait_adds_up_across_reboots(look):
    assert not look(age=8 * DAY, uptime=0.8 * DAY)
    assert not look(age=8 * DAY, uptime=0.7 * DAY)
    assert look(age=8 * DAY, uptime=0.4 * DAY)


def test_a_damaged_ledger_only_delays_the_expiry(look, tmp_path):
    (tmp_path / "ledger").write_text("[1]")
    assert not look(age=8 * DAY, uptime=0)
    assert look(age=8 * DAY, uptime=2 * DAY)

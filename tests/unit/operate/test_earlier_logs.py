"""Which logs `history` reads for the data that a restore has replaced."""

import contextlib
from datetime import UTC, datetime
from types import SimpleNamespace

import pytest

from runbook.operate.forks import earlier_logs
from tests.support.healthy_cluster import PLAN

TAKEN = 1_800_000_000
BASE = SimpleNamespace(sidecar=SimpleNamespace(taken_at=datetime.fromtimestamp(TAKEN, UTC), revision=500))


@pytest.mark.parametrize(
    ("first_old_revision", "shipped_revisions", "problem_count"),
    [
        pytest.param(503, [501, 502], 0, id="the old data continues the shipped log"),
        pytest.param(2, [501, 502, 503], 1, id="the old data is of a cluster that started empty"),
    ],
)
def test_the_shipped_log_fills_in_what_the_old_data_lacks(
    monkeypatch, first_old_revision, shipped_revisions, problem_count
):
    old = earlier_logs.ChangeLog("old", iter(()), TAKEN + 3600, first_old_revision)
    events = (SimpleNamespace(revision=revision, time=TAKEN) for revision in (501, 502, 503))
    search = earlier_logs.LogSearch(PLAN, TAKEN - 60, contextlib.ExitStack())
    monkeypatch.setattr(search, "_open_shipped_log", lambda _: earlier_logs.ChangeLog("shipped", events, TAKEN, 501))
    _, shipped = search._add_shipped_logs([old], 0, [BASE], 5)
    assert [event.revision for event in shipped.events()] == shipped_revisions
    assert len(search.problems) == problem_count

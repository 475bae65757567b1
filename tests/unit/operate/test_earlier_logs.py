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


def make_base(taken_at, revision):
    return SimpleNamespace(sidecar=SimpleNamespace(taken_at=datetime.fromtimestamp(taken_at, UTC), revision=revision))


def open_logs_of_purged_member(monkeypatch, *, first_revision=700, restored_at=0, since=0, revision=0):
    """The member's log begins two hours after TAKEN. The store has a base for TAKEN, and one for each later hour."""
    bases = [make_base(TAKEN + hours * 3600, 500 + hours * 100) for hours in (3, 1, 0)]
    disk = SimpleNamespace(name="m1", log=SimpleNamespace(why="", restored=False))
    current = earlier_logs.ChangeLog("member", iter(()), TAKEN + 7200, first_revision)

    def open_shipped_log(base):
        taken_at, last = int(base.sidecar.taken_at.timestamp()), base.sidecar.revision
        return earlier_logs.ChangeLog(f"after {last}", iter(()), taken_at, last + 1, is_shipped=True)

    swaps = [earlier_logs.ReplacedData(restored_at)] if restored_at else []
    monkeypatch.setattr(earlier_logs, "open_host_disks", lambda *_: contextlib.nullcontext([disk]))
    monkeypatch.setattr(earlier_logs, "read_newest_log", lambda _: disk)
    monkeypatch.setattr(earlier_logs, "find_known_forks", lambda _: None)
    monkeypatch.setattr(earlier_logs, "match_old_data", lambda *_: swaps)
    search = earlier_logs.LogSearch(PLAN, since, contextlib.ExitStack(), revision)
    monkeypatch.setattr(search, "_open_disk", lambda *_: current)
    monkeypatch.setattr(search, "_list_stored_logs", lambda forks: (bases, forks))
    monkeypatch.setattr(search, "_open_shipped_log", open_shipped_log)
    return search.open_logs()


@pytest.mark.parametrize(
    ("circumstances", "names"),
    [
        pytest.param({}, ["member"], id="without a limit"),
        pytest.param({"since": TAKEN + 7200}, ["member"], id="the member's log reaches back"),
        pytest.param({"since": TAKEN + 4000}, ["after 600", "member"], id="a time in the newest shipped log"),
        pytest.param({"revision": 550}, ["after 500", "after 600", "member"], id="a revision in an earlier one"),
        pytest.param({"since": TAKEN, "first_revision": 2}, ["member"], id="the log has etcd's first write"),
        pytest.param(
            {"since": TAKEN, "restored_at": TAKEN + 600}, ["after 600", "member"], id="not the data before a restore"
        ),
    ],
)
def test_the_store_has_what_etcd_has_purged_from_its_log(monkeypatch, circumstances, names):
    assert [log.name for log in open_logs_of_purged_member(monkeypatch, **circumstances)] == names


def test_each_shipped_log_ends_where_the_next_log_begins(monkeypatch):
    assert [log.ends_before for log in open_logs_of_purged_member(monkeypatch, since=TAKEN)] == [601, 700, 0]

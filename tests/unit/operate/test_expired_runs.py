"""A complete revert needs no `finish`: it is rarely meant by an omitted RUN, and a later command closes it."""

import os
import time

import pytest

from runbook.base import expiry
from runbook.base.errors import Halted, UsageError
from runbook.base.layout import Screen
from runbook.engine.runs import directory as runs
from runbook.operate import finish
from runbook.operate.advice.run_commands import advised_commands
from runbook.operate.replay import replay_run
from runbook.operate.selection.run_selection import select_run
from runbook.operate.view import run_list
from runbook.plan import check_ids
from runbook.plan.repairs import Revert, repairs_for_journal

DAY = 86400
REVERT = {"repair": repairs_for_journal([Revert("namespace/shop", source="/etcd.db", via="m1")])}


@pytest.fixture(autouse=True)
def _home(tmp_path, monkeypatch):
    monkeypatch.setenv("RUNBOOK_STATE_DIR", str(tmp_path))


def make_run(days_ago, header=REVERT, state="complete"):
    began = time.time() - days_ago * DAY
    run_id = f"prod-{time.strftime('%Y%m%dt%H%M%Sz', time.gmtime(began))}-abcd"
    run = runs.create(run_id, b"plan", {"plan": "x", "plan_file": "/p.yaml", "nodes": ["m1"], "version": "0", **header})
    with run.locked() as journal:
        finding = {"check": check_ids.REVERTED, "severity": "ok", "saw": "", "data": {"names": ["configmap/shop/tea"]}}
        journal.append("finding", finding)
        journal.append("state", {"from": "verifying", "to": state, "why": ""})
    os.utime(run.journal_path, (began, began))
    return run


def close_a_day_later(monkeypatch):
    """Let two commands look for expired runs, with a day of uptime between them."""
    for uptime in (0, DAY):
        monkeypatch.setattr(expiry, "read_uptime", lambda uptime=uptime: uptime)
        closed = finish.close_expired_runs()
    return closed


@pytest.mark.parametrize("verb", ["rollback", "finish"])
def test_only_the_newest_of_several_reverts_is_meant(verb):
    make_run(2)
    newest = make_run(1)
    assert select_run(None, verb) == newest


@pytest.mark.parametrize("verb", ["rollback", "finish"])
def test_an_older_revert_must_be_named(verb):
    older = make_run(2)
    restore = make_run(1, header={})
    assert select_run(None, verb) == restore
    with restore.locked() as journal:
        journal.append("closed")
    with pytest.raises(UsageError):
        select_run(None, verb)
    assert select_run(older.id, verb) == older


def test_a_complete_revert_advises_neither_finish_nor_rollback():
    run = make_run(0)
    assert advised_commands(replay_run(run), run.id) == (f"runbook report {run.id}",)


def test_the_list_of_runs_says_what_a_revert_has_undone():
    row = run_list.build_row(replay_run(make_run(0)), is_running=False)
    for screen in (Screen(80), Screen()):
        assert "reverted configmap/shop/tea" in run_list.format_runs([row], screen)


def test_only_complete_reverts_are_closed_and_only_after_a_week(monkeypatch):
    monkeypatch.setattr(finish, "finish", lambda run, *_: run.journal_path.touch())
    old = make_run(8)
    make_run(9, state="unverified")
    make_run(10, header={})
    young = make_run(6)
    monkeypatch.setattr(expiry, "read_uptime", lambda: 0)
    assert finish.close_expired_runs() == [], "the date alone may be wrong"
    assert close_a_day_later(monkeypatch) == [old.id]
    assert runs.all_runs()[0] == young


def test_a_lost_host_blocks_neither_the_command_nor_the_next_run(monkeypatch, capsys):
    def finish_unless_lost(run, *_):
        if run == lost:
            raise Halted("no route to host", reference="removal-incomplete")

    monkeypatch.setattr(finish, "finish", finish_unless_lost)
    lost = make_run(8)
    other = make_run(9)
    assert close_a_day_later(monkeypatch) == [other.id]
    assert f"runbook finish {lost.id} --accept" in capsys.readouterr().err

"""The state that an engine keeps is the one that a whole replay gives."""

from dataclasses import replace

import pytest

from runbook.engine.runs import live_history
from runbook.operate.registry import procedure_of_run
from runbook.operate.replay import replay
from tests.support.fake import custom_steps
from tests.support.fake.sessions import Simulation, plan
from tests.support.fake.sweep import no_checks
from tests.support.protection import BEFORE, SINCE, choose


@pytest.fixture(scope="module")
def lines():
    no_checks()
    simulation = Simulation(replace(plan(), steps=custom_steps.STEPS), edits=choose(BEFORE, SINCE).packed)
    assert simulation.session("forward") == "complete"
    assert simulation.session("backward", silent=["m3"], without=["m3"]) == "rolled-back"
    return simulation.lines


@pytest.fixture
def live(lines):
    return live_history.LiveHistory(procedure_of_run(lines[0]).effects)


def test_each_state_equals_a_whole_replay_and_later_lines_leave_it_alone(lines, live):
    counts = range(1, len(lines) + 1, 3)
    states = [live.after(lines[:count]) for count in counts]
    assert states == [replay(lines[:count]) for count in counts]


def test_each_line_is_applied_once(lines, live, monkeypatch):
    applied = []
    monkeypatch.setattr(live_history, "apply_line", lambda _, line: applied.append(line))
    for count in (5, 5, 9, len(lines), len(lines)):
        live.after(lines[:count])
    assert applied == lines


def test_a_line_that_was_taken_back_does_not_count(lines, live):
    live.after(lines)
    assert live.after(lines[:-9]) == replay(lines[:-9])

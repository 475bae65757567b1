"""No worker waits for another, and one that was gone before the run is work by hand."""

from dataclasses import replace

import pytest

from runbook.engine.runs import journal
from runbook.operate.consent import checking
from runbook.operate.nodes import workers
from runbook.operate.replay import replay
from runbook.plan.finding import Finding, Severity
from runbook.plan.plan import Worker
from runbook.plan.workers import MAX_PARALLEL_WORKERS, UNFIT
from tests.support.fake.sessions import Simulation, encode_line, plan


@pytest.fixture
def simulation(monkeypatch):
    made = Simulation(replace(plan(1), workers=(Worker("w1"), Worker("w2"))))

    def reachable(checks, _plan, inputs, _hosts, targets, *_):
        dead = [host_target.name for host_target in targets if not made.world.hosts[host_target.name].reachable]
        if inputs.workers.required:
            return [Finding("StillReachable", name, Severity.BLOCKS, "no answer") for name in dead]
        return [Finding("Tools", name, Severity.WARNS, "no answer", data=UNFIT) for name in dead]

    monkeypatch.setattr(checking, "inspect", reachable)
    return made


def restarts(simulation):
    return [simulation.world.hosts[name].kubelet_restarts for name in ("w1", "w2")]


@pytest.mark.slow
def test_a_dead_worker_holds_up_neither_restore_nor_rollback_nor_finish(simulation):
    assert simulation.session("forward", silent=["w2"]) == "complete"
    assert restarts(simulation) == [1, 0]
    assert workers.workers_needing_manual_restart(replay(simulation.lines)) == {"w2"}
    assert simulation.session("backward", silent=["w2"]) == "rolled-back"
    assert restarts(simulation) == [2, 0]
    assert simulation.session("finish", silent=["w2"]) == "rolled-back"
    assert replay(simulation.lines).closed


@pytest.mark.slow
def test_a_worker_that_died_before_the_rollback_is_work_by_hand(simulation):
    assert simulation.session("forward") == "complete"
    assert simulation.session("backward", silent=["w1"]) == "rolled-back"
    assert restarts(simulation) == [1, 2]


@pytest.mark.slow
def test_a_worker_that_is_back_is_restarted(simulation):
    simulation.session("forward", silent=["w2"])
    assert simulation.session("backward") == "rolled-back"
    assert restarts(simulation) == [2, 1]
    assert not workers.workers_needing_manual_restart(replay(simulation.lines))


@pytest.mark.slow
def test_a_worker_that_dies_during_the_run_counts_until_it_is_left_out(simulation):
    simulation.until("SwapData")
    for _ in range(2):
        simulation.session("forward", silent=["w1"])
        assert (simulation.state, restarts(simulation)) == ("unverified", [0, 1])
    assert simulation.session("forward", silent=["w1"], without=["w1"]) == "complete"


@pytest.mark.parametrize(
    "count", [pytest.param(40, marks=pytest.mark.slow), pytest.param(5000, marks=pytest.mark.long)]
)
def test_a_restore_and_a_rollback_with_many_workers_leave_room_in_the_journal(count, monkeypatch):
    monkeypatch.setattr(checking, "inspect", lambda *_: [])
    names = [f"ip-10-0-{number}.eu-central-1.compute.internal" for number in range(count)]
    simulation, dead = Simulation(replace(plan(1), workers=tuple(map(Worker, names)))), names[MAX_PARALLEL_WORKERS::2]
    assert simulation.session("forward", silent=dead) == "complete"
    assert [name for name in names if not simulation.world.hosts[name].kubelet_restarts] == dead
    assert (
        workers.workers_needing_manual_restart(replay(simulation.lines))
        == set(workers.workers_before_outage(replay(simulation.lines)).unfit)
        == set(dead)
    )
    assert simulation.session("backward", silent=dead[:1]) == "rolled-back"
    assert workers.workers_needing_manual_restart(replay(simulation.lines)) == set(dead[:1])
    assert simulation.session("finish", silent=dead[:1]) == "rolled-back"
    assert not {line.get("host") for line in simulation.lines} & set(names[MAX_PARALLEL_WORKERS:])
    assert sum(len(encode_line(line)) for line in simulation.lines) < journal.MAX_BYTES / 8

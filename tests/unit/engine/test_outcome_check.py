"""An end that is known only from a copy of the journal is proven anew on the hosts before it is acted on."""

import pytest

from runbook.operate.replay import replay
from runbook.plan.step import Phase
from runbook.restore import steps as kubeadm
from tests.support.fake.hosts import FaultInjector
from tests.support.fake.sessions import Simulation, plan
from tests.support.fake.sweep import no_checks
from tests.support.run_moments import moments

pytestmark = pytest.mark.slow
LAST = [step.id() for step in kubeadm.STEPS if step.phase is Phase.VERIFY]
OUTAGE = [step.id() for step in kubeadm.STEPS if step.phase is Phase.OUTAGE]


@pytest.fixture(autouse=True)
def _no_checks() -> None:
    no_checks()


def say(simulation: Simulation, event: str, **fields: object) -> None:
    simulation.lines.append({**simulation.lines[-1], "event": event, **fields})


def said_to_be_complete(simulation: Simulation) -> None:
    """What a copy with a forged end becomes when it is adopted."""
    done = replay(simulation.lines).steps
    for step in (step.id() for step in kubeadm.STEPS):
        if done.get(step) not in ("DONE", "SKIPPED"):
            say(simulation, "step", **{"step": step, "from": "PENDING", "to": "DONE", "trigger": "proceed", "saw": {}})
    say(simulation, "adopted", unproven="complete")
    for step in LAST:
        say(simulation, "step", **{"step": step, "from": "DONE", "to": "UNKNOWN", "trigger": "adopt", "saw": {}})
    say(simulation, "state", **{"from": "complete", "to": "verifying", "why": ""})


def settled(simulation: Simulation) -> None:
    for job in simulation.world.jobs.values():
        while not job.over:
            job.step()


def test_a_true_claim_of_completion_is_verified_and_no_step_is_repeated() -> None:
    simulation = Simulation(plan())
    assert simulation.session("forward") == "complete"
    said_to_be_complete(simulation)
    known = len(simulation.lines)
    assert simulation.session("forward") == "complete"
    new = simulation.lines[known:]
    assert [line["event"] for line in new].count("proven") == 1
    acted = {line["step"] for line in new if line["event"] == "begin"}
    assert not acted & set(OUTAGE)
    assert not replay(simulation.lines).status_claimed_by_copy
    assert simulation.faults(restored=True) == []


@pytest.mark.parametrize("step", OUTAGE)
def test_a_run_in_the_outage_goes_on_from_what_the_hosts_show(step: str) -> None:
    simulation = Simulation(plan())
    simulation.session("forward", FaultInjector(moments()[step]))
    settled(simulation)
    said_to_be_complete(simulation)
    assert simulation.session("forward") == "complete", simulation.error
    assert simulation.faults(restored=True) == []


@pytest.mark.parametrize("step", OUTAGE)
def test_a_run_in_the_outage_that_a_copy_calls_complete_can_be_rolled_back(step: str) -> None:
    simulation = Simulation(plan())
    simulation.session("forward", FaultInjector(moments()[step]))
    settled(simulation)
    said_to_be_complete(simulation)
    assert simulation.session("backward") == "rolled-back", simulation.error
    assert simulation.faults(restored=False) == []


def test_a_run_that_prepared_nothing_stops_nothing() -> None:
    simulation = Simulation(plan())
    simulation.session("forward", FaultInjector(moments()["StageSnapshot"]))
    settled(simulation)
    before = {host.name: set(host.pods) for host in simulation.world.hosts.values()}
    said_to_be_complete(simulation)
    ended = simulation.session("forward")
    assert ended.startswith("Halted: "), ended
    assert simulation.error
    assert simulation.error.reference == "outcome-not-shown"
    assert {host.name: set(host.pods) for host in simulation.world.hosts.values()} == before
    assert simulation.session("backward") == "rolled-back", simulation.error
    assert simulation.faults(restored=False) == []


def test_a_claim_of_completion_is_not_confirmed_while_a_host_is_silent() -> None:
    simulation = Simulation(plan())
    simulation.session("forward")
    said_to_be_complete(simulation)
    assert simulation.session("forward", silent=["m2"]).startswith("Halted")
    assert replay(simulation.lines).status_claimed_by_copy == "complete"
    assert simulation.session("forward") == "complete"


def rolled_back() -> Simulation:
    simulation = Simulation(plan())
    simulation.session("forward", FaultInjector(moments()["StartEtcd"]))
    settled(simulation)
    assert simulation.session("backward") == "rolled-back"
    say(simulation, "adopted", unproven="rolled-back")
    return simulation


def test_a_true_claim_of_a_rollback_is_verified_and_no_step_is_repeated() -> None:
    simulation = rolled_back()
    known = len(simulation.lines)
    assert simulation.session("backward") == "rolled-back"
    assert "begin" not in [line["event"] for line in simulation.lines[known:]]
    assert not replay(simulation.lines).status_claimed_by_copy


def test_a_rollback_that_the_hosts_do_not_show_is_done() -> None:
    simulation = Simulation(plan())
    simulation.session("forward", FaultInjector(moments()["StartEtcd"]))
    settled(simulation)
    for step in reversed(list(replay(simulation.lines).steps)):
        say(simulation, "step", **{"step": step, "from": "UNDOING", "to": "UNDONE", "trigger": "proceed", "saw": {}})
    say(simulation, "state", **{"from": "rolling-back", "to": "rolled-back", "why": "asked"})
    say(simulation, "adopted", unproven="rolled-back")
    assert simulation.session("backward") == "rolled-back", simulation.error
    assert simulation.faults(restored=False) == []

"""A dead control plane is stopped in one step, and a member that shows life is stopped the long way."""

import pytest

from runbook.operate.replay import replay
from runbook.plan.states import StepState
from tests.support.fake.machine import FakeHost
from tests.support.fake.sessions import Simulation, plan
from tests.support.patching import everywhere

pytestmark = pytest.mark.slow
ABOVE_THE_BUMP = 5_000_000_000


@pytest.fixture(autouse=True)
def _without_checks(monkeypatch: pytest.MonkeyPatch) -> None:
    everywhere(monkeypatch, "runbook.operate.consent.checking.inspect", lambda *_args, **_kwargs: [])


def state_of(simulation: Simulation, step: str) -> StepState:
    return replay(simulation.lines).steps[step]


def assert_rolls_back(simulation: Simulation) -> None:
    assert simulation.session("backward") == "rolled-back"
    assert simulation.faults(restored=False) == []


def test_one_new_kubelet_forgets_all_four_pods(monkeypatch: pytest.MonkeyPatch) -> None:
    simulation = Simulation(plan(), broken=True)
    restarted, restart = [], FakeHost.restart_kubelet
    monkeypatch.setattr(FakeHost, "restart_kubelet", lambda host: (restarted.append(host.name), restart(host)))
    simulation.until("SwapData")
    assert sorted(restarted) == ["m1", "m2", "m3"]
    assert state_of(simulation, "StopEtcd") == StepState.SKIPPED
    assert simulation.session("forward") == "complete"
    assert simulation.faults(restored=True) == []


@pytest.mark.parametrize(("step", "state"), [("StopApiServers", "DONE"), ("StopEtcd", "SKIPPED"), ("SwapData", "DONE")])
def test_a_rollback_puts_all_four_manifests_back(step: str, state: str) -> None:
    simulation = Simulation(plan(), broken=True)
    simulation.until(step, state)
    assert not any(host.manifests() for host in simulation.world.members)
    assert_rolls_back(simulation)


def test_the_last_revision_of_a_cluster_that_starts_during_the_stop_is_read() -> None:
    simulation = Simulation(plan(), broken=True)
    simulation.world.recovering = {"m1", "m2"}
    simulation.world.living_revision = ABOVE_THE_BUMP
    assert simulation.session("forward").startswith("Halted")
    assert state_of(simulation, "StopEtcd") == StepState.BLOCKED
    assert_rolls_back(simulation)


def test_a_cluster_that_has_died_since_the_preparation_is_compared_with_its_revision_then() -> None:
    simulation = Simulation(plan())
    simulation.world.living_revision = ABOVE_THE_BUMP
    simulation.until("RestoreAside")
    simulation.world.fall_apart()
    assert simulation.session("forward").startswith("Halted")
    assert state_of(simulation, "StopEtcd") == StepState.BLOCKED
    assert_rolls_back(simulation)

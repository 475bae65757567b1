"""An old machine wakes up after another one has taken its run over, ended it, and removed all that would tell."""

import copy
import re

import pytest

from runbook.base.errors import Halted, HostLocked
from runbook.operate.advice import explanation, next_steps
from runbook.operate.replay import replay
from tests.support.fake.hosts import FaultInjector
from tests.support.fake.sessions import RUN, Simulation, plan
from tests.support.fake.sweep import no_checks
from tests.support.fake.world import FakeHost
from tests.support.golden import golden
from tests.support.preconditions import check_finish, check_resume, check_rollback

pytestmark = pytest.mark.slow
MOMENTS = [150, 300, 450, 600]


@pytest.fixture(autouse=True)
def _no_checks() -> None:
    no_checks()


def removed(host: FakeHost) -> None:
    """The run's directory, by hand."""
    for _ in host.program(["rm", "-rf", "--", f"{host.node.paths.workspace}/{RUN}"], [], []):
        pass


def ended(simulation: Simulation) -> None:
    """What the engine left running on the hosts has come to its end."""
    for job in simulation.world.jobs.values():
        while not job.over:
            job.step()


def woken(at: int, how: str) -> Simulation:
    """A life whose journal is of that moment, and whose hosts another machine has been through to the end."""
    simulation = Simulation(plan())
    simulation.session("forward", FaultInjector(at))
    old = copy.deepcopy(simulation.lines)
    ended(simulation)
    assert simulation.session(how) == {"forward": "complete", "backward": "rolled-back"}[how]
    if not replay(simulation.lines).closed:
        simulation.session("finish")
    assert replay(simulation.lines).closed
    simulation.world.finishing = False
    simulation.lines[:] = old
    return simulation


@pytest.mark.parametrize("at", MOMENTS)
@pytest.mark.parametrize("how", ["forward", "backward"])
@pytest.mark.parametrize("what", ["forward", "backward"])
def test_an_old_machine_changes_nothing_any_more(at: int, how: str, what: str) -> None:
    simulation = woken(at, how)
    before, state = simulation.tree(), simulation.state
    simulation.session(what)
    assert isinstance(simulation.error, HostLocked), simulation.error
    assert simulation.error.reference == "run-ended-elsewhere"
    assert simulation.tree() == before
    history = replay(simulation.lines)
    assert (history.closed, history.ended_elsewhere, history.status) == (True, True, state)
    assert explanation.list_statements(history) == [*explanation.CLOSED_ELSEWHERE]
    assert check_resume(history, RUN)
    assert check_rollback(history, RUN, discard=True)
    assert check_finish(history, RUN, accept=True)
    assert history.display_status.startswith(f"{state} (")
    golden(history.display_status.removeprefix(state))


def test_a_run_halts_and_changes_nothing_if_only_its_directory_is_gone() -> None:
    """As after a host was set up anew, or a directory removed by hand: the old data beside is somebody's way back."""
    simulation = Simulation(plan())
    simulation.session("forward", FaultInjector(600))
    ended(simulation)
    for host in simulation.world.hosts.values():
        removed(host)
    before = simulation.tree()
    simulation.session("forward")
    assert isinstance(simulation.error, Halted), simulation.error
    assert simulation.error.reference == "run-directory-gone"
    assert ".restored" in simulation.error.message or ".old" in simulation.error.message
    assert simulation.tree() == before
    assert not replay(simulation.lines).closed


def test_where_one_host_lost_its_directory_the_others_can_go_on_without_it() -> None:
    simulation = Simulation(plan())
    simulation.session("forward", FaultInjector(450))
    removed(simulation.world.hosts["m2"])
    simulation.session("forward")
    assert isinstance(simulation.error, Halted), simulation.error
    assert simulation.error.reference == "run-directory-gone"
    assert set(re.findall(r"\bm\d\b", simulation.error.message)) == {"m2"}
    history = replay(
        [{**simulation.lines[0], "event": "run", "run": RUN, "nodes": ["m1", "m2", "m3"]}, *simulation.lines]
    )
    told = next_steps.describe_missing_run_dir(history, RUN, ["m2"])
    assert any(f"runbook resume {RUN} --without m2" in line for line in told["next"])

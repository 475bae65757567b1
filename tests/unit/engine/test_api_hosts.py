"""A restore where etcd and the API servers have hosts of their own. CI plays a sample of the crash sweep."""

import itertools
from dataclasses import replace

import pytest

from runbook.operate.replay import replay
from runbook.plan.plan import Recovery
from runbook.plan.states import StepState
from runbook.snapshots.members.recovery.later_writes import LaterWrites
from tests.support.fake.moving_host import PLAIN
from tests.support.fake.sessions import RUN, STAMP, Simulation, plan
from tests.support.fake.sweep import PARTS, Case, all_cases, part_of, play
from tests.support.fake.world import MANIFEST
from tests.support.patching import everywhere

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def _without_checks(monkeypatch):
    everywhere(monkeypatch, "runbook.operate.consent.checking.inspect", lambda *_args, **_kwargs: [])


@pytest.mark.parametrize(("members", "apis", "moves"), [(3, 2, ""), (1, 3, ""), (1, 1, PLAIN)])
def test_a_restore_its_rollback_and_the_return_leave_nothing(members, apis, moves):
    simulation = Simulation(plan(members, apis=apis, moves=moves))
    for what, state in (("forward", "complete"), ("backward", "rolled-back"), ("restored", "complete")):
        assert simulation.session(what) == state
        assert simulation.faults(restored=state == "complete") == []
    assert simulation.after_finish() == []


@pytest.mark.parametrize("state", ["PENDING", "ACTING"])
@pytest.mark.parametrize(
    "steps", list(itertools.pairwise(["StopApiServers", "StopEtcd", "SwapData", "StartEtcd"])), ids=str
)
def test_no_member_goes_on_under_an_api_server_that_somebody_has_started(steps, state, monkeypatch):
    """The barriers hold by themselves, because an API server may come just after the look for a revival."""
    monkeypatch.setattr("runbook.operate.consent.revival.find_revival", lambda _: None)
    simulation, (before, step) = Simulation(plan(apis=2)), steps
    simulation.until(*((before, "DONE") if state == "PENDING" else (step, "ACTING")))
    api = simulation.world.hosts["a2"]
    path = f"{api.node.paths.manifests}/kube-apiserver.yaml"
    api.put(path, MANIFEST.format(name="kube-apiserver.yaml"))
    api.reconcile()
    members = [(host.lineage(), set(host.containers)) for host in simulation.world.members]

    assert simulation.session("forward").startswith("Halted")

    assert "on a2, " in simulation.error.message
    assert [(host.lineage(), host.containers) for host in simulation.world.members] == members
    api.rename(path, "/var/lib/kube-apiserver.yaml")
    api.stop_unwanted()
    assert simulation.session("forward") == "complete"
    assert simulation.world.violations == []


def test_no_api_server_starts_while_a_member_is_silent():
    simulation = Simulation(plan(apis=2))
    simulation.until("StartEtcd")
    assert simulation.session("forward", silent=["m2"]).startswith("Halted")
    assert not any(simulation.world.hosts[name].containers for name in ("a1", "a2"))


def test_a_minority_of_the_members_may_be_absent_but_no_api_host():
    simulation = Simulation(plan(apis=3))
    for without in (["a1"], ["m1", "m2"]):
        assert simulation.session("forward", without=without).startswith("UsageError")
    assert simulation.session("forward", silent=["m1"], without=["m1"]) == "complete"
    assert simulation.session("forward") == "complete"
    assert simulation.faults(restored=True) == []


def test_newer_writes_on_a_member_keep_the_api_servers_running(monkeypatch):
    usual = plan(apis=2)
    header = {"seq": 1, "at": STAMP, "epoch": 0, "event": "run", "run": RUN, "recovered": {"member": "m1"}}
    simulation = Simulation(replace(usual, snapshot=replace(usual.snapshot, recovery=Recovery("freshest"))), [header])

    def later_writes(_hosts, places, _account, _setup):
        assert list(places) == ["m1", "m2", "m3"]
        return {"m2": LaterWrites(1)}

    monkeypatch.setattr("runbook.operate.consent.newer_writes.find_later_writes", later_writes)
    simulation.session("forward")
    assert (simulation.error.reference, replay(simulation.lines).outages) == ("newer-writes", [])


def test_the_state_of_a_single_member_decides_its_steps_if_the_journal_is_behind():
    simulation = Simulation(plan(1, apis=3))
    simulation.until("StartEtcd")
    done = next(
        at for at, line in enumerate(simulation.lines) if (line.get("step"), line.get("to")) == ("StopEtcd", "DONE")
    )
    del simulation.lines[done - 3 :]
    for host in simulation.world.hosts.values():
        host.put(f"{host.node.paths.workspace}/{RUN}/journal.jsonl", "")
    simulation.session("backward")
    assert replay(simulation.lines).steps["SwapData"] != StepState.PENDING
    assert simulation.session("backward") == "rolled-back"
    assert simulation.faults(restored=False) == []


@pytest.mark.costly
def test_a_sample_of_accidents():
    both = itertools.chain(
        all_cases(Case(0, "", "", apis=2)), all_cases(Case(0, "", "", nodes=1, apis=2, what="backward"))
    )
    assert play(itertools.islice(both, 0, None, 211))[1] == []


@pytest.mark.sweep
@pytest.mark.timeout(3600)
@pytest.mark.parametrize("part", range(PARTS))
@pytest.mark.parametrize(("what", "members"), [("forward", 3), ("forward", 1), ("backward", 1), ("restored", 1)])
def test_every_accident_at_every_moment(what, members, part):
    number, failed = play(part_of(all_cases(Case(0, "", "", nodes=members, apis=2, what=what)), part))
    print(f"{number} different cases")
    assert not failed, "\n".join(failed[:10])

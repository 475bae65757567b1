"""A restore where etcd and the API servers have hosts of their own. CI plays a sample of the crash sweep."""

from __future__ import annotations

import itertools
from dataclasses import replace

import pytest

from runbook.members.recovery.later_writes import LaterWrites
from runbook.model.plan import Recovery
from runbook.model.states import StepState
from runbook.procedures.replay import replay
from tests.fake.moving_host import PLAIN
from tests.fake.sessions import RUN, STAMP, Life, plan
from tests.fake.sweep import PARTS, Case, every, part_of, play
from tests.fake.world import MANIFEST
from tests.support.patching import everywhere

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def _without_checks(monkeypatch):
    everywhere(monkeypatch, "runbook.operate.consent.checking.inspect", lambda *_args, **_kwargs: [])


@pytest.mark.parametrize(("members", "apis", "moves"), [(3, 2, ""), (1, 3, ""), (1, 1, PLAIN)])
def test_a_restore_its_rollback_and_the_return_leave_nothing(members, apis, moves):
    life = Life(plan(members, apis=apis, moves=moves))
    for what, state in (("forward", "complete"), ("backward", "rolled-back"), ("restored", "complete")):
        assert life.session(what) == state
        assert life.faults(restored=state == "complete") == []
    assert life.after_finish() == []


@pytest.mark.parametrize("state", ["PENDING", "ACTING"])
@pytest.mark.parametrize(
    "steps", list(itertools.pairwise(["StopApiServers", "StopEtcd", "SwapData", "StartEtcd"])), ids=str
)
def test_no_member_goes_on_under_an_api_server_that_somebody_has_started(steps, state, monkeypatch):
    """The barriers hold by themselves, because an API server may come just after the look for a revival."""
    monkeypatch.setattr("runbook.operate.consent.revival.find_revival", lambda _: None)
    life, (before, step) = Life(plan(apis=2)), steps
    life.until(*((before, "DONE") if state == "PENDING" else (step, "ACTING")))
    api = life.world.hosts["a2"]
    path = f"{api.node.paths.manifests}/kube-apiserver.yaml"
    api.put(path, MANIFEST.format(name="kube-apiserver.yaml"))
    api.reconcile()
    members = [(host.lineage(), set(host.containers)) for host in life.world.members]

    assert life.session("forward").startswith("Halted")

    assert "on a2, " in life.error.message
    assert [(host.lineage(), host.containers) for host in life.world.members] == members
    api.rename(path, "/var/lib/kube-apiserver.yaml")
    api.stop_unwanted()
    assert life.session("forward") == "complete"
    assert life.world.violations == []


def test_no_api_server_starts_while_a_member_is_silent():
    life = Life(plan(apis=2))
    life.until("StartEtcd")
    assert life.session("forward", silent=["m2"]).startswith("Halted")
    assert not any(life.world.hosts[name].containers for name in ("a1", "a2"))


def test_a_minority_of_the_members_may_be_absent_but_no_api_host():
    life = Life(plan(apis=3))
    for without in (["a1"], ["m1", "m2"]):
        assert life.session("forward", without=without).startswith("UsageError")
    assert life.session("forward", silent=["m1"], without=["m1"]) == "complete"
    assert life.session("forward") == "complete"
    assert life.faults(restored=True) == []


def test_newer_writes_on_a_member_keep_the_api_servers_running(monkeypatch):
    usual = plan(apis=2)
    header = {"seq": 1, "at": STAMP, "epoch": 0, "event": "run", "run": RUN, "recovered": {"member": "m1"}}
    life = Life(replace(usual, snapshot=replace(usual.snapshot, recovery=Recovery("freshest"))), [header])

    def later_writes(_hosts, places, _account, _setup):
        assert list(places) == ["m1", "m2", "m3"]
        return {"m2": LaterWrites(1)}

    monkeypatch.setattr("runbook.operate.consent.newer_writes.find_later_writes", later_writes)
    life.session("forward")
    assert (life.error.reference, replay(life.lines).outages) == ("newer-writes", [])


def test_the_only_members_word_counts_for_its_steps_when_the_journal_is_behind():
    life = Life(plan(1, apis=3))
    life.until("StartEtcd")
    done = next(at for at, line in enumerate(life.lines) if (line.get("step"), line.get("to")) == ("StopEtcd", "DONE"))
    del life.lines[done - 3 :]
    for host in life.world.hosts.values():
        host.put(f"{host.node.paths.workspace}/{RUN}/journal.jsonl", "")
    life.session("backward")
    assert replay(life.lines).steps["SwapData"] != StepState.PENDING
    assert life.session("backward") == "rolled-back"
    assert life.faults(restored=False) == []


def test_a_sample_of_accidents():
    both = itertools.chain(every(Case(0, "", "", apis=2)), every(Case(0, "", "", nodes=1, apis=2, what="backward")))
    assert play(itertools.islice(both, 0, None, 211))[1] == []


@pytest.mark.sweep
@pytest.mark.timeout(3600)
@pytest.mark.parametrize("part", range(PARTS))
@pytest.mark.parametrize(("what", "members"), [("forward", 3), ("forward", 1), ("backward", 1), ("restored", 1)])
def test_every_accident_at_every_moment(what, members, part):
    number, failed = play(part_of(every(Case(0, "", "", nodes=members, apis=2, what=what)), part))
    print(f"{number} different cases")
    assert not failed, "\n".join(failed[:10])

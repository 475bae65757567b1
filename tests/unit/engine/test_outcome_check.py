"""An end that is known only from a copy of the journal is proven anew on the hosts before it is acted on."""

from __future__ import annotations

import pytest

from runbook.model.step import Phase
from runbook.procedures.etcd import steps as kubeadm
from runbook.procedures.replay import replay
from tests.fake.hosts import Fuse
from tests.fake.sessions import Life, plan
from tests.fake.sweep import no_checks
from tests.support.run_moments import moments

pytestmark = pytest.mark.slow
LAST = [s.id() for s in kubeadm.STEPS if s.phase is Phase.VERIFY]
OUTAGE = [s.id() for s in kubeadm.STEPS if s.phase is Phase.OUTAGE]


@pytest.fixture(autouse=True)
def _no_checks() -> None:
    no_checks()


def say(life: Life, event: str, **fields: object) -> None:
    life.lines.append({**life.lines[-1], "event": event, **fields})


def said_to_be_complete(life: Life) -> None:
    """What a copy with a forged end becomes when it is adopted."""
    done = replay(life.lines).steps
    for step in (s.id() for s in kubeadm.STEPS):
        if done.get(step) not in ("DONE", "SKIPPED"):
            say(life, "step", **{"step": step, "from": "PENDING", "to": "DONE", "trigger": "proceed", "saw": {}})
    say(life, "adopted", unproven="complete")
    for step in LAST:
        say(life, "step", **{"step": step, "from": "DONE", "to": "UNKNOWN", "trigger": "adopt", "saw": {}})
    say(life, "state", **{"from": "complete", "to": "verifying", "why": ""})


def settled(life: Life) -> None:
    for job in life.world.jobs.values():
        while not job.over:
            job.step()


def test_a_true_end_is_proven_and_nothing_is_done_again() -> None:
    life = Life(plan())
    assert life.session("forward") == "complete"
    said_to_be_complete(life)
    known = len(life.lines)
    assert life.session("forward") == "complete"
    new = life.lines[known:]
    assert [line["event"] for line in new].count("proven") == 1
    acted = {line["step"] for line in new if line["event"] == "begin"}
    assert not acted & set(OUTAGE)
    assert not replay(life.lines).status_claimed_by_copy
    assert life.faults(restored=True) == []


@pytest.mark.parametrize("step", OUTAGE)
def test_a_run_in_the_outage_goes_on_from_what_the_hosts_show(step: str) -> None:
    life = Life(plan())
    life.session("forward", Fuse(moments()[step]))
    settled(life)
    said_to_be_complete(life)
    assert life.session("forward") == "complete", life.error
    assert life.faults(restored=True) == []


@pytest.mark.parametrize("step", OUTAGE)
def test_and_can_be_rolled_back_instead(step: str) -> None:
    life = Life(plan())
    life.session("forward", Fuse(moments()[step]))
    settled(life)
    said_to_be_complete(life)
    assert life.session("backward") == "rolled-back", life.error
    assert life.faults(restored=False) == []


def test_a_run_that_prepared_nothing_stops_nothing() -> None:
    life = Life(plan())
    life.session("forward", Fuse(moments()["StageSnapshot"]))
    settled(life)
    before = {host.name: set(host.pods) for host in life.world.hosts.values()}
    said_to_be_complete(life)
    ended = life.session("forward")
    assert ended.startswith("Halted: "), ended
    assert life.error
    assert life.error.reference == "outcome-not-shown"
    assert {host.name: set(host.pods) for host in life.world.hosts.values()} == before
    assert life.session("backward") == "rolled-back", life.error
    assert life.faults(restored=False) == []


def test_silence_proves_nothing() -> None:
    life = Life(plan())
    life.session("forward")
    said_to_be_complete(life)
    assert life.session("forward", silent=["m2"]).startswith("Halted")
    assert replay(life.lines).status_claimed_by_copy == "complete"
    assert life.session("forward") == "complete"


def rolled_back() -> Life:
    life = Life(plan())
    life.session("forward", Fuse(moments()["StartEtcd"]))
    settled(life)
    assert life.session("backward") == "rolled-back"
    say(life, "adopted", unproven="rolled-back")
    return life


def test_a_true_rollback_is_proven() -> None:
    life = rolled_back()
    known = len(life.lines)
    assert life.session("backward") == "rolled-back"
    assert "begin" not in [line["event"] for line in life.lines[known:]]
    assert not replay(life.lines).status_claimed_by_copy


def test_a_rollback_that_the_hosts_do_not_show_is_done() -> None:
    life = Life(plan())
    life.session("forward", Fuse(moments()["StartEtcd"]))
    settled(life)
    for step in reversed(list(replay(life.lines).steps)):
        say(life, "step", **{"step": step, "from": "UNDOING", "to": "UNDONE", "trigger": "proceed", "saw": {}})
    say(life, "state", **{"from": "rolling-back", "to": "rolled-back", "why": "asked"})
    say(life, "adopted", unproven="rolled-back")
    assert life.session("backward") == "rolled-back", life.error
    assert life.faults(restored=False) == []

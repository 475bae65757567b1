"""A journal that lacks its end, made whole from the hosts' own records: then it can be gone on with, and gone back."""

import re

import pytest

from runbook.engine.runs import host_records
from runbook.engine.runs.journal import Line
from runbook.operate.advice.host_facts import describe_hosts
from runbook.operate.registry import RESTORE
from runbook.operate.replay import replay
from runbook.restore import steps as kubeadm
from runbook.restore.steps.outage import StopApiServers
from tests.support.fake.hosts import FaultInjector
from tests.support.fake.sessions import Simulation, plan
from tests.support.golden import golden
from tests.support.patching import everywhere
from tests.support.run_moments import Marks, moments

pytestmark = pytest.mark.slow
ORDER = [s.id() for s in kubeadm.STEPS]
LOST = ("StopEtcd", "SwapData", "StartEtcd", "StartApiServers", "StartControllers")
KNOWN = ("RestoreAside", "StopApiServers", "StopEtcd")
PAIRS = [(known, lost) for known in KNOWN for lost in LOST if ORDER.index(known) < ORDER.index(lost)]


@pytest.fixture(autouse=True)
def no_checks(monkeypatch: pytest.MonkeyPatch) -> None:
    """They have tests of their own; the fake answers only what the steps ask."""
    everywhere(monkeypatch, "runbook.operate.consent.checking.inspect", lambda *_args, **_kwargs: [])


def keys(lines: list[Line]) -> dict[str, list[str]]:
    """What the hosts have recorded of their commands; each was announced by a line."""
    found: dict[str, list[str]] = {}
    for line in lines:
        if line["event"] == "begin":
            found.setdefault(line["host"], []).append(line["key"])
    return found


def cut(simulation: Simulation, step: str, to: str = "DONE") -> None:
    """The journal ends where that step had come so far: what came after is lost, but for what the hosts recorded."""
    recorded = keys(simulation.lines)
    end = next(i for i, line in enumerate(simulation.lines) if line.get("step") == step and line.get("to") == to)
    epoch = simulation.lines[-1]["epoch"]
    del simulation.lines[end + 1 :]
    history = replay(simulation.lines)
    for line in host_records.evidence_lines(
        host_records.gather_evidence(recorded, history, kubeadm.STEPS), history, kubeadm.STEPS
    ):
        plain = {**simulation.lines[-1], "event": line.event, "epoch": epoch, **line.fields}
        simulation.lines.append(
            {**plain, "step": line.step} if line.step else {k: v for k, v in plain.items() if k != "step"}
        )
    for line in host_records.missing_command_lines(recorded, replay(simulation.lines)):
        plain = {**simulation.lines[-1], "event": line.event, "epoch": epoch + 1, **line.fields}
        simulation.lines.append({**plain, "step": line.step, "host": line.host})


def crashed(at: str, host: str = "m2") -> Simulation:
    """A run whose engine dies soon after that step was begun; what it left running on the hosts has ended since."""
    injector = FaultInjector(moments(host)[at] + 12)
    simulation = Simulation(plan())
    assert simulation.session("forward", injector) == "killed"
    for job in simulation.world.jobs.values():
        while not job.over:
            job.step()
    simulation.world.jobs.clear()
    return simulation


@pytest.mark.sampled
@pytest.mark.parametrize("then", ["forward", "backward"])
@pytest.mark.parametrize(("known", "lost"), PAIRS)
def test_a_run_whose_journal_lost_its_end(known: str, lost: str, then: str) -> None:
    simulation = crashed(lost)
    recorded = {key.partition(".")[0] for begun in keys(simulation.lines).values() for key in begun}
    cut(simulation, known)
    history = replay(simulation.lines)
    newest = max(recorded, key=ORDER.index)
    assert history.has_begun(newest)
    assert history.may_have_served == ("StartApiServers" in recorded)
    assert simulation.session(then) == ("complete" if then == "forward" else "rolled-back")
    assert simulation.faults(restored=then == "forward") == []


@pytest.mark.parametrize("then", ["forward", "backward"])
@pytest.mark.parametrize("known", KNOWN)
def test_a_run_whose_journal_missed_a_start_of_etcd_can_be_resumed_or_rolled_back(known: str, then: str) -> None:
    simulation = crashed("StartEtcd", "m1")
    assert [host for host, begun in keys(simulation.lines).items() if any("StartEtcd" in key for key in begun)] == [
        "m1"
    ]
    cut(simulation, known)
    assert not replay(simulation.lines).has_begun("StartEtcd"), "one host's word does not prove the barrier before it"
    assert simulation.session(then) == ("complete" if then == "forward" else "rolled-back")
    assert simulation.faults(restored=then == "forward") == []


@pytest.mark.parametrize("known", ["RestoreAside", "StopApiServers"])
def test_an_outage_that_began_after_the_last_journal_line_is_recognised(known: str) -> None:
    """The copies on the hosts end where a step is about to begin: with its first command the outage does."""
    simulation = crashed("StopApiServers")
    hosts = [
        name for name, recorded in keys(simulation.lines).items() if any("StopApiServers" in key for key in recorded)
    ]
    cut(simulation, known, "ACTING" if known == "StopApiServers" else "DONE")
    history = replay(simulation.lines)
    assert history.in_outage
    told = describe_hosts(simulation.lines, history)
    assert all(StopApiServers.doing_text in told[host] for host in hosts)
    assert simulation.session("forward") == "complete"
    history = replay(simulation.lines)
    assert len(history.outages) == 1
    assert not history.in_outage


def test_a_command_that_the_journal_has_is_not_recorded_again() -> None:
    simulation = crashed("StopApiServers")
    assert host_records.missing_command_lines(keys(simulation.lines), replay(simulation.lines)) == []


def test_a_rollback_that_the_journal_missed_is_continued() -> None:
    simulation = Simulation(plan())
    simulation.until("StartEtcd")
    simulation.session("backward", FaultInjector(150))
    assert replay(simulation.lines).status == "rolling-back"
    assert any(line["event"] == "begin" and ".undo." in line["key"] for line in simulation.lines)
    simulation.world.jobs.clear()
    cut(simulation, "StopEtcd")
    assert replay(simulation.lines).status == "rolling-back"
    assert simulation.session("backward") == "rolled-back"
    assert simulation.faults(restored=False) == []


def test_a_complete_journal_gets_no_lines_from_the_hosts() -> None:
    simulation = Simulation(plan())
    simulation.session("forward")
    simulation.session("backward")
    history = replay(simulation.lines)
    assert (
        host_records.evidence_lines(
            host_records.gather_evidence(keys(simulation.lines), history, kubeadm.STEPS), history, kubeadm.STEPS
        )
        == []
    )
    for moment in range(0, 900, 90):
        simulation = Simulation(plan())
        simulation.session("forward", FaultInjector(moment))
        history = replay(simulation.lines)
        told = host_records.gather_evidence(keys(simulation.lines), history, kubeadm.STEPS)
        assert (told.messages(), host_records.evidence_lines(told, history, kubeadm.STEPS)) == ([], [])


@pytest.mark.parametrize("then", ["forward", "backward"])
@pytest.mark.parametrize("known", ["StopApiServers", "StopEtcd", "SwapData", "StartEtcd"])
def test_what_an_engine_elsewhere_has_begun_is_learned_when_the_hosts_are_claimed(known: str, then: str) -> None:
    """An adoption that did not reach all hosts keeps nobody from going on with the others."""
    marks = Marks(Simulation(plan()))
    marks.simulation.session("forward", marks)
    newer = ORDER[ORDER.index(known) + 1]
    simulation = Simulation(plan())
    simulation.session("forward", FaultInjector(marks.at_step[newer] + 4))
    end = next(i for i, line in enumerate(simulation.lines) if line.get("step") == known and line.get("to") == "DONE")
    del simulation.lines[end + 1 :]
    first = simulation.session(then)
    assert first.startswith("Halted: ")
    assert RESTORE.name_of_step(newer) in first
    golden(re.sub(r"m\d(, m\d)*", "<HOSTS>", first))
    assert replay(simulation.lines).has_begun(newer)
    assert simulation.session(then) == ("complete" if then == "forward" else "rolled-back")
    assert simulation.faults(restored=then == "forward") == []


def test_a_finish_that_learns_of_a_step_removes_nothing_and_leaves_the_way_back() -> None:
    simulation = Simulation(plan())
    simulation.session("forward")
    simulation.session("backward")
    assert simulation.state == "rolled-back"
    simulation.lines[:] = [line for line in simulation.lines if line.get("step") != "SwapData"]
    golden(re.sub(r"m\d(, m\d)*", "<HOSTS>", simulation.session("finish")))
    history = replay(simulation.lines)
    assert (history.status, history.finishing, history.closed) == ("stuck", False, False)
    assert simulation.session("backward") == "rolled-back"
    assert simulation.faults(restored=False) == []

"""A run goes on without a dead host, which is owed its steps, and gets them when it is back: forward, or backward."""

import json
from dataclasses import replace
from itertools import takewhile

import pytest

from runbook.base.errors import Halted, NextStep, UsageError
from runbook.operate.advice import explanation, host_facts
from runbook.operate.advice.explanation import absent_node_notes
from runbook.operate.advice.run_commands import advice_for_run
from runbook.operate.replay import replay
from runbook.plan.check import CheckList
from runbook.plan.finding import Finding, Severity
from runbook.plan.step import EMPTY_PROBE, Effect, Phase, Step
from runbook.plan.transport import HOST_LOCK_PATH
from tests.support.check_lists import all_checks
from tests.support.fake.hosts import FaultInjector
from tests.support.fake.machine import FakeHost
from tests.support.fake.sessions import RUN, Simulation, plan
from tests.support.fake.sweep import count_moments
from tests.support.golden import golden
from tests.support.golden_errors import raises_golden
from tests.support.patching import everywhere

pytestmark = pytest.mark.slow
GONE = ["m3"]


@pytest.fixture(autouse=True)
def _without_checks(monkeypatch: pytest.MonkeyPatch) -> None:
    everywhere(monkeypatch, "runbook.operate.consent.checking.inspect", lambda *_args, **_kwargs: [])


def require_silenced_run(part: float) -> Simulation:
    """A run in which m3 fell silent at that part of its moments."""
    total = count_moments()
    for index in range(int(total * part), total):
        simulation = Simulation(plan())
        simulation.session("forward", FaultInjector(index, "silent"))
        if [n for n, h in simulation.world.hosts.items() if not h.reachable] == GONE:
            return simulation
    raise AssertionError("it never fell silent")


def list_lineages(simulation: Simulation) -> list[str | None]:
    return [host.lineage() for host in simulation.world.hosts.values()]


def test_a_node_that_is_absent_from_the_start_catches_up_when_it_returns() -> None:
    simulation = Simulation(plan())
    assert simulation.session("forward", silent=GONE, without=GONE) == "complete"
    assert list(replay(simulation.lines).absent) == GONE
    before = simulation.world.hosts["m3"].tree()
    assert list_lineages(simulation)[2] == "old m3"
    assert "m3: " in simulation.session("forward", silent=GONE)
    assert simulation.error
    assert simulation.error.reference == "absent-node-silent"
    assert simulation.world.hosts["m3"].tree() == before
    assert simulation.session("forward") == "complete"
    assert not replay(simulation.lines).absent
    assert not simulation.faults(restored=True)


@pytest.mark.sampled
@pytest.mark.parametrize("part", [0.1, 0.25, 0.4, 0.5, 0.6, 0.7, 0.8, 0.9, 0.95], ids="silent at {:.0%}".format)
def test_half_way_and_forward(part: float) -> None:
    simulation = require_silenced_run(part)
    assert simulation.state != "complete"
    assert simulation.session("forward", silent=GONE, without=GONE) == "complete"
    assert simulation.session("forward") == "complete"
    assert not replay(simulation.lines).absent
    assert not simulation.faults(restored=True)


@pytest.mark.sampled
@pytest.mark.parametrize("part", [0.1, 0.25, 0.4, 0.5, 0.6, 0.7, 0.8, 0.9], ids="silent at {:.0%}".format)
def test_half_way_and_backward(part: float) -> None:
    simulation = require_silenced_run(part)
    assert simulation.session("backward", silent=GONE, without=GONE) == "rolled-back"
    assert simulation.session("backward") == "rolled-back"
    assert not replay(simulation.lines).absent
    assert not simulation.faults(restored=False)


def test_an_absent_node_does_not_escape_the_guard_of_an_undo(monkeypatch: pytest.MonkeyPatch) -> None:
    def guard_undo(step, n):
        return step.undone(n) if n.name in GONE and step.phase is Phase.PREPARE else EMPTY_PROBE

    simulation = require_silenced_run(0.5)
    with monkeypatch.context() as guarded:
        guarded.setattr(Step, "may_undo", guard_undo)
        guarded.setattr(Step, "stays_with_guarded_step", True)
        simulation.session("backward", without=GONE)
        assert simulation.error
        assert simulation.error.reference == "undo-unsafe"
        assert replay(simulation.lines).absent == {}
        assert simulation.session("backward", silent=GONE, without=GONE) == "rolled-back"
        simulation.session("backward")
        assert simulation.error.reference == "absent-node-not-caught-up"
        assert list(replay(simulation.lines).absent) == GONE
    assert simulation.session("backward") == "rolled-back"
    assert not simulation.faults(restored=False)


def test_a_complete_run_can_be_rolled_back_while_a_node_is_still_absent() -> None:
    simulation = require_silenced_run(0.6)
    simulation.session("forward", silent=GONE, without=GONE)
    assert simulation.session("backward", silent=GONE) == "rolled-back"
    assert list(replay(simulation.lines).absent) == GONE
    assert simulation.session("backward") == "rolled-back"
    assert not simulation.faults(restored=False)


def test_a_node_that_was_taken_back_alone_is_not_called_untouched() -> None:
    simulation = Simulation(plan())
    simulation.session("forward")
    assert simulation.session("backward", silent=GONE, without=GONE) == "rolled-back"
    assert simulation.session("backward") == "rolled-back"
    text = host_facts.describe_hosts(simulation.lines, replay(simulation.lines))
    golden(*(f"{host}: {said}" for host, said in sorted(text.items())))


@pytest.mark.sampled
@pytest.mark.parametrize("step", range(7, 130, 17), ids="killed at moment {}".format)
def test_the_engine_dies_while_it_pays(step: int) -> None:
    simulation = require_silenced_run(0.55)
    simulation.session("forward", silent=GONE, without=GONE)
    ended = simulation.session("forward", FaultInjector(step, "engine"))
    assert ended in ("killed", "complete")
    assert simulation.session("forward") == "complete"
    assert not replay(simulation.lines).absent
    assert not simulation.faults(restored=True)


def test_preparing_is_not_tidied_up_while_an_absent_node_still_holds_something() -> None:
    """It would keep its lock for ever: every later run would end with 6, and nothing that one may type would help."""
    simulation = require_silenced_run(0.25)
    assert replay(simulation.lines).halted_from == "preparing"
    assert simulation.world.hosts["m3"].exists(HOST_LOCK_PATH)
    assert simulation.session("backward", silent=GONE, without=GONE) == "rolled-back"
    history = replay(simulation.lines)
    assert not history.closed
    assert not history.finishing
    assert simulation.session("backward", silent=GONE, without=GONE) == "rolled-back", (
        "asked again, it is not closed either"
    )
    assert not replay(simulation.lines).closed
    assert simulation.session("backward") == "rolled-back"
    history = replay(simulation.lines)
    assert history.closed
    assert not history.absent
    for host in simulation.world.hosts.values():
        assert not [path for path in host.nodes if RUN in path or path == HOST_LOCK_PATH], host.name
    assert not simulation.faults(restored=False)


@pytest.mark.sampled
@pytest.mark.parametrize("step", range(0, 70, 9), ids="killed at moment {}".format)
def test_the_engine_dies_while_an_absent_node_gives_its_preparation_back(step: int) -> None:
    simulation = require_silenced_run(0.25)
    simulation.session("backward", silent=GONE, without=GONE)
    assert simulation.session("backward", FaultInjector(step, "engine")) in ("killed", "rolled-back")
    assert simulation.session("backward") == "rolled-back"
    assert replay(simulation.lines).closed
    for host in simulation.world.hosts.values():
        assert not [path for path in host.nodes if RUN in path or path == HOST_LOCK_PATH], host.name


def test_preparing_is_tidied_up_where_the_absent_node_was_never_begun() -> None:
    simulation = Simulation(plan())
    simulation.world.etcdutl_fails = "m1"
    simulation.session("forward", silent=GONE, without=GONE)
    history = replay(simulation.lines)
    assert history.status == "rolled-back"
    assert history.closed


def test_only_a_minority_of_the_nodes_in_the_plan_can_be_left_out() -> None:
    simulation = Simulation(plan())
    with raises_golden(UsageError):
        simulation.engine(without=["m2", "m3"])
    with raises_golden(UsageError):
        simulation.engine(without=["m9"])
    with raises_golden(UsageError):
        Simulation(plan(1)).engine(without=["m1"])


def test_absence_adds_up_over_engines() -> None:
    simulation = Simulation(plan())
    simulation.session("forward", silent=GONE, without=GONE)
    with pytest.raises(UsageError, match="--without m3, m2"):
        simulation.engine(without=["m2"])


def test_the_halt_message_says_what_the_absent_node_still_has_to_do() -> None:
    simulation = Simulation(plan())
    simulation.session("forward", silent=GONE, without=GONE)
    simulation.session("forward", silent=GONE)
    assert isinstance(simulation.error, Halted)
    golden(simulation.error.meaning)
    assert any(
        explanation.MASK_KUBELET in message for message in explanation.absent_node_notes(replay(simulation.lines))
    )
    assert simulation.error.next[0].startswith("runbook resume ")
    simulation.session("backward", silent=GONE)
    simulation.session("backward", silent=GONE)
    assert isinstance(simulation.error, Halted)
    golden(simulation.error.meaning)
    assert simulation.error.next[0].startswith("runbook resume ")


def test_before_the_outage_nothing_says_that_the_absent_etcd_would_have_no_quorum() -> None:
    """The old cluster still runs, so a host that boots joins it again."""
    simulation = Simulation(plan())
    simulation.session("forward", silent=GONE, without=GONE)
    outage_step = replay(simulation.lines).step_with_effect(Effect.BEGINS_OUTAGE)
    preparation = list(takewhile(lambda line: line.get("step") != outage_step, simulation.lines))
    first_note, *_ = absent_node_notes(replay(preparation))
    assert "m3 is absent" in first_note
    assert explanation.ABSENT_ETCD_HARMLESS not in first_note


# What a node that is back is asked before its first step, and after its last.


Found = dict[str, list[Finding]]


@pytest.fixture
def found(monkeypatch: pytest.MonkeyPatch) -> Found:
    """What the checks find, by their group."""
    findings: Found = {"preflight": [], "verify": []}
    everywhere(monkeypatch, "runbook.operate.consent.checking.inspect", lambda group, *_: findings.get(group.name, []))
    return findings


def build_finding(host: str, severity: Severity = Severity.BLOCKS) -> Finding:
    return Finding("EtcdVersion", host, severity, "etcd 3.6 there, 3.5 elsewhere", "install the same")


def test_a_returning_node_is_left_untouched_if_a_preflight_check_blocks(found: Found) -> None:
    simulation = Simulation(plan())
    simulation.session("forward", silent=GONE, without=GONE)
    before = {name: host.tree() for name, host in simulation.world.hosts.items()}
    found["preflight"].append(build_finding("m3"))
    assert simulation.session("forward").startswith("Halted: m3 ")
    assert "✗ m3: etcd 3.6 there, 3.5 elsewhere\n      do: install the same" in str(simulation.error)
    assert simulation.error
    assert simulation.error.reference == "absent-node-not-caught-up"
    assert simulation.error.next[0].startswith(f"runbook resume {RUN}")
    assert simulation.world.hosts["m3"].tree() == before["m3"], "nothing at all"
    assert [line["host"] for line in simulation.lines if line["event"] == "finding"] == ["m3"]
    found["preflight"].clear()
    assert simulation.session("forward") == "complete"
    assert not replay(simulation.lines).absent
    assert not simulation.faults(restored=True)


def test_what_is_found_on_the_others_does_not_keep_a_node_that_is_back(found: Found) -> None:
    simulation = Simulation(plan())
    simulation.session("forward", silent=GONE, without=GONE)
    found["preflight"] += [build_finding("m1"), build_finding("m3", Severity.WARNS)]
    assert simulation.session("forward") == "complete"
    assert not replay(simulation.lines).absent


def test_a_node_that_is_back_waits_while_another_run_has_a_host(found: Found) -> None:
    """Also one of the others': whoever restores them again would have it join in the middle of that."""
    simulation = Simulation(plan())
    simulation.session("forward", silent=GONE, without=GONE)
    before = simulation.world.hosts["m3"].tree()
    found["preflight"].append(build_finding("m1", Severity.LOCKED_BY_OTHER_RUN))
    assert simulation.session("forward").startswith("HostLocked: ")
    assert simulation.world.hosts["m3"].tree() == before


def test_a_returning_node_is_not_caught_up_until_its_verification_passes(found: Found) -> None:
    simulation = Simulation(plan())
    simulation.session("forward", silent=GONE, without=GONE)
    found["verify"].append(build_finding("m3"))
    for _ in range(2):
        assert simulation.session("forward").startswith("Halted: m3 ")
        assert simulation.error
        assert simulation.error.reference == "absent-node-not-caught-up"
        golden(simulation.error.meaning)
        assert list_lineages(simulation)[2] == list_lineages(simulation)[0]
        assert not any(host.exists(HOST_LOCK_PATH) for host in simulation.world.hosts.values())
    found["verify"].clear()
    assert simulation.session("forward") == "complete"
    assert not replay(simulation.lines).absent
    assert not simulation.faults(restored=True)


def test_a_node_that_was_asked_when_the_run_began_is_not_asked_again_half_way(
    found: Found, monkeypatch: pytest.MonkeyPatch
) -> None:
    simulation = require_silenced_run(0.55)
    simulation.session("forward", silent=GONE, without=GONE)
    asked: list[str] = []

    def inspect(group: CheckList, *_: object) -> list[Finding]:
        asked.append(group.name)
        return found.get(group.name, [])

    everywhere(monkeypatch, "runbook.operate.consent.checking.inspect", inspect)
    assert simulation.session("forward") == "complete"
    assert asked == ["verify"]


def test_a_host_that_falls_silent_at_the_last_check_before_the_outage_takes_nothing_back(found: Found) -> None:
    """What was prepared stays: the run waits for the host, or goes on without it."""
    simulation = Simulation(plan())
    found["prepared"] = [Finding("KeptServer", "m3", Severity.BLOCKS, "the host stopped answering", silent=True)]
    assert simulation.session("forward").startswith("Halted: ")
    assert simulation.error
    assert simulation.error.code == 4
    assert replay(simulation.lines).halted_from == "preparing"
    assert any(path.endswith(".restored") for path in simulation.world.hosts["m1"].nodes)
    found["prepared"] = []
    assert simulation.session("forward", silent=GONE, without=GONE) == "complete"
    assert simulation.session("forward") == "complete"
    assert not replay(simulation.lines).absent
    assert not simulation.faults(restored=True)


def test_checks_of_the_whole_cluster_are_skipped_for_a_returning_node() -> None:
    left_out = {check.id() for check in all_checks("preflight") if check.skip_on_catch_up}
    assert left_out == {
        "ApiAddress", "Bump", "ControlPlaneNodes", "Encryption", "KnownObjects", "KubeletObeys", "Members", "Peers",
        "RestoreNeeded", "SnapshotContent", "SnapshotWhole", "SnapshotsCluster", "Token", "WhatIsLost",
        "FollowedLogEnd", "SnapshotChoice", "ApiServersListed", "AdmissionWebhooks", "BackupsCluster",
        "ClusterInUse", "NewerDisk", "Protection", "WorkersInPlan",
        "ClusterApiRestore", "RestoredControllers", "SnapshotCa", "SnapshotUsers", "StepSyntax", "SourceOld",
    }  # fmt: skip
    left_out_afterwards = {check.id() for check in all_checks("verify") if check.skip_on_catch_up}
    assert left_out_afterwards == {"NoSecondCluster", "EditsWritten"}


def test_a_node_that_is_back_does_not_leave_a_later_runs_cluster() -> None:
    """Another run has restored all hosts since, the absent one too: nobody is left whom its old part could join."""
    simulation = Simulation(plan())
    assert simulation.session("forward", silent=GONE, without=GONE) == "complete"
    for host in simulation.world.hosts.values():
        place = f"{host.node.paths.data_dir}/member"
        host.nodes[place] = replace(host.nodes[place], inode=10**9)
    before = simulation.world.hosts["m3"].tree()
    assert simulation.session("forward").startswith("Halted")
    assert simulation.world.hosts["m3"].tree() == before
    assert list(replay(simulation.lines).absent) == GONE


@pytest.mark.parametrize("change", ["removed", "replaced", "in another cluster"])
def test_a_node_that_has_lost_its_place_in_the_cluster_is_left_as_it_is(
    change: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    simulation = Simulation(plan())
    assert simulation.session("forward", silent=GONE, without=GONE) == "complete"

    def list_members(host: FakeHost, argv: list[str]) -> str:
        listing = json.loads(simulation.world._member_list(host, argv))
        if change == "removed":
            del listing["members"][2]
        elif change == "replaced":
            listing["members"][2]["ID"] = 7
        elif host.name == "m2":
            listing["header"]["cluster_id"] = 7
        return json.dumps(listing)

    monkeypatch.setitem(simulation.world.etcdctl, "member list", list_members)
    before = simulation.world.hosts["m3"].tree()
    simulation.session("forward")
    assert simulation.world.hosts["m3"].tree() == before
    assert isinstance(simulation.error, Halted)
    assert simulation.error.reference == "absent-node-replaced"
    assert NextStep(simulation.error.next[0]).command == f"runbook finish {RUN} --accept"
    assert not any("resume" in step for step in simulation.error.next)

    history = replay(simulation.lines)
    assert [step.verb for step in advice_for_run(history, RUN)] == ["report", "finish", "rollback"]
    assert not any(word in note for note in absent_node_notes(history) for word in ("resume", "mask", "member remove"))


def test_the_node_with_the_snapshot_may_be_gone_when_an_absent_one_is_back() -> None:
    """Two of three have the data that came back, and one of them dies: the third makes a majority again."""
    simulation = Simulation(plan())
    assert simulation.session("forward") == "complete"
    assert simulation.session("backward", silent=GONE, without=GONE) == "rolled-back"
    source = replay(simulation.lines).generation.source_host
    assert simulation.session("forward", silent=[source]) == "rolled-back"
    assert not replay(simulation.lines).absent
    assert not simulation.faults(restored=False)

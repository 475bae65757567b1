"""Another run's hold on a host, in words: never as the line of JSON that stands in the lock."""

from dataclasses import replace
from pathlib import Path

import pytest

from runbook.base.errors import HostLocked, NextStep
from runbook.operate.advice import foreign_lock
from runbook.plan import command_lines, host_lock
from runbook.plan.plan import Paths, Plan, Ssh
from runbook.plan.reason import HOST_LOCKED
from runbook.plan.step import RunInputs, Target
from runbook.plan.transport import HOST_LOCK_PATH
from tests.support.fake.hosts import FakeHosts, FaultInjector
from tests.support.fake.sessions import plan
from tests.support.fake.world import World
from tests.support.golden import golden

RAW = '{"run": "prod-1", "holder": "eve@laptop", "since": "2026-04-09T14:02:00Z"}'


@pytest.mark.parametrize("text", [RAW, "{not json}", ""], ids=["valid", "invalid", "empty"])
def test_a_lock_in_words(text: str) -> None:
    reason = host_lock.foreign_lock_reason(text)
    assert (reason.code, reason.data) == (HOST_LOCKED, {"lock": text})
    golden(repr(reason.text))


@pytest.fixture
def world(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> World:
    monkeypatch.setenv("RUNBOOK_STATE_DIR", str(tmp_path))
    return World(plan())


def error(world: World, *hosts: str, again: str = "") -> HostLocked:
    whole: Plan = world.plan
    nodes = [Target(whole, RunInputs("mine"), node) for node in whole.nodes]
    saw = {host: host_lock.foreign_lock_reason(world.hosts[host].read(HOST_LOCK_PATH) or RAW) for host in hosts}
    return foreign_lock.host_locked_error(
        FakeHosts(world, nodes, 1, FaultInjector()), nodes, saw, facts="nothing was changed", again=again
    )


def test_two_runs_hold_two_hosts(world: World) -> None:
    world.hosts["m1"].put(HOST_LOCK_PATH, RAW)
    world.hosts["m3"].put(HOST_LOCK_PATH, RAW.replace("prod-1", "test-2").replace("eve", "bob"))
    made = error(world, "m1", "m3")
    golden(made.message, *made.next)
    assert [step.command for step in made.next[1::2]] == [
        "runbook adopt --host root@10.0.1.10 --run prod-1 --known-hosts-file '~/.ssh/known_hosts'",
        "runbook adopt --host root@10.0.1.12 --run test-2 --known-hosts-file '~/.ssh/known_hosts'",
    ]
    assert made.code == 6
    assert made.facts == "nothing was changed"


def test_a_host_that_falls_silent_keeps_what_was_seen(world: World) -> None:
    world.hosts["m1"].reachable = False
    made = error(world, "m1", again="runbook status mine")
    assert made.message.endswith(" 2026-04-09 14:02:00 UTC")
    assert made.next[-1].command == "runbook status mine"
    golden(made.message, made.next[-1])
    assert not any(" rm " in command for command in made.next)


def test_a_lock_that_has_gone_since(world: World) -> None:
    """It was there a moment ago: that is told, without a sign of life."""
    message = error(world, "m2").message
    assert message.endswith(" 2026-04-09 14:02:00 UTC")
    golden(message)


def test_a_lock_that_names_nobody_is_for_a_person_to_judge(world: World) -> None:
    world.hosts["m2"].put(HOST_LOCK_PATH, "what is this")
    made = error(world, "m2")
    golden(made.message)
    assert [step.command for step in made.next] == [f"ssh root@10.0.1.11 rm {HOST_LOCK_PATH}"]


def test_a_silent_host_whose_lock_nobody_read_gets_no_such_advice(world: World) -> None:
    world.hosts["m2"].put(HOST_LOCK_PATH, "what is this")
    world.hosts["m2"].reachable = False
    assert error(world, "m2", again=NextStep("runbook status mine", "it waits")).next == (
        "runbook status mine   # it waits",
    )


def test_the_command_that_takes_it_over_logs_in_as_the_plan_does_and_finds_its_workspace(world: World) -> None:
    """Port, jump host, key; and where the lock says that the run's directory lies."""
    ssh = Ssh("ops", 2222, Path("/k"), Path("/known"), jump="bastion")
    place = replace(world.plan.nodes[0], ssh=ssh)
    rest = "--run r-1 --identity-file /k --known-hosts-file /known --jump bastion"
    assert (
        command_lines.adopt_command(place, "r-1", "/srv/w")
        == f"runbook adopt --host ops@10.0.1.10:2222 {rest} --workspace /srv/w"
    )
    six = replace(place, host="fd00::1", paths=Paths(workspace="/srv/plan"))
    assert (
        command_lines.adopt_command(six, "r-1")
        == f"runbook adopt --host 'ops@[fd00::1]:2222' {rest} --workspace /srv/plan"
    )
    world.hosts["m1"].put(HOST_LOCK_PATH, RAW.replace("}", ', "dir": "/srv/w/prod-1"}'))
    assert error(world, "m1").next[1].partition("   #")[0].endswith(" --workspace /srv/w")

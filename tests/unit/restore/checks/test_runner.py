"""The survey: no check passes unheard."""

import threading
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path

import pytest

from runbook.control_plane.checks.surveyed import LookingCheck
from runbook.plan.check import Answers, Check, CheckList, hosts_that_answered
from runbook.plan.finding import Finding, Severity
from runbook.plan.plan import Plan
from runbook.plan.step import Command, Result, RunInputs, Target
from runbook.restore.checks.runner import inspect, run_locally
from tests.support.broken_clusters import with_lock
from tests.support.fake.clock import FakeClock
from tests.support.golden import golden
from tests.support.healthy_cluster import PLAN, RUN_INPUTS, Change, HealthyHosts, change_answer, findings, plain_argv

READ = Command(("id", "-u"), 5, changes=False)


class Quiet(Check, id="Quiet"):
    """Says ok for whoever answered."""

    def host_commands(self, target: Target) -> Sequence[Command]:
        return [READ]

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        for node, _ in hosts_that_answered(answers, plan.nodes):
            yield self.ok(node.name, "well")


class Second(Quiet, id="Second"):
    """Asks the same."""


class Broken(Quiet, id="Broken"):
    """Fails after its first finding."""

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        yield self.ok("m1", "well")
        raise KeyError("x")


class Blind(Quiet, LookingCheck[str], id="Blind"):
    """Cannot look at its own machine."""

    def look(self, plan: Plan, inputs: RunInputs) -> str:
        raise OSError("disk")


def survey(*checks: Check, hosts: HealthyHosts | None = None) -> list[Finding]:
    targets = [Target(PLAN, RUN_INPUTS, node) for node in PLAN.nodes]
    return inspect(CheckList("toys", checks), PLAN, RUN_INPUTS, hosts or HealthyHosts(PLAN), targets, FakeClock())


def test_an_answer_that_got_lost_blocks_once_for_its_host() -> None:
    lost = change_answer("id", lambda _n, _r: Result(None, err="connection reset"))
    reported_findings = survey(Quiet(), Second(), hosts=HealthyHosts(PLAN, [lost]))
    blocked = [finding for finding in reported_findings if finding.severity is Severity.BLOCKS]
    assert [(finding.check, finding.host) for finding in blocked] == [("Quiet", "m2")]
    assert "connection reset" in blocked[0].saw
    assert [finding.host for finding in reported_findings if finding.severity is Severity.OK] == ["m1", "m3"] * 2


@pytest.mark.parametrize("check", [Broken(), Blind()], ids=["judge", "look"])
def test_a_check_that_raises_an_exception_blocks(check: Check) -> None:
    reported_findings = survey(check, Second())
    assert [finding.severity for finding in reported_findings if finding.check == check.id()] == [Severity.BLOCKS]
    golden(reported_findings[0].saw)
    assert len([finding for finding in reported_findings if finding.check == "Second"]) == 3


def test_what_two_checks_ask_is_asked_once() -> None:
    hosts = HealthyHosts(PLAN)
    assert len(survey(Quiet(), Second(), hosts=hosts)) == 6
    assert [list(asks.values()) for asks in hosts.asked] == [[[READ], [READ], [READ]]]


class Strict(Quiet, id="Strict"):
    """Blocks where the answer is not what it should be."""

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        for node, (result,) in hosts_that_answered(answers, plan.nodes):
            yield self.ok(node.name, "well") if result.ok else self.blocks(node.name, result.tail(), "do something")


class Lenient(Strict, id="Lenient"):
    """Only warns."""

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        for node, _ in hosts_that_answered(answers, plan.nodes):
            yield self.warns(node.name, "hm", "nothing")


class Waiting(Strict, id="Waiting"):
    """Is asked again anyway."""

    def retry_seconds(self, plan: Plan) -> float:
        return 1.0


def late(times: int) -> Change:
    """m2's answer does not come in time, so many times."""
    left = [Result(124)] * times
    return change_answer("id", lambda _n, result: left.pop() if left else result)


def test_a_question_that_timed_out_is_asked_again_before_it_blocks() -> None:
    hosts = HealthyHosts(PLAN, [late(1)])
    reported_findings = survey(Strict(), Second(), hosts=hosts)
    assert [finding.severity for finding in reported_findings] == [Severity.OK] * 6
    assert hosts.asked[1] == {"m2": [replace(READ, timeout=15)]}
    assert len(hosts.asked) == 2


def test_a_question_that_times_out_twice_blocks() -> None:
    reported_findings = survey(Strict(), hosts=HealthyHosts(PLAN, [late(2)]))
    assert [
        (finding.host, finding.severity) for finding in reported_findings if finding.severity is not Severity.OK
    ] == [("m2", Severity.BLOCKS)]


@pytest.mark.parametrize("check", [Lenient(), Waiting()])
def test_a_late_answer_that_blocks_nothing_holds_nobody_up(check: Check) -> None:
    """Nor where the check is asked again by itself, until its time is over."""
    hosts = HealthyHosts(PLAN, [late(1)])
    survey(check, hosts=hosts)
    assert all(command == READ for asks in hosts.asked for commands in asks.values() for command in commands)


@pytest.mark.parametrize(("failures", "severity"), [(1, Severity.OK), (9, Severity.BLOCKS)])
def test_a_check_that_may_still_pass_is_repeated_even_after_a_slow_first_pass(failures, severity) -> None:
    """Slow hosts, or reading a large snapshot, can take all of its time. Then a restarting etcd would block a run."""
    clock, left = FakeClock(), [Result(1, err="not yet")] * failures

    def slowly(_n: Target, result: Result) -> Result:
        clock.sleep(60)
        return left.pop() if left else result

    hosts, targets = (
        HealthyHosts(PLAN, [change_answer("id", slowly)]),
        [Target(PLAN, RUN_INPUTS, node) for node in PLAN.nodes],
    )
    reported_findings = inspect(CheckList("toys", (Waiting(),)), PLAN, RUN_INPUTS, hosts, targets, clock)
    assert [finding.severity for finding in reported_findings if finding.host == "m2"] == [severity]
    assert len(hosts.asked) == 2


@pytest.mark.slow
@pytest.mark.parametrize("said", [Result(124), Result(1, err="Error: context deadline exceeded")])
def test_a_slow_member_gets_the_time_to_show_that_it_lives(said: Result) -> None:
    """On a busy machine a living cluster would be taken for a dead one."""
    asked = []

    def slow(target: Target, command: Command, result: Result) -> Result:
        if plain_argv(command)[-4:] != ("endpoint", "status", "-w", "json"):
            return result
        asked.append(target.name)
        return result if command.timeout >= 15 else said

    findings_by_name = {
        finding.check: finding for finding in findings(slow) if finding.check in ("Members", "Bump", "EtcdVersion")
    }
    assert sorted(asked) == ["m1", "m2", "m3"]
    assert {f.severity for f in findings_by_name.values()} == {Severity.OK}


@pytest.mark.slow
def test_a_slow_command_of_this_machine_is_run_again(tmp_path: Path) -> None:
    mark = tmp_path / "mark"
    text = 'test -e "$1" || { touch "$1"; sleep 9; }'

    class Local(Quiet, id="Local"):
        def local_commands(self, plan: Plan, inputs: RunInputs) -> Sequence[Command]:
            return [Command(("sh", "-c", text, "sh", str(mark)), 1, changes=False)]

        def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
            yield self.ok("", "well") if answers[""][0].ok else self.blocks("", "slow", "do something")

    assert [finding.severity for finding in survey(Local())] == [Severity.OK]


def test_local_commands_return_the_exit_codes_that_a_shell_would() -> None:
    assert run_locally(Command(("sh", "-c", "echo a; echo b >&2; exit 4"), 5)).code == 4
    assert run_locally(Command(("sleep", "5"), 0.1)).code == 124
    assert run_locally(Command(("no-such-program-here",), 1)).code == 127
    assert run_locally(Command(("/etc/passwd",), 1)).code == 126


class Slow(Quiet, LookingCheck[str], id="Slow"):
    """Looks for as long as the hosts take."""

    slow = True
    order = 1

    def __init__(self) -> None:
        self.asked = threading.Event()

    def look(self, plan: Plan, inputs: RunInputs) -> str:
        return str(self.asked.wait(20))

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        yield self.ok("", self.look_result(answers))


class SlowAndBlind(Blind, id="SlowAndBlind"):
    """The same, and cannot."""

    slow = True


def test_slow_local_work_of_a_check_runs_while_the_hosts_are_asked() -> None:
    slow = Slow()

    def asked(_n: Target, _c: Command, result: Result) -> Result:
        slow.asked.set()
        return result

    reported_findings = survey(slow, SlowAndBlind(), hosts=HealthyHosts(PLAN, [asked]))
    assert [finding.saw for finding in reported_findings if finding.check == "Slow"] == ["True"]
    (failed,) = [
        finding
        for finding in reported_findings
        if finding.check == "SlowAndBlind" and finding.severity is Severity.BLOCKS
    ]
    assert "OSError: disk" in failed.saw
    golden(failed.saw)


def test_where_another_run_holds_a_host_nothing_else_is_asked() -> None:
    """It may be in its outage: whoever begins a second run is told at once whose it is."""
    theirs = with_lock('{"run": "prod-20260401t000000z-ffff", "holder": "ada@desk", "since": "x"}')
    hosts = HealthyHosts(PLAN, [theirs])
    reported_findings = findings(hosts=hosts)
    assert {
        (finding.check, finding.severity) for finding in reported_findings if finding.severity is not Severity.OK
    } == {("Locks", Severity.LOCKED_BY_OTHER_RUN)}
    words = [
        word
        for asks in hosts.asked
        for commands in asks.values()
        for command in commands
        for word in command.unmasked_argv()
    ]
    assert not [word for word in words if word in ("etcdctl", "kubectl", "crictl")]


class Opening(Quiet, id="Opening"):
    """Opens the connections."""

    round = 0


def test_progress_is_reported_before_each_stage_of_the_checks() -> None:
    """Whoever did not answer at the first is named at the next, and is not waited for again."""
    messages: list[str] = []
    hosts = HealthyHosts(PLAN, [change_answer("id", lambda _n, _r: Result(None, err="no route"))])
    targets = [Target(PLAN, RUN_INPUTS, node) for node in PLAN.nodes]
    inspect(
        CheckList("toys", (Opening(), Quiet(), Second())),
        PLAN,
        RUN_INPUTS,
        hosts,
        targets,
        FakeClock(),
        messages.append,
    )
    assert ["m1, m2, m3" in line for line in messages] == [True, False]
    golden(*messages)

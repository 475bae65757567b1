"""No check passes if one of its questions ran out of time, or was killed."""

import pytest

from runbook.plan.check import CheckList
from runbook.plan.step import Result, Target
from runbook.plan.timeouts import NO_SERVER_ANSWER_EXIT_CODE
from runbook.restore.checks.runner import inspect
from tests.support.check_cases import command_names
from tests.support.check_lists import all_checks
from tests.support.fake.clock import FakeClock
from tests.support.healthy_cluster import PLAN, RUN_INPUTS, HealthyHosts, findings, not_ok, plain_argv

TARGETS = [Target(PLAN, RUN_INPUTS, node) for node in PLAN.nodes]
WAITED = Result(1, err="context deadline exceeded")


@pytest.mark.parametrize(
    "check", [check for check in all_checks("preflight") if check.applies(PLAN)], ids=lambda check: check.id()
)
@pytest.mark.parametrize("code", [124, 137])
def test_no_check_passes_if_one_of_its_commands_times_out_or_is_killed(check, code):
    well = HealthyHosts(PLAN)
    inspect(CheckList("", (check,)), PLAN, RUN_INPUTS, well, TARGETS, FakeClock())
    for slow in (command_names(command) for asks in well.asked for command in asks.get("m1", ())):
        hosts = HealthyHosts(
            PLAN, [lambda _, command, result, slow=slow: Result(code) if command_names(command) & slow else result]
        )
        assert any(
            finding.severity != "ok"
            for finding in inspect(CheckList("", (check,)), PLAN, RUN_INPUTS, hosts, TARGETS, FakeClock())
        )


def late(change):
    return [finding for finding in findings(change) if finding.data.get("late")]


def test_slow_api_servers_beside_a_quorum_are_one_warning():
    assert len(late(lambda _, command, result: WAITED if "kubectl" in plain_argv(command) else result)) == 1


def test_a_dead_cluster_is_not_called_slow():
    assert not late(
        lambda _, command, result: WAITED if command.needs_quorum or "kubectl" in plain_argv(command) else result
    )


def test_api_servers_without_data_are_asked_once():
    asked = []

    def hopeless(n, command, result):
        if "kubectl" not in plain_argv(command) or not command.parallel:
            return result
        asked.append(n.name)
        return Result(NO_SERVER_ANSWER_EXIT_CODE, err=WAITED.err)

    assert not late(hopeless)
    assert sorted(asked) == ["m1", "m2", "m3"]


def test_an_api_server_without_data_does_not_excuse_the_slow_ones():
    answers = {"m1": Result(NO_SERVER_ANSWER_EXIT_CODE, err=WAITED.err), "m2": WAITED, "m3": WAITED}
    assert late(
        lambda host_target, command, result: (
            answers[host_target.name] if "kubectl" in plain_argv(command) and command.parallel else result
        )
    )


def test_an_answer_at_the_second_attempt_counts():
    answers = [Result(124)]
    assert not not_ok(
        findings(lambda _, command, result: answers.pop() if answers and "uname" in plain_argv(command) else result)
    )
    assert not answers

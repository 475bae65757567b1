"""An overloaded host is noticed by its timeouts, and then gets its requests one at a time."""

import subprocess
from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
import yaml

from runbook.control_plane.checks.asking import Survey
from runbook.control_plane.facts.collecting import Collector, Cost, Visit, collect
from runbook.control_plane.facts.error_quotes import error_of
from runbook.control_plane.facts.overload import LOAD_QUESTION, parse_load
from runbook.control_plane.facts.records import Facts
from runbook.control_plane.facts.records.client import ApiState
from runbook.control_plane.facts.records.member import MemberState
from runbook.control_plane.facts.requests import speaks_for_cluster
from runbook.plan.step import Command, Result, Target
from runbook.triage.decision import decide
from runbook.triage.situation import Situation
from tests.support.healthy_cluster import PLAN, RUN_INPUTS
from tests.support.survey_cases import DIRECTORY, facts_of

ENDED = Result(124, seconds=15, timeout_text="the command timed out after 15 s")
GAVE_UP = Result(1, err="context deadline exceeded", seconds=4.2)
REQUESTS = [Command((name,), 15, changes=False, parallel=True) for name in ("etcdctl", "kubectl")]


def print_load(*, cores, average, **pressures):
    figures = {"cores": cores, "load": average, **pressures}
    return "".join(f"{name} {figure}\n" for name, figure in figures.items())


BUSY = print_load(cores=2, average=1.0, cpu=96.5)
IDLE = print_load(cores=2, average=1.0, cpu=3.0, memory=0.0, io=0.0)


class SlowHost:
    """Gives one answer to the requests that run together, and another to those that run alone."""

    def __init__(self, load, together, alone):
        self.load = load
        self.answers = {True: together, False: alone}
        self.sent = []

    def ask(self, commands_by_host):
        self.sent += commands_by_host["m1"]
        return {"m1": [self._answer(command) for command in commands_by_host["m1"]]}

    def _answer(self, command):
        return Result(0, self.load) if command == LOAD_QUESTION else self.answers[command.parallel]


def collect_requests(host, times=1):
    """Return m1's facts. ``member`` has the answers of each time that a collector has sent the requests."""

    def send_requests(_):
        answers = []
        for _ in range(times):
            answers += (yield {request.argv[0]: request for request in REQUESTS}).values()
        return answers

    visit = Visit(Target(PLAN, RUN_INPUTS, PLAN.nodes[0]))
    return collect(host, [visit], [Collector("member", "the requests", Cost.REQUEST, send_requests)]).host("m1")


def test_requests_that_timed_out_are_retried_one_at_a_time_and_so_are_later_ones_sent():
    host = SlowHost(BUSY, together=ENDED, alone=Result(0))
    facts = collect_requests(host, times=2)
    assert facts.member == [Result(0)] * 4
    one_at_a_time = [replace(request, parallel=False) for request in REQUESTS]
    assert host.sent == [*REQUESTS, LOAD_QUESTION, *one_at_a_time, *one_at_a_time]
    assert facts.overload.lasting_timeouts == ()


@pytest.mark.parametrize(
    ("load", "is_parallel"), [pytest.param(BUSY, False, id="busy"), pytest.param(IDLE, True, id="idle")]
)
def test_the_checks_also_retry_one_at_a_time_on_an_overloaded_host(load, is_parallel):
    check = Mock(host_commands=lambda _: REQUESTS)
    host = SlowHost(load, together=ENDED, alone=Result(0))
    survey = Survey(host, [Target(PLAN, RUN_INPUTS, PLAN.nodes[0])], Facts(), print)
    survey.ask([check])
    assert survey.repeat_timeouts([check])
    retries = host.sent[host.sent.index(LOAD_QUESTION) + 1 :]
    assert [retry.parallel for retry in retries] == [is_parallel, is_parallel]


def test_a_timeout_that_lasts_is_noted_as_the_other_facts_quote_it():
    facts = collect_requests(SlowHost(BUSY, together=ENDED, alone=GAVE_UP))
    assert facts.overload.lasting_timeouts == (error_of(GAVE_UP),)
    assert error_of(GAVE_UP).startswith("context deadline exceeded; the request timed out after 4 s")


@pytest.mark.parametrize(
    ("load", "answer", "reads_load"),
    [
        pytest.param(BUSY, Result(0), False, id="busy but in time"),
        pytest.param(BUSY, GAVE_UP, False, id="busy beside a dead server"),
        pytest.param(IDLE, ENDED, True, id="idle"),
        pytest.param("", ENDED, True, id="unknown load"),
    ],
)
def test_an_overload_needs_both_a_high_load_and_a_command_that_the_host_had_to_end(load, answer, reads_load):
    host = SlowHost(load, together=answer, alone=Result(0))
    facts = collect_requests(host)
    assert facts.member == [answer, answer]
    assert not facts.overload
    assert (LOAD_QUESTION in host.sent) == reads_load


def test_the_load_average_is_enough_on_a_kernel_without_pressure_figures():
    assert parse_load(Result(0, "cores 2\nload 9.5\n")).is_high
    assert not parse_load(Result(0, "cores 16\nload 9.5\ncpu nan\n")).is_high


def test_the_script_reads_the_figures_without_any_program():
    out = subprocess.check_output(LOAD_QUESTION.unmasked_argv(), executable="/bin/sh", env={"PATH": ""}, text=True)
    assert parse_load(Result(0, out)).cores >= 1
    assert "\nload " in out


@pytest.mark.slow
@pytest.mark.parametrize("path", sorted((DIRECTORY / "cases").rglob("*.yaml")), ids=lambda path: path.stem)
def test_an_overload_hides_no_other_cause_and_rules_out_no_recovery_option(path):
    case = yaml.safe_load(path.read_text())
    facts = facts_of(case | {"overloads": {}})
    everywhere = {member.name: ["a timeout"] for member in facts.etcd.members if member.name.startswith("m")}
    plain = Situation.from_facts(facts)
    overloaded = Situation.from_facts(facts_of(case | {"overloads": everywhere}))
    roots_before, roots_after = ({(root.id, root.host) for root in one.analysis.roots} for one in (plain, overloaded))
    assert roots_before <= roots_after
    open_before, open_after = ({way.id for way in decide(one) if way.open} for one in (plain, overloaded))
    assert open_before - {"nothing"} <= open_after


def test_a_slow_host_does_not_speak_for_the_cluster_although_its_late_answer_has_the_highest_revision():
    def build_host(name, revision, seconds):
        member = MemberState(Mock(cluster_id="a", revision=revision), answer=Result(0, seconds=seconds))
        return SimpleNamespace(name=name, member=member, api=ApiState(ready=True), overload=None)

    hosts = [build_host("m1", 100, 0.3), build_host("m2", 190, 9.0), build_host("m3", 101, 0.6)]
    visits = [Mock(known=Mock(hosts=hosts), target=facts) for facts in hosts]
    assert [speaks_for_cluster(visit) for visit in visits] == [False, False, True]

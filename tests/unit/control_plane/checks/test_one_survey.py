"""A pass of checks makes one survey: it asks nothing twice, and nothing that is known."""

from collections import Counter
from dataclasses import replace

import pytest

from runbook.control_plane.checks.surveyed import Surveyed
from runbook.control_plane.facts.analyzers.machine import clocks
from runbook.control_plane.facts.analyzing import analyze
from runbook.control_plane.facts.cause import Need
from runbook.control_plane.facts.collectors import machine
from runbook.control_plane.facts.records import Facts, HostFacts
from runbook.control_plane.facts.records.kubelet import Daemon, Kubelet
from runbook.control_plane.facts.records.machine import MachineFacts
from runbook.control_plane.supervisors.kubeadm import control_plane
from runbook.control_plane.supervisors.static_pods import manifest_files
from runbook.operate.registry import known_checks, procedure_for_plan
from runbook.plan.check import CheckStep, plan_hosts
from runbook.plan.plan import FreshHosts
from runbook.plan.step import Result, Target
from runbook.restore.checks.moving.addresses import SET_THE_CLOCK
from runbook.restore.checks.runner import _Pass, inspect
from tests.support import deleted_shop, repair_plans
from tests.support.check_lists import LISTS
from tests.support.fake.clock import FakeClock
from tests.support.guard_table import GROUPS, _repair_plans
from tests.support.healthy_cluster import (
    PLAN,
    RUN_INPUTS,
    HealthyHosts,
    change_answer,
    fixed_answer,
    not_ok,
    plain_argv,
)
from tests.support.stored_bundles import bundle


class Hosts(HealthyHosts):
    """A question that these hosts cannot answer for such a plan fails."""

    def _answer(self, n, command):
        try:
            return super()._answer(n, command)
        except AssertionError, ValueError:
            return Result(1)

    def list_sent(self):
        return [(host, command) for asks in self.asked for host, own in asks.items() for command in own]


def run_one_pass(plan, checks):
    """Return the hosts, which remember what they were asked."""
    hosts = Hosts(plan)
    targets = [Target(plan, RUN_INPUTS, node) for node in plan_hosts(plan)]
    _Pass(hosts, plan, RUN_INPUTS, targets).run([check for check in checks if check.applies(plan)])
    return hosts


def list_repeated_questions(hosts):
    """A question stays the same with another time limit, or in another wrapper."""
    counts = Counter(
        (
            host,
            *(getattr(word, "name", word) for word in plain_argv(c) if not word.startswith(("--dial-", "--command-"))),
        )
        for host, c in hosts.list_sent()
    )
    return [question for question, count in counts.items() if count > 1]


@pytest.mark.slow
@pytest.mark.parametrize("operation", ["restore", "newMachines", "undelete", *GROUPS["repairs"]])
def test_no_question_reaches_a_host_twice(operation):
    fresh = FreshHosts("10.0.1.100:6443", "10.0.0.1:6443", control_plane.parse_control_plane(files := bundle({})).files)
    plans = {
        "restore": [PLAN],
        "newMachines": [replace(PLAN, snapshot=replace(PLAN.snapshot, bundle=files), fresh_hosts=fresh)],
        "undelete": [replace(deleted_shop.PLAN, deleted_objects=deleted_shop.pack_parcel(deleted_shop.SHOP))],
    }
    for plan in plans.get(operation) or _repair_plans(operation):
        procedure = procedure_for_plan(plan)
        for step in (*procedure.steps, *procedure.rollback_steps):
            if isinstance(step, CheckStep):
                hosts = run_one_pass(plan, step.checks)
                assert hosts.asked
                assert list_repeated_questions(hosts) == []


def test_no_two_facts_share_a_field():
    """The survey keeps each fact under its field, so one would answer for the other."""
    facts = {fact for check in known_checks().values() if isinstance(check, Surveyed) for fact in check.collectors}
    assert [field for field, count in Counter(fact.field for fact in facts).items() if count > 1] == []


def list_problems(names, hosts, known=None, group="preflight"):
    checks, plan = LISTS[group].only(lambda check: check.id() in names.split()), hosts.plan
    return not_ok(
        inspect(
            checks,
            plan,
            RUN_INPUTS,
            hosts,
            [Target(plan, RUN_INPUTS, node) for node in plan.nodes],
            FakeClock(),
            known=known,
        )
    )


def test_only_what_the_caller_lacks_is_collected():
    hosts = Hosts(PLAN)
    known = Facts((HostFacts(PLAN.nodes[0], machine=MachineFacts(clock=60)), HostFacts(PLAN.nodes[1])))
    assert [finding.host for finding in list_problems("Clocks", hosts, known)] == ["m1"]
    assert [host for host, _ in hosts.list_sent()] == ["m2", "m3"]


@pytest.mark.parametrize(
    ("urls", "blocked"),
    [
        pytest.param(PLAN.nodes[0].peer_urls, ["m1"], id="the peer URLs of the plan"),
        pytest.param(("https://old:2380",), [], id="other peer URLs"),
    ],
)
def test_facts_count_only_for_the_host_as_the_plan_has_it(urls, blocked):
    stopped = HostFacts(replace(PLAN.nodes[0], peer_urls=urls), kubelet=Kubelet(Daemon("kubelet", state="failed")))
    assert [finding.host for finding in list_problems("KubeletActive", Hosts(PLAN), Facts((stopped,)))] == blocked


@pytest.mark.parametrize(
    "answer",
    [
        pytest.param(fixed_answer("?"), id="an unreadable answer"),
        pytest.param(fixed_answer(code=124), id="a timeout"),
        pytest.param(fixed_answer(code=None), id="a silent host"),
    ],
)
def test_an_unknown_fact_blocks(answer):
    hosts = Hosts(repair_plans.plan("renewCertificates: m2"), [change_answer(machine.READ_MACHINE_SCRIPT, answer)])
    (finding,) = list_problems("Renewal", hosts, group="repair")
    assert finding.host == "m2"
    assert finding.severity == "blocks"


def test_what_follows_from_a_late_answer_is_collected_anew():
    late = [Result(124)]
    hosts = Hosts(PLAN, [change_answer(manifest_files.READ_SCRIPT, lambda _, well: late.pop() if late else well)])
    assert list_problems("Manifests Certificates ServicesStart", hosts) == []
    assert not late


def test_a_check_that_polls_gets_fresh_facts():
    plan, down = repair_plans.plan("clearAlarm: NOSPACE"), [Result(1)] * 2
    hosts = Hosts(plan, [change_answer("status", lambda _, well: down.pop() if down else well, on="m1")])
    assert list_problems("Repaired", hosts, group="repaired") == []
    assert not down


@pytest.mark.parametrize(
    "ahead",
    [
        pytest.param(-301, id="just too far behind"),
        pytest.param(-300, id="as far behind as allowed"),
        pytest.param(0, id="exact"),
        pytest.param(10, id="as far ahead as allowed"),
        pytest.param(11, id="just too far ahead"),
        pytest.param(60, id="a minute ahead"),
        pytest.param(301, id="minutes ahead"),
    ],
)
def test_triage_and_the_renewal_agree_on_a_clock(ahead):
    plan = repair_plans.plan("renewCertificates: m1")
    facts = Facts((HostFacts(plan.nodes[0], machine=MachineFacts(clock=ahead)),))
    refused = any(finding.do == SET_THE_CLOCK for finding in list_problems("Renewal", Hosts(plan), facts, "repair"))
    assert refused == any(Need.SIGN in problem.prevents for problem in analyze(facts, (clocks,)).problems)
    assert refused == (not -300 <= ahead <= 10)

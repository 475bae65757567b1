"""The hosts that answer are asked about the cluster while the login to another host is still under way."""

import threading

import pytest

from runbook.plan.step import Result
from runbook.triage.plan_writing import surveying
from tests.support.discovered_hosts import IPS, Machines, cluster, places
from tests.support.healthy_cluster import plain_argv


class WithLateHost:
    """The first question to m3 only returns once m1 was asked for etcd's members."""

    def __init__(self, *, answers):
        self.machines = Machines({machine.ip: machine for machine in cluster()})
        self.answers = answers
        self.members_were_listed = threading.Event()
        self.waited_in_vain = False

    def ask(self, asks):
        if any("list" in plain_argv(command) for command in asks.get(IPS["m1"], ())):
            self.members_were_listed.set()
        if IPS["m3"] in asks:
            self.waited_in_vain |= not self.members_were_listed.wait(20)
            if not self.answers:
                return {IPS["m3"]: [Result(None, err="no answer within 10 s")] * len(asks[IPS["m3"]])}
        return self.machines.ask(asks)


@pytest.fixture(autouse=True)
def short_wait(monkeypatch):
    monkeypatch.setattr(surveying, "LATE_HOST_SECONDS", 0.5)


def test_the_questions_to_the_others_do_not_wait_for_a_silent_host():
    hosts = WithLateHost(answers=False)
    m1, m2, m3 = surveying.survey(hosts, places(cluster()))
    assert not hosts.waited_in_vain
    assert len(m1.roster.members) == len(m2.roster.members) == 3
    assert m3.why_silent == "no answer within 10 s"


def test_a_host_that_is_only_slow_gives_the_same_facts_as_a_prompt_one():
    late = surveying.survey(WithLateHost(answers=True), places(cluster()))
    prompt = surveying.survey(Machines({machine.ip: machine for machine in cluster()}), places(cluster()))
    assert [(host.statuses, host.roster, host.addresses) for host in late] == [
        (host.statuses, host.roster, host.addresses) for host in prompt
    ]
    assert all(host.statuses for host in late)

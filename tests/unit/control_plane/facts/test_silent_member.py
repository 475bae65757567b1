"""No question waits for a silent host's member once the other members have shown what it is worth."""

from dataclasses import replace

import pytest

from runbook.control_plane.checks.facts.cluster import CLUSTER_VIEW
from runbook.control_plane.facts.collecting import CollectorJob, Visit
from runbook.control_plane.facts.collectors.api import API
from runbook.control_plane.facts.records import Facts
from runbook.control_plane.facts.records.setup import Roster
from runbook.hosts.programs import clients
from runbook.hosts.programs.etcd import Member
from runbook.plan.plan import Plan
from runbook.plan.step import Result, RunInputs, Target
from tests.support.survey_cases import facts_of

HEALTHY = facts_of({})
NODES = tuple(host.node for host in HEALTHY.hosts)
MEMBERS = tuple(
    Member(host.member.status.member_id, host.name, host.node.peer_urls, host.node.client_urls, is_learner=False)
    for host in HEALTHY.hosts
)


@pytest.mark.parametrize(
    ("planned", "absent", "answering", "asks"),
    [(3, ("m3",), 2, False), (2, (), 2, False), (3, (), 2, True), (3, ("m3",), 1, True), (3, ("m3",), 0, True)],
    ids=["silent", "silent, and to be removed", "its host answers", "another one is slow", "the checks of a run"],
)
def test_the_trial_of_a_plan_asks_again_unless_only_a_silent_member_is_missing(planned, absent, answering, asks):
    statuses = tuple(host.member.status for host in HEALTHY.hosts[:answering])
    known = replace(HEALTHY.hosts[0], roster=Roster(MEMBERS, all_statuses=statuses))
    target = Target(Plan("prod", NODES[:planned]), RunInputs(absent=absent), NODES[0])
    job = CollectorJob(CLUSTER_VIEW, Visit(target, known=Facts((known,))))
    assert bool(job.questions) == asks
    assert asks or job.fact.all_statuses == statuses


@pytest.mark.parametrize("lacks_leader", [True, False])
def test_an_api_server_gets_a_second_try_only_while_the_silent_member_may_make_a_quorum(lacks_leader):
    facts = facts_of({"hosts": {"m2": {"services": {"services": {"etcd": {"running": False}}}}, "m3": None}})
    target = Target(Plan("prod", NODES), RunInputs(), NODES[0])
    job = CollectorJob(API, Visit(target, known=facts, lacks_leader=lacks_leader))
    assert (clients.WITHOUT_LEADER_SCRIPT in job.questions["ready"].argv) == lacks_leader
    job.advance({"ready": Result(1, err="context deadline exceeded")})
    assert bool(job.questions) != lacks_leader
    assert not job.gap

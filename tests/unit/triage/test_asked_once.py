"""Triage's collectors go on from the first answers, and leave out what only a plan needs."""

from collections import Counter
from dataclasses import replace

import pytest

from runbook.base.errors import Refused
from runbook.control_plane.facts import saved
from runbook.control_plane.facts.discovering import data
from runbook.control_plane.facts.records.snapshot import SnapshotCandidate
from runbook.control_plane.supervisors.static_pods import manifest_files
from runbook.hosts.programs import node_listing
from runbook.plan.check import CheckList
from runbook.plan.plan import Ssh
from runbook.plan.step import Target
from runbook.restore.checks.preflight import client_access, etcd_tools
from runbook.restore.checks.preflight.members import Members
from runbook.restore.checks.runner import inspect
from runbook.restore.checks.static_pods.manifests import Manifests
from runbook.snapshots.sources.copies.search import SEARCH_SCRIPT
from runbook.triage import examine, membership
from runbook.triage.plan_writing import init, surveying
from tests.support.discovered_hosts import IPS, Machines, cluster, places, with_edited_manifest
from tests.support.fake.clock import FakeClock
from tests.support.healthy_cluster import PLAN, RUN_INPUTS, HealthyHosts, not_ok, plain_argv

pytestmark = pytest.mark.slow
ASKED = init.InitRequest(tuple(IPS.values()), Ssh(), verb="triage")


def triage(monkeypatch, waited=0, **changes):
    """Return the facts, and how often the hosts got each question."""
    machines = cluster(**changes)
    hosts = Machines({key: machine for machine in machines for key in (machine.ip, machine.name)})
    monkeypatch.setattr(init, "connect", lambda *_: hosts)
    monkeypatch.setattr(init, "render", None)
    monkeypatch.setattr("runbook.control_plane.facts.records.setup.ANSWERS_VALID_SECONDS", 1000)
    seen, source = init.ask_hosts(ASKED)
    seen = [replace(s, setup=replace(s.setup, read_at=s.setup.read_at - waited)) for s in seen]
    draft = init.draft_hosts(ASKED, seen, source)
    visits = examine._make_visits(draft.to_plan(), membership.find_answering_nodes(draft.to_plan(), draft, seen), seen)
    facts = examine._run_collectors(hosts, visits, str)
    asked = (
        (IPS.get(host, host), plain_argv(command)) for trip in hosts.rounds for host in trip for command in trip[host]
    )
    return facts, Counter(asked)


def times(asked, word):
    return sum(count for (_, words), count in asked.items() if word in words)


def test_healthy_hosts_get_no_question_twice_and_none_for_a_plan(monkeypatch):
    facts, asked = triage(monkeypatch)
    assert facts.nodes.nodes
    assert all(host.member.has_leader and host.services and host.roster.members for host in facts.hosts)
    assert max(asked.values()) == 1
    assert [times(asked, word) for word in ("status", "list", node_listing.FIRST_PAGE)] == [3, 3, 1]
    for script in (
        data.STAT_SCRIPT,
        data.SECRET_NAMES_SCRIPT,
        SEARCH_SCRIPT,
        etcd_tools.MISSING_TOOLS_SCRIPT,
        client_access.TRY_CERTIFICATES_SCRIPT,
    ):
        assert not times(asked, script)


def test_answers_from_before_a_long_prompt_do_not_count(monkeypatch):
    _, asked = triage(monkeypatch, waited=2000)
    assert [times(asked, word) for word in ("status", "list", manifest_files.READ_SCRIPT)] == [6, 6, 6]


def test_the_settings_are_not_saved(monkeypatch):
    files = with_edited_manifest("m1", "etcd.yaml", ("--name=m1", "--name=m1\n    - --odd=hunter2"))
    facts, _ = triage(monkeypatch, m1={"files": files})
    assert facts.hosts[0].setup.member.flag("odd") == "hunter2"
    assert "hunter2" not in saved.serialize(facts)


@pytest.mark.parametrize("change", [("10.0.1.11:2380", "10.0.1.10:2380"), ("--name=m2", "--name=m/2")])
def test_values_that_no_plan_may_have_are_refused(change):
    machines = cluster(m2={"files": with_edited_manifest("m2", "etcd.yaml", change)})
    answers = surveying.survey(Machines({machine.ip: machine for machine in machines}), places(machines))
    with pytest.raises(Refused) as refused:
        init.draft_hosts(ASKED, answers, SnapshotCandidate())
    assert refused.value.reference == "discovery-no-valid-plan"


def test_an_early_look_that_fails_is_not_checked(monkeypatch):
    facts, _ = triage(monkeypatch, m1={"kubeadm": "{not: yaml"})
    assert [gap.host for gap in facts.not_checked if gap.id == "kubeadm"] == ["m1"]


def test_the_checks_read_no_manifest_and_no_member_list_again(monkeypatch):
    facts, _ = triage(monkeypatch)
    plan = replace(PLAN, nodes=tuple(host.node for host in facts.hosts))
    hosts, targets = HealthyHosts(plan), [Target(plan, RUN_INPUTS, node) for node in plan.nodes]
    reported_findings = inspect(
        CheckList("", (Manifests(), Members())), plan, RUN_INPUTS, hosts, targets, FakeClock(), known=facts
    )
    assert (len(reported_findings), not_ok(reported_findings), hosts.asked) == (4, [], [])

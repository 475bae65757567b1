"""When former manifests are recommended, when they are only offered, and how a killed upgrade shows."""

from dataclasses import replace

import pytest

from runbook.control_plane.facts.cause import Cure
from runbook.control_plane.facts.records.services import FormerManifest, FormerManifestChoice
from runbook.triage.decision import WAYS, decide
from runbook.triage.report import TriageReport
from runbook.triage.situation import Situation
from runbook.triage.ways.revert_manifests import find_manifest_faults, version_before_upgrade
from tests.support.survey_cases import facts_of

API, MONTH = "kube-apiserver", 30 * 86_400
DOWN = {"running": False, "age": None}
TYPO = {**DOWN, "invalid": "line 15", "changed_ago": MONTH}
NO_IMAGE = {**DOWN, "has_image": False, "has_container": False, "changed_ago": 60}


def situation(api, members=None, other_data="", control_planes=3, **copy):
    host = {"services": {"services": {API: api}}, "api": {"ready": api.get("running", True)}}
    facts = facts_of({"hosts": {"m1": host}, "members": members or {}, "control_planes": control_planes})
    first, *others = facts.hosts
    former = FormerManifestChoice(first.place, (FormerManifest(API, "/root/copy.yaml", **copy),), other_data=other_data)
    return Situation.from_facts(replace(facts, hosts=(replace(first, former=former), *others)))


@pytest.mark.parametrize(
    ("api", "more", "is_recommended"),
    [
        (TYPO, {"saved_ago": MONTH}, True),
        (NO_IMAGE, {"version": "1.2.3"}, True),
        ({**NO_IMAGE, "changed_ago": MONTH}, {}, False),
        (TYPO, {"version": "1.2.3", "saved_ago": MONTH}, False),
        (TYPO, {"other_data": "two revisions"}, False),
        (TYPO, {"members": {"m1": {"data": "empty-cluster", "serves": False}}}, False),
        (TYPO, {"members": {"all": {"serves": False, "answers": False}}}, False),
        ({"version": "1.99.0"}, {}, False),
    ],
)
def test_only_evidence_against_the_manifest_makes_a_recommendation(api, more, is_recommended):
    ways = [way.id for way in decide(situation(api, **more)) if way.open]
    assert (ways.index(Cure.REVERT) == 0) == is_recommended


def test_a_former_manifest_that_would_serve_old_data_is_only_offered():
    facts = situation(TYPO).facts
    first, *others = decide(
        Situation.from_facts(replace(facts, etcd=replace(facts.etcd, needs_restore="it went back")))
    )
    assert first.id is not Cure.REVERT
    assert [way.why_not for way in others if way.id is Cure.REVERT] == ["it went back"]


def test_the_last_screen_names_the_cause_and_an_offered_plan():
    this_situation = situation(TYPO, other_data="two revisions")
    ways = [replace(way, plan="plan.yaml") if way.id is Cure.REVERT else way for way in decide(this_situation)]
    screen = " ".join(TriageReport(this_situation, tuple(ways), ()).text().partition("Verdict:")[2].split())
    assert (TYPO["invalid"] in screen, WAYS[Cure.REVERT].title in screen) == (True, True)


@pytest.mark.parametrize("api", [{"changed_ago": 60}, {**DOWN, "changed_ago": 60}], ids=["healthy", "stopped"])
def test_no_search_without_a_failure(api):
    this_situation = situation(api)
    assert (
        find_manifest_faults(this_situation, this_situation.facts.hosts[0]),
        version_before_upgrade(this_situation),
    ) == ([], "")


@pytest.mark.parametrize(("moved_to", "faults"), [("/root/kube-apiserver.yaml", []), ("", ["manifest-missing"])])
def test_no_search_for_a_manifest_that_a_restart_puts_back(moved_to, faults):
    this_situation = situation({**DOWN, "configured": False, "moved_to": moved_to})
    assert [fault.id for fault in find_manifest_faults(this_situation, this_situation.facts.hosts[0])] == faults


@pytest.mark.parametrize(
    ("left", "configured", "problems", "back_to"),
    [("", "", [], ""), ("/left", "", ["upgrade-unfinished"], ""), ("", "1.2.3", ["upgrade-unfinished"], "1.2.3")],
    ids=["finished", "killed after etcd", "killed after the scheduler"],
)
def test_an_upgrade_can_be_half_done_with_equal_images(left, configured, problems, back_to):
    services = {"upgrade_backup": "/saved", "upgrade_left": left}
    facts = facts_of({"control_planes": 1, "hosts": {"m1": {"services": services}}})
    this_situation = Situation.from_facts(replace(facts, kubeadm_version=configured))
    assert ([problem.id for problem in this_situation.analysis.problems], version_before_upgrade(this_situation)) == (
        problems,
        back_to,
    )


def test_a_dead_cluster_is_not_told_of_a_short_outage():
    dead = situation(TYPO, members={"all": {"serves": False, "answers": False}})
    assert "stays down" in WAYS[Cure.REVERT].judge(dead).outage
    assert "stays down" not in WAYS[Cure.REVERT].judge(situation(TYPO)).outage
    only_api_server = situation(TYPO, control_planes=1)
    assert only_api_server.cluster.has_quorum
    assert "stays down" in WAYS[Cure.REVERT].judge(only_api_server).outage


def test_api_servers_that_nobody_has_asked_are_not_called_down():
    facts = situation(TYPO).facts
    only_m1_was_read = Situation.from_facts(replace(facts, hosts=facts.hosts[:1]))
    assert "stays down" not in WAYS[Cure.REVERT].judge(only_m1_was_read).outage


def test_a_cluster_is_not_called_down_if_only_its_etcd_hosts_were_named():
    this_situation = situation(TYPO)
    members = tuple(
        replace(member, node=replace(member.node, services=("etcd",))) for member in this_situation.cluster.members
    )
    only_etcd = replace(this_situation, cluster=replace(this_situation.cluster, members=members))
    assert "stays down" not in WAYS[Cure.REVERT].judge(only_etcd).outage

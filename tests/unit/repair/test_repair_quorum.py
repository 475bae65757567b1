"""What the check of a repair's quorum says about the data that the repair sets aside."""

import json
from dataclasses import replace
from unittest.mock import Mock

import pytest

from runbook.control_plane.checks.facts.cluster import CLUSTER_VIEW
from runbook.control_plane.checks.surveyed import SurveyAnswers
from runbook.control_plane.facts.collecting import CollectorJob, Visit
from runbook.plan.finding import Severity
from runbook.plan.repairs import Add, Replace
from runbook.plan.step import Result, RunInputs, Target
from runbook.repair.checks import quorum
from runbook.repair.checks.newer_data import DiskComparison, JoiningData, NewerData
from runbook.repair.checks.quorum import CLUSTER_SIGNS, STAYING_HASHES
from runbook.restore.checks import runner
from tests.support.check_facts import survey_answers
from tests.support.healthy_cluster import NODES, manifest, manifests_output
from tests.support.repair_plans import plan
from tests.support.repair_quorum import quorum_findings, serving, status


@pytest.mark.parametrize(
    ("size", "alarm", "blocks"),
    [
        (2, "memberID:1 alarm:CORRUPT ", True),
        (2, "alarm:CORRUPT ", True),
        (2, "memberID:2 alarm:CORRUPT ", False),
        (2, "memberID:1 alarm:NOSPACE ", False),
        (3, "memberID:1 alarm:CORRUPT ", False),
    ],
)
def test_a_blamed_member_stays_only_with_a_majority(size: int, alarm: str, blocks: bool) -> None:
    reported_findings = list(quorum_findings(plan("replace: m2", size), serving(size, alarm)))
    assert ["CORRUPT" in finding.saw for finding in reported_findings if finding.severity is Severity.BLOCKS] == [
        True
    ] * blocks


def test_another_cluster_is_named_although_it_has_no_leader() -> None:
    answers = serving(1) | {"m2": (status(7, cluster=0xABC, leader=0), Result(1))}
    reported_findings = list(quorum_findings(plan("add: m2", 2), answers))
    assert [(finding.severity, "abc" in finding.saw) for finding in reported_findings if finding.host == "m2"] == [
        (Severity.WARNS, True)
    ]


@pytest.mark.parametrize(("chosen", "severity"), [(False, Severity.BLOCKS), (True, Severity.WARNS)])
def test_another_history_is_given_up_only_by_choice(chosen: bool, severity: Severity) -> None:
    planned = replace(plan("add: m2", 2), repair=(Add("m2", discard_writes=chosen),))
    answers = serving(1) | {"m2": (status(2, cluster=0xABC), *serving(3)["m2"][1:])}
    compared = SurveyAnswers({}, {}, examined=[JoiningData("m2", False, DiskComparison(missing="secrets/shop/key"))])
    found = [*quorum_findings(planned, answers), *NewerData().judge(planned, RunInputs(), compared)]
    assert [finding.severity for finding in found if finding.host == "m2"] == [severity] * 2


@pytest.mark.parametrize(("leader", "warnings"), [(1, [Severity.WARNS]), (3, [])])
def test_a_historys_plan_says_if_the_hosts_are_one_cluster_again(leader: int, warnings: list) -> None:
    planned = replace(plan("replace: m3"), repair=(Replace("m3", discard_writes=True),))
    answers = serving(3) | {"m3": (status(3, leader=leader), *serving(3)["m3"][1:])}
    assert [finding.severity for finding in quorum_findings(planned, answers) if finding.host] == warnings


def test_kubeadms_config_map_is_looked_for_below_the_api_servers_prefix() -> None:
    api = manifest(NODES[0], "kube-apiserver").replace(
        "- --etcd-servers=", "- --etcd-prefix=/own\n    - --etcd-servers="
    )
    replacing = plan("replace: m2")
    job = CollectorJob(CLUSTER_SIGNS, Visit(Target(replacing, RunInputs(run="r"), replacing.nodes[0])))
    job.advance({"status": status(1)})
    job.advance({"listing": Result(1), "everyone": Result(1)})
    job.advance({"config": Result(0, manifests_output({"kube-apiserver.yaml": api}))})
    assert "/own/configmaps/kube-system/kubeadm-config" in job.questions["config"].argv


@pytest.mark.parametrize(
    ("entry", "members", "workloads", "log", "severity"),
    [
        ("replace: m2", 3, "key", "0.wal", Severity.WARNS),
        ("replace: m2", 3, "", "0.wal", Severity.BLOCKS),
        ("add: m2", 1, "key", "", Severity.WARNS),
        ("add: m2", 1, "key", "0.wal", Severity.BLOCKS),
    ],
)
def test_workloads_count_without_kubeadm_unless_a_disk_may_have_the_real_cluster(
    entry, members, workloads, log, severity
) -> None:
    answers = serving(members, config="", workloads=workloads) | {"m2": (Result(1), Result(1), Result(0, log))}
    reported_findings = quorum_findings(plan(entry, len(answers)), answers)
    assert [finding.severity for finding in reported_findings if finding.host == "m1"] == [severity]


def test_the_quorum_check_passes_for_a_fence() -> None:
    reported_findings = quorum_findings(plan("fence: m1", 1), serving(1))
    assert {finding.severity for finding in reported_findings} == {Severity.OK}


def test_members_that_stay_must_have_one_revision_at_one_entry() -> None:
    def at(member: int, revision: int) -> tuple[Result]:
        (said,) = json.loads(status(member).out)
        said["Status"]["header"]["revision"], said["Status"]["raftAppliedIndex"] = revision, 100
        return (Result(0, json.dumps([said])),)

    for revision, found in ((50, []), (40, [Severity.BLOCKS])):
        answers = survey_answers(
            test_plan := plan("replace: m4", 4), {"m2": at(2, 50), "m3": at(3, revision)}, CLUSTER_VIEW, STAYING_HASHES
        )
        judged = quorum.SameData().judge(test_plan, RunInputs(), answers)
        assert [finding.severity for finding in judged] == found


@pytest.mark.parametrize(("weighed", "severity"), [("better", Severity.BLOCKS), ("outvoted", Severity.WARNS)])
def test_the_member_with_the_better_data_is_not_replaced(weighed: str, severity: Severity) -> None:
    compared = SurveyAnswers(
        {}, {}, examined=[JoiningData("m3", True, DiskComparison(**{weighed: "m1 lacks 5 objects of m3"}))]
    )
    assert [finding.severity for finding in NewerData().judge(plan("replace: m3"), RunInputs(), compared)] == [severity]


@pytest.mark.parametrize("lasts", [False, True])
def test_one_sample_of_the_revisions_blocks_no_repair(monkeypatch, lasts: bool) -> None:
    check = quorum.SameData()
    differs = {check.id(): [check.blocks("", "the members' data differs", "")]}
    passes = [dict(differs), differs if lasts else {check.id(): []}, {}]
    monkeypatch.setattr(runner._Pass, "run", Mock(side_effect=passes))
    slow = Mock(monotonic=Mock(side_effect=[0, 600]))
    assert bool(runner.inspect([check], plan("replace: m3"), RunInputs(), Mock(), [], slow)) == lasts

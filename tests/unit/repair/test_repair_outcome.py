"""The check after a repair."""

import json
from dataclasses import replace

import pytest

from runbook.control_plane.checks.facts.cluster import STATUS
from runbook.plan.earlier_look import EarlierLook
from runbook.plan.finding import CLUSTER_DOWN, Severity
from runbook.plan.services import API_AND_CONTROLLERS, ETCD
from runbook.plan.step import Result, RunInputs
from runbook.repair.checks.outcome import Repaired
from tests.support.check_facts import survey_answers
from tests.support.repair_plans import plan


@pytest.mark.parametrize(("errors", "severity"), [([], Severity.BLOCKS), (["alarm:NOSPACE "], Severity.WARNS)])
def test_a_restart_does_not_wait_for_what_an_alarm_prevents(errors: list[str], severity: Severity) -> None:
    status = {"header": {"cluster_id": 1, "member_id": 1}, "leader": 1, "errors": errors}
    answers = {"m1": (Result(0, json.dumps([{"Endpoint": "cp1", "Status": status}])), *[Result(1)] * 3)}
    (finding,) = Repaired().judge(
        test_plan := plan("restart: m1", 1), RunInputs(run="r"), survey_answers(test_plan, answers, STATUS)
    )
    assert finding.severity is severity


@pytest.mark.parametrize(("learner", "severity"), [(False, Severity.BLOCKS), (True, Severity.WARNS)])
def test_a_renewal_does_not_wait_for_the_api_server_of_a_learner(learner, severity):
    status = {"header": {"cluster_id": 1, "member_id": 1}, "leader": 2, "isLearner": learner}
    answers = {"m1": (Result(0, json.dumps([{"Endpoint": "cp1", "Status": status}])), *[Result(1)] * 3)}
    (finding,) = Repaired().judge(
        test_plan := plan("renewCertificates: m1", 1), RunInputs(run="r"), survey_answers(test_plan, answers, STATUS)
    )
    assert finding.severity is severity


@pytest.mark.parametrize(("leader", "severity"), [(1, Severity.BLOCKS), (0, Severity.WARNS)])
def test_a_renewal_does_not_wait_for_an_api_server_whose_external_etcd_is_down(leader, severity):
    test_plan = plan("renewCertificates: m2", 2)
    test_plan = replace(
        test_plan,
        nodes=(
            replace(test_plan.nodes[0], services=(ETCD,)),
            replace(test_plan.nodes[1], services=API_AND_CONTROLLERS),
        ),
    )
    status = [{"Endpoint": "cp1", "Status": {"header": {"cluster_id": 1, "member_id": 1}, "leader": leader}}]
    answers = {"m1": (Result(0, json.dumps(status)),), "m2": (Result(0), *[Result(1)] * 3)}
    (finding,) = Repaired().judge(test_plan, RunInputs(run="r"), survey_answers(test_plan, answers, STATUS))
    assert finding.severity is severity


@pytest.mark.parametrize(("did_serve", "severity"), [(False, Severity.WARNS), (True, Severity.BLOCKS)])
def test_a_cluster_that_is_down_after_a_renewal_only_warns_if_it_was_down_before(did_serve, severity):
    test_plan = plan("renewCertificates: m1", 1)
    inputs = RunInputs(run="r", earlier_look=EarlierLook(did_etcd_serve=did_serve))
    (finding,) = Repaired().judge(test_plan, inputs, survey_answers(test_plan, {"m1": (Result(1),) * 4}, STATUS))
    assert (finding.severity, finding.has_mark(CLUSTER_DOWN)) == (severity, True)

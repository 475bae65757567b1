"""The check after a repair."""

from __future__ import annotations

import json

import pytest

from runbook.checks.repair.outcome import Repaired
from runbook.model.finding import Severity
from runbook.model.step import Result, RunInputs
from tests.support.repair_plans import plan


@pytest.mark.parametrize(("errors", "severity"), [([], Severity.BLOCKS), (["alarm:NOSPACE "], Severity.WARNS)])
def test_a_restart_does_not_wait_for_what_an_alarm_prevents(errors: list[str], severity: Severity) -> None:
    status = {"header": {"cluster_id": 1, "member_id": 1}, "leader": 1, "errors": errors}
    answers = {"m1": (Result(0, json.dumps([{"Endpoint": "cp1", "Status": status}])), *[Result(1)] * 3)}
    (found,) = Repaired().judge(plan("restart: m1", 1), RunInputs(run="r"), answers)
    assert found.severity is severity

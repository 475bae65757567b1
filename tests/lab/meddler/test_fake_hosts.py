"""The meddler on the fake hosts. CI plays a fixed sample, and the soak all cases."""

from pathlib import Path

import pytest

from tests.lab.meddler.cases import Case, Interference, InvocationMode, Moment, Operation, Opportunity
from tests.lab.meddler.fake.cases import AT_ANY_STEP, NEED_PARKED_MANIFESTS, all_cases
from tests.lab.meddler.fake.trial import trial

pytestmark = pytest.mark.slow
SAMPLE = (
    (Operation.RESTORE, Moment(Opportunity.KILL_WITHIN, "StopEtcd"), Interference.ALL_BACK, "resume"),
    (Operation.RESTORE, Moment(Opportunity.KILL, "StartEtcd"), Interference.ALL_BACK, "rollback"),
    (Operation.RESTORE, Moment(Opportunity.KILL, "StopEtcd"), Interference.BACK_AND_GONE, "resume"),
    (Operation.RESTORE, Moment(Opportunity.KILL, "SwapData"), Interference.BACK_AND_GONE, "rollback"),
    (Operation.RESTORE, Moment(Opportunity.KILL_AMID, "SwapData"), Interference.ALL_BACK, "rollback"),
    (Operation.RESTORE, Moment(Opportunity.BETWEEN, "StopEtcd"), Interference.ONE_HOST_BACK, "resume"),
    (Operation.RESTORE, Moment(Opportunity.KILL, "StopEtcd"), Interference.REBOOT, "resume"),
    (Operation.RESTORE, Moment(Opportunity.KILL, "StopApiServers"), Interference.REWRITE, "resume"),
    (Operation.RESTORE, Moment(Opportunity.KILL, "SwapData"), Interference.ADOPT_AND_COMPLETE, "rollback"),
    (Operation.LATE_ROLLBACK, Moment(Opportunity.KILL, "StopEtcd"), Interference.ALL_BACK, "resume"),
)


def faults_of(case: Case, home: Path) -> list[str]:
    home.mkdir()
    verdict = trial(case, home)
    return [f"{case} [{verdict.story}] {fault}" for fault in verdict.faults]


@pytest.mark.parametrize(("operation", "moment", "act", "verb"), SAMPLE, ids=str)
def test_a_sample_of_manual_interventions_does_no_harm(
    operation: Operation, moment: Moment, act: Interference, verb: str, tmp_path: Path
) -> None:
    assert not faults_of(Case("pods", 3, operation, moment, act, verb, InvocationMode.JOB), tmp_path / "case")


def test_the_sweep_notices_a_run_that_believes_its_journal(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("runbook.engine.engine.Engine.look_at_outage", lambda _: None)
    faults = faults_of(Case("pods", 3, *SAMPLE[2], InvocationMode.JOB), tmp_path / "case")
    assert any("no consent" in fault for fault in faults)


@pytest.mark.sweep
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("act", [*NEED_PARKED_MANIFESTS, *AT_ANY_STEP], ids=lambda act: act.name.lower())
def test_a_manual_intervention_at_each_step_does_no_harm(act: Interference, tmp_path: Path) -> None:
    cases = [case for case in all_cases() if case.act is act]
    assert not [fault for number, case in enumerate(cases) for fault in faults_of(case, tmp_path / str(number))]

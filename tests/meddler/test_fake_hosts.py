"""The meddler on the fake hosts. CI plays a fixed sample, and the soak all cases."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.meddler.cases import Act, Case, Gap, Manner, Moment, Operation
from tests.meddler.fake.cases import AT_ANY_STEP, NEED_PARKED_MANIFESTS, all_cases
from tests.meddler.fake.trial import trial

pytestmark = pytest.mark.slow
SAMPLE = (
    (Operation.RESTORE, Moment(Gap.KILL_WITHIN, "StopEtcd"), Act.ALL_BACK, "resume"),
    (Operation.RESTORE, Moment(Gap.KILL, "StartEtcd"), Act.ALL_BACK, "rollback"),
    (Operation.RESTORE, Moment(Gap.KILL, "StopEtcd"), Act.BACK_AND_GONE, "resume"),
    (Operation.RESTORE, Moment(Gap.KILL, "SwapData"), Act.BACK_AND_GONE, "rollback"),
    (Operation.RESTORE, Moment(Gap.KILL_AMID, "SwapData"), Act.ALL_BACK, "rollback"),
    (Operation.RESTORE, Moment(Gap.BETWEEN, "StopEtcd"), Act.ONE_HOST_BACK, "resume"),
    (Operation.RESTORE, Moment(Gap.KILL, "StopEtcd"), Act.REBOOT, "resume"),
    (Operation.RESTORE, Moment(Gap.KILL, "StopApiServers"), Act.REWRITE, "resume"),
    (Operation.RESTORE, Moment(Gap.KILL, "SwapData"), Act.ADOPT_AND_COMPLETE, "rollback"),
    (Operation.LATE_ROLLBACK, Moment(Gap.KILL, "StopEtcd"), Act.ALL_BACK, "resume"),
)


def faults_of(case: Case, home: Path) -> list[str]:
    home.mkdir()
    verdict = trial(case, home)
    return [f"{case} [{verdict.story}] {fault}" for fault in verdict.faults]


@pytest.mark.parametrize(("operation", "moment", "act", "verb"), SAMPLE, ids=str)
def test_a_sample(operation: Operation, moment: Moment, act: Act, verb: str, tmp_path: Path) -> None:
    assert not faults_of(Case("pods", 3, operation, moment, act, verb, Manner.JOB), tmp_path / "case")


def test_the_sweep_notices_a_run_that_believes_its_journal(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("runbook.engine.engine.Engine.look_at_outage", lambda _: None)
    faults = faults_of(Case("pods", 3, *SAMPLE[2], Manner.JOB), tmp_path / "case")
    assert any("no consent" in fault for fault in faults)


@pytest.mark.sweep
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("act", [*NEED_PARKED_MANIFESTS, *AT_ANY_STEP], ids=lambda act: act.name.lower())
def test_an_act_at_each_step(act: Act, tmp_path: Path) -> None:
    cases = [case for case in all_cases() if case.act is act]
    assert not [fault for number, case in enumerate(cases) for fault in faults_of(case, tmp_path / str(number))]

"""One seed for each plot of the lab's sweep. The release gate draws four of them."""

from pathlib import Path

import pytest

from tests.lab.meddler.cases import ROUND, case_of
from tests.lab.meddler.trial import run_trial

pytestmark = [pytest.mark.lab, pytest.mark.gate("faults", most=4)]


@pytest.mark.parametrize("seed", range(1, ROUND + 1))
def test_a_meddler_does_no_unnoticed_harm(seed: int, tmp_path: Path) -> None:
    case = case_of(seed)
    verdict = run_trial(case, tmp_path)
    assert not verdict.faults, f"{case}\n{verdict.story}"

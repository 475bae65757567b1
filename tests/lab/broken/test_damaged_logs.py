"""Seeds with damaged or removed logs."""

from pathlib import Path

import pytest

from tests.lab.broken.sample import assert_ends_healthy

pytestmark = [pytest.mark.lab, pytest.mark.gate("faults", most=1)]


@pytest.mark.parametrize("seed", [4, 20, 91])
def test_the_loop_of_triage_ends_healthy(seed: int, tmp_path: Path) -> None:
    assert_ends_healthy(seed, tmp_path)

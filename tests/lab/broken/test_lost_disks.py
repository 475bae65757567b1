"""Seeds in which the only disk is wiped, or its data is renamed."""

from pathlib import Path

import pytest

from tests.lab.broken.sample import assert_ends_healthy

pytestmark = [pytest.mark.lab, pytest.mark.gate("faults", most=1)]


@pytest.mark.parametrize("seed", [14, 42])
def test_the_loop_of_triage_ends_healthy(seed: int, tmp_path: Path) -> None:
    assert_ends_healthy(seed, tmp_path)

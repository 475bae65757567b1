"""Seeds in which a member was removed, or its host was reset."""

from pathlib import Path

import pytest

from tests.lab.broken.sample import assert_ends_healthy

pytestmark = pytest.mark.lab


@pytest.mark.parametrize("seed", [22, 51])
def test_the_loop_of_triage_ends_healthy(seed: int, tmp_path: Path) -> None:
    assert_ends_healthy(seed, tmp_path)

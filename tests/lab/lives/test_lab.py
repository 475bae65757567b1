"""Random lives of a cluster. The release gate draws two of them."""

import pytest

from tests.lab.lives.life import play

pytestmark = [pytest.mark.lab, pytest.mark.gate("faults", most=2)]


@pytest.mark.parametrize("seed", range(1, 21))
def test_each_acknowledged_object_is_served_or_listed_as_a_loss_or_kept(seed, tmp_path):
    verdict = play(seed, tmp_path)
    assert not verdict.faults, str(verdict)

"""A sample of the scenes of ``benchmarks.copies --lives``."""

import pytest

from tests.unit.scattered import lives, without_lab

pytestmark = pytest.mark.slow


def test_no_write_comes_back_that_a_record_gives_up(tmp_path):
    made = lives.make(tmp_path, lives.LIVES[:1])
    with without_lab.triage(made.pool) as triage:
        for seed in range(12):
            life = lives.scatter_life(made, seed)
            assert lives.find_outcome(triage, life).find_faults(life) == [], f"seed {seed}: {life}"

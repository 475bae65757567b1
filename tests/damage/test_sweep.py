"""A seeded sample of the damage sweep, on recorded disks."""

import pytest

from tests.damage.cases import KINDS
from tests.damage.judge import Outcome
from tests.damage.recorded import recorded
from tests.damage.sweep import chosen, sweep

pytestmark = pytest.mark.slow


def test_no_damage_loses_data_silently(tmp_path):
    judged = list(sweep(chosen(recorded(tmp_path), tmp_path, seed=1, most=300), tmp_path, opened=2))
    assert [f"{case}: {verdict}" for case, verdict, _ in judged if not verdict.allowed] == []
    assert {case.kind for case, _, _ in judged} == set(KINDS)
    assert {verdict.outcome for _, verdict, _ in judged} >= {Outcome.EQUAL, Outcome.REFUSED, Outcome.NAMED}
    assert any(opened for _, _, opened in judged)

"""A sample of the damage sweep. Each run has other disks, and the rules hold for all."""

from __future__ import annotations

import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.damage.cases import KINDS
from tests.damage.corpus import corpora
from tests.damage.judge import Outcome
from tests.damage.sweep import chosen, sweep

pytestmark = pytest.mark.sweep  # each run has other disks, so it may find a new fault at any time


@pytest.fixture
def home(tmp_path: Path) -> Iterator[Path]:
    yield tmp_path
    shutil.rmtree(tmp_path)  # 250 MB


def test_no_damage_loses_data_silently(home: Path) -> None:
    # A log with a full file takes ten times as long, so only the whole sweep has it.
    small = [corpus for corpus in corpora("3.5", home) if len(corpus.disks[0].logs) == 1]
    judged = list(sweep(chosen(small, home, seed=1, most=300), home, opened=2))
    assert [f"{case}: {verdict}" for case, verdict, _ in judged if not verdict.allowed] == []
    assert {case.kind for case, _, _ in judged} == set(KINDS)
    assert {verdict.outcome for _, verdict, _ in judged} >= {Outcome.EQUAL, Outcome.REFUSED, Outcome.NAMED}
    assert any(opened for _, _, opened in judged)

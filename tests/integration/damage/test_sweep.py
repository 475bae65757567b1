"""A seeded sample of the damage sweep, on recorded disks."""

import itertools

import pytest

from tests.integration.damage import depths, salvaging
from tests.integration.damage.cases import KINDS
from tests.integration.damage.corpus import only_member
from tests.integration.damage.judge import Outcome
from tests.integration.damage.recorded import recorded
from tests.integration.damage.sweep import chosen, sweep

pytestmark = [pytest.mark.slow, pytest.mark.costly]


def test_no_damage_loses_data_silently(tmp_path):
    judged = list(sweep(chosen(recorded(tmp_path), tmp_path, seed=1, most=300), tmp_path, opened=2))
    assert [f"{case}: {verdict}" for case, verdict, _ in judged if not verdict.allowed] == []
    assert {case.kind for case, _, _ in judged} == set(KINDS)
    assert {verdict.outcome for _, verdict, _ in judged} >= {Outcome.EQUAL, Outcome.REFUSED, Outcome.NAMED}
    assert any(opened for _, _, opened in judged)


def test_a_salvage_claims_no_more_than_is_true(tmp_path):
    cases = chosen(recorded(tmp_path), tmp_path, seed=1)
    pages = list(itertools.islice(salvaging.refused_for_a_page(cases, tmp_path, seed=1), 40))
    kinds = ("log, one bit", "log missing", "database cut")
    others = [case for case in cases if case.kind in kinds and not case.others][:20]
    others += itertools.islice(salvaging.in_both_files(cases, seed=1), 20)
    results = [salvaging.judge(case, tmp_path, with_etcd=case is pages[0]) for case in (*pages, *others)]
    assert [result.wrong for result in results if result.wrong] == []
    assert sum(result.is_good for result in results[:40]) >= 32


def test_a_quick_reading_of_a_damaged_disk_is_never_worse_than_a_full_one(tmp_path):
    of_three = [case for case in chosen(recorded(tmp_path), tmp_path, seed=1) if case.others][: len(KINDS)]
    of_one = chosen([only_member("3.5", tmp_path / "one")], tmp_path, seed=1, most=len(KINDS))
    judged = list(depths.sweep([*of_three, *of_one], tmp_path))
    assert [f"{case}: {why}" for case, skim, why in judged if skim is depths.Skim.WORSE] == []
    assert {skim for _, skim, _ in judged} >= {depths.Skim.READS_ON, depths.Skim.SAME}

"""The parts of a game day that need no lab."""

import pytest

from runbook.drill.game_day import score
from runbook.drill.game_day.desk import node_names
from runbook.drill.game_day.faults import FAULTS, Scenario, choose_scenario
from runbook.drill.record import DrillRecord
from tests.support.drills import Drills
from tests.support.golden import golden

RECORD = DrillRecord(print, "prod", snapshot={"name": "etcd.db"})
GAME = Scenario(123456789, FAULTS[0], ("a", "b"), 20)


def test_a_seed_repeats_its_game_and_all_faults_occur() -> None:
    games = [choose_scenario(seed, "abc") for seed in range(100)]
    assert games == [choose_scenario(seed, "abc") for seed in range(100)]
    assert {game.fault for game in games} == set(FAULTS)


@pytest.mark.parametrize("name", ["", "../x", "-oProxyCommand", "a\nb", "10.0.0.1", "x" * 53, "desk", "operator", "m1"])
def test_a_name_from_a_snapshot_is_not_trusted(name: str) -> None:
    assert node_names(["cp.example.org", "m1", name], 3) == ["cp.example.org", "m1", "m2"]


def test_the_first_notice_and_the_last_decision_count() -> None:
    said = {5: "noticed", 30: "noticed", 35: "noticed", 40: "decided", 70: "decided", 75: "typed"}
    entries = [score.ShellReport(at, "desk", kind, "runbook status") for at, kind in said.items()]
    losses = {"objects": 50, "objects_lost": 0, "writes": 30, "writes_lost": 19}
    sheet = score.build_sheet(RECORD, GAME, score.Timeline(19, 20, 100, entries, losses))
    assert [sheet[f"{name}_seconds"] for name in ("notice", "decide", "restore")] == [10, 50, 80]
    assert sheet["false_alarms"] == 1
    golden(score.format_sheet(sheet))


def test_leaving_early_does_not_tell_the_fault() -> None:
    sheet = score.build_sheet(RECORD, GAME, score.Timeline())
    assert (sheet["fault"], sheet["recovered"]) == (None, False)


@pytest.mark.parametrize("words", [["--seed=0"], ["--game-day", "--level=api"], ["--game-day", "--seed=-1"]])
def test_options_that_do_not_fit_a_game_day_are_a_usage_error(drills: Drills, words: list[str]) -> None:
    drills.run(drills.put(), *words, code=2)


@pytest.mark.parametrize(("user", "code", "reference"), [(1000, 2, "drill-needs-root"), (0, 3, "drill-no-snapshot")])
def test_a_game_needs_root_and_a_snapshot(
    drills: Drills, monkeypatch: pytest.MonkeyPatch, user: int, code: int, reference: str
) -> None:
    monkeypatch.setattr("os.geteuid", lambda: user)
    assert drills.run(drills.plan(), "--game-day", code=code)["reference"] == reference

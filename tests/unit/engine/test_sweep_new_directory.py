"""The crash sweep with ``strategy: new-directory``. CI plays a sample, ``make sweep`` every moment."""

import itertools
from collections.abc import Iterator
from dataclasses import replace

import pytest

from tests.support.fake.moving_host import MOUNTED, PLAIN
from tests.support.fake.sessions import Simulation, plan
from tests.support.fake.sweep import KINDS, PARTS, Case, all_cases, part_of, play
from tests.support.patching import everywhere

pytestmark = [pytest.mark.slow, pytest.mark.parametrize("directory", [PLAIN, MOUNTED])]


@pytest.fixture(autouse=True)
def _without_checks(monkeypatch: pytest.MonkeyPatch) -> None:
    everywhere(monkeypatch, "runbook.operate.consent.checking.inspect", lambda *_args, **_kwargs: [])


def cases(directory: str, what: str, nodes: int) -> Iterator[Case]:
    return all_cases(Case(0, "", "", wal=directory == MOUNTED, nodes=nodes, what=what, moves=directory))


@pytest.mark.sampled
def test_a_sample_of_accidents(directory: str) -> None:
    both = itertools.chain(cases(directory, "forward", 1), cases(directory, "backward", 1))
    assert play(itertools.islice(both, 0, None, 307))[1] == []


@pytest.mark.sweep
@pytest.mark.timeout(3600)
@pytest.mark.parametrize("part", range(PARTS))
@pytest.mark.parametrize(("what", "nodes"), [("forward", 3), ("forward", 1), ("backward", 1), ("restored", 1)])
def test_every_accident_at_every_moment(directory: str, what: str, nodes: int, part: int) -> None:
    number, failed = play(part_of(cases(directory, what, nodes), part))
    print(f"{number} different cases")
    assert not failed, "\n".join(failed[:10])


@pytest.mark.sweep
@pytest.mark.timeout(3600)
@pytest.mark.parametrize("part", range(PARTS))
def test_every_accident_at_every_moment_of_the_undo(directory: str, part: int) -> None:
    simulation = Simulation(plan(1, wal=True, moves=directory))
    simulation.until("StartEtcd")
    case = Case(simulation.moments - 1, "engine", "backward", wal=True, nodes=1, moves=directory)
    simulation.session("backward")
    twice = (replace(case, second=index, second_kind=kind) for index in range(simulation.moments) for kind in KINDS[2:])
    _, failed = play(part_of(twice, part))
    assert not failed, "\n".join(failed[:10])


def test_an_undone_swap_leaves_every_file_as_it_was(directory: str) -> None:
    simulation = Simulation(plan(wal=True, moves=directory))
    before = simulation.tree()
    simulation.until("StartEtcd")
    assert simulation.session("backward") == "rolled-back"
    assert not simulation.after_finish()
    assert simulation.tree() == before


@pytest.mark.sampled
@pytest.mark.parametrize("missed", [(0, 1), (0, 2), (0, 3), (1, 2), (1, 3)], ids=str)
def test_an_absent_node_catches_up_with_any_generation(directory: str, missed: tuple[int, int]) -> None:
    simulation, (first, end) = Simulation(plan(moves=directory)), missed
    for number, what in enumerate(("forward", "backward", "restored")[:end]):
        away = ["m3"] if number >= first else []
        assert simulation.session(what, silent=away, without=away) in ("complete", "rolled-back")
    assert simulation.session("forward") in ("complete", "rolled-back")
    assert not simulation.faults(restored=end != 2)

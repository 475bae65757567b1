"""The benchmark of the commands: its inputs are valid, and its table is fair."""

import contextlib
import sys
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from benchmarks.commands.__main__ import GROUPS, parse
from benchmarks.commands.costs import Cost, Shell
from benchmarks.commands.objects import KINDS, make_objects
from benchmarks.commands.rows import OURS, Bench, Goal, Row, Trial
from benchmarks.commands.snapshots import write_cluster
from benchmarks.commands.table import judge, measure_row, take_turns
from runbook.snapshots.etcd_files.objects.decoding import PROTOBUF, decode
from tests.support.objects import run_for_json


@pytest.fixture
def bench(tmp_path: Path) -> Bench:
    return Bench(tmp_path, contextlib.ExitStack(), with_release=False)


@pytest.mark.parametrize("resource", KINDS)
def test_a_generated_object_is_stored_as_an_api_server_stores_it(resource: str) -> None:
    (one,) = make_objects(1, 1, [resource])
    decoded = decode(one.value())
    assert one.value().startswith(PROTOBUF) == (resource != "routes")
    assert decoded.unknown == []
    assert decoded.body["metadata"]["name"] == one.name
    assert decoded.body["metadata"]["namespace"] == one.namespace


def test_the_seed_decides_the_objects() -> None:
    assert list(make_objects(1, 5)) == list(make_objects(1, 5))
    assert list(make_objects(1, 5)) != list(make_objects(2, 5))


def test_two_snapshots_differ_in_the_updated_objects(bench: Bench) -> None:
    found = run_for_json("diff", write_cluster(bench, 400), write_cluster(bench, 400, changed=7))
    assert len(found["changed"]) == 7


def test_who_goes_first_rotates_and_the_median_counts() -> None:
    order, seconds = [], iter([1, 10, 20, 9, 2, 30])

    def measure(name: str) -> Cost:
        order.append(name)
        return Cost(next(seconds), 0)

    costs = take_turns(Trial({name: partial(measure, name) for name in "ab"}), 3)
    assert "".join(order) == "abbaab"
    assert costs == {"a": Cost(2, 0), "b": Cost(20, 0)}


@pytest.mark.parametrize(
    ("goal", "met"),
    [
        pytest.param(Goal("seconds", 1.5, "peer"), True, id="a ratio at its limit"),
        pytest.param(Goal("seconds", 1.4, "peer"), False, id="a ratio above its limit"),
        pytest.param(Goal("seconds", 1.9, "peer", added=True), False, id="too many added seconds"),
        pytest.param(Goal("memory", 49), False, id="too much memory"),
    ],
)
def test_a_goal_is_judged_by_its_figure(goal: Goal, met: bool) -> None:
    assert judge(goal, {OURS: Cost(6, 1, 50), "peer": Cost(4, 1, 50)}) == met


@pytest.mark.parametrize(
    ("figure_at", "met"),
    [
        pytest.param(lambda size: size, True, id="linear"),
        pytest.param(lambda size: size**2, False, id="quadratic"),
        pytest.param(lambda size: 0.5 + size / 300, True, id="linear after a start-up"),
        pytest.param(lambda size: 0.5 + size**2 / 300_000, False, id="quadratic after a start-up"),
        pytest.param({10: 0.51, 100: 0.5, 1000: 0.6}.get, True, id="only noise at the smaller sizes"),
    ],
)
@pytest.mark.parametrize("figure", ["cpu", "memory"])
def test_no_row_may_grow_faster_than_its_input(
    bench: Bench, figure: str, figure_at: Callable[[int], float], met: bool
) -> None:
    def prepare(_bench: Bench, _shell: Shell, size: int) -> Iterator[Trial]:
        figures: dict[str, Any] = {"seconds": 1, "cpu": 1, "memory": 1, figure: figure_at(size)}
        yield Trial({OURS: lambda: Cost(**figures)})

    assert measure_row(bench, Row("toy", prepare, 1000, "things"), scale=1, rounds=1) == met


def test_a_command_is_not_charged_with_the_memory_of_the_benchmark(tmp_path: Path) -> None:
    ballast = b"x" * (64 << 20)
    assert Shell(tmp_path).measure(["true"]).memory < len(ballast) >> 20
    assert Shell(tmp_path).measure([sys.executable, "-c", "b'x' * (64 << 20)"]).memory > 64


def test_a_command_that_fails_gives_no_figure(tmp_path: Path) -> None:
    with pytest.raises(AssertionError, match="exit 3"):
        Shell(tmp_path).script("exit 3")


def test_rows_are_selected_by_name_or_group() -> None:
    assert [row.name for row in parse(["real", "diff"])[1]] == ["diff", "triage", "dry-run"]
    assert parse([])[1] == list(GROUPS["offline"])
    with pytest.raises(SystemExit):
        parse(["dif"])

"""Measure a row at its sizes, print the figures, and judge the goals."""

from __future__ import annotations

import contextlib
import tempfile
from collections.abc import Mapping, Sequence
from pathlib import Path
from statistics import median

from tests.bench.commands.costs import Cost, Shell
from tests.bench.commands.rows import OURS, USUAL, Bench, Goal, Row, Trial

GROWTH = 10
"""The large size is so many times the usual one."""
LINEAR = (Goal("cpu", GROWTH, USUAL), Goal("memory", GROWTH, USUAL))
"""The goals of every row: nothing grows faster than its input."""
FIGURES = {"seconds": "seconds", "cpu": "CPU seconds", "memory": "MiB", "lines": "lines", "bytes": "bytes"}
COLUMNS = "  {:>8}  {:<24} {:>8} {:>8} {:>6} {:>9} {:>11} {:>10}"
HEADING = COLUMNS.format("size", "command", "seconds", "CPU", "MiB", "lines", "time ratio", "CPU ratio")


def take_turns(trial: Trial, rounds: int) -> dict[str, Cost]:
    """Run each way once in each round, and return its medians."""
    order = list(trial.ways)
    costs: dict[str, list[Cost]] = {name: [] for name in order}
    for _ in range(rounds):
        for name in order:
            costs[name].append(trial.ways[name]())
        if not trial.in_order:
            order.append(order.pop(0))
    return {name: _take_medians(of_way) for name, of_way in costs.items()}


def _take_medians(costs: Sequence[Cost]) -> Cost:
    figures = {figure: median(getattr(cost, figure) for cost in costs) for figure in FIGURES}
    details = {name: median(cost.details.get(name, 0) for cost in costs) for name in costs[0].details}
    return Cost(**figures, details=details)


def print_costs(size: int, costs: Mapping[str, Cost]) -> None:
    """Print a line for each way. A peer's line has the ratios of runbook's time to the peer's."""
    ours = costs[OURS]
    for name in sorted(costs, key=lambda name: name != OURS):
        cost = costs[name]
        figures = [f"{cost.seconds:.2f}", f"{cost.cpu:.2f}"]
        figures += [f"{number:,.0f}" if number else "-" for number in (cost.memory, cost.lines)]
        pairs = ((ours.seconds, cost.seconds), (ours.cpu, cost.cpu))
        ratios = [f"{own / theirs:.2f}" if theirs and name != OURS else "" for own, theirs in pairs]
        print(COLUMNS.format(f"{size:,}" if size else "", name, *figures, *ratios).rstrip(), flush=True)
        for what, seconds in cost.details.items():
            print(f"{'':14}{seconds:6.1f} s  {what}")


def judge(goal: Goal, costs: Mapping[str, Cost]) -> bool:
    """Print the figure beside its goal. Return False if it is missed; a goal without its peer is left out."""
    value, unit = getattr(costs[OURS], goal.figure), FIGURES[goal.figure]
    if not goal.peer:
        text = f"{value:.2f} {unit}"
    elif goal.peer not in costs:
        return True
    elif goal.added:
        value -= getattr(costs[goal.peer], goal.figure)
        text = f"{unit} against {goal.peer}: {value:.2f} more"
    else:
        value /= getattr(costs[goal.peer], goal.figure)
        text = f"{unit} against {goal.peer}: {value:.2f} times"
    met = value <= goal.most
    print(f"  {'met' if met else 'MISSED':>8}  {text} (goal {goal.most:g})", flush=True)
    return met


def measure_row(bench: Bench, row: Row, scale: float, rounds: int, *, only_large: bool = False) -> bool:
    """Print the row's part of the table. Return True if it meets its goals."""
    print(f"\n{row.name}: {row.unit}\n{HEADING}", flush=True)
    usual = max(1, round(row.large * scale / GROWTH))
    sizes = [usual, usual * GROWTH] if row.large else [0]
    measured, verdicts = [], []
    for size in sizes[-1:] if only_large else sizes:
        with (
            tempfile.TemporaryDirectory(dir=bench.home) as home,
            contextlib.contextmanager(row.prepare)(bench, Shell(Path(home)), size) as trial,
        ):
            measured.append(take_turns(trial, rounds))
            print_costs(size, measured[-1])
            verdicts.append(trial.afterwards())
    costs = measured.pop()
    if measured:
        costs[USUAL] = measured.pop()[OURS]
    verdicts += [judge(goal, costs) for goal in (*(trial.goals or row.goals), *LINEAR)]
    return all(verdicts)

"""Measure a row at its sizes, print the figures, and judge the goals."""

import contextlib
import tempfile
from collections.abc import Mapping, Sequence
from pathlib import Path
from statistics import median

from benchmarks.commands.costs import Cost, Shell
from benchmarks.commands.rows import OURS, USUAL, Bench, Goal, Row, Trial

GROWTH = 10
"""Each size is so many times the one before it: small, usual and large."""
LINEAR = (Goal("cpu", GROWTH, USUAL), Goal("memory", GROWTH, USUAL))
"""The goals of every row: nothing grows faster than its input. See also :func:`judge_growth`."""
MAX_GROWTH = 1.5 * GROWTH
"""Leaves room for sorting, and for the processor's caches. A quadratic cost has the square of ``GROWTH``."""
NOISE = 0.2
"""The share by which two measurements of the same figure may differ."""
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
    return _print_verdict(text, value, goal.most)


def judge_growth(figure: str, costs: Sequence[Cost]) -> bool:
    """Print how much more the last step in size adds than the step before. Return False if that is too much.

    These differences leave out the start-up, which at the usual size can hide a quadratic cost.
    """
    small, usual, large = (getattr(cost, figure) for cost in costs)
    if not usual:  # this figure was not measured
        return True
    growth = (large - usual) / max(usual - small, NOISE * usual)
    return _print_verdict(f"{FIGURES[figure]} without the start-up: {growth:.2f} times", growth, MAX_GROWTH)


def _print_verdict(text: str, value: float, most: float) -> bool:
    met = value <= most
    print(f"  {'met' if met else 'MISSED':>8}  {text} (goal {most:g})", flush=True)
    return met


def measure_row(bench: Bench, row: Row, scale: float, rounds: int, *, only_large: bool = False) -> bool:
    """Print the row's part of the table. Return True if it meets its goals."""
    print(f"\n{row.name}: {row.unit}\n{HEADING}", flush=True)
    usual = max(1, round(row.large * scale / GROWTH))
    sizes = [max(1, usual // GROWTH), usual, usual * GROWTH] if row.large else [0]
    measured, verdicts = [], []
    for size in sizes[-1:] if only_large else sizes:
        with (
            tempfile.TemporaryDirectory(dir=bench.home) as home,
            contextlib.contextmanager(row.prepare)(bench, Shell(Path(home)), size) as trial,
        ):
            measured.append(take_turns(trial, rounds))
            print_costs(size, measured[-1])
            verdicts.append(trial.afterwards())
    costs = measured[-1]
    if len(measured) > 1:
        ours = [of_size[OURS] for of_size in measured]
        costs[USUAL] = ours[-2]
        verdicts += [judge_growth(goal.figure, ours) for goal in LINEAR]
    verdicts += [judge(goal, costs) for goal in (*(trial.goals or row.goals), *LINEAR)]
    return all(verdicts)

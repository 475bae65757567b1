"""The results file, with one line of JSON for each trial, and its table."""

import json
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any

from tests.lab.broken.judge import End

Result = dict[str, Any]
HEALTHY = 0.97
ROWS: dict[str, Callable[[Result], object]] = {
    "a write is gone that a disk or the backup had, and the loss was not named": lambda one: one["unnamed"],
    "a step cost a quorum that existed, outside an announced outage": lambda one: one["quorum_lost"],
    "ends healthy, with equal hashes and all members": lambda one: one["end"] == End.HEALTHY,
    "ends at `investigate`, with nothing made worse": lambda one: one["end"] == End.INVESTIGATE,
    "ends in any other way": lambda one: one["end"] == End.ELSEWHERE,
    "writes are gone whose loss was named": lambda one: one["named"],
    "a recommended plan was refused by its checks": lambda one: one.get("refused"),
}


def read(file: Path) -> dict[int, Result]:
    """Return the last result of each seed."""
    lines = file.read_text().splitlines() if file.exists() else []
    return {result["seed"]: result for result in map(json.loads, lines)}


def table(results: Iterable[Result]) -> tuple[str, bool]:
    """Return the table, and whether it meets the goals. A seed whose faults could not be applied meets none."""
    results = sorted(results, key=lambda one: one["seed"])
    judged, failed = [one for one in results if "end" in one], [one["seed"] for one in results if "end" not in one]
    found = [[one["seed"] for one in judged if holds(one)] for holds in ROWS.values()]
    lines = [f"| of {len(judged)} seeds | count | seeds |", "|---|---|---|"]
    for row, seeds in zip(ROWS, found, strict=True):
        lines.append(f"| {row} | {len(seeds)} | {'' if seeds is found[2] else ' '.join(map(str, seeds))} |")
    if failed:
        lines.append(f"| the trial itself failed | {len(failed)} | {' '.join(map(str, failed))} |")
    unnamed, quorum_lost, healthy, _, elsewhere, _, refused = found
    wrong = unnamed or quorum_lost or elsewhere or refused or failed
    met = bool(judged) and not wrong and len(healthy) >= HEALTHY * len(judged)
    return "\n".join(lines), met

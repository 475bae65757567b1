"""Run parts of the release gate in this checkout, and record each. `make release-gate` calls it in a frozen copy."""

import argparse
import json
import os
import subprocess
import sys
import time
from collections.abc import Sequence
from pathlib import Path

from tools.long import parts
from tools.long.cases import ROOT, Case, by_file, collect
from tools.long.sitting import Sitting


def _make(targets: Sequence[str], seed: int) -> bool:
    """Whether these targets end well. As in CI, a skipped test fails."""
    argv = ["make", "--no-print-directory", *targets]
    env = {**os.environ, "CI": "true", "RUNBOOK_SEED": str(seed)}
    return subprocess.run(argv, cwd=ROOT, env=env, check=False).returncode == 0


def run_part(name: str, cases: Sequence[Case], sitting: Sitting) -> list[str]:
    """Return what has failed or has not run."""
    if name in parts.TARGETS:
        return [] if _make([parts.TARGETS[name]], sitting.seed) else [f"make {parts.TARGETS[name]}"]
    sitting.run(by_file(cases))
    return [str(case) for case in cases if case not in sitting.passed]


def _rows(results: Path) -> list[dict]:
    return [json.loads(line) for line in results.read_text().splitlines()] if results.exists() else []


def still_open(results: Path, name: str, seed: int, cases: Sequence[Case]) -> list[Case] | None:
    """Return the cases that have not passed with this seed, or None if the part has passed. Raises LookupError."""
    rows = [row for row in _rows(results) if (row["part"], row["seed"]) == (name, seed)]
    if rows and not rows[-1]["failed"]:
        return None
    if not rows or name in parts.TARGETS:
        return list(cases)
    failed = set(rows[-1]["failed"])
    if gone := failed - set(map(str, cases)):
        raise LookupError(f"run all of {name}, because it has no such test: {', '.join(sorted(gone))}")
    return [case for case in cases if str(case) in failed]


def summary(results: Path, commit: str) -> list[str]:
    """Return a line for each part, with its last result on this commit. Another seed's pass hides no failure."""
    by_seed = {(row["part"], row["seed"]): row for row in _rows(results) if row["commit"] == commit}
    last = {row["part"]: row for row in sorted(by_seed.values(), key=lambda row: bool(row["failed"]))}
    lines = []
    for name in parts.NAMES:
        line = f"{name:8} has not run on this commit"
        if row := last.get(name):
            line = f"{name:8} {row['result']} in {row['seconds'] / 60:.1f} minutes"
            if row.get("only"):
                line += f", only the {len(row['only'])} that had not passed"
            if row["failed"]:
                line += f"; after a fix: make release-gate PARTS={name} SEED={row['seed']}"
        lines.append(line)
    return lines


def main() -> int:
    describe = ["git", "describe", "--always", "--abbrev=12", "--exclude=*", "--dirty"]
    commit = subprocess.check_output(describe, cwd=ROOT, text=True).strip()
    parser = argparse.ArgumentParser(prog="python -m tools.long.gate", description=__doc__)
    parser.add_argument("parts", nargs="*", default=parts.NAMES, help=f"default: {' '.join(parts.NAMES)}")
    parser.add_argument("--seed", type=int, default=int(commit[:4], 16), help="default: from the commit")
    parser.add_argument("--results", type=Path, default=ROOT / ".cache/release-gate.jsonl")
    parser.add_argument("--list", action="store_true", help="only print the tests of each part")
    parser.add_argument("--failed", action="store_true", help="only what the last run with this seed has not passed")
    asked = parser.parse_args()
    if unknown := [name for name in asked.parts if name not in parts.NAMES]:
        parser.error(f"there is no part {', '.join(unknown)}; the parts are {', '.join(parts.NAMES)}")

    cases = collect(parts.files())
    try:
        chosen = {name: parts.chosen(name, cases, asked.seed) for name in asked.parts}
    except LookupError as error:
        parser.error(str(error))
    if asked.failed:
        try:
            left = {name: still_open(asked.results, name, asked.seed, tests) for name, tests in chosen.items()}
        except LookupError as error:
            parser.error(str(error))
        chosen = {name: tests for name, tests in left.items() if tests is not None}
        if not chosen:
            parser.error(f"nothing is left to repeat: these parts have passed with seed {asked.seed}")
    if asked.list:
        for name, tests in chosen.items():
            print(f"{name}:", *(tests or [f"make {parts.TARGETS[name]}"]), sep="\n  ")
        return 0
    if not _make(["setup", *(target for name in chosen for target in parts.NEEDS.get(name, ()))], asked.seed):
        return 1
    asked.results.parent.mkdir(parents=True, exist_ok=True)
    code = 0
    for name, tests in chosen.items():
        print(f"release-gate: {name} on {commit} with seed {asked.seed}", flush=True)
        began, sitting = time.monotonic(), Sitting(ROOT, asked.results.with_suffix(".logs"), asked.seed)
        failed = run_part(name, tests, sitting)
        row = {"part": name, "commit": commit, "seed": asked.seed, "result": "failed" if failed else "passed"}
        if failed and sitting.interrupted:
            row["result"] = "interrupted"
        if asked.failed:
            row["only"] = [str(case) for case in tests]
        with asked.results.open("a") as file:
            print(json.dumps({**row, "seconds": round(time.monotonic() - began), "failed": failed}), file=file)
        if sitting.interrupted:
            return 130
        if failed:
            code = 1
    print(f"release-gate: {commit}, from {asked.results}", *summary(asked.results, commit), sep="\n  ")
    return code


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)

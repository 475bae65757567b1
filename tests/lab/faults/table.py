"""Runs the rows of the faults, and prints them as a table: what was broken, where, how it ended, how long it took.

``python -m tests.lab.faults.table`` runs all of them, and ``--sample`` a few. More words are pytest's.
"""

import argparse
import json
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from rich.console import Console
from rich.table import Table

ROOT = Path(__file__).resolve().parents[3]
SESSIONS = 3
"""A row mostly waits, for etcd, for a deadline, for a host that boots: two cores carry so many labs, and other tests
beside; alone they carry one more."""
COLUMNS = ("row", "where", "outcome", "seconds")


def run(sample: bool, count: int, table: Path, more: list[str]) -> int:
    """Run them on so many labs side by side. Return the exit code of pytest."""
    argv = [sys.executable, "-m", "pytest", "-q", "-n", str(count), "-m", "sample" if sample else "lab", *more]
    env = {**os.environ, "RUNBOOK_FAULTS_TABLE": str(table)}
    return subprocess.run([*argv, "tests/lab/faults"], cwd=ROOT, env=env, check=False).returncode


def lines(table: Path) -> list[dict[str, str]]:
    """One for each row; rows of several cases are one line, with the cases' seconds together."""
    found: dict[str, dict[str, str]] = {}
    told = [json.loads(text) for text in table.read_text().splitlines()]
    for seen in sorted(told, key=lambda line: line["at"]):
        name = seen["test"].partition("[")[0]
        if name in found:
            before = found[name]
            outcomes = dict.fromkeys([*before["outcome"].split("; "), seen["outcome"] or "FAILED"])
            found[name] = {
                **before,
                "outcome": "; ".join(outcomes),
                "seconds": f"{float(before['seconds']) + seen['seconds']:.1f}",
            }
        else:
            row = seen["row"] or name.rpartition("::")[2].removeprefix("test_").replace("_", " ")
            found[name] = {
                "row": row,
                "where": seen["where"],
                "outcome": seen["outcome"] or "FAILED",
                "seconds": f"{seen['seconds']:.1f}",
            }
    return list(found.values())


def main() -> None:
    """Run, print; the exit code is pytest's."""
    parser = argparse.ArgumentParser()
    parser.add_argument("--sample", action="store_true")
    parser.add_argument("--sessions", type=int, default=SESSIONS)
    asked, more = parser.parse_known_args()
    with tempfile.TemporaryDirectory() as scratch:
        table = Path(scratch) / "table.jsonl"
        table.touch()
        began = time.monotonic()
        code = run(asked.sample, asked.sessions, table, more)
        rows = lines(table)
    shown = Table(*COLUMNS)
    for row in rows:
        shown.add_row(*(row[column] for column in COLUMNS))
    Console(width=160).print(shown)
    print(f"{len(rows)} rows in {time.monotonic() - began:.0f} s")
    sys.exit(code)


if __name__ == "__main__":
    main()

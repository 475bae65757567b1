"""Break clusters at random, follow triage, and print the table. Seeds that the results file has are not run again."""

from __future__ import annotations

import argparse
import json
import shutil
import subprocess
import sys
import traceback
from dataclasses import asdict
from pathlib import Path

from tests.broken import table
from tests.broken.generator import incident
from tests.broken.judge import End
from tests.broken.trial import trial


def seeds(text: str) -> list[int]:
    """Parse ``1-300`` or ``4,17,20-29``."""
    ranges = [part.partition("-") for part in text.split(",")]
    return [seed for first, _, last in ranges for seed in range(int(first), int(last or first) + 1)]


def run(seed: int, file: Path, limit: float) -> None:
    """Append the result. The commands' output is kept beside the file, unless the cluster ends healthy."""
    home = file.with_suffix("").absolute() / str(seed)
    shutil.rmtree(home, ignore_errors=True)
    home.mkdir(mode=0o700, parents=True)
    commit = subprocess.run(["git", "describe", "--always", "--dirty"], capture_output=True, text=True, check=False)
    result = {"seed": seed, "commit": commit.stdout.strip(), "incident": str(incident(seed))}
    try:
        verdict, more = trial(seed, home, limit)
    except Exception:
        result["error"] = traceback.format_exc()[-1500:]
    else:
        result |= asdict(verdict) | {"unnamed": verdict.unnamed[:20], "named": len(verdict.named)} | more
        if verdict.passed and verdict.end is End.HEALTHY:
            shutil.rmtree(home)
    with file.open("a") as results:
        print(json.dumps(result), file=results)
    print(json.dumps(result), flush=True)


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.broken", description=__doc__)
    parser.add_argument("seeds", type=seeds, help="such as 1-300 or 4,17")
    parser.add_argument("--results", type=Path, default=Path(".cache/broken-clusters.jsonl"))
    parser.add_argument("--again", action="store_true", help="also run the seeds that have a result")
    parser.add_argument("--limit", type=float, default=600, help="seconds after which a command is killed")
    asked = parser.parse_args()
    for seed in asked.seeds:
        if asked.again or seed not in table.read(asked.results):
            run(seed, asked.results, asked.limit)
    text, met = table.table(table.read(asked.results).values())
    print(text)
    return 0 if met else 1


if __name__ == "__main__":
    sys.exit(main())

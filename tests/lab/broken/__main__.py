"""Break clusters at random, follow triage, and print the table. Seeds that the results file has are not run again."""

import argparse
import json
import multiprocessing.connection
import shutil
import subprocess
import sys
import traceback
from dataclasses import asdict
from pathlib import Path

from tests.lab.broken import table
from tests.lab.broken.generator import incident
from tests.lab.broken.judge import End
from tests.lab.broken.trial import trial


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
    with file.open("ab", buffering=0) as results:  # one write, because other jobs append too
        results.write(f"{json.dumps(result)}\n".encode())
    print(json.dumps(result), flush=True)


def run_all(wanted: list[int], file: Path, limit: float, jobs: int) -> list[int]:
    """Run each seed in a process of its own, after which its lab is named. Return the seeds whose process died."""
    started, context = {}, multiprocessing.get_context("fork")
    for seed in wanted:
        while len(running := [one.sentinel for one in started.values() if one.is_alive()]) >= jobs:
            multiprocessing.connection.wait(running, timeout=1)
        started = {other: one for other, one in started.items() if one.exitcode != 0}
        started[seed] = context.Process(target=run, args=(seed, file, limit))
        started[seed].start()
    for process in started.values():
        process.join()
    return [seed for seed, process in started.items() if process.exitcode]


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.lab.broken", description=__doc__)
    parser.add_argument("seeds", type=seeds, help="such as 1-300 or 4,17")
    parser.add_argument("--results", type=Path, default=Path(".cache/broken-clusters.jsonl"))
    parser.add_argument("--again", action="store_true", help="also run the seeds that have a result")
    parser.add_argument("--limit", type=float, default=600, help="seconds after which a command is killed")
    parser.add_argument("--jobs", type=int, default=1, help="how many labs are up at a time")
    asked = parser.parse_args()
    if asked.jobs < 1:
        parser.error("--jobs must be 1 or more")
    done = {} if asked.again else table.read(asked.results)
    wanted = [seed for seed in dict.fromkeys(asked.seeds) if seed not in done]
    if died := run_all(wanted, asked.results, asked.limit, asked.jobs):
        print("These seeds ended without a result:", *died)
    text, met = table.table(table.read(asked.results).values())
    print(text)
    return 0 if met and not died else 1


if __name__ == "__main__":
    sys.exit(main())

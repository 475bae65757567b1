"""Play random lives of a cluster on the lab, and look for every object that etcd has acknowledged."""

import argparse
import shutil
import sys
import time
import traceback
from pathlib import Path

from tests.integration.compat.releases import LAST
from tests.lab.broken.__main__ import seeds
from tests.lab.lives.life import play


def passes(seed: int, logs: Path, program: Path | None) -> bool:
    """Print the life's story. After a failure, its reasons follow, and the commands' output is kept."""
    home, began = logs.absolute() / str(seed), time.monotonic()
    shutil.rmtree(home, ignore_errors=True)
    home.mkdir(mode=0o700, parents=True)
    try:
        verdict = play(seed, home, program)
    except Exception:
        word, story, reasons = "ERROR", "", traceback.format_exc().splitlines()[-12:]
    else:
        word, story, reasons = "FAULT" if verdict.faults else "good", str(verdict), verdict.faults
    print(f"{seed:3} {word:5} {time.monotonic() - began:4.0f} s  {story}", flush=True)
    if not reasons:
        shutil.rmtree(home)
        return True
    for line in (*reasons, f"the commands' output is in {home}"):
        print(f"      {line}", flush=True)
    return False


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.lab.lives", description=__doc__)
    parser.add_argument("seeds", type=seeds, help="such as 1-30 or 4,17")
    parser.add_argument("--minutes", type=float, default=60, help="after this time, no further life begins")
    parser.add_argument("--logs", type=Path, default=Path(".cache/lives"), help="for the output of failed lives")
    parser.add_argument("--last-release", action="store_true", help=f"play with runbook {LAST}")
    asked = parser.parse_args()
    program = LAST.python().with_name("runbook") if asked.last_release else None
    began = time.monotonic()
    results = {}
    for seed in asked.seeds:
        if time.monotonic() - began < asked.minutes * 60:
            results[seed] = passes(seed, asked.logs, program)
    failed = [str(seed) for seed, is_good in results.items() if not is_good]
    total = f"{len(results) - len(failed)} of {len(results)} lives are good"
    print(f"{total}, after {time.monotonic() - began:.0f} s; failed: {' '.join(failed) or 'none'}")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())

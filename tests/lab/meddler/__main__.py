"""Let somebody else act during a run, follow runbook's advice, and ask etcd and the API servers."""

import argparse
import shutil
import sys
import time
import traceback
from pathlib import Path

from tests.integration.compat.releases import RESUMABLE
from tests.lab.broken.__main__ import seeds
from tests.lab.meddler.cases import case_of
from tests.lab.meddler.trial import THIS_BUILD, run_trial

RELEASES = {release.version: release for release in RESUMABLE}


def passes(seed: int, logs: Path, python: Path) -> bool:
    """Print the case's line. After a failure, its reasons follow, and the commands' output is kept."""
    case, home, began = case_of(seed), logs.absolute() / str(seed), time.monotonic()
    shutil.rmtree(home, ignore_errors=True)
    home.mkdir(mode=0o700, parents=True)
    try:
        verdict = run_trial(case, home, python)
    except Exception:
        word, story, reasons = "ERROR", "", traceback.format_exc().splitlines()[-12:]
    else:
        word, story, reasons = "FAULT" if verdict.faults else "good", verdict.story, verdict.faults
    print(f"{seed:3} {word:5} {time.monotonic() - began:4.0f} s  {case} [{story}]", flush=True)
    if not reasons:
        shutil.rmtree(home)
        return True
    for line in (*reasons, f"the commands' output is in {home}"):
        print(f"      {line}", flush=True)
    return False


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.lab.meddler", description=__doc__)
    parser.add_argument("seeds", type=seeds, help="such as 1-30 or 4,17")
    parser.add_argument("--list", action="store_true", help="only print the cases")
    parser.add_argument("--logs", type=Path, default=Path(".cache/meddler"), help="for the output of failed cases")
    build = parser.add_mutually_exclusive_group()
    build.add_argument("--release", choices=RELEASES, help="play with that release of runbook")
    build.add_argument("--python", type=Path, default=THIS_BUILD, help="play with the runbook of that environment")
    asked = parser.parse_args()
    if min(asked.seeds, default=0) < 1:
        parser.error("seeds begin at 1")
    if asked.list:
        print("\n".join(f"{seed:3} {case_of(seed)}" for seed in asked.seeds))
        return 0
    python = RELEASES[asked.release].python() if asked.release else asked.python.absolute()
    began = time.monotonic()
    failed = [seed for seed in asked.seeds if not passes(seed, asked.logs, python)]
    total = f"{len(asked.seeds) - len(failed)} of {len(asked.seeds)} cases are good"
    print(f"{total}, after {time.monotonic() - began:.0f} s; failed: {' '.join(map(str, failed)) or 'none'}")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())

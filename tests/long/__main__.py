"""Run the long tests, the stalest first, and record each result. Exits with 1 if a test fails."""

from __future__ import annotations

import argparse
import math
import signal
import sys
import time

from runbook.lab.programs import cache_dir
from tests.long.cases import LABS_AT_ONCE, collect
from tests.long.sitting import Sitting
from tests.long.standing import Standing, State
from tests.product import ROOT


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.long", description=__doc__)
    parser.add_argument("only", nargs="*", help="only tests whose name has one of these, such as a path or @etcd-3.7")
    parser.add_argument("--minutes", type=float, default=math.inf, help="begin no test after this time")
    parser.add_argument("--missing", action="store_true", help="leave out the tests that have passed on other code")
    parser.add_argument("--jobs", type=int, choices=range(1, LABS_AT_ONCE + 1), default=LABS_AT_ONCE)
    parser.add_argument("--status", action="store_true", help="run nothing; exit with 1 unless nothing is left to run")
    asked = parser.parse_args()
    record = cache_dir() / "test-long/results.jsonl"
    record.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    sitting = Sitting(ROOT, record, time.time() + 60 * asked.minutes, asked.jobs)

    cases = collect()
    if unknown := [word for word in asked.only if not any(word in str(case) for case in cases)]:
        parser.error(f"no long test has this in its name: {', '.join(unknown)}")
    chosen = [case for case in cases if not asked.only or any(word in str(case) for word in asked.only)]
    done = (State.PASSED_ON_THIS_CODE, State.PASSED_ON_OTHER_CODE) if asked.missing else (State.PASSED_ON_THIS_CODE,)
    standing = Standing(chosen, record, ROOT)
    pieces = standing.pieces(*done)
    if asked.status:
        for piece in pieces:
            print(f"{piece[0].file}{piece[0].variant}: {len(piece)} {standing.state(piece[0])}")
    else:
        # Ctrl-C reaches the sessions too. They need time to remove their labs, so this process waits for them.
        signal.signal(signal.SIGINT, lambda *_: setattr(sitting, "interrupted", True))
        sitting.run(pieces)
    print(*Standing(cases, record, ROOT).report(), sep="\n")
    if sitting.interrupted:
        return 130
    return 1 if sitting.failed or (asked.status and pieces) else 0


if __name__ == "__main__":
    sys.exit(main())

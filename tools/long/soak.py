"""Run long tests that the release gate leaves out, drawn by a seed, until the time is up. Exits with 1 if one fails."""

import argparse
import secrets
import sys
import time
from collections.abc import Sequence

from tests.support import seeds
from tools.long import parts
from tools.long.cases import LABS_AT_ONCE, ROOT, Case, by_file, collect
from tools.long.sitting import Sitting

PIECE = 4
"""So many tests of a file share one session and its lab. Then another file has its turn."""


def drawn(cases: Sequence[Case], seed: int) -> list[list[Case]]:
    """Return all cases in pieces. Each round has one piece of each file, so that no large file dominates."""
    chance, files, pieces = seeds.random_for("soak", seed), by_file(cases), []
    while files:
        chance.shuffle(files)
        waiting = []
        for file in files:
            chance.shuffle(file)
            waiting.append(file[:PIECE])
        while waiting:  # pieces that can run side by side follow each other
            at_once = waiting[0][0].at_once
            together = [piece for piece in waiting if piece[0].at_once == at_once][:at_once]
            pieces += together
            waiting = [piece for piece in waiting if piece not in together]
        files = [file[PIECE:] for file in files if file[PIECE:]]
    return pieces


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tools.long.soak", description=__doc__)
    parser.add_argument("only", nargs="*", help="only tests whose name has one of these, such as a path or @etcd-3.7")
    parser.add_argument("--minutes", type=float, default=30, help="begin no test after this time")
    parser.add_argument("--seed", type=int, default=secrets.randbelow(100_000))
    parser.add_argument("--jobs", type=int, choices=range(1, LABS_AT_ONCE + 1), default=LABS_AT_ONCE)
    asked = parser.parse_args()
    if not asked.minutes > 0:
        parser.error("--minutes must be more than 0")
    print(f"soak: seed {asked.seed}", flush=True)

    cases = collect()
    if unknown := [word for word in asked.only if not any(word in str(case) for case in cases)]:
        parser.error(f"no long test has this in its name: {', '.join(unknown)}")
    if asked.only:
        cases = [case for case in cases if any(word in str(case) for word in asked.only)]
    else:
        in_the_gate = {case for part in parts.DRAWN for case in parts.chosen(part, cases, asked.seed)}
        cases = [case for case in cases if case not in in_the_gate]
    sitting = Sitting(ROOT, ROOT / ".cache/soak", asked.seed, time.time() + 60 * asked.minutes, asked.jobs)
    sitting.run(drawn(cases, asked.seed))
    for case in sitting.failed:
        print(f"FAILED {case}")
    print(f"soak: drawn from {len(cases)} tests; to repeat one: make soak SEED={asked.seed} ONLY=PART_OF_ITS_NAME")
    print(f"{len(sitting.passed)} passed, {len(sitting.failed)} failed")
    if sitting.interrupted:
        return 130
    return 0 if sitting.passed and not sitting.failed else 1


if __name__ == "__main__":
    sys.exit(main())

"""Play each of the meddler's acts at each step on the fake hosts. Print the cases that fail, and a total."""

import argparse
import sys
import tempfile
import time
import traceback
from pathlib import Path

from tests.lab.meddler.cases import Case
from tests.lab.meddler.fake.cases import all_cases
from tests.lab.meddler.fake.trial import trial


def passes(case: Case, *, is_verbose: bool) -> bool:
    with tempfile.TemporaryDirectory(prefix="meddler-") as home:
        try:
            verdict = trial(case, Path(home))
        except Exception:
            print(f"ERROR {case}\n{traceback.format_exc(limit=-4)}", flush=True)
            return False
    if is_verbose:
        print(*(f"$ {' '.join(command.words)}\n{command.shown}" for command in verdict.commands), sep="\n")
    if verdict.faults or is_verbose:
        word = "FAULT" if verdict.faults else "good"
        print(f"{word} {case} [{verdict.story}]", *verdict.faults, sep="\n      ", flush=True)
    return not verdict.faults


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.lab.meddler.fake", description=__doc__)
    parser.add_argument("words", nargs="*", help="play only the cases whose line has all of these")
    parser.add_argument("--verbose", action="store_true", help="also print what the commands show")
    asked = parser.parse_args()
    cases = [case for case in all_cases() if all(word in str(case) for word in asked.words)]
    if not cases:
        parser.error("no case has all of these words")
    began = time.monotonic()
    good = sum(passes(case, is_verbose=asked.verbose) for case in cases)
    print(f"{good} of {len(cases)} cases are good, after {time.monotonic() - began:.0f} s")
    return 0 if good == len(cases) else 1


if __name__ == "__main__":
    sys.exit(main())

"""Name a source in every form, make one copy unreadable at a time, and count the answers that reassure without proof.

``python -m benchmarks.unknown``; ``--help`` has the options. The exit code is 1 if there is such an answer.
"""

import argparse
import sys
import tempfile
import traceback
from collections import Counter
from pathlib import Path

from benchmarks.copies import kept
from tests.unit.scattered import reassurance, without_lab


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seeds", type=int, default=300, help="how many")
    parser.add_argument("--first", type=int, default=0, help="the first seed")
    parser.add_argument("--show", type=int, nargs="+", help="only these seeds, with the copies and the verdict")
    parser.add_argument("--keep", type=Path, help="keep the pool in this directory, and use it again")
    options = parser.parse_args()
    seeds = options.show or range(options.first, options.first + options.seeds)
    asked, wrong = Counter(), Counter()
    with (
        tempfile.TemporaryDirectory() as home,
        without_lab.triage(kept(Path(options.keep or home).resolve())) as triage,
    ):
        for seed in seeds:
            try:
                variants = list(reassurance.judge_seed(triage, seed))
            except Exception:  # the other seeds are still worth running
                print(f"seed {seed}: crash: {traceback.format_exc(limit=-4)}", flush=True)
                wrong["crash"] += 1
                continue
            for scene, answer, faults in variants:
                asked.update(
                    {"triage": 1, "dry run": bool(answer.you_lose), "--max-age": answer.max_age_code is not None}
                )
                wrong.update(faults.keys())
                for fault, evidence in faults.items():
                    print(f"seed {seed}: {fault}: {evidence}; chosen: {answer.judgement.chosen}", flush=True)
                if options.show and faults:
                    print(f"{scene}\n{answer.text[answer.text.index('Verdict:') :]}\n")
    rows = {f"answers of {command}": count for command, count in asked.items()} | wrong
    print(f"| of {len(seeds)} seeds | |\n|---|--:|", *(f"| {row} | {count} |" for row, count in rows.items()), sep="\n")
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main())

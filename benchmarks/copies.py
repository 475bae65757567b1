"""Scatter real copies of a cluster's data in thousands of ways, and count what triage makes of them.

``python -m benchmarks.copies``; ``--help`` has the options. The exit code is 1 if a goal is missed.
"""

import argparse
import pickle
import sys
import tempfile
from collections import Counter
from collections.abc import Sequence
from pathlib import Path

from tests.unit.scattered import lives, pool, without_lab
from tests.unit.scattered.generator import scatter


def kept(home: Path, make=pool.make):
    index = home / "pool.pickle"
    if not index.exists():
        home.mkdir(parents=True, exist_ok=True)
        index.write_bytes(pickle.dumps(make(home)))
    return pickle.loads(index.read_bytes())  # noqa: S301 - written above


def judge_lives(home: Path, seeds: Sequence[int], *, shows: bool) -> int:
    """Count what ``?latest`` and triage restore after up to three restores and rollbacks."""
    made = kept(home / "lives", lives.make)
    counts, faults = Counter(), Counter()
    with without_lab.triage(made.pool) as triage:
        for seed in seeds:
            life = lives.scatter_life(made, seed)
            outcome = lives.find_outcome(triage, life)
            if shows:
                print(f"\nseed {seed}: {life}\n?latest: {outcome.latest}\n{outcome.warnings}\n{outcome.verdict}")
            for fault in outcome.find_faults(life):
                faults[fault] += 1
                print(f"seed {seed}: {fault}", flush=True)
            records = "all" if life.has_all_records else "some" if life.recorded else "none"
            result = "blocks"
            if outcome.latest:
                result = "present" if life.present.continues(outcome.latest) else "given up"
            counts[records, result] += 1
    print("| records | `?latest` takes the present history | blocks | brings back what was given up |")
    print("|---|--:|--:|--:|")
    for records in ("all", "some", "none"):
        print("|", records, "|", *(f"{counts[records, result]} |" for result in ("present", "blocks", "given up")))
    print(f"faults: {dict(faults) or 'none'}")
    return 1 if faults else 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seeds", type=int, default=1000, help="how many")
    parser.add_argument("--first", type=int, default=0, help="the first seed")
    parser.add_argument("--show", type=int, nargs="+", help="only these seeds, with their copies and the verdict")
    parser.add_argument("--keep", type=Path, help="keep the pool in this directory, and use it again")
    parser.add_argument("--lives", action="store_true", help="scenes with up to three restores and rollbacks")
    options, counts = parser.parse_args(), Counter()
    seeds = options.show or range(options.first, options.first + options.seeds)
    if options.lives:
        with tempfile.TemporaryDirectory() as home:
            return judge_lives(Path(options.keep or home).resolve(), seeds, shows=bool(options.show))
    with (
        tempfile.TemporaryDirectory() as home,
        without_lab.triage(kept(Path(options.keep or home).resolve())) as triage,
    ):
        for seed in seeds:
            scene = scatter(triage.pool, seed)
            judgement, text = triage.judged(scene, searches=seed % 50 == 0)
            if options.show:
                print(f"\nseed {seed}: {scene}\n{text[text.index('Verdict:') :]}")
            for fault, copies in judgement.faults().items():
                counts[fault] += 1
                print(f"seed {seed}: {fault}: {copies}; chosen: {judgement.chosen}", flush=True)
            counts["members"] += bool(scene.member)
            if not scene.needs_a_person:
                counts["plain"] += scene.has_one_history and not scene.has_lies
                counts["clear"] += 1
            if judgement.unnamed and not judgement.hidden:
                counts["covered"] += 1
    best = counts["clear"] - counts["not the best"]
    over_a_member = f"{counts['over a member']} of {counts['members']}"
    needless = f"{counts['needless doubt']} of {counts['plain']}"
    rows = {
        "another cluster's or an abandoned history's copy is recommended over an intact member": over_a_member,
        "writes that are neither in the chosen copy, nor in one that is named as newer or unread": counts["hidden"],
        "with one history and right names, a person is asked, or an older copy is named": needless,
        "a newer copy is not named itself, but one with all of its writes is": counts["covered"],
        "the best copy is chosen or named as unread, where no person must decide": f"{best} of {counts['clear']}",
        "an empty, foreign, damaged or untrusted copy is chosen": counts["forbidden"],
        "an unusable copy is named as newer": counts["unusable as newer"],
    }
    print(f"| of {len(seeds)} seeds | |\n|---|--:|", *(f"| {row} | {count} |" for row, count in rows.items()), sep="\n")
    return 1 if any(counts[goal] for goal in ("over a member", "hidden", "needless doubt", "forbidden")) else 0


if __name__ == "__main__":
    sys.exit(main())

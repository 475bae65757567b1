"""Damage the disks of real etcd members in thousands of ways, and count what ``member://freshest`` makes of them.

Lone disks that it refuses because of one page are then salvaged. Triage judges a sample, skimmed and deep.
``python -m benchmarks.damage``; ``--help`` has the options. The exit code is 1 if any case has a wrong outcome.
"""

import argparse
import itertools
import pickle
import shutil
import sys
import tempfile
from collections import Counter
from pathlib import Path

from tests.integration.damage import depths, salvaging
from tests.integration.damage.cases import KINDS
from tests.integration.damage.corpus import Corpus, corpora, only_member
from tests.integration.damage.judge import Outcome
from tests.integration.damage.sweep import chosen, sweep


def kept(series: str, home: Path, seed: int) -> list[Corpus]:
    index = home / "corpora.pickle"
    if not index.exists():
        shutil.rmtree(home, ignore_errors=True)
        found = corpora(series, home, seed)
        index.write_bytes(pickle.dumps(found))
    return pickle.loads(index.read_bytes())  # noqa: S301 - written above


def table(counts: Counter, series: list[str]) -> str:
    rows = [["etcd", "damage", "disks", *Outcome], ["---"] * 3 + ["--:"] * len(Outcome)]
    for name in series:
        for kind in KINDS:
            for disks in ("three", "two", "one"):
                if any(cells := [counts[name, kind, disks, outcome] for outcome in Outcome]):
                    rows.append([name, kind, disks, *map(str, cells)])
    totals = (sum(count for key, count in counts.items() if key[-1] is outcome) for outcome in Outcome)
    rows.append(["all", "", "", *map(str, totals)])
    return "\n".join(f"| {' | '.join(row)} |" for row in rows)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--etcd", nargs="+", default=["3.5", "3.6", "3.7"], help="the series of etcd")
    parser.add_argument("--cases", type=int, help="at most so many cases for each series")
    parser.add_argument("--opened", type=int, default=30, help="snapshots of each series that a real etcd opens")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--keep", type=Path, help="keep the members' disks in this directory, and use them again")
    parser.add_argument("--only", default="", help="only the cases whose description has this text")
    parser.add_argument("--salvaged", type=int, default=150, help="lone disks of each series, refused for one page")
    parser.add_argument("--skimmed", type=int, default=300, help="cases of each series that triage judges twice")
    options = parser.parse_args()
    salvages = {series: [] for series in options.etcd}
    counts, undetectable, wrong, opened = Counter(), Counter(), 0, 0
    skims = Counter()
    if options.keep:
        options.keep.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=options.keep) as directory:
        work = Path(directory)
        for series in options.etcd:
            disks = kept(series, (options.keep or work).resolve() / f"etcd-{series}", options.seed)
            found = [case for case in chosen(disks, work, options.seed) if options.only in str(case)]
            for case, verdict, opens in sweep(found[: options.cases], work, options.opened):
                counts[series, case.kind, ("one", "two", "three")[len(case.others)], verdict.outcome] += 1
                undetectable[verdict.why] += verdict.outcome is Outcome.UNDETECTABLE
                opened += opens
                if not verdict.allowed:
                    wrong += 1
                    print(f"WRONG {case}: {verdict.outcome}: {verdict.why}", flush=True)
            for case in itertools.islice(salvaging.refused_for_a_page(found, work, options.seed), options.salvaged):
                salvages[series].append(result := salvaging.judge(case, work, with_etcd=True))
                if result.wrong:
                    wrong += 1
                    print(f"WRONG salvage of {case}: {result.wrong}", flush=True)
            of_one = chosen([only_member(series, work / f"one-{series}", options.seed)], work, options.seed)
            of_one = [case for case in of_one if options.only in str(case)][: options.skimmed // 5]
            for case, skim, why in depths.sweep([*of_one, *found][: options.skimmed], work):
                skims[skim] += 1
                if skim is depths.Skim.WORSE:
                    wrong += 1
                    print(f"WRONG skim of {case}: {why}", flush=True)
    print(*(f"skim: {skim}: {skims[skim]}" for skim in depths.Skim), sep="\n", end="\n\n")
    print(salvaging.table(salvages), end="\n\n")
    print(table(counts, options.etcd))
    for kind, count in (+undetectable).most_common():
        print(f"undetectable: {kind}: {count}")
    print(f"{counts.total()} cases, {wrong} with a wrong outcome; etcd opened {opened} of the snapshots")
    return int(wrong > 0)


if __name__ == "__main__":
    sys.exit(main())

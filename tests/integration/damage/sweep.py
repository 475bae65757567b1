"""Choose the cases, judge them, and let a real etcd open some of the results."""

import itertools
import random
from collections import defaultdict
from collections.abc import Iterator, Sequence
from pathlib import Path

from tests.integration.damage.cases import Case, cases
from tests.integration.damage.corpus import Corpus
from tests.integration.damage.judge import BUILT, Outcome, Verdict, judge, opens_in_etcd, preferred


def chosen(corpora: Sequence[Corpus], work: Path, seed: int, most: int | None = None) -> list[Case]:
    """All cases in random order. The first ones have each kind of damage equally often, alone and among three."""
    chance = random.Random(seed)  # noqa: S311 - test data
    groups = defaultdict(list)
    for corpus in corpora:
        for case in cases(corpus, preferred(corpus, work), seed):
            groups[case.kind, bool(case.others)].append(case)
    for group in groups.values():
        chance.shuffle(group)
    return [case for row in itertools.zip_longest(*groups.values()) for case in row if case][:most]


def sweep(found: Sequence[Case], work: Path, opened: int) -> Iterator[tuple[Case, Verdict, bool]]:
    """Yield each case, its verdict, and whether etcd has opened its snapshot, as it does for about ``opened``."""
    due = 0.0
    for case in found:
        verdict = judge(case, work)
        due += opened / len(found)
        if opens := due >= 0.5 and verdict.outcome in (Outcome.EQUAL, Outcome.NAMED):
            due -= 1
            if why := opens_in_etcd(case.corpus.series, work / BUILT):
                verdict = Verdict(Outcome.BROKEN, False, why)
        yield case, verdict, opens

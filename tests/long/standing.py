"""Where the long tests stand on the code of one checkout, and which of them are the stalest."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from enum import IntEnum
from pathlib import Path

from tests import product
from tests.long.cases import Case
from tests.long.record import Record


class State(IntEnum):
    """In the order in which tests run. One that fails on this very code must not use up every budget."""

    FAILED_ON_OTHER_CODE = 1
    NEVER_RUN = 2
    PASSED_ON_OTHER_CODE = 3
    FAILED_ON_THIS_CODE = 4
    PASSED_ON_THIS_CODE = 5

    def __str__(self) -> str:
        return self.name.lower().replace("_", " ")


class Standing:
    def __init__(self, cases: Sequence[Case], file: Path, root: Path) -> None:
        record = Record(file)
        program = product.digest("runbook", "schemas", "requirements.txt", root=root)[:12]
        self.code = {name: f"{program}-{product.digest(name, root=root)[:8]}" for name in {one.file for one in cases}}
        self.last = {case: record.last(case.test, case.variant, self.code[case.file]) for case in cases}

    def state(self, case: Case) -> State:
        last = self.last[case]
        if last is None:
            return State.NEVER_RUN
        if last.code == self.code[case.file]:
            return State.PASSED_ON_THIS_CODE if last.passed else State.FAILED_ON_THIS_CODE
        return State.PASSED_ON_OTHER_CODE if last.passed else State.FAILED_ON_OTHER_CODE

    def having(self, *states: State) -> list[Case]:
        return [case for case in self.last if self.state(case) in states]

    def pieces(self, *done: State) -> list[list[Case]]:
        """Return the tests in other states than these, the stalest first. A piece has equally stale tests of a file."""
        found = defaultdict(list)
        for case, last in self.last.items():
            if self.state(case) not in done:
                found[case.file, case.variant, case.at_once, self.state(case), last and last.code].append(case)
        return sorted(found.values(), key=self._staleness)

    def _staleness(self, piece: list[Case]) -> tuple:
        since = min(last.at if (last := self.last[case]) else 0 for case in piece)
        return self.state(piece[0]), since, -piece[0].at_once, not piece[0].kubernetes

    def report(self) -> Iterator[str]:
        for case, last in self.last.items():
            if last and not last.passed:
                yield f"failed on {last.commit}: {case}"
        passes = sorted((last for last in self.last.values() if last and last.passed), key=lambda last: last.at)
        for commit, number in Counter(last.commit for last in passes).items():
            yield f"passed on {commit}: {number}"
        others = ", ".join(f"{len(self.having(state))} {state}" for state in State if state < State.PASSED_ON_THIS_CODE)
        current = set(self.having(State.PASSED_ON_THIS_CODE))
        whole = self.code.keys() - {case.file for case in self.last if case not in current}
        counts = f"{len(whole)} of {len(self.code)} files and {len(current)} of {len(self.last)} tests"
        yield f"test-long: {counts} have passed on this code; {others}"

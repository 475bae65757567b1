"""The results of the long tests, one JSON object a line. All checkouts of a user append to the same file."""

from __future__ import annotations

import contextlib
import json
from collections import defaultdict
from dataclasses import asdict, dataclass
from pathlib import Path


@dataclass(frozen=True)
class Result:
    test: str
    variant: str
    passed: bool
    code: str
    """The digest of the product and of the test's file."""
    commit: str
    at: float
    seconds: float


def add(file: Path, result: Result) -> None:
    """Append a result in one write. The newline comes first, so that a torn line does not spoil the next one."""
    with file.open("a") as out:
        out.write("\n" + json.dumps(asdict(result)))


class Record:
    def __init__(self, file: Path) -> None:
        self._results: dict[tuple[str, str], list[Result]] = defaultdict(list)
        for line in file.read_text().splitlines() if file.exists() else ():
            with contextlib.suppress(ValueError, TypeError):  # it is a cache: that test runs again
                result = Result(**json.loads(line))
                self._results[result.test, result.variant].append(result)

    def last(self, test: str, variant: str, code: str) -> Result | None:
        """Return the test's last result on this code, or else on any code."""
        results = self._results[test, variant]
        return next(reversed([one for one in results if one.code == code] or results), None)

"""The sum of several sessions of pytest in one plain last line: N passed, N failed, N skipped.

``python -m tests.support.total DIRECTORY`` adds up all result files (``--junitxml``) there.
Above that line, it lists the most expensive files. It exits with 1 if a test failed, or if no test ran.
"""

import sys
from collections import Counter
from pathlib import Path
from xml.etree import ElementTree

from tests.support.costs import list_most_expensive, read_costs


def count_results(directory: Path) -> Counter[str]:
    """How many tests passed, failed, could not be run, were skipped."""
    found: Counter[str] = Counter()
    for path in directory.glob("*.xml"):
        for suite in ElementTree.parse(path).getroot().iter("testsuite"):  # noqa: S314 - pytest's own file
            told = {key: int(suite.get(key, 0)) for key in ("tests", "failures", "errors", "skipped")}
            found["failed"] += told["failures"]
            found["errors"] += told["errors"]
            found["skipped"] += told["skipped"]
            found["passed"] += told["tests"] - told["failures"] - told["errors"] - told["skipped"]
    return found


def line(found: Counter[str]) -> str:
    """One line; what could not be run has failed."""
    return f"{found['passed']} passed, {found['failed'] + found['errors']} failed, {found['skipped']} skipped"


def main() -> None:
    """Print the table and the line."""
    directory = Path(sys.argv[1])
    found = count_results(directory)
    print(*list_most_expensive(read_costs(directory)), sep="\n")
    print(line(found))
    sys.exit(bool(found["failed"] or found["errors"] or not found["passed"]))


if __name__ == "__main__":
    main()

"""Print the coverage by package: ``python -m tools.coverage_table FILE``, where FILE is coverage's report as JSON."""

import json
import sys
from collections import Counter
from pathlib import Path

KINDS = ("statements", "branches")


def by_package(report: Path) -> dict[str, Counter[str]]:
    """Of each package: how many statements and branches it has, and how many of them ran."""
    found: dict[str, Counter[str]] = {}
    for path, file in json.loads(report.read_text())["files"].items():
        has = file["summary"]
        for package in (Path(path).parts[1].removesuffix(".py"), "total"):
            found.setdefault(package, Counter()).update(
                {
                    "statements": has["num_statements"],
                    "statements run": has["covered_lines"],
                    "branches": has["num_branches"],
                    "branches run": has["covered_branches"],
                }
            )
    return found


def lines(found: dict[str, Counter[str]]) -> list[str]:
    """The table, with the total at the end."""
    names = [*sorted(found.keys() - {"total"}), "total"]
    rows = [[name, *(f"{found[name][f'{k} run'] / (found[name][k] or 1):.1%}" for k in KINDS)] for name in names]
    return [f"{name:12} {lines:>10} {branches:>10}" for name, lines, branches in [["package", *KINDS], *rows]]


if __name__ == "__main__":
    print("\n".join(lines(by_package(Path(sys.argv[1])))))

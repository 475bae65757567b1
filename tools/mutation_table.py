"""Print the results of mutmut by module: ``python -m tools.mutation_table DIRECTORY``. Exits with 1 below the goal.

A timeout does not count as killed, and equivalent mutants count as survivors. ``pyproject.toml`` has the exclusions.
"""

import json
import sys
from collections import Counter
from pathlib import Path

GOAL = 0.9
VERDICTS = {1: "killed", 3: "killed"} | dict.fromkeys((24, -24, 36, 152, 255), "timeout")
"""By mutmut's exit code for a mutant."""


def main(directory: Path) -> int:
    """Print one line for each module."""
    shares = []
    for file in sorted(directory.rglob("*.py.meta")):
        found = Counter(
            VERDICTS.get(code, "survived") for code in json.loads(file.read_text())["exit_code_by_key"].values()
        )
        if found:
            shares.append(found["killed"] / found.total())
            counts = ", ".join(f"{found[verdict]} {verdict}" for verdict in ("killed", "timeout", "survived"))
            print(f"{file.stem:20}{shares[-1]:7.1%}  {counts}")
    return int(min(shares, default=0) < GOAL)


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1])))

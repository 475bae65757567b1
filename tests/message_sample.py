"""Draw 70 messages for strangers to read: errors, findings and problems of plans, whole, as the program prints them.

``pytest -p tests.message_sample`` keeps one real message from each place in the program that the tests reach; ``make
coverage`` does that. ``python -m tests.message_sample SEED`` prints the sample. The seed is the commit's hash.
"""

from __future__ import annotations

import random
import shutil
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

ROOT = Path(__file__).parents[1]
KEPT = ROOT / ".cache/messages"
SIZE = 70


def pytest_sessionstart(session: pytest.Session) -> None:
    """Watch the three kinds of messages."""
    from runbook.base.errors import RunbookError
    from runbook.model.finding import Finding
    from runbook.planfile.problems import Problem

    if not hasattr(session.config, "workerinput"):
        shutil.rmtree(KEPT, ignore_errors=True)
    KEPT.mkdir(parents=True, exist_ok=True)
    _watch(RunbookError, lambda error: f"Error: {error}")
    _watch(Problem, str)
    _watch(
        Finding,
        lambda f: f"{f.severity} [{f.reference}] {f.host or 'plan'}: {f.saw}\n  do: {f.do}" * (f.severity != "ok"),
    )


_seen: dict[str, str] = {}


def _watch(kind: Any, shown: Callable[[Any], str]) -> None:
    create = kind.__init__

    def __init__(self: Any, *args: Any, **more: Any) -> None:
        create(self, *args, **more)
        frame = sys._getframe(1)
        while frame.f_back and (
            frame.f_code.co_name == "__init__" or frame.f_globals["__name__"] == "runbook.checks.base"
        ):
            frame = frame.f_back
        place = f"{frame.f_globals['__name__']}:{frame.f_lineno}"
        if place.startswith("runbook.") and place not in _seen and (text := shown(self)):
            _seen[place] = text

    kind.__init__ = __init__


def pytest_sessionfinish() -> None:
    """Write the messages of this process."""
    for place, text in _seen.items():
        (KEPT / place).write_text(text, errors="replace")


if __name__ == "__main__":
    files = sorted(KEPT.iterdir())
    print(f"{SIZE} of {len(files)} messages")
    for number, file in enumerate(random.Random(sys.argv[1]).sample(files, SIZE), 1):  # noqa: S311 - a sample
        print(f"\n## {number}\n{file.read_text()}")

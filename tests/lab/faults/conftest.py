"""One test a row: what is broken, where, and how it must end. ``make test-faults`` prints them as a table.

A row's docstring has two parts, ``what is broken | where``; its outcome is what the test hands to ``row.ended``.
"""

import json
import os
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from runbook.lab import Lab
from tests.lab.conftest import make_whole
from tests.lab.faults.rows import Row

NAME = f"flt{os.getpid()}"
Fresh = Callable[..., Row]
"""Boots a lab of a row's own."""


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """All of them are rows on a lab."""
    for item in items:
        if item.path.is_relative_to(Path(__file__).parent):
            item.add_marker(pytest.mark.lab)


@pytest.fixture(scope="module")
def faulty_lab() -> Iterator[Lab]:
    """Three nodes for the rows of one file."""
    lab = Lab.up(NAME, nodes=3)
    try:
        yield lab
    finally:
        lab.down()


def told(row: Row, began: float, request: pytest.FixtureRequest) -> None:
    """The row's line of the table."""
    what, _, where = (request.function.__doc__ or "").strip().rstrip(".").partition(" | ")
    line = {"row": what, "where": where, "outcome": row.outcome, "seconds": round(time.monotonic() - began, 1)}
    if table := os.environ.get("RUNBOOK_FAULTS_TABLE"):
        with open(table, "a", encoding="utf-8") as file:
            at = [request.node.path.name, request.function.__code__.co_firstlineno]
            file.write(json.dumps({**line, "test": request.node.nodeid, "at": at}) + "\n")


@pytest.fixture
def row(faulty_lab: Lab, tmp_path: Path, request: pytest.FixtureRequest) -> Iterator[Row]:
    """A healthy lab, a new snapshot, a plan; afterwards the row's line of the table."""
    make_whole(faulty_lab)
    made = Row(faulty_lab, tmp_path)
    began = time.monotonic()
    yield made
    told(made, began, request)
    if made.outcome:
        made.clean()
        make_whole(faulty_lab)
    else:  # a row that failed may leave anything behind, a lock first of all: the next one begins on a new lab
        faulty_lab.down()
        Lab.up(NAME, nodes=3)


@pytest.fixture
def fresh(tmp_path: Path, request: pytest.FixtureRequest) -> Iterator[Fresh]:
    """The same on a lab of the row's own, which it may spoil: `fresh(disk=…, wal_dir=…)`, once."""
    made: list[Row] = []
    began = time.monotonic()

    def up(**options: Any) -> Row:
        made.append(Row(Lab.up(f"{NAME}f", nodes=3, **options), tmp_path))
        return made[0]

    yield up
    if made:
        told(made[0], began, request)
    Lab(f"{NAME}f").down()

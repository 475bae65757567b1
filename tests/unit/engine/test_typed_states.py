"""States and triggers are types, and only the engine moves a run."""

import ast
from pathlib import Path

import pytest
from mypy import api as mypy

import runbook

SOURCE = Path(runbook.__file__).parent
MISSPELT = """\
from runbook.engine.lifecycle import RunMachine
from runbook.plan.run_status import RunStatus, Trigger
def move(machine: RunMachine) -> None:
    machine.fire(Trigger.HALT)
    machine.fire("hlat")
    machine.fire(Trigger.HLAT)
    machine.halted_from = RunStatus.OUTAGE
    machine.halted_from = "outgae"
    print(machine.status is RunStatus.OUTGAE)
"""


@pytest.mark.slow
def test_a_misspelt_state_or_trigger_fails_mypy(tmp_path, monkeypatch):
    monkeypatch.setenv("MYPYPATH", str(SOURCE.parent))
    options = ["--config-file", "", "--follow-imports", "silent", "--cache-dir", str(tmp_path)]
    report, _, _ = mypy.run([*options, "--command", MISSPELT])
    assert [int(line.split(":")[1]) for line in report.splitlines() if ": error:" in line] == [5, 6, 8, 9], report


def test_only_the_engine_fires_a_transition():
    moves = {"fire", "try_to_finish", "try_to_undo"}
    packages = set()
    for path in SOURCE.rglob("*.py"):
        text = path.read_text()
        nodes = ast.walk(ast.parse(text)) if any(f".{move}(" in text for move in moves) else ()
        if any(isinstance(node, ast.Attribute) and node.attr in moves for node in nodes):
            packages.add(path.relative_to(SOURCE).parts[0])
    assert packages == {"engine"}

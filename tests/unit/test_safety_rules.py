"""Every safety rule is tested on every way of replacing data, or ``safety_rules.yaml`` says why it does not apply."""

import importlib
import subprocess
import sys
from pathlib import Path

import click
import pytest
import yaml

import runbook.restore
from runbook.cli.main import cli
from runbook.plan.procedure import Procedure

HERE = Path(__file__).parent
TABLE = yaml.safe_load((HERE / "safety_rules.yaml").read_text())


def list_procedures():
    """Return the names of the procedures that put data in place. A repair builds its procedure for each plan."""
    package = Path(runbook.restore.__file__).parent
    names = set()
    for file in package.rglob("procedure.py"):
        module = importlib.import_module(".".join(file.relative_to(package.parents[1]).with_suffix("").parts))
        names |= {value.name for value in vars(module).values() if isinstance(value, Procedure)}
    return names


def list_options():
    """Return the options of the commands that replace data, except those that are known to open no path."""
    return {
        f"{verb} {option}"
        for verb in ("run", "resume", "rollback")
        for parameter in cli.get_command(click.Context(cli), verb).params
        for option in (*parameter.opts, *parameter.secondary_opts)
        if option.startswith("--") and option not in TABLE["other options"]
    }


def test_each_procedure_and_each_option_belongs_to_a_path():
    placed = {entry for entries in TABLE["paths"].values() for entry in entries}
    assert placed == list_procedures() | list_options(), "name it under a path, and add a new path to every rule"


@pytest.mark.parametrize("rule", TABLE["rules"])
def test_a_rule_has_a_test_or_a_reason_for_each_path(rule):
    cells = TABLE["rules"][rule]
    assert list(cells) == list(TABLE["paths"])
    for path, cell in cells.items():
        assert list(cell) in (["test"], ["because"]), path
        assert all(cell.values()), path


@pytest.mark.slow
def test_the_named_tests_exist():
    named = {cell["test"] for cells in TABLE["rules"].values() for cell in cells.values() if "test" in cell}
    collect = [sys.executable, "-m", "pytest", "--collect-only", "-q", "-m", "", "-p", "no:cacheprovider", *named]
    collected = subprocess.run(collect, cwd=HERE, capture_output=True, text=True, check=False)
    assert collected.returncode == 0, collected.stdout + collected.stderr

"""Check plan files for errors, offline."""

import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import click

from runbook.base.layout import Screen
from runbook.base.text import as_json, visible
from runbook.cli.options import OUTPUT
from runbook.plan.file import load as planfile
from runbook.plan.file.problems import Problem
lazy from runbook.operate.advice.ignored_checks import why_not_ignorable


def find_problems(paths: Sequence[Path]) -> tuple[list[Problem], list[Problem]]:
    """Return all errors and all warnings of all plans."""
    problems: list[Problem] = []
    for path in paths:
        problems += planfile.validate(path, check_secrets=True, why_not_ignorable=_why_not_ignorable)
    errors = [problem for problem in problems if not problem.warning]
    warnings = [problem for problem in problems if problem.warning]
    return errors, warnings


def _why_not_ignorable(reference: str) -> str | None:
    """Return why this check cannot be ignored; None if it can be.

    Passing on the lazy name itself would load the steps and the checks, even for a plan that names no check.
    """
    return why_not_ignorable(reference)


def _problem_as_json(problem: Problem) -> dict[str, Any]:
    """Return a problem for programs. Only one with this machine has a reference; others are ``plan-invalid``."""
    fields = dict(vars(problem))
    if not problem.reference:
        del fields["reference"]
    return fields | {"text": str(problem)}


@click.command(epilog="Example: runbook validate plan.yaml")
@click.argument("plans", nargs=-1, required=True, type=click.Path(path_type=Path))
@OUTPUT
def validate(plans: tuple[Path, ...], output: str) -> None:
    """Check plan files, and report every error with its line number. This command does not connect to any host."""
    errors, warnings = find_problems(plans)
    if output == "json":
        document = {
            "valid": not errors,
            "errors": [_problem_as_json(error) for error in errors],
            "warnings": [_problem_as_json(warning) for warning in warnings],
        }
        click.echo(as_json(document, 2))
    else:
        for problem in (*errors, *warnings):
            click.echo(visible("\n".join(Screen.current().wrap(str(problem)))), err=True)
        invalid_files = {error.file for error in errors}
        for plan in plans:
            if str(plan) not in invalid_files:
                click.echo(f"{plan}: valid")
    sys.exit(2 if errors else 0)

"""The program's source code, parsed."""

import ast
from functools import cache
from pathlib import Path

import runbook

PACKAGE = Path(runbook.__file__).parent


@cache
def modules() -> dict[str, ast.Module]:
    """Return all modules, by their path in the package."""
    return {str(path.relative_to(PACKAGE)): ast.parse(path.read_text()) for path in sorted(PACKAGE.rglob("*.py"))}


@cache
def functions() -> list[tuple[str, ast.FunctionDef]]:
    """Return all functions and methods, each with the path of its module."""
    return [(name, n) for name, tree in modules().items() for n in ast.walk(tree) if isinstance(n, ast.FunctionDef)]

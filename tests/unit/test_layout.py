"""Rules about the shape of the code that no linter holds."""

from __future__ import annotations

import ast
import sys

from tests.support.source import PACKAGE, functions, modules


def test_the_top_has_only_packages() -> None:
    assert {path.name for path in PACKAGE.iterdir() if path.is_file()} == {"__init__.py", "__main__.py", "py.typed"}


def test_the_flow_of_a_restore_passes_at_most_six_parameters() -> None:
    for name, function in functions():
        taken = {arg.arg for arg in (*function.args.args, *function.args.kwonlyargs)} - {"self", "cls"}
        assert len(taken) <= 6 or not name.startswith(("engine/", "restore/", "view/")), (name, function.name)


def test_a_host_of_the_lab_needs_only_the_standard_library_and_yaml() -> None:
    """The kubelet's stand-in must read any manifest that a person writes, so it has a real YAML parser."""
    imported = set()
    for name, tree in modules().items():
        for node in ast.walk(tree) if name.startswith("lab/guest/") else ():
            if isinstance(node, ast.Import):
                imported |= {(name, alias.name) for alias in node.names}
            elif isinstance(node, ast.ImportFrom) and not str(node.module).startswith("runbook.lab.guest"):
                imported.add((name, str(node.module)))
    others = {(name, module) for name, module in imported if module.partition(".")[0] not in sys.stdlib_module_names}
    assert others == {("lab/guest/kubelet.py", "yaml")}

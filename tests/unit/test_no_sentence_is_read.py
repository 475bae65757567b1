"""No code reads a sentence: with every word of every message replaced, the program does the same."""

from __future__ import annotations

import ast
import re
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support import scrambled
from tests.support.source import modules

ROOT = Path(__file__).parents[2]


def played(*words: str) -> list[str]:
    argv = [sys.executable, "-m", scrambled.__name__, *words]
    return subprocess.run(argv, cwd=ROOT, stdout=subprocess.PIPE, text=True, check=True).stdout.splitlines()


@pytest.mark.slow
def test_with_other_words_the_program_does_the_same() -> None:
    plain = played()
    assert any("bump-too-small" in line for line in plain)
    assert played("other words") == plain


@pytest.mark.slow
def test_the_words_are_really_replaced() -> None:
    change = "from tests.support import scrambled; scrambled.scramble('x');"
    title = "from runbook.procedures.kubeadm.steps.outage import StopEtcd; print(StopEtcd.title())"
    argv = [sys.executable, "-c", change + title]
    said = subprocess.run(argv, cwd=ROOT, stdout=subprocess.PIPE, text=True, check=True).stdout
    assert not {"stop", "etcd", "every", "until", "container"} & set(said.lower().split())


SEARCHES = {"startswith", "endswith", "partition", "rpartition", "split", "removeprefix", "removesuffix", "replace"}
SEARCHES |= {"find", "index", "count", "compile", "search", "match", "fullmatch", "sub", "findall", "finditer"}
READERS = {
    "base/redaction/forms.py": (1, "PEM"),
    "checks/preflight/client_access.py": (4, "openssl and etcdctl"),
    "checks/preflight/distribution.py": (3, "a script's lines of kind and name"),
    "checks/preflight/members.py": (1, "etcdctl"),
    "checks/preflight/snapshot_integrity.py": (1, "a placeholder in a script"),
    "cli/colour.py": (1, "the labels of an error, only to make them bold"),
    "cluster/container_logs.py": (3, "etcd and kube-apiserver"),
    "cluster/member_view.py": (1, "etcd"),
    "diagnose/collect.py": (2, "the mark that a script leaves where it cuts a log"),
    "discovery/snapshot_argument.py": (2, "stat"),
    "hosts/login.py": (1, "paramiko"),
    "model/timeouts.py": (2, "etcdctl and kubectl"),
    "planfile/yaml_tree.py": (1, "PyYAML"),
    "procedures/kubeadm/proof.py": (1, "etcd"),
    "snapshots/stores/bucket_errors.py": (5, "obstore"),
    "snapshots/stores/host.py": (2, "strerror"),
}
"""All places that search for two words or more: how many there are in a module, and whose words they are."""


def searches_for_words(node: ast.AST) -> bool:
    if isinstance(node, ast.Compare):
        operands = [node.left, *node.comparators]
    elif isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute) and node.func.attr in SEARCHES:
        operands = node.args[:1]
    else:
        return False
    values = (part.value for operand in operands for part in ast.walk(operand) if isinstance(part, ast.Constant))
    return any(isinstance(value, str) and re.search(r"[A-Za-z]{2} [a-z]{2}", value) for value in values)


@pytest.mark.slow
def test_only_listed_places_search_for_words() -> None:
    """Covers the packages that the runs above do not reach."""
    found = {name: sum(map(searches_for_words, ast.walk(tree))) for name, tree in modules().items()}
    readers = {name: number for name, number in found.items() if number and not name.startswith("lab/")}
    assert readers == {name: number for name, (number, _) in READERS.items()}

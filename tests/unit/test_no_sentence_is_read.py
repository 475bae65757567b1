"""No code reads a sentence: with every word of every message replaced, the program does the same."""

from __future__ import annotations

import ast
import os
import re
import subprocess
import sys

import pytest

from tests.scrambled import ROOT, environment
from tests.support.source import modules

PLAIN = {name: value for name, value in os.environ.items() if name != "PYTHONPYCACHEPREFIX"}
"""The environment with the program's own words, even if this test runs scrambled."""


@pytest.fixture(scope="module")
def scrambled(tmp_path_factory: pytest.TempPathFactory) -> dict[str, str]:
    """An environment with a cache of its own: other tests may be reading the shared one."""
    return environment(tmp_path_factory.mktemp("scrambled"))


def printed(env: dict[str, str], *arguments: str) -> str:
    argv = [sys.executable, *arguments]
    return subprocess.run(argv, cwd=ROOT, env=env, stdout=subprocess.PIPE, text=True, check=True).stdout


@pytest.mark.slow
def test_with_other_words_the_program_does_the_same(scrambled: dict[str, str]) -> None:
    plain, other = (printed(env, "-m", "tests.support.stories").splitlines() for env in (PLAIN, scrambled))
    assert any("bump-too-small" in line for line in plain)
    assert other == plain


@pytest.mark.slow
def test_the_words_are_really_replaced(scrambled: dict[str, str]) -> None:
    title = "from runbook.procedures.kubeadm.steps.outage import StopEtcd; print(StopEtcd.title())"
    plain, other = (printed(env, "-c", title).split() for env in (PLAIN, scrambled))
    assert len(plain) == len(other) > 3
    assert not set(plain) & set(other)


SEARCHES = {"startswith", "endswith", "partition", "rpartition", "split", "removeprefix", "removesuffix", "replace"}
SEARCHES |= {"find", "index", "count", "compile", "search", "match", "fullmatch", "sub", "findall", "finditer"}
READERS = {
    "base/redaction/forms.py": (1, "PEM"),
    "checks/preflight/client_access.py": (4, "openssl and etcdctl"),
    "checks/preflight/distribution.py": (3, "a script's lines of kind and name"),
    "checks/preflight/members.py": (1, "etcdctl"),
    "checks/preflight/snapshot_integrity.py": (1, "a placeholder in a script"),
    "cluster/container_logs.py": (3, "etcd and kube-apiserver"),
    "cluster/member_view.py": (1, "etcd"),
    "diagnose/collect.py": (1, "the mark that a script leaves where it cuts a log"),
    "discovery/snapshot_argument.py": (2, "stat"),
    "discovery/stored_nodes.py": (1, "stat"),
    "hosts/fabric_login.py": (1, "paramiko"),
    "hosts/login.py": (1, "ssh"),
    "hosts/ssh_errors.py": (8, "ssh"),
    "model/host_fault.py": (4, "strerror"),
    "model/timeouts.py": (2, "etcdctl and kubectl"),
    "planfile/yaml_tree.py": (1, "PyYAML"),
    "procedures/kubeadm/proof.py": (1, "etcd"),
    "snapshots/stores/bucket_errors.py": (6, "obstore"),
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

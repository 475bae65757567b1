"""No code reads one of our own messages: each module that searches for words is listed, with their author."""

from __future__ import annotations

import ast
import re

import pytest

from tests.support.source import modules

SEARCHES = {"startswith", "endswith", "partition", "rpartition", "split", "removeprefix", "removesuffix", "replace"}
SEARCHES |= {"find", "index", "count", "compile", "search", "match", "fullmatch", "sub", "findall", "finditer"}
READERS = {
    "backup/follow/member.py": "openssl and etcdctl",
    "base/redaction/forms.py": "PEM",
    "checks/preflight/client_access.py": "openssl and etcdctl",
    "checks/preflight/distribution.py": "a script's lines of kind and name",
    "checks/preflight/members.py": "etcdctl",
    "checks/preflight/snapshot_integrity.py": "a placeholder in a script",
    "supervisors/kubeadm/new_manifests.py": "kubeadm",
    "supervisors/log_lines.py": "etcd and kube-apiserver",
    "supervisors/static_pods/observer/__init__.py": "crictl",
    "survey/analyzers/services.py": "the kubelet",
    "survey/analyzers/api.py": "kube-apiserver",
    "survey/causes/certificates.py": "kube-apiserver",
    "survey/logs.py": "etcd and Kubernetes",
    "cluster/admission.py": "kube-apiserver",
    "survey/collectors/api.py": "kubectl",
    "survey/collectors/damaged_objects.py": "kube-apiserver",
    "survey/collectors/nodes.py": "kube-apiserver",
    "cluster/etcd.py": "etcd",
    "diagnose/collect.py": "the mark that a script leaves where it cuts a log",
    "discovery/snapshot_argument.py": "stat",
    "discovery/stored_nodes.py": "stat",
    "hosts/fabric_login.py": "paramiko",
    "hosts/login_errors.py": "ssh",
    "hosts/ssh_errors.py": "ssh",
    "model/host_fault.py": "strerror",
    "model/timeouts.py": "etcdctl and kubectl",
    "model/trouble.py": "sudo",
    "model/known_answers.py": "the shell and Go's runtime",
    "planfile/yaml_tree.py": "PyYAML",
    "procedures/etcd/member_probes.py": "etcd",
    "runs/migrations.py": "0.1.0, which stored no code for a refusal",
    "stores/bucket_errors.py": "obstore",
    "stores/host.py": "strerror",
    "view/installed_units.py": "the first line of the units that releases have installed",
}
"""All modules that search for two words or more, and whose words they are."""


def is_search_for_words(node: ast.AST) -> bool:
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
    found = {name for name, tree in modules().items() if any(map(is_search_for_words, ast.walk(tree)))}
    assert {name for name in found if not name.startswith("lab/")} == READERS.keys()

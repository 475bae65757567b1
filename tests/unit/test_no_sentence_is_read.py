"""No code reads one of our own messages: each module that searches for words is listed, with their author."""

import ast
import re

import pytest

from tests.support.source import modules

SEARCHES = {"startswith", "endswith", "partition", "rpartition", "split", "removeprefix", "removesuffix", "replace"}
SEARCHES |= {"find", "index", "count", "compile", "search", "match", "fullmatch", "sub", "findall", "finditer"}
READERS = {
    "backup/follow/member.py": "openssl and etcdctl",
    "base/redaction/forms.py": "PEM",
    "restore/checks/preflight/client_access.py": "openssl and etcdctl",
    "restore/checks/preflight/distribution.py": "a script's lines of kind and name",
    "restore/checks/preflight/members.py": "etcdctl",
    "restore/checks/preflight/snapshot_integrity.py": "a placeholder in a script",
    "control_plane/supervisors/kubeadm/new_manifests.py": "kubeadm",
    "control_plane/supervisors/log_lines.py": "etcd and kube-apiserver",
    "control_plane/supervisors/static_pods/observer/__init__.py": "crictl",
    "control_plane/facts/analyzers/services.py": "the kubelet",
    "control_plane/facts/analyzers/api.py": "kube-apiserver",
    "control_plane/facts/causes/certificates.py": "kube-apiserver",
    "control_plane/facts/logs.py": "etcd and Kubernetes",
    "hosts/programs/admission.py": "kube-apiserver",
    "control_plane/facts/collectors/api.py": "kubectl",
    "control_plane/facts/collectors/damaged_objects.py": "kube-apiserver",
    "control_plane/facts/collectors/nodes.py": "kube-apiserver",
    "control_plane/facts/collectors/services.py": "kube-apiserver",
    "hosts/programs/etcd.py": "etcd",
    "triage/bug_report/collect.py": "the mark that a script leaves where it cuts a log",
    "triage/plan_writing/snapshot_argument.py": "stat",
    "triage/plan_writing/stored_nodes.py": "stat",
    "hosts/fabric_login.py": "paramiko",
    "hosts/login_errors.py": "ssh",
    "hosts/ssh_errors.py": "ssh",
    "plan/host_fault.py": "strerror",
    "plan/timeouts.py": "etcdctl and kubectl",
    "plan/trouble.py": "sudo",
    "plan/known_answers.py": "the shell and Go's runtime",
    "plan/file/yaml_tree.py": "PyYAML",
    "restore/actions/member_probes.py": "etcd",
    "revert/apply/refusals.py": "kubectl and kube-apiserver",
    "engine/runs/migrations.py": "0.1.0, which stored no code for a refusal",
    "snapshots/stores/bucket_errors.py": "obstore",
    "snapshots/stores/host.py": "strerror",
    "backup/schedule/installed_units.py": "the first line of the units that releases have installed",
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

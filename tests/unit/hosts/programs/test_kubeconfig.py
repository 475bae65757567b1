"""A kubeconfig in kubeadm's layout is read without kubectl, and with the same result."""

import pytest

from runbook.hosts.commands import read_only_script
from runbook.hosts.programs.kubeadm_certificates import KUBECONFIG
from runbook.restore.checks.runner import run_locally

USUAL = """apiVersion: v1
clusters:
- cluster:
    certificate-authority-data: Y2E=
    server: https://cp1.invalid:6443
  name: prod
contexts:
- context:
    cluster: prod
    user: system:node:m1
  name: m1@prod
current-context: m1@prod
kind: Config
users:
- name: system:node:m1
  user:
    client-certificate-data: Y2VydA==
    client-key-data: S0VZ
"""


def read(file, without):
    shown = 'read_kubeconfig "$1"; echo $cluster $server $trusts $embedded "${named:+file $named}"'
    return run_locally(read_only_script(f"{KUBECONFIG}\n{without}() {{ false; }}\n{shown}", str(file))).out.split()


@pytest.mark.usefixtures("kubectl")
@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("", ""),
        ("users:", "preferences: {}\nusers:"),
        ("    user:", "    namespace: default\n    user:"),
        ("-data: Y2VydA==\n    client-key-data: S0VZ", ": own.pem\n    client-key: own.pem"),
    ],
)
def test_a_kubeconfig_is_read_without_kubectl_as_kubectl_reads_it(tmp_path, old, new):
    (file := tmp_path / "admin.conf").write_text(USUAL.replace(old, new))
    (tmp_path / "own.pem").touch()
    found = read(file, without="kubectl")
    assert found[:3] == ["prod", "https://cp1.invalid:6443", "Y2E="]
    assert found == read(file, without="awk")


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("S0VZ", "S0V"),
        ("    client-key-data: S0VZ\n", ""),
        ("current-context: m1", "current-context: m2"),
        ("cluster: prod", "cluster: test"),
        ("- name: system", "- name: other"),
        ("    server", "   server"),
        (":6443", ":6443 # old"),
        ("S0VZ\n", "S0VZ\noops\n"),
    ],
)
def test_an_unusual_kubeconfig_is_left_to_kubectl(tmp_path, old, new):
    (file := tmp_path / "admin.conf").write_text(USUAL.replace(old, new))
    assert read(file, without="kubectl") == []

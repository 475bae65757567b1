"""The check of a newcomer that has none of kubeadm's files."""

from __future__ import annotations

import pytest

from runbook.checks.repair.blank_hosts import BlankHosts
from runbook.lab.layout import Host
from runbook.lab.manifests import KUBERNETES, manifests
from runbook.model.finding import Finding, Severity
from runbook.model.step import Result, RunInputs
from runbook.supervisors.static_pods import blank_host
from tests.support.repair_plans import plan


def judged(kubeadm: str, kubelet: Result) -> list[Finding]:
    """The cluster has Kubernetes 1.31."""
    adding = plan("add: m2", 2)
    hosts = [Host(node.name, node.host, blank_host.address(node), False) for node in adding.nodes]
    pods = manifests(hosts[1], hosts)
    given = ("", "", pods["etcd.yaml"], pods["kube-apiserver.yaml"].replace(KUBERNETES, "v1.31.4"), "")
    answers = {
        "m1": (Result(0, "\n#runbook\n".join(given)),),
        "m2": (Result(0), Result(0, kubeadm), Result(0, "LoadState=loaded"), Result(1), kubelet),
    }
    return list(BlankHosts().judge(adding, RunInputs(run="r"), answers))


@pytest.mark.parametrize(("kubeadm", "kubelet"), [("v1.31.0", "v1.31.9"), ("v1.32.1", "v1.28.15"), ("devel", "devel")])
def test_versions_within_the_skew_policy_only_get_the_warning_about_the_keys(kubeadm: str, kubelet: str) -> None:
    (found,) = judged(kubeadm, Result(0, f"Kubernetes {kubelet}"))
    assert found.severity is Severity.WARNS


def test_a_kubelet_that_is_not_on_the_path_is_not_judged() -> None:
    (found,) = judged("v1.31.4", Result(127, "", "kubelet: not found"))
    assert found.severity is Severity.WARNS


@pytest.mark.parametrize(
    ("kubeadm", "kubelet", "words"),
    [
        ("v1.30.14", "v1.31.4", "kubeadm is 1.30"),
        ("v1.33.0", "v1.31.4", "kubeadm is 1.33"),
        ("v1.31.4", "v1.32.0", "kubelet is 1.32"),
        ("v1.31.4", "v1.27.16", "kubelet is 1.27"),
    ],
)
def test_a_version_outside_the_skew_policy_blocks(kubeadm: str, kubelet: str, words: str) -> None:
    (found,) = judged(kubeadm, Result(0, f"Kubernetes {kubelet}"))
    assert found.severity is Severity.BLOCKS
    assert words in found.saw
    assert "1.31" in found.do

"""Which field managers are deployment tools."""

import pytest

from runbook.plan.deployment_tools import find_tool


@pytest.mark.parametrize(
    ("manager", "tool"),
    [
        ("kubectl", "kubectl"),
        ("kubectl-client-side-apply", "kubectl"),
        ("kubectl.exe", "kubectl"),
        ("helm", "helm"),
        ("Helm", "helm"),
        ("helm-controller", "Flux"),
        ("kustomize-controller", "Flux"),
        ("argocd-controller", "Argo CD"),
        ("terraform-provider-helm_v2.17.0_x5", "Terraform"),
        ("HashiCorp", "Terraform"),
    ],
)
def test_a_tool_is_recognised_by_its_field_manager(manager, tool):
    assert find_tool(manager) == tool


@pytest.mark.parametrize("manager", ["", "manager", "longhorn-manager", "kube-controller-manager", "helm-operator"])
def test_a_controller_is_no_tool(manager):
    assert not find_tool(manager)

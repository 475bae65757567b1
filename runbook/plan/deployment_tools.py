"""Recognise the tools with which people deploy, by the field manager that the API server records for each write.

Any other manager may be a controller that keeps its records in an object. Labels are no evidence, because controllers
copy them. Unless a client names its manager, the API server takes the first word of the client's user agent.
"""

import re
from functools import lru_cache

HELM, KUBECTL, PULUMI = "helm", "kubectl", "Pulumi"
KUBERNETES_MANAGERS = ("kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubelet")

_MANAGERS = {
    KUBECTL: r"kubectl(-.+)?",
    HELM: r"helm",
    "Argo CD": r"argocd(-controller|-application-controller|-server)?",
    "Flux": r"flux|kustomize-controller|helm-controller",
    "Terraform": r"terraform(-provider-.+)?|hashicorp",
    PULUMI: r"pulumi-(resource-)?kubernetes(-.+)?",
    "Rancher Fleet": r"fleetagent",
    "kapp": r"kapp",
    "k9s": r"k9s",
    "a web console": r"mozilla",  # it passes on the user agent of a person's browser
    "runbook": r"runbook",
}
"""Case is ignored, because Helm writes a chart's objects as `helm`, and its own records as `Helm`."""
_PATTERNS = {tool: re.compile(rf"({names})(\.exe)?", re.IGNORECASE) for tool, names in _MANAGERS.items()}


@lru_cache(maxsize=1024)
def find_tool(manager: str) -> str:
    """Return the name of the deployment tool that writes as this field manager; "" if it is no known tool."""
    return next((tool for tool, pattern in _PATTERNS.items() if pattern.fullmatch(manager)), "")

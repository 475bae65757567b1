"""Recognise the add-ons that need attention in a restore: kube-proxy, network plugins, GitOps and autoscalers."""

import itertools
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence

from runbook.base.untrusted import Untrusted
from runbook.hosts.programs.kubernetes import parse_items

PART_OF = "app.kubernetes.io/part-of"
GITOPS = {"argocd": "Argo CD", "flux": "Flux"}
"""By the label that their manifests and Helm charts put on their Deployments."""
DAEMON_SETS = "/apis/apps/v1/daemonsets"
GITOPS_DEPLOYMENTS = f"/apis/apps/v1/deployments?labelSelector={PART_OF}+in+({','.join(GITOPS)})"

AUTOSCALERS = {
    "Cluster Autoscaler": ("cluster-autoscaler",),
    "Karpenter": ("karpenter",),
    "KEDA": ("keda-operator", "kedacore/keda"),
    "Vertical Pod Autoscaler": ("vpa-updater",),
}
CONTROLLERS = {
    "Argo CD": ("argocd", "argo-cd"),
    "Flux": ("fluxcd", "kustomize-controller"),
    "Rancher Fleet": ("rancher/fleet",),
    **AUTOSCALERS,
}
"""The tools that change a cluster by themselves, with the words by which a name or an image shows each."""
CONTROLLER_WORDS = [word.encode() for word in itertools.chain(GITOPS, *CONTROLLERS.values())]
"""A stored workload without any of these is none of them."""

_MANAGED_BY = {
    "Argo CD": ("argocd",),
    "Flux": ("fluxcd.io/", "kustomize-controller"),
    "Rancher Fleet": ("fleetagent", "fleet.cattle.io/"),
}
_CNI_DIRECTORY = re.compile(r"/cni(/net\.d|/bin)?/?$")
"""A network plugin installs its configuration or its program there on each host."""
_CNI_WITHOUT_THAT_MOUNT = ("weave-net",)
_NAME = re.compile(r"[a-z0-9][a-z0-9.-]{0,252}")


def _valid_items(text: str, kind: str) -> Iterator[tuple[str, str, Untrusted]]:
    """Yield namespace, name and object. The names are valid in Kubernetes, so a command can have them."""
    for item in parse_items(text, kind):
        metadata = item.child("metadata")
        namespace = metadata.text("namespace")
        name = metadata.text("name")
        if _NAME.fullmatch(namespace) and _NAME.fullmatch(name):
            yield namespace, name, item


def find_network_add_ons(text: str) -> tuple[list[str], list[str]]:
    """Return NAMESPACE/NAME of kube-proxy and of the network plugins in :data:`DAEMON_SETS`. Raises ParseError."""
    proxies = []
    plugins = []
    for namespace, name, item in _valid_items(text, "DaemonSetList"):
        volumes = item.optional_child("spec").optional_child("template").optional_child("spec").children("volumes")
        paths = [volume.optional_child("hostPath").text("path", "") for volume in volumes]
        if "kube-proxy" in (name, item.child("metadata").optional_child("labels").text("k8s-app", "")):
            proxies.append(f"{namespace}/{name}")
        elif name in _CNI_WITHOUT_THAT_MOUNT or any(map(_CNI_DIRECTORY.search, paths)):
            plugins.append(f"{namespace}/{name}")
    return proxies, plugins


def find_gitops_tools(text: str) -> list[str]:
    """Return NAMESPACE/TOOL of each installation in :data:`GITOPS_DEPLOYMENTS`, once. Raises ParseError."""
    installations = (
        (namespace, item.child("metadata").optional_child("labels").text(PART_OF, ""))
        for namespace, _, item in _valid_items(text, "DeploymentList")
    )
    return sorted({f"{namespace}/{tool}" for namespace, tool in installations if tool in GITOPS})


def find_managing_tools(marks: Iterable[str]) -> list[str]:
    """Return the GitOps tools that these names of labels, annotations and field managers show."""
    distinct = set(marks)
    return [tool for tool, words in _MANAGED_BY.items() if any(word in mark for mark in distinct for word in words)]


def identify_controller(name: str, labels: Mapping[str, str], images: Sequence[str]) -> str:
    """Return which of :data:`CONTROLLERS` a workload belongs to, or "".

    Only labels that name the workload count: a GitOps tool puts others on everything that it manages.
    """
    if tool := GITOPS.get(labels.get(PART_OF, "")):
        return tool
    naming = [labels.get(key, "") for key in (PART_OF, "app.kubernetes.io/name", "app", "k8s-app")]
    names = " ".join([name, *naming, *images])
    for tool, words in CONTROLLERS.items():
        if re.search(rf"\b({'|'.join(words)})\b", names):
            return tool
    return ""

"""Check that the static pods have the names that the steps look for.

The steps stop a component by removing its manifest, then wait until the runtime has no container and no pod of that
name. They would not see a pod with another name, and not wait for it.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from runbook.checks import concerns
from runbook.checks.static_pods.manifests import OnManifests
from runbook.hosts.commands import ssh_command
from runbook.model.finding import Finding
from runbook.model.plan import Node, Plan, Worker
from runbook.model.services import KUBE_SYSTEM
from runbook.supervisors.static_pods.manifest_files import FOUR, File
from runbook.supervisors.static_pods.pod_manifest import StaticPod


class PodNames(OnManifests, id="PodNames"):
    """The static pods have kubeadm's names, namespace and labels."""

    advice = "Use kubeadm's names in the manifest."

    def concerns(self, plan: Plan, place: Node | Worker) -> bool:
        """The hosts whose pods are stopped."""
        return (
            isinstance(place, Node)
            and bool(plan.pods(place) and concerns.stopped(plan, place))
            and not concerns.is_only_fenced(plan, place)
        )

    def host(self, plan: Plan, node: Node, found: Mapping[str, File]) -> Iterator[Finding]:
        """Require kubeadm's names in the manifests of those pods."""
        differ = []
        for name, program in FOUR.items():
            file = found.get(name) if program in concerns.stopped(plan, node) else None
            if file is not None and file.pod is not None and file.pod.main.program == program:
                odd = list(differences(file.pod, program))
                differ += [f"{name}: {', '.join(odd)}"] if odd else []
        if differ:
            edit = ssh_command(node, "vi", f"{node.paths.manifests}/{differ[0].partition(':')[0]}")
            yield self.blocks(node.name, "; ".join(differ), f"use kubeadm's names in the manifest: {edit}")
        else:
            yield self.ok(node.name, "the static pods have kubeadm's names, namespace and labels")


def differences(pod: StaticPod, component: str) -> Iterator[str]:
    """Yield each name that differs from kubeadm's: the name found, and the one that the steps look for."""
    wanted = (
        ("the pod's name", pod.name, component),
        ("the namespace", pod.namespace, KUBE_SYSTEM),
        ("the container's name", pod.container, component),
        ("the label `component`", pod.labels.get("component", ""), component),
        ("the label `tier`", pod.labels.get("tier", ""), "control-plane"),
    )
    for what, is_, looked_for in wanted:
        if is_ != looked_for:
            yield f"{what} is {is_ or 'missing'}, but must be {looked_for}"

"""The settings of the members, for the checks that judge them."""

from __future__ import annotations

from collections.abc import Mapping

from runbook.base import untrusted
from runbook.model.check import Answers, heard
from runbook.model.plan import Plan
from runbook.supervisors.static_pods import pod_manifest
from runbook.supervisors.static_pods.manifest_files import files


def etcd_pods(plan: Plan, answers: Answers, index: int = 0) -> Mapping[str, pod_manifest.StaticPod]:
    """Return the pod of each readable etcd.yaml, for other checks that use :func:`read_all`."""
    pods = {}
    for node, results in heard(answers, plan.nodes):
        try:
            found = files(results[index].out).get("etcd.yaml")
        except untrusted.ParseError:
            continue
        if found and found.pod:
            pods[node.name] = found.pod
    return pods

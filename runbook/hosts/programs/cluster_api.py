"""Cluster API's Cluster, which its controllers name on each Node. While it is paused, they replace no Machine."""

import json
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from runbook.base.pasting import format_command
from runbook.base.text import printable
from runbook.base.untrusted import Untrusted
from runbook.plan.finding import Finding

MANAGEMENT_CLUSTER = "the management cluster"


class ClusterApiCluster(NamedTuple):
    """The object in the management cluster. A kubelet can write any text into these names."""

    namespace: str
    name: str

    def pause_command(self, *, paused: bool) -> str:
        """Return the command that pauses or resumes it."""
        patch = json.dumps({"spec": {"paused": paused}}, separators=(",", ":"))
        object_words = (f"clusters.cluster.x-k8s.io/{self.name}", f"--namespace={self.namespace}")
        return format_command(t"kubectl patch {list(map(printable, object_words))} --type=merge -p {patch}")


def cluster_in_annotations(annotations: Untrusted) -> ClusterApiCluster | None:
    """Return the Cluster of a Node, if it has one. Raises ParseError."""
    namespace = annotations.text("cluster.x-k8s.io/cluster-namespace", "")
    name = annotations.text("cluster.x-k8s.io/cluster-name", "")
    return ClusterApiCluster(namespace, name) if namespace and name else None


def clusters_in_findings(findings: Iterable[Finding]) -> Iterator[ClusterApiCluster]:
    """Yield the Clusters that the responder was told to pause."""
    for finding in findings:
        match finding.data:
            case {"cluster_api": {"namespace": str(namespace), "name": str(name)}}:
                yield ClusterApiCluster(namespace, name)

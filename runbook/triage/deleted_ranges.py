"""Ask etcd how many keys the deletion of a range has removed. The log only names the range."""

from collections.abc import Sequence
from dataclasses import replace

from runbook.base.untrusted import ParseError, Untrusted, from_json
from runbook.control_plane.facts.records.etcd import ClusterFacts, NamespaceDeletion
from runbook.control_plane.facts.requests import etcdctl
from runbook.plan.step import Result, Target
from runbook.plan.transport import Hosts


def with_key_counts(cluster: ClusterFacts, hosts: Hosts, nodes: Sequence[Target]) -> ClusterFacts:
    """Add the size of each deleted range, if a member still has the revision before the deletion."""
    serving = {member.name for member in cluster.healthy_voters}
    target = next((target for target in nodes if target.name in serving), None)
    if not target:
        return cluster
    counted = (_count_keys(deletion, hosts, target) for deletion in cluster.deletions)
    return replace(cluster, deletions=tuple(counted))


def _count_keys(deletion: NamespaceDeletion, hosts: Hosts, target: Target) -> NamespaceDeletion:
    """A revision from the log may be an estimate, so the range must have become empty at exactly that revision."""
    if not deletion.range_start or deletion.revision < 2:
        return deletion
    keys = (deletion.range_start, deletion.range_end or "--from-key")
    if not (deletion.range_start.startswith("/") and "".join(keys).isprintable()):
        keys = ("/", "0")  # a command cannot name a zero byte, and all of Kubernetes' keys are in this range
    questions = [
        etcdctl(target, "get", *keys, f"--rev={revision}", "--keys-only", "--limit=1", "--consistency=s")
        for revision in (deletion.revision - 1, deletion.revision)
    ]
    before, after = map(_parse_count, hosts.ask({target.name: questions})[target.name])
    return replace(deletion, key_count=before) if before and after == 0 else deletion


def _parse_count(result: Result) -> int | None:
    try:
        return Untrusted(from_json(result.out, "etcdctl"), "etcd's answer").number("count", 0) if result.ok else None
    except ParseError:
        return None

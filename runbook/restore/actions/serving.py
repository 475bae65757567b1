"""Check, from one host's view, that the cluster serves on the data that a run left in place. Used by `finish`.

Read-only. After a "no", `finish` keeps everything: it might remove the last good copy of the data.
"""

from runbook.control_plane.supervisors.registry import supervisor
from runbook.hosts.programs import etcd, member_view
from runbook.hosts.programs.clients import etcdctl
from runbook.hosts.programs.commands import judge_exit_code
from runbook.hosts.programs.member_view import bind_judge
from runbook.plan.services import API_SERVER, COMPONENTS, ETCD
from runbook.plan.step import EMPTY_PROBE, Probe, Result, Target, probe
from runbook.restore.actions import data
from runbook.restore.actions.cluster import probe_api_ready

REQUEST_TIMEOUT = 8.0
"""Seconds for one question to etcd."""
RETRY_SECONDS = 5.0
"""Seconds for which a "no" is asked again: an API server may be busy for a moment."""


def probe_serves_restored(target: Target) -> Probe:
    """Return a probe that passes if the host serves the restored cluster.

    The manifests must be as saved, this run's data must be in place, etcd must answer, and the API server must be
    ready.
    """
    query = etcdctl(target, "endpoint", "status", "-w", "json", timeout=REQUEST_TIMEOUT, early=True)
    member_probe = probe(
        "etcd serves the restored cluster", query, bind_judge(_judge_restored_member, target), slow=True
    )
    return _combine_host_probes(
        target, supervisor(target).enabled(*COMPONENTS), data.probe_has_restored_data(target) & member_probe
    )


def probe_serves_old(target: Target) -> Probe:
    """Return a probe that passes if, after a rollback, the host serves the old cluster.

    The manifests and the old data must be in place, and the old cluster must answer.
    """
    query = etcdctl(target, "member", "list", "-w", "json", timeout=REQUEST_TIMEOUT, early=True)
    member_probe = probe("etcd serves the old cluster", query, bind_judge(_judge_old_cluster, target), slow=True)
    return _combine_host_probes(
        target, supervisor(target).config_present(), data.probe_has_old_data(target) & member_probe
    )


def probe_serves_any_data(target: Target) -> Probe:
    """Return a probe that passes if the host's etcd and API server work, whichever run has put the data in place."""
    query = etcdctl(target, "endpoint", "health", timeout=REQUEST_TIMEOUT, early=True)
    return _combine_host_probes(target, EMPTY_PROBE, probe("etcd serves", query, judge_exit_code, slow=True))


def _combine_host_probes(target: Target, config_probe: Probe, member_probe: Probe) -> Probe:
    api_probe = probe_api_ready(target) if target.runs_service(API_SERVER) else EMPTY_PROBE
    return (config_probe & (member_probe if target.runs_service(ETCD) else EMPTY_PROBE) & api_probe).within(
        RETRY_SECONDS
    )


def _judge_restored_member(target: Target, result: Result) -> str:
    """Judge ``endpoint status`` of this host alone. Members that joined the cluster since are allowed."""
    if not result.ok:
        return f"etcd does not answer: {result.tail(1)}"
    statuses = etcd.parse_endpoint_status(result.out)
    if len(statuses) != 1:
        return f"{len(statuses)} members answer for this host"
    status = statuses[0]
    (cluster_id, nodes_by_id) = member_view.planned_cluster(target)
    if status.cluster_id != cluster_id:
        return f"etcd serves cluster {status.cluster_id:x}, not the restored cluster, {cluster_id:x}"
    if status.member_id not in nodes_by_id or nodes_by_id[status.member_id].name != target.name:
        return f"the member {status.member_id:x} answers, not the restored member {target.name}"
    if status.errors:
        return f"etcd reports {'; '.join(status.errors)}"
    return "" if status.leader else "etcd has no leader"


def _judge_old_cluster(target: Target, result: Result) -> str:
    """Judge ``member list``: not the restored cluster, and most of the planned members are listed.

    A first node that lost its data starts a new, empty cluster, which is healthy.
    """
    if not result.ok:
        return f"etcd does not answer: {result.tail(1)}"
    member_list = etcd.parse_member_list(result.out)
    restored_cluster_id, _ = member_view.planned_cluster(target)
    if member_list.cluster_id == restored_cluster_id:
        return f"etcd still runs with the restored data (cluster ID {restored_cluster_id:x})"
    urls = {url for member in member_list.members for url in member.peer_urls}
    listed_nodes = [node for node in target.plan.members if urls & set(node.peer_urls)]
    if len(listed_nodes) <= len(target.plan.members) // 2:
        names = ", ".join(member.name or "(unstarted)" for member in member_list.members)
        return f"etcd does not serve the old cluster, but one with only the members {names}"
    return ""

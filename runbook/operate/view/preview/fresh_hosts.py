"""What the preview and the question say of a restore on new machines, where that differs from another restore."""

import posixpath
from dataclasses import asdict
from typing import Any

from runbook.base.text import listed
from runbook.control_plane.supervisors.kubeadm import new_machine, new_manifests
from runbook.plan.plan import Plan
from runbook.plan.step import Phase

PHASES = {
    Phase.PREPARE: "PREPARE: nothing is started yet",
    Phase.OUTAGE: "START: there is a barrier after each step",
    Phase.VERIFY: "VERIFY: the restored cluster serves",
}
KEPT = "If runbook replaces a file, it keeps the original until `runbook finish`."


def describe_changes(plan: Plan) -> list[tuple[str, str]]:
    """Return what the run does to the cluster besides the restore, with labels."""
    fresh_hosts = plan.required_fresh_hosts
    endpoint = f"{fresh_hosts.endpoint} stays: it must lead to the new machines"
    if fresh_hosts.changes_endpoint:
        endpoint = (
            f"{fresh_hosts.endpoint} replaces {fresh_hosts.old_endpoint}, in 3 ConfigMaps and on the plan's workers"
        )
    nodes = (
        f"{listed(fresh_hosts.remove_nodes)} are deleted, with their pods"
        if fresh_hosts.remove_nodes
        else "none is deleted"
    )
    rows = [("endpoint", endpoint), ("old Nodes", nodes)]
    if fresh_hosts.new_manifests:
        rows.append(("manifests", new_manifests.describe(fresh_hosts)))
    for entry in fresh_hosts.from_mirror_pods or ():
        subject = f"{entry.name} gets" if entry.is_component else f"the static pod {entry.name} is added, with"
        if entry.lists:
            rows.append(("mirror pod", f"{subject}: {entry.describe()}"))
    if fresh_hosts.quota_backend_bytes:
        rows.append(("quota", f"etcd gets --quota-backend-bytes={fresh_hosts.quota_backend_bytes}"))
    return rows


def list_written_files(plan: Plan) -> list[str]:
    """Return a line for each directory in which the run writes files, with their names."""
    names: dict[str, list[str]] = {}
    for directory, name in map(posixpath.split, new_machine.written_files(plan)):
        names.setdefault(directory, []).append(name)
    return [f"{directory}/: {' '.join(names[directory])}" for directory in sorted(names)]


def document(plan: Plan) -> dict[str, Any]:
    """Return the same for programs."""
    return asdict(plan.required_fresh_hosts) | {"files": new_machine.written_files(plan)}

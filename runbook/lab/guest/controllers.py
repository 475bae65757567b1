"""Stand-ins for kube-scheduler and kube-controller-manager: each holds its leader's lease, or waits for it.

Like the real ones, both end when they cannot keep the lease, and the kubelet restarts them. The controller manager has
only the node controller: a node with a lease older than 40 s becomes Unknown. (The real one also binds, deletes and
creates.)
"""

from __future__ import annotations

import secrets
import sys
import time
from typing import Any

from runbook.lab.guest import kernel
from runbook.lab.guest.apiserver import parse_flags
from runbook.lab.guest.kubeapi import Api, rfc3339
from runbook.lab.guest.kubeobjects import ready_condition
from runbook.lab.guest.wire import hostname

LEASES = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases"
NODE_LEASES = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases"
LEASE_DURATION = 15.0  # --leader-elect-lease-duration
RENEW_DEADLINE = 10.0  # --leader-elect-renew-deadline
RETRY_PERIOD = 2.0  # --leader-elect-retry-period
GRACE = 40.0  # --node-monitor-grace-period
LOOK_EVERY = 5.0  # --node-monitor-period
Json = dict[str, Any]


class Leader:
    """One candidate for a lease."""

    def __init__(self, api: Api, name: str) -> None:
        self.api = api
        self.name = name
        self.identity = f"{hostname()}_{secrets.token_hex(8)}"
        self.seen: tuple[str, float] = ("", 0.0)  # the holder's last renewal, and when we first saw it

    def try_once(self) -> bool:
        """Take or renew the lease; return whether it is ours. Raises OSError if the API server does not answer."""
        path = f"{LEASES}/{self.name}"
        status, lease = self.api.request("GET", path)
        if status not in (200, 404):
            raise OSError(f"lease: {lease.get('message', status)}")
        spec = lease.get("spec", {}) if status == 200 else {}
        holder = spec.get("holderIdentity") or ""
        renewed = spec.get("renewTime") or ""
        last_renewal, seen_at = self.seen
        if renewed != last_renewal:
            seen_at = time.monotonic()
            self.seen = (renewed, seen_at)
        # By our own clock since we saw it change, never by the holder's clock, like client-go.
        if holder not in ("", self.identity) and time.monotonic() - seen_at < LEASE_DURATION:
            return False
        body: Json = {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": {"name": self.name}}
        if status == 200:
            body["metadata"]["resourceVersion"] = lease["metadata"]["resourceVersion"]
        body["spec"] = {
            "holderIdentity": self.identity,
            "leaseDurationSeconds": int(LEASE_DURATION),
            "renewTime": rfc3339(micro=True),
        }
        return self.api.put(path, body)


class NodeMonitor:
    """Changes Ready to Unknown if a kubelet's lease has not changed for 40 s by our own clock, like the real one."""

    def __init__(self, api: Api) -> None:
        self.api = api
        self.seen: dict[str, tuple[str, float]] = {}  # node → its last renewal, and when we first saw it
        self.looked = 0.0

    def check_nodes(self) -> None:
        """Check all nodes, at most every five seconds."""
        if time.monotonic() - self.looked < LOOK_EVERY:
            return
        self.looked = time.monotonic()
        _, leases = self.api.request("GET", NODE_LEASES)
        renewed = {lease["metadata"]["name"]: lease["spec"].get("renewTime", "") for lease in leases.get("items", [])}
        _, nodes = self.api.request("GET", "/api/v1/nodes")
        for node in nodes.get("items", []):
            name = node["metadata"]["name"]
            last_renewal, _ = self.seen.get(name, ("?", 0.0))
            if last_renewal != renewed.get(name, ""):
                self.seen[name] = (renewed.get(name, ""), time.monotonic())
            _, seen_at = self.seen[name]
            if time.monotonic() - seen_at > GRACE and ready_condition(node) != "Unknown":
                self.mark_unknown(node)

    def mark_unknown(self, node: Json) -> None:
        """Mark a node as Unknown because its kubelet is silent."""
        for condition in node.get("status", {}).get("conditions", []):
            if condition.get("type") == "Ready":
                text = "Kubelet stopped posting node status."
                condition.update(
                    status="Unknown", reason="NodeStatusUnknown", message=text, lastTransitionTime=rfc3339()
                )
        self.api.request("PUT", f"/api/v1/nodes/{node['metadata']['name']}/status", node)


def run(name: str, kubeconfig: str) -> int:
    """Hold the lease and work until that fails, then return 1."""
    kernel.set_process_name(name)
    leader = Leader(Api(kubeconfig, timeout=5), name)
    monitor = NodeMonitor(leader.api)
    last_good = time.monotonic()
    was_leader = False
    while True:
        try:
            is_leader = leader.try_once()
            last_good = time.monotonic()
            if was_leader and not is_leader:
                print("leaderelection lost", flush=True)
                return 1
            if is_leader and not was_leader:
                print("became the leader", flush=True)
            was_leader = is_leader
            if was_leader and name == "kube-controller-manager":
                monitor.check_nodes()
        except OSError as error:
            print(f"error retrieving resource lock: {error}", flush=True)
            if time.monotonic() - last_good > RENEW_DEADLINE:
                print("leaderelection lost", flush=True)
                return 1
        time.sleep(RETRY_PERIOD)


def scheduler(argv: list[str]) -> int:
    """Run kube-scheduler."""
    return run("kube-scheduler", parse_flags(argv)["kubeconfig"])


def controller_manager(argv: list[str]) -> int:
    """Run kube-controller-manager."""
    return run("kube-controller-manager", parse_flags(argv)["kubeconfig"])


if __name__ == "__main__":
    sys.exit((scheduler if "scheduler" in sys.argv[0] else controller_manager)(sys.argv[1:]))

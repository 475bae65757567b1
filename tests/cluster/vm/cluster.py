"""A kubeadm cluster on the virtual machines, set up as the one of `tests/cluster/real` is, but for slow machines."""

from __future__ import annotations

import secrets
from collections.abc import Sequence
from typing import Any

import yaml

from runbook.lab.layout import Host
from tests.cluster.real import external_etcd
from tests.cluster.real.building import COMPONENTS, Parts, ensure
from tests.cluster.real.cluster import first_config, kubeadm, not_ready, operator_files, said
from tests.cluster.real.disks import POD_NETWORK_FILE, pod_network
from tests.cluster.real.lab import start_beside, wait
from tests.cluster.vm.disks import ensure_disks
from tests.cluster.vm.machines import Machines

PATCHES = "/root/patches"
LONG_LEASES = [
    {"name": "leader-elect-lease-duration", "value": "60s"},
    {"name": "leader-elect-renew-deadline", "value": "55s"},
    {"name": "leader-elect-retry-period", "value": "10s"},
]

# With etcd's default of one second, the busy members would keep losing their leader.
SLOW_ELECTIONS = [
    {"name": "heartbeat-interval", "value": "500"},
    {"name": "election-timeout", "value": "10000"},
]

SLOW_ETCD_CHECKS = [
    {"name": "etcd-healthcheck-timeout", "value": "30s"},
    {"name": "etcd-readycheck-timeout", "value": "30s"},
]


def create_cluster(machines: Machines, hosts: tuple[Host, ...]) -> None:
    """Build what is missing, boot these guests, and make a cluster of them.

    The cluster has only one API server, because three emulated control planes overload two cores. So if it has several
    members, etcd is external.
    """
    parts = ensure()
    built = ensure_disks(parts)
    with said("the guests boot"):
        machines.create(parts, built, hosts)
    (api_host,) = machines.api_hosts
    start_beside(machines, "tests.cluster.real.balancer", "6443", api_host.ip)
    for host in machines.hosts:
        _prepare(machines, host)
    init, cluster, kubelet, proxy = _init_config(parts, api_host)
    if not api_host.etcd:
        with said("the external etcd is set up"):
            cluster["etcd"] = external_etcd.set_up(machines, cluster, _run_slow_kubeadm, cgroup_driver="systemd")
    with said(f"kubeadm init on {api_host.name}"):
        _run_slow_kubeadm(machines, api_host, "init", [init, cluster, kubelet, proxy])
    operator_files(machines)
    with said("the node is Ready"):
        wait("the node is Ready", lambda: not not_ready(machines), 900, 5)


def _prepare(machines: Machines, host: Host) -> None:
    """Label etcd's empty disk, and write the pod network and the patches for kubeadm's manifests."""
    files = {POD_NETWORK_FILE: pod_network(host, machines.hosts)}
    for name in ("etcd", *COMPONENTS):
        files[f"{PATCHES}/{name}.yaml"] = _patient_probes(name)
    script = ["chmod 700 /var/lib/etcd", "restorecon -F /var/lib/etcd", f"mkdir {PATCHES}"]
    script += [f"cat > {path} << 'END'\n{text}\nEND" for path, text in files.items()]
    machines.exec(host.name, ["sh", "-e"], "\n".join(script) + "\n", check=True)


def _patient_probes(name: str) -> str:
    """Return a patch that keeps the kubelet from killing a slow program, and from probing it every second."""
    container = {
        "name": name,
        "startupProbe": {"failureThreshold": 180},
        "livenessProbe": {"periodSeconds": 60, "failureThreshold": 10},
    }
    if name != "kube-controller-manager":  # It has no readiness probe.
        container["readinessProbe"] = {"periodSeconds": 10}
    return yaml.safe_dump({"spec": {"containers": [container]}})


def _init_config(parts: Parts, host: Host) -> list[dict[str, Any]]:
    token = f"{secrets.token_hex(3)}.{secrets.token_hex(8)}"
    init, cluster, kubelet, proxy = first_config(parts, host, token, key=secrets.token_hex(32))
    cluster["encryptionAlgorithm"] = "ECDSA-P256"  # RSA keys take minutes to generate.
    cluster["etcd"]["local"]["extraArgs"] = SLOW_ELECTIONS
    cluster.setdefault("apiServer", {})["extraArgs"] = SLOW_ETCD_CHECKS
    cluster["controllerManager"] = {"extraArgs": LONG_LEASES}
    cluster["scheduler"] = {"extraArgs": LONG_LEASES}
    kubelet = {"apiVersion": kubelet["apiVersion"], "kind": kubelet["kind"], "cgroupDriver": "systemd"}
    return [init, cluster, kubelet, proxy]


def _run_slow_kubeadm(machines: Machines, host: Host, verb: str, config: Sequence[dict[str, Any]]) -> None:
    """Run kubeadm with the patches and with longer timeouts. ``config`` begins with an InitConfiguration."""
    init, *others = config
    waits = ("controlPlaneComponentHealthCheck", "kubeletHealthCheck", "kubernetesAPICall", "etcdAPICall")
    registration = init["nodeRegistration"] | {
        "imagePullPolicy": "Never",
        "kubeletExtraArgs": [{"name": "housekeeping-interval", "value": "60s"}],
    }
    slow = {
        "nodeRegistration": registration,
        "patches": {"directory": PATCHES},
        "timeouts": dict.fromkeys(waits, "15m"),
    }
    kubeadm(machines, host, verb, [init | slow, *others])

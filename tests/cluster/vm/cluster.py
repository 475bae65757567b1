"""A kubeadm cluster on a virtual machine, set up as the one of `tests/cluster/real` is, but for a slow machine."""

import secrets
from typing import Any

import yaml

from runbook.lab.layout import Host
from tests.cluster.real.building import COMPONENTS, Parts, ensure
from tests.cluster.real.cluster import first_config, kubeadm, not_ready, operator_files, said
from tests.cluster.real.disks import POD_NETWORK_FILE, pod_network
from tests.cluster.real.lab import start_beside, wait
from tests.cluster.vm.disks import HOSTS, ensure_disks
from tests.cluster.vm.machines import Machines

PATCHES = "/root/patches"
LONG_LEASES = [
    {"name": "leader-elect-lease-duration", "value": "60s"},
    {"name": "leader-elect-renew-deadline", "value": "55s"},
    {"name": "leader-elect-retry-period", "value": "10s"},
]

# etcd derives the timeout of its requests from the election timeout.
SLOW_ELECTIONS = [
    {"name": "heartbeat-interval", "value": "500"},
    {"name": "election-timeout", "value": "10000"},
]

SLOW_ETCD_CHECKS = [
    {"name": "etcd-healthcheck-timeout", "value": "30s"},
    {"name": "etcd-readycheck-timeout", "value": "30s"},
]


def create_cluster(machines: Machines) -> None:
    """Build what is missing, boot the guest, and make it a complete control plane."""
    parts = ensure()
    built = ensure_disks(parts)
    with said("the guest boots"):
        machines.create(parts, built, HOSTS)
    (host,) = machines.hosts
    start_beside(machines, "tests.cluster.real.balancer", "6443", host.ip)
    _prepare(machines, host)
    key = secrets.token_hex(32)
    token = f"{secrets.token_hex(3)}.{secrets.token_hex(8)}"
    with said(f"kubeadm init on {host.name}"):
        kubeadm(machines, host, "init", _init_config(parts, host, token, key))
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


def _init_config(parts: Parts, host: Host, token: str, key: str) -> list[dict[str, Any]]:
    init, cluster, kubelet, proxy = first_config(parts, host, token, key)
    cluster["encryptionAlgorithm"] = "ECDSA-P256"  # RSA keys take minutes to generate.
    cluster["etcd"]["local"]["extraArgs"] = SLOW_ELECTIONS
    cluster.setdefault("apiServer", {})["extraArgs"] = SLOW_ETCD_CHECKS
    cluster["controllerManager"] = {"extraArgs": LONG_LEASES}
    cluster["scheduler"] = {"extraArgs": LONG_LEASES}
    kubelet = {"apiVersion": kubelet["apiVersion"], "kind": kubelet["kind"], "cgroupDriver": "systemd"}
    return [_for_slow_machine(init), cluster, kubelet, proxy]


def _for_slow_machine(config: dict[str, Any]) -> dict[str, Any]:
    """Return the configuration of `init` with the patches and with longer timeouts."""
    waits = ("controlPlaneComponentHealthCheck", "kubeletHealthCheck", "kubernetesAPICall", "etcdAPICall")
    registration = config["nodeRegistration"] | {
        "imagePullPolicy": "Never",
        "kubeletExtraArgs": [{"name": "housekeeping-interval", "value": "60s"}],
    }
    return config | {
        "nodeRegistration": registration,
        "patches": {"directory": PATCHES},
        "timeouts": dict.fromkeys(waits, "15m"),
    }

"""An etcd on hosts of its own, set up as in Kubernetes' "Set up a High Availability etcd Cluster with kubeadm"."""

from collections.abc import Callable
from typing import Any

import yaml

from runbook.lab import Lab
from runbook.lab.guest.wire import STANDALONE
from runbook.lab.layout import Host

PKI = "/etc/kubernetes/pki"
CONFIG = "/etc/systemd/system/kubelet.service.d/kubelet.conf"
KUBELET = {
    "apiVersion": "kubelet.config.k8s.io/v1beta1",
    "kind": "KubeletConfiguration",
    "authentication": {"anonymous": {"enabled": False}, "webhook": {"enabled": False}},
    "authorization": {"mode": "AlwaysAllow"},
    "address": "127.0.0.1",
    "containerRuntimeEndpoint": "unix:///run/containerd/containerd.sock",
    "staticPodPath": "/etc/kubernetes/manifests",
    "cgroupDriver": "cgroupfs",
    "failSwapOn": False,
    "failCgroupV1": False,
    "oomScoreAdj": 0,
}


def set_up(lab: Lab, cluster: dict[str, Any], kubeadm: Callable[..., None]) -> dict[str, Any]:
    """Start the members. Return the key `etcd` of the control planes' ClusterConfiguration."""
    first = lab.nodes[0]
    for host in lab.nodes:
        config = _config(lab, host, cluster)
        if host == first:
            kubeadm(lab, host, "init phase certs etcd-ca", config)
            kubeadm(lab, host, "init phase certs apiserver-etcd-client", config)
        else:
            _copy(lab, first, host, "etcd/ca.crt", "etcd/ca.key")
        for name in ("etcd-server", "etcd-peer", "etcd-healthcheck-client"):
            kubeadm(lab, host, f"init phase certs {name}", config)
        if host != first:
            lab.exec(host.name, ["rm", f"{PKI}/etcd/ca.key"], check=True)
        kubeadm(lab, host, "init phase etcd local", config)
        _write(lab, host, CONFIG, yaml.safe_dump(KUBELET))
        _write(lab, host, STANDALONE, f"[Service]\nExecStart=\nExecStart=/usr/bin/kubelet --config={CONFIG}\n")
        lab.exec(host.name, ["sh", "-ec", "systemctl daemon-reload; systemctl restart kubelet"], check=True)
    files = {"caFile": "etcd/ca.crt", "certFile": "apiserver-etcd-client.crt", "keyFile": "apiserver-etcd-client.key"}
    _copy(lab, first, lab.api_hosts[0], *files.values())
    endpoints = [f"https://{host.ip}:2379" for host in lab.nodes]
    return {"external": {"endpoints": endpoints, **{key: f"{PKI}/{name}" for key, name in files.items()}}}


def _config(lab: Lab, host: Host, cluster: dict[str, Any]) -> list[dict[str, Any]]:
    peer, client = f"https://{host.ip}:2380", f"https://{host.ip}:2379"
    flags = {
        "initial-cluster": ",".join(f"{name(one)}=https://{one.ip}:2380" for one in lab.nodes),
        "initial-cluster-state": "new",
        "name": name(host),
        **dict.fromkeys(("listen-peer-urls", "initial-advertise-peer-urls"), peer),
        **dict.fromkeys(("listen-client-urls", "advertise-client-urls"), client),
    }
    as_list = int(lab.spec["kubernetes"].split(".")[1]) >= 31
    local = cluster["etcd"]["local"] | {"serverCertSANs": [host.ip], "peerCertSANs": [host.ip]}
    local["extraArgs"] = [{"name": flag, "value": value} for flag, value in flags.items()] if as_list else flags
    init = {"nodeRegistration": {"name": name(host)}, "localAPIEndpoint": {"advertiseAddress": host.ip}}
    return [{"kind": "InitConfiguration", **init}, cluster | {"etcd": {"local": local}}]


def name(host: Host) -> str:
    """The member's name, which is not the host's."""
    return f"infra{int(host.name[1:]) - 1}"


def _write(lab: Lab, host: Host, path: str, text: str) -> None:
    lab.exec(host.name, ["sh", "-ec", 'mkdir -p "${0%/*}"; umask 077; cat > "$0"', path], text, check=True)


def _copy(lab: Lab, source: Host, target: Host, *names: str) -> None:
    for path in (f"{PKI}/{one}" for one in names):
        _write(lab, target, path, lab.exec(source.name, ["cat", path], check=True).stdout)

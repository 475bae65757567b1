"""kubeadm on the hosts, as a person types it: init on the first, join on the others."""

import base64
import functools
import re
import secrets
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from typing import Any

import yaml

from runbook.lab import Lab
from runbook.lab.build import write_private
from runbook.lab.errors import LabError
from runbook.lab.layout import GUEST, OPERATOR_IP, Host, make_hosts
from tests.cluster.real import external_etcd, kubespray
from tests.cluster.real.api import Api, is_ready
from tests.cluster.real.building import COMPONENTS, PAUSE_IMAGE, Parts, ensure, etcd_image, lab_tools
from tests.cluster.real.lab import Part, boot, check_machine, require_running, start_beside, wait
from tests.cluster.real.releases import DEFAULT

SOCKET = "unix:///run/containerd/containerd.sock"
ENDPOINT = f"{OPERATOR_IP}:6443"
# What a host in namespaces lacks or shows of the machine below it; kubeadm would stop at each.
IGNORED = ["Mem", "NumCPU", "Swap", "SystemVerification"]
# Older kubeadm also asks for these programs on the host. kube-proxy's image has what it needs.
IGNORED += ["FileExisting-conntrack", "FileExisting-iptables"]
# Debian's etcd is older than kubeadm wants an external one to be.
IGNORED += ["ExternalEtcdVersion"]
LONGEST = 900.0
"""Seconds for one kubeadm command; it takes 10 to 40 where nothing else runs."""

TOOK = "seconds-of-kubeadm"
"""The file in the lab's directory that has the time of `kubeadm init` and the joins of the other control planes."""


def up(
    *,
    nodes: int = 3,
    workers: int = 1,
    api_hosts: int = 0,
    kubernetes: str = DEFAULT,
    etcd: str = "",
    units: bool = False,
    spares: int = 0,
) -> Lab:
    """Build what is missing, boot the hosts, and make a cluster of them. Raises MissingProgram or LabError.

    `units`: etcd runs as Kubespray installs it. `spares`: further machines behind the load balancer, which have only
    the programs and the images. The lab that is returned does not show them.
    """
    check_machine()
    parts = ensure(kubernetes, etcd)
    tools = lab_tools(parts.etcd_version)
    with said("the hosts boot"):
        lab = boot(parts, tools, make_hosts(nodes + spares, workers, api_hosts=api_hosts))
    start_beside(lab, "tests.cluster.real.balancer", "6443", *(h.ip for h in lab.api_hosts))
    with said("containerd has the images"), ThreadPoolExecutor(2) as pool:
        list(pool.map(lambda host: load_images(lab, host), lab.hosts))
    if spares:
        lab = Part(lab, lab.nodes[:nodes])
    begun = time.monotonic()
    key, token = secrets.token_hex(32), f"{secrets.token_hex(3)}.{secrets.token_hex(8)}"
    first, *others = lab.api_hosts
    config = first_config(parts, first, token, key)
    if units:
        with said("etcd's units are started"):
            config[1] |= kubespray.set_up(lab, parts)
    elif api_hosts:
        with said("the external etcd serves"):
            config[1]["etcd"] = external_etcd.set_up(lab, config[1], kubeadm)
    with said(f"kubeadm init on {first.name}"):
        kubeadm(lab, first, "init", config, "--upload-certs")
    operator_files(lab)
    for host in others:
        with said(f"kubeadm join on {host.name}"):
            kubeadm(lab, host, "join", join_config(host, token, key))
            # Older kubeadm does not wait for the new API server, which would refuse the next host's token.
            wait(f"the API server on {host.name} is ready", functools.partial(is_serving, lab, host), 180)
    (lab.dir / TOOK).write_text(str(time.monotonic() - begun))
    for host in (host for host in lab.hosts if host.worker):
        with said(f"kubeadm join on {host.name}"):
            kubeadm(lab, host, "join", join_config(host, token, ""))
    with said("all nodes are Ready"):
        wait("all nodes are Ready", lambda: not not_ready(lab), 180)
        wait("kube-proxy runs on each node", lambda: proxies(lab) == len(lab.kube_nodes), 180)
    return lab


def operator_files(lab: Lab) -> None:
    """What the operator needs to talk to etcd and the API servers himself, where every lab has it."""
    pki, etcd = "/etc/kubernetes/pki", "/etc/kubernetes/pki/etcd"
    places = {
        "admin.conf": "/etc/kubernetes/admin.conf",
        "ca.crt": f"{pki}/ca.crt",
        "etcd-ca.crt": f"{etcd}/ca.crt",
        "etcd-client.crt": f"{etcd}/healthcheck-client.crt",
        "etcd-client.key": f"{etcd}/healthcheck-client.key",
    }
    if kubespray.is_used(lab):
        places |= kubespray.operator_files(lab)
    for name, place in places.items():
        host = lab.nodes[0] if name.startswith("etcd-") else lab.api_hosts[0]
        write_private(lab.layout.pki / name, lab.exec(host.name, ["cat", place], check=True).stdout.encode())
    user = yaml.safe_load(lab.kubeconfig.read_text())["users"][0]["user"]
    for kind, name in (("certificate", "admin.crt"), ("key", "admin.key")):
        write_private(lab.layout.pki / name, base64.b64decode(user[f"client-{kind}-data"]))


@contextmanager
def said(what: str) -> Iterator[None]:
    """Say on standard error what was done, and how long it took."""
    begun = time.monotonic()
    yield
    print(f"real: {what} ({time.monotonic() - begun:.0f} s)", file=sys.stderr, flush=True)


def load_images(lab: Lab, host: Host) -> None:
    """Import the packed images; a worker needs no more than the pods' own."""

    def answers() -> bool:
        require_running(lab, host)
        return lab.exec(host.name, ["ctr", "version"]).returncode == 0

    wait(f"containerd answers on {host.name}", answers, 60)
    etcd, version = f"etcd-{lab.spec['etcd']}.tar", lab.spec["kubernetes"]
    names = ["pause.tar", f"kube-proxy-{version}.tar"]
    if not host.worker:
        names += [etcd, *(f"{component}-{version}.tar" for component in COMPONENTS)]
    for name in names:
        argv = ["ctr", "-n", "k8s.io", "images", "import", f"{GUEST}/images/{name}"]
        lab.exec(host.name, argv, timeout=300, check=True)
    # kubeadm would pull the pause image of its own release, and an older one also that of CoreDNS, which it skips.
    listed = lab.exec(host.name, ["kubeadm", "config", "images", "list", "--kubernetes-version", version], check=True)
    for name in set(re.findall(r"\S+/(?:pause|coredns):\S+", listed.stdout)) - {PAUSE_IMAGE}:
        lab.exec(host.name, ["ctr", "-n", "k8s.io", "images", "tag", PAUSE_IMAGE, name], check=True)


def kubeadm(lab: Lab, host: Host, verb: str, config: Sequence[dict[str, Any]], *flags: str) -> None:
    """Run it with a configuration; raises LabError with its last words."""
    minor = int(lab.spec["kubernetes"].split(".")[1])
    api = "kubeadm.k8s.io/v1beta4" if minor >= 31 else "kubeadm.k8s.io/v1beta3"
    text = yaml.safe_dump_all({"apiVersion": api, **part} for part in config)
    lab.exec(host.name, ["sh", "-c", "umask 077; cat > /root/kubeadm.yaml"], text, check=True)
    argv = ["kubeadm", *verb.split(), "--config", "/root/kubeadm.yaml", *flags]
    try:
        done = lab.exec(host.name, argv, timeout=LONGEST)
    except subprocess.TimeoutExpired:
        raise LabError(f"kubeadm {verb} on {host.name} did not end within {LONGEST:g} s") from None
    (lab.dir / f"kubeadm-{host.name}.log").write_text(done.stdout + done.stderr)
    if done.returncode != 0:
        raise LabError(f"kubeadm {verb} on {host.name} failed: {(done.stderr or done.stdout).strip()[-1500:]}")


def first_config(parts: Parts, host: Host, token: str, key: str) -> list[dict[str, Any]]:
    """For `kubeadm init`: without CoreDNS, which neither Debian nor conda-forge has built."""
    groups = ["system:bootstrappers:kubeadm:default-node-token"]
    init = {
        "kind": "InitConfiguration",
        "bootstrapTokens": [{"token": token, "groups": groups, "usages": ["signing", "authentication"]}],
        "certificateKey": key,
        "localAPIEndpoint": {"advertiseAddress": host.ip, "bindPort": 6443},
        "nodeRegistration": registration(host),
        "skipPhases": ["addon/coredns"],
    }
    cluster = {
        "kind": "ClusterConfiguration",
        "kubernetesVersion": parts.version,
        "controlPlaneEndpoint": ENDPOINT,
        "networking": {"podSubnet": "10.244.0.0/16"},
        "etcd": {"local": {"imageTag": etcd_image(parts.etcd_version)[1]}},
    }
    kubelet = {
        "apiVersion": "kubelet.config.k8s.io/v1beta1",
        "kind": "KubeletConfiguration",
        "cgroupDriver": "cgroupfs",
        "failSwapOn": False,
        "failCgroupV1": False,
        "oomScoreAdj": 0,
    }
    proxy = {
        "apiVersion": "kubeproxy.config.k8s.io/v1alpha1",
        "kind": "KubeProxyConfiguration",
        # Zero leaves the kernel's settings as they are: they are this machine's.
        "conntrack": {"maxPerCore": 0, "tcpEstablishedTimeout": "0s", "tcpCloseWaitTimeout": "0s"},
        "oomScoreAdj": 0,
    }
    return [init, cluster, kubelet, proxy]


def join_config(host: Host, token: str, key: str) -> list[dict[str, Any]]:
    """For `kubeadm join`; with the certificates' key it becomes a control-plane node."""
    found = {"token": token, "apiServerEndpoint": ENDPOINT, "unsafeSkipCAVerification": True}
    config: dict[str, Any] = {
        "kind": "JoinConfiguration",
        "discovery": {"bootstrapToken": found},
        "nodeRegistration": registration(host),
    }
    if key:
        endpoint = {"advertiseAddress": host.ip, "bindPort": 6443}
        config["controlPlane"] = {"certificateKey": key, "localAPIEndpoint": endpoint}
    return [config]


def registration(host: Host) -> dict[str, Any]:
    """What init and join have in common."""
    return {
        "name": host.name,
        "criSocket": SOCKET,
        "imagePullPolicy": "IfNotPresent",
        "ignorePreflightErrors": IGNORED,
    }


def is_serving(lab: Lab, host: Host) -> bool:
    """Whether this host's API server says that it is ready."""
    try:
        return Api(lab, host).kubectl("get", "--raw", "/readyz") == "ok"
    except LabError:
        return False


def proxies(lab: Lab) -> int:
    """How many pods of kube-proxy are Ready."""
    return int(Api(lab).get("/apis/apps/v1/namespaces/kube-system/daemonsets/kube-proxy")["status"]["numberReady"])


def not_ready(lab: Lab) -> str:
    """The nodes that the API does not call Ready."""
    try:
        ready = {node["metadata"]["name"] for node in Api(lab).items("/api/v1/nodes") if is_ready(node)}
    except LabError as error:
        return str(error)
    return ", ".join(host.name for host in lab.kube_nodes if host.name not in ready)

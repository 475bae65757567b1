"""Content for a lab's cluster: the objects that every cluster has, samples, and ballast; and snapshots of it."""

import contextlib
import json
import os
import queue
import subprocess
import threading
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

from runbook.lab import toolchain
from runbook.lab.errors import LabError, LabUsageError
from runbook.lab.guest.etcdkv import Etcd
from runbook.lab.guest.jsonhttp import Client
from runbook.lab.guest.kubeapi import rfc3339
from runbook.lab.guest.kubeobjects import RBAC
from runbook.lab.handle import LabHandle
from runbook.lab.health import api_client, etcd_context
from runbook.lab.layout import Host

CHUNK = 1 << 20  # bytes per value; etcd accepts requests up to 1.5 MiB
WRITERS = 3
NAMESPACES = ("default", "kube-system", "kube-public", "kube-node-lease")
Json = dict[str, Any]


def write_first_objects(lab: LabHandle) -> None:
    """Write a new cluster's objects through the API: namespaces, the Secret default/known, cluster roles, bindings."""

    def write() -> None:
        with contextlib.closing(api_client(lab, lab.api_hosts[0], 10.0)) as client:
            for path, body in base_objects(by_kubeadm=lab.spec.get("units") != "all"):
                status, answer = client.request("PUT", path, body)
                if status >= 300:
                    reason = answer.get("message", status)
                    raise LabError(f"lab {lab.name}: the API server refused {path}: {reason}")

    lab.in_operator(write)


def base_objects(*, by_kubeadm: bool = True) -> Iterator[tuple[str, Json]]:
    """Yield the API path and the content of each object that a new cluster gets."""
    for name in NAMESPACES:
        yield f"/api/v1/namespaces/{name}", {"metadata": {"name": name}, "status": {"phase": "Active"}}
    yield "/api/v1/namespaces/default/secrets/known", {"type": "Opaque", "data": {"word": "a25vd24="}}
    everything = [{"apiGroups": ["*"], "resources": ["*"], "verbs": ["*"]}]
    rules = {"cluster-admin": everything, "system:node": [], "system:kube-scheduler": []}
    for name, rule in rules.items():
        yield f"/apis/{RBAC}/v1/clusterroles/{name}", {"rules": rule}
    for name, group in (("cluster-admin", "system:masters"), ("kubeadm:cluster-admins", "kubeadm:cluster-admins")):
        role = {"apiGroup": RBAC, "kind": "ClusterRole", "name": "cluster-admin"}
        subjects = [{"apiGroup": RBAC, "kind": "Group", "name": group}]
        yield f"/apis/{RBAC}/v1/clusterrolebindings/{name}", {"roleRef": role, "subjects": subjects}
    if not by_kubeadm:
        yield "/apis/apps/v1/namespaces/kube-system/deployments/coredns", {"spec": {"replicas": 0}}
        return
    yield (
        "/api/v1/namespaces/kube-system/configmaps/kubeadm-config",
        {"data": {"ClusterConfiguration": "apiVersion: kubeadm.k8s.io/v1beta3\nkind: ClusterConfiguration\n"}},
    )


def sample_objects(count: int, hosts: list[str]) -> Iterator[tuple[bytes, bytes]]:
    """Yield key and value of `count` objects like those of workloads, in JSON (real values are mostly protobuf)."""
    namespaces = [f"team-{i:02d}" for i in range(max(1, min(20, count // 20)))]
    for name in namespaces:
        yield _etcd_entry("v1", "Namespace", "namespaces", "", name, {"status": {"phase": "Active"}})
    for i in range(count):
        namespace = namespaces[i % len(namespaces)]
        kind = i % 3
        if kind == 0:
            spec = {
                "nodeName": hosts[i % len(hosts)],
                "containers": [{"name": "app", "image": "images.lab.invalid/app:1"}],
            }
            # Pods of finished jobs: no kubelet starts them, however many there are.
            status = {"phase": "Succeeded", "conditions": [{"type": "Ready", "status": "False"}]}
            yield _etcd_entry("v1", "Pod", "pods", namespace, f"app-{i:05d}", {"spec": spec, "status": status})
        elif kind == 1:
            yield _etcd_entry(
                "v1", "Secret", "secrets", namespace, f"secret-{i:05d}", {"type": "Opaque", "data": {"n": f"{i:08d}"}}
            )
        else:
            yield _etcd_entry(
                "v1", "ConfigMap", "configmaps", namespace, f"config-{i:05d}", {"data": {"number": str(i)}}
            )


def _etcd_entry(version: str, kind: str, registry: str, namespace: str, name: str, rest: Json) -> tuple[bytes, bytes]:
    meta = {"name": name, "creationTimestamp": rfc3339(), "uid": f"lab-{registry}-{namespace}-{name}"}
    if namespace:
        meta["namespace"] = namespace
    key = f"/registry/{registry}/{namespace}/{name}" if namespace else f"/registry/{registry}/{name}"
    return key.encode(), json.dumps({"apiVersion": version, "kind": kind, "metadata": meta, **rest}).encode()


def fill(lab: LabHandle, *, objects: int, mb: int) -> dict[str, int]:
    """Write sample objects into the lab's etcd, and then ballast until the database has about ``mb`` MiB.

    Return the amounts written, and the database's size and revision afterwards.
    """
    lab.holder()

    def work() -> dict[str, int]:
        ballast = max(0, mb - (db_size(lab, lab.nodes[0]) >> 20))
        run = f"{time.time_ns():x}"
        entries = list(sample_objects(objects, [node.name for node in lab.kube_nodes])) if objects else []
        keys = [f"/registry/lab.runbook/ballast/{run}-{number:06d}".encode() for number in range(ballast)]
        put_all(lab, entries, keys)
        with contextlib.closing(connect_etcd(lab, lab.nodes[0])) as etcd:
            _, revision = etcd.range(b"/registry/health")
        size = db_size(lab, lab.nodes[0])
        return {"objects": len(entries), "ballast_mb": ballast, "db_bytes": size, "revision": revision}

    return lab.in_operator(work)


def put_all(lab: LabHandle, entries: Sequence[tuple[bytes, bytes]], ballast: Sequence[bytes]) -> None:
    """Write the entries, and 1 MiB of random bytes to each key of `ballast`, through several members in parallel."""
    work: queue.SimpleQueue[tuple[bytes, bytes | None]] = queue.SimpleQueue()
    for entry in [*entries, *((key, None) for key in ballast)]:
        work.put(entry)
    errors: list[OSError] = []

    def writer(host: Host) -> None:
        with contextlib.closing(connect_etcd(lab, host)) as etcd, contextlib.suppress(queue.Empty):
            while not errors:
                key, value = work.get_nowait()
                try:
                    etcd.put(key, os.urandom(CHUNK) if value is None else value)
                except OSError as error:
                    errors.append(error)

    nodes = [lab.nodes[i % len(lab.nodes)] for i in range(WRITERS)]
    threads = [threading.Thread(target=writer, args=(host,)) for host in nodes]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    if errors:
        raise LabError(f"lab {lab.name}: etcd rejected the data: {errors[0]}")


def connect_etcd(lab: LabHandle, host: Host, timeout: float = 30.0) -> Etcd:
    """Connect to one member; the caller must close the connection."""
    return Etcd(Client(host.url(2379), etcd_context(lab), timeout))


def db_size(lab: LabHandle, host: Host) -> int:
    """Return the size of the member's database file in bytes; raises LabError if the member does not answer."""
    try:
        with contextlib.closing(connect_etcd(lab, host, 5.0)) as etcd:
            return int(etcd.call("/v3/maintenance/status", {})["dbSize"])
    except OSError as error:
        raise LabError(f"{host.name}: etcd does not answer: {error}") from error


def snapshot(lab: LabHandle, path: Path, host: str | None) -> Path:
    """Save a snapshot of the lab's etcd to ``path``, from ``host`` or else the first running member's host.

    Return the absolute path.
    """
    path = path.absolute()
    if not path.parent.is_dir():  # checked first, because an error from etcdctl would be reported as the lab's failure
        raise LabUsageError(f"{path}: the directory {path.parent} does not exist: create it, or choose another file")
    member = lab.host(host) if host else next((node for node in lab.nodes if lab.host_pid(node.name)), lab.nodes[0])
    etcdctl = lab.spec.get("etcdctl") or toolchain.ensure().programs["etcdctl"]
    pki = lab.layout.pki
    lab.in_operator(lambda: db_size(lab, member))  # etcdctl would wait forever for a member that is down
    argv = [str(etcdctl), f"--endpoints={member.url(2379)}", f"--cacert={pki / 'etcd-ca.crt'}"]
    argv += [f"--cert={pki / 'etcd-client.crt'}", f"--key={pki / 'etcd-client.key'}", "snapshot", "save", str(path)]
    env = {**os.environ, "ETCDCTL_API": "3"}
    process = lab.popen_operator(
        argv, stdout=subprocess.PIPE, stderr=subprocess.PIPE, stdin=subprocess.DEVNULL, env=env
    )
    _, error = process.communicate(timeout=600)
    if process.returncode != 0:
        raise LabError(f"{member.name}: snapshot to {path} failed: {error.decode(errors='replace').strip()[-500:]}")
    path.chmod(0o600)
    return path

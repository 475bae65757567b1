"""The kubelet stand-in's writes to the API: the node, its heartbeat, its static pods' mirrors, its pods' status."""

from __future__ import annotations

import os
import threading
import time
from collections.abc import Callable
from typing import Any

from runbook.lab.guest.kubeapi import Api, rfc3339
from runbook.lab.guest.podwatch import KUBECONFIG, SOURCE
from runbook.lab.guest.wire import ROOT, RUNNING, hostname

HEARTBEAT = 10.0  # seconds
RETRY = 0.5
Json = dict[str, Any]
Describe = Callable[[], list[tuple[Json, list[Json]]]]


class NodeStatus(threading.Thread):
    """Posts the node's status and its pods every ten seconds, sooner after a change, and retries until it succeeds."""

    def __init__(self, node: str, describe: Describe) -> None:
        super().__init__(daemon=True, name="node-status")
        self.node = node
        self.describe = describe
        self.started = rfc3339()
        self.posted: dict[str, str] = {}
        self.written: dict[str, tuple[str, Json]] = {}  # uid → the last seen version of the pod, and the status
        self._changed = threading.Event()

    def poke(self) -> None:
        """Report that containers may have changed."""
        self._changed.set()

    def run(self) -> None:
        """Run forever."""
        api: Api | None = None
        wait = RETRY
        while True:
            self._changed.wait(wait)
            if self._changed.is_set():
                self._changed.clear()
                time.sleep(RETRY)
            try:
                api = api or Api(KUBECONFIG, timeout=10)
                self.post(api)
                wait = HEARTBEAT
            except (OSError, ValueError, KeyError, IndexError):
                wait = RETRY

    def post(self, api: Api) -> None:
        """Post one heartbeat. Raises OSError if no API server accepts it."""
        status, node = api.request("PUT", f"/api/v1/nodes/{self.node}/status", self.node_object())
        if status >= 300:
            raise OSError("the API server refused the node's status")
        lease = {"holderIdentity": self.node, "leaseDurationSeconds": 40, "renewTime": rfc3339(micro=True)}
        meta = {"name": self.node, "namespace": "kube-node-lease"}
        path = f"/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/{self.node}"
        api.put(path, {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": meta, "spec": lease})
        pods = self.describe()
        self.post_mirrors(api, _from_source(pods, "file"), node["metadata"]["uid"])
        self.post_statuses(api, _from_source(pods, "api"))

    def post_mirrors(self, api: Api, pods: list[tuple[Json, list[Json]]], node_uid: str) -> None:
        """Post the static pods' mirrors, and delete those of removed pods."""
        current = {}
        for pod, containers in pods:
            mirror = mirror_pod(pod, containers, self.node, node_uid)
            name = mirror["metadata"]["name"]
            current[name] = mirror["metadata"]["namespace"]
            api.put(f"/api/v1/namespaces/{current[name]}/pods/{name}", mirror)
        for name in set(self.posted) - set(current):
            api.request("DELETE", f"/api/v1/namespaces/{self.posted[name]}/pods/{name}")
        self.posted = current

    def post_statuses(self, api: Api, pods: list[tuple[Json, list[Json]]]) -> None:
        """Write the status of each assigned pod if the API has another one, and once for each version of the pod.

        The uid makes the server refuse the status of a pod that is gone.
        """
        written = {}
        for pod, containers in pods:
            meta = pod["metadata"]
            status = {**pod_status(pod, containers), "hostIP": host_address()}
            entry = (meta["resourceVersion"], status)
            written[meta["uid"]] = entry
            if pod.get("status") != status and self.written.get(meta["uid"]) != entry:
                body = {"metadata": {"uid": meta["uid"]}, "status": status}
                api.request("PUT", f"/api/v1/namespaces/{meta['namespace']}/pods/{meta['name']}/status", body)
        self.written = written

    def node_object(self) -> Json:
        """Return the node for the API; the server keeps creation time and uid."""
        now = rfc3339()
        condition = {"lastHeartbeatTime": now, "lastTransitionTime": self.started}
        ready = {
            "type": "Ready",
            "status": "True",
            "reason": "KubeletReady",
            "message": "kubelet is posting ready status",
        }
        is_control_plane = os.path.exists(f"{ROOT}/etc/kubernetes/admin.conf")
        labels = {"kubernetes.io/hostname": self.node, "kubernetes.io/os": "linux"}
        if is_control_plane:
            labels["node-role.kubernetes.io/control-plane"] = ""
        system = {"kubeletVersion": "v0.0.0-runbook-lab", "operatingSystem": "linux", "osImage": "runbook lab"}
        return {
            "apiVersion": "v1",
            "kind": "Node",
            "metadata": {"name": self.node, "labels": labels},
            "spec": {},
            "status": {
                "addresses": [
                    {"type": "InternalIP", "address": host_address()},
                    {"type": "Hostname", "address": self.node},
                ],
                "conditions": [{**ready, **condition}],
                "nodeInfo": system,
            },
        }


def _from_source(pods: list[tuple[Json, list[Json]]], source: str) -> list[tuple[Json, list[Json]]]:
    return [(pod, containers) for pod, containers in pods if pod["metadata"]["annotations"][SOURCE] == source]


def host_address() -> str:
    """Return this host's address, from /etc/hosts."""
    with open(f"{ROOT}/etc/hosts") as file:
        for line in file:
            words = line.split()
            if hostname() in words[1:] and not line.startswith("127.0."):
                return words[0]
    return ""


def mirror_pod(pod: Json, containers: list[Json], node: str, node_uid: str) -> Json:
    """Return the API's mirror of a static pod. Its owner is the Node."""
    meta = pod["metadata"]
    annotations = {**meta["annotations"], "kubernetes.io/config.mirror": meta["uid"]}
    owner = {"apiVersion": "v1", "kind": "Node", "name": node, "uid": node_uid, "controller": True}
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {key: meta[key] for key in ("name", "namespace", "labels") if key in meta}
        | {"annotations": annotations, "ownerReferences": [owner]},
        "spec": {**pod["spec"], "nodeName": node},
        "status": pod_status(pod, containers),
    }


def pod_status(pod: Json, containers: list[Json]) -> Json:
    """Return a pod's status, based on the runtime's containers."""
    statuses = []
    for container in pod["spec"]["containers"]:
        instances = [instance for instance in containers if instance["metadata"]["name"] == container["name"]]
        is_running = bool(instances) and instances[0]["state"] == RUNNING
        restarts = instances[0]["metadata"]["attempt"] if instances else 0
        statuses.append(
            {
                "name": container["name"],
                "ready": is_running,
                "restartCount": restarts,
                "image": container.get("image", ""),
            }
        )
    ready = bool(statuses) and all(status["ready"] for status in statuses)
    return {
        "phase": "Running" if ready else "Pending",
        "conditions": [{"type": "Ready", "status": str(ready)}],
        "containerStatuses": statuses,
    }

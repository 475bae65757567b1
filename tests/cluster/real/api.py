"""The real API, asked with kubectl from the operator's network: one server by its address, or any by the balancer."""

import contextlib
import json
import secrets
import time
from typing import Any

from runbook.lab import Lab
from runbook.lab.errors import LabError
from runbook.lab.layout import Host
from tests.cluster.real.building import PAUSE_IMAGE, program

Json = dict[str, Any]
TRIES = 5


class Api:
    """Reads and writes as the cluster's administrator."""

    def __init__(self, lab: Lab, server: Host | None = None) -> None:
        self.lab = lab
        kubectl = str(program(lab.spec["kubernetes"], "kubectl"))
        self.argv = [kubectl, "--kubeconfig", str(lab.kubeconfig), "--request-timeout=20s"]
        if server is not None:
            self.argv += ["--server", f"https://{server.ip}:6443"]

    def kubectl(self, *args: str, input: str | None = None) -> str:
        """What it prints; raises LabError with its own words where it fails."""
        done = self.lab.exec("operator", [*self.argv, *args], input=input, timeout=90)
        if done.returncode != 0:
            raise LabError(f"kubectl {' '.join(args[:4])}: {done.stderr.strip()[-400:]}")
        return done.stdout

    def get(self, path: str) -> Json:
        """One object or list, by its path."""
        found: Json = json.loads(self.kubectl("get", "--raw", path))
        return found

    def items(self, path: str) -> list[Json]:
        """The items of a list."""
        found: list[Json] = self.get(path)["items"]
        return found

    def apply(self, *objects: Json) -> None:
        """Create or change them."""
        self.persist("apply", "-f", "-", input=json.dumps({"apiVersion": "v1", "kind": "List", "items": list(objects)}))

    def delete(self, kind: str, *names: str) -> None:
        """Ask for their end; whether it comes is another question."""
        self.persist("delete", kind, *names, "--wait=false", "--ignore-not-found", input="")

    def persist(self, *args: str, input: str) -> None:
        """As `kubectl`, a few times: an API server refuses much in its first seconds, and is slow on a busy machine."""
        for _ in range(TRIES - 1):
            with contextlib.suppress(LabError):
                self.kubectl(*args, input=input)
                return
            time.sleep(2)
        self.kubectl(*args, input=input)

    def pods(self, selector: str = "") -> list[Json]:
        """Of the default namespace."""
        return self.items("/api/v1/namespaces/default/pods" + (f"?labelSelector={selector}" if selector else ""))


def pod_spec(node: str = "") -> Json:
    """A pod that only waits; on one node, chosen by the scheduler through its label, or wherever it may run."""
    container = {"name": "wait", "image": PAUSE_IMAGE, "imagePullPolicy": "IfNotPresent"}
    spec: Json = {
        "containers": [container],
        "tolerations": [{"operator": "Exists"}],
        "terminationGracePeriodSeconds": 1,
        "automountServiceAccountToken": False,
    }
    if node:
        spec["nodeSelector"] = {"kubernetes.io/hostname": node}
    return spec


def pod(name: str, node: str) -> Json:
    """One pod for one node."""
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": pod_spec(node)}


def served(name: str, node: str) -> list[Json]:
    """A Service, and behind it a pod on this node that tells each client its name."""
    behind = pod(name, node)
    behind["metadata"]["labels"] = {"app": name}
    behind["spec"]["containers"][0]["command"] = ["answer"]
    spec = {"selector": {"app": name}, "ports": [{"port": 80, "targetPort": 8080}]}
    return [behind, {"apiVersion": "v1", "kind": "Service", "metadata": {"name": name}, "spec": spec}]


def deployment(name: str, replicas: int) -> Json:
    """Pods of which the cluster has to keep so many."""
    labels = {"app": name}
    template = {"metadata": {"labels": labels}, "spec": pod_spec()}
    spec = {"replicas": replicas, "selector": {"matchLabels": labels}, "template": template}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}, "spec": spec}


def secret(name: str, value: str) -> Json:
    """A Secret with one entry."""
    return {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "stringData": {"value": value}}


def namespace(name: str) -> Json:
    """An empty namespace."""
    return {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}


def unique(stem: str) -> str:
    """A name that no earlier try had."""
    return f"{stem}-{secrets.token_hex(3)}"


def is_ready(thing: Json) -> bool:
    """Whether a node's or a pod's own condition says so."""
    return any(c["type"] == "Ready" and c["status"] == "True" for c in thing["status"].get("conditions", []))


def host_pods(lab: Lab, host: Host) -> dict[str, str]:
    """The pods that containerd runs on a host: uid → namespace/name."""
    done = lab.exec(host.name, ["crictl", "pods", "--state", "ready", "-o", "json"], check=True)
    labels = [item["labels"] for item in json.loads(done.stdout)["items"]]
    place = "io.kubernetes.pod"
    return {each[f"{place}.uid"]: f"{each[f'{place}.namespace']}/{each[f'{place}.name']}" for each in labels}

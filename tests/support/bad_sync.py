"""A team's objects on a real API server, and a sync that overwrites them. Nothing here uses runbook's own rules."""

import base64
import json
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

from tests.cluster.real.api import deployment, namespace

GOOD_PASSWORD = "the-good-password"
ASSIGNED = ("uid", "resourceVersion", "creationTimestamp", "generation")
BATCH_SIZE = 40
"""Few enough objects for the time limit of one kubectl, also on a busy machine."""
SERVER_SIDE = ("--server-side", "--field-manager=argocd-controller")


@dataclass
class SyncedTeam:
    """``kubectl`` takes words and ``input``, and returns the output. Every other object is applied server-side."""

    kubectl: Callable[..., str]
    name: str
    count: int = 20
    replicas: int = 1

    def __call__(self, *words: str, input: str | None = None) -> str:
        return self.kubectl(f"--namespace={self.name}", *words, input=input)

    @property
    def widgets(self) -> str:
        return f"widgets.{self.name}.example.com"

    def get(self, name: str) -> dict:
        return json.loads(self("get", name, "--ignore-not-found", "--show-managed-fields", "-ojson") or "{}")

    def open(self) -> SyncedTeam:
        schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
        spec = {
            "group": f"{self.name}.example.com",
            "scope": "Namespaced",
            "names": {"plural": "widgets", "kind": "Widget"},
            "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}],
        }
        definition = {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "spec": spec}
        self.apply([namespace(self.name), {**definition, "metadata": {"name": self.widgets}}])
        self("wait", "--for=condition=Established", f"crd/{self.widgets}", "--timeout=60s")
        self("wait", "--for=create", "sa/default", "--timeout=60s")
        self.sync("good")
        return self

    def apply(self, objects: list[dict], *flags: str) -> None:
        self("apply", "--validate=false", *flags, "-f-", input="\n".join(map(json.dumps, objects)))

    def sync(self, version: str, *, with_extras: bool = False) -> None:
        """Apply all objects. ``with_extras`` adds fields that the good version lacks."""
        objects = [self._build_object(number, version, with_extras) for number in range(self.count)]
        batches = [objects[start : start + BATCH_SIZE] for start in range(0, self.count, BATCH_SIZE)]
        with ThreadPoolExecutor(4) as pool:
            applied = [pool.submit(self.apply, batch[::2]) for batch in batches]
            applied += [pool.submit(self.apply, batch[1::2], *SERVER_SIDE) for batch in batches]
        for future in applied:
            future.result()

    def _build_object(self, number: int, version: str, with_extras: bool) -> dict:
        data = {"version": version, **({"extra": ""} if with_extras else {})}
        if number < 2:
            body = deployment(f"web-{number}", self.replicas)
            variables = [{"name": name.upper(), "value": value} for name, value in data.items()]
            body["spec"]["template"]["spec"]["containers"][0]["env"] = variables
        elif number < 4:
            body = {"apiVersion": "v1", "kind": "Service", "spec": {"ports": [{"port": 80}], "selector": data}}
        elif number < 8:
            body = {"apiVersion": f"{self.name}.example.com/v1", "kind": "Widget", "spec": data}
        elif number % 4 < 2:
            values = {**data, "password": f"the-{version}-password"}
            encoded = {name: base64.b64encode(value.encode()).decode() for name, value in values.items()}
            body = {"apiVersion": "v1", "kind": "Secret", "data": encoded}
        else:
            body = {"apiVersion": "v1", "kind": "ConfigMap", "data": data}
        body["metadata"] = {"name": f"object-{number}", "labels": {"team": "yes", **data}}
        return body

    def read_state(self) -> dict[str, dict]:
        """Return the objects with their field managers, and without what the server and the controllers assign."""
        listed = self("get", f"deploy,svc,secrets,cm,{self.widgets}", "-lteam", "--show-managed-fields", "-ojson")
        state = {}
        for body in json.loads(listed)["items"]:
            body.pop("status", None)
            metadata = body["metadata"] = {key: value for key, value in body["metadata"].items() if key not in ASSIGNED}
            metadata.get("annotations", {}).pop("deployment.kubernetes.io/revision", None)
            metadata["managedFields"] = {
                f"{entry['manager']} {entry['operation']}": entry["fieldsV1"]
                for entry in metadata["managedFields"]
                if entry["manager"] != "kube-controller-manager"
            }
            state[metadata["name"]] = body
        return state

    def edit(self, name: str, value: str) -> None:
        """Change a ConfigMap, as a person does after the sync."""
        self("patch", f"configmap/{name}", "--type=merge", "-p", json.dumps({"data": {"edited": value}}))

    def overwrite(self, name: str, value: str) -> None:
        """Give a third value to the field of a ConfigMap that each sync changes."""
        self("patch", f"configmap/{name}", "--type=merge", "-p", json.dumps({"data": {"version": value}}))

    def create_immutable(self, value: str) -> None:
        """Create the ConfigMap `frozen`, in the place of any earlier one."""
        self("delete", "configmap/frozen", "--ignore-not-found")
        frozen = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "frozen"}, "immutable": True}
        self("create", "-f-", input=json.dumps({**frozen, "data": {"value": value}}))

    def remove(self) -> None:
        self("delete", f"namespace/{self.name}", f"crd/{self.widgets}", "--wait=false", "--ignore-not-found")

"""A namespace to delete on a real API server, and what kubectl shows of it. Nothing here uses runbook's own rules."""

import json
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import yaml

from tests.cluster.real.api import pod_spec

PASSWORD = "correct-horse-battery"
KINDS = "secrets,configmaps,serviceaccounts,limitranges,resourcequotas,roles,services,pvc,deployments,statefulsets"
ASSIGNED = ("uid", "resourceVersion", "creationTimestamp", "generation")


@dataclass
class Ledger:
    """``kubectl`` takes words and ``input``, and returns the output."""

    kubectl: Callable[..., str]
    name: str

    def __call__(self, *words: str, input: str | None = None) -> str:
        return self.kubectl(f"--namespace={self.name}", *words, input=input)

    @property
    def books(self) -> str:
        return f"books.{self.name}.example.com"

    def get(self, name: str) -> dict:
        return json.loads(self("get", name, "--ignore-not-found", "-ojson") or "{}")

    def patch(self, name: str, patch: dict, *flags: str) -> None:
        self("patch", name, "--type=merge", "-p", json.dumps(patch), *flags)

    def create(self, *objects: dict) -> None:
        self("create", "--validate=false", "--save-config", "-f-", input="".join(map(json.dumps, objects)))

    def open(self) -> Ledger:
        text = (Path(__file__).parent / "samples/ledger.yaml").read_text().replace("ledger", self.name)
        objects = list(yaml.safe_load_all(text))
        for workload in objects[-2:]:
            workload["spec"]["template"]["spec"] = pod_spec()
        self.create(*objects[:-2])
        self("wait", "--for=condition=Established", f"crd/{self.books}", "--timeout=60s")
        self("wait", "--for=create", "sa/default", "--timeout=60s")
        self.patch("sa/default", {"imagePullSecrets": [{"name": "registry"}]})
        book = {"apiVersion": f"{self.name}.example.com/v1", "kind": "Book"}
        self.create(*objects[-2:], *({**book, "metadata": {"name": n}, "spec": {"pages": 3}} for n in ("main", "part")))
        owner = {**book, "name": "main", "uid": self.get(f"{self.books}/main")["metadata"]["uid"], "controller": True}
        for name in ("secret/password", f"{self.books}/part"):
            self.patch(name, {"metadata": {"ownerReferences": [owner]}})
        self.patch(f"{self.books}/main", {"status": {"externalID": "db-4711"}}, "--subresource=status")
        self("wait", "--for=create", "pvc/data-db-0", "--timeout=60s")
        self("wait", "--for=jsonpath={.status.phase}=Bound", "pvc/data-db-0", "--timeout=60s")
        return self

    def state(self) -> dict[str, dict]:
        """The objects without what the server assigns. An owner's UID becomes the name of the object that has it."""
        objects = [self.get(f"namespace/{self.name}"), *self.get(f"{KINDS},{self.books}")["items"]]
        found = {f"{one['kind']}/{one['metadata']['name']}": one for one in objects}
        names = {one["metadata"]["uid"]: name for name, one in found.items()}
        for one in objects:
            meta = one["metadata"] = {key: value for key, value in one["metadata"].items() if key not in ASSIGNED}
            meta.get("annotations", {}).pop("pv.kubernetes.io/bound-by-controller", None)
            for owner in meta.get("ownerReferences", ()):
                owner["uid"] = names[owner["uid"]]
            if one["kind"] == "PersistentVolumeClaim":
                for condition in one["status"].get("conditions", ()):  # a controller notes since when it is unused
                    condition.update(lastProbeTime=None, lastTransitionTime=None)
            if one["kind"] not in ("Book", "PersistentVolumeClaim"):
                one.pop("status", None)
        return found

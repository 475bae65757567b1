"""A namespace from a seed: workloads in the middle of their life, claims, chains of owners, both kinds of apply."""

import copy
import json
import random
from dataclasses import dataclass, field

from tests.cluster.real.api import Json, is_ready, pod_spec
from tests.cluster.real.judge import eventually
from tests.cluster.real.quick_api import QuickApi

GROUP = "seeds.example.com"
BROKEN = "broken"
"""A version whose pods never become ready."""


def definition(kind: str, scope: str, group: str = GROUP) -> Json:
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    version = {"name": "v1", "served": True, "storage": True, "schema": schema, "subresources": {"status": {}}}
    spec = {
        "group": group,
        "scope": scope,
        "names": {"kind": kind, "plural": f"{kind.lower()}s"},
        "versions": [version],
    }
    meta = {"name": f"{kind.lower()}s.{group}"}
    return {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": meta, "spec": spec}


def template(app: str, version: str = "old", **more: object) -> Json:
    spec = {**pod_spec("m1"), **more}
    spec["containers"][0]["env"] = [{"name": "VERSION", "value": version}]
    if version == BROKEN:
        spec["readinessGates"] = [{"conditionType": "example.com/never"}]
    return {"metadata": {"labels": {"app": app}}, "spec": spec}


@dataclass
class Workload:
    """``first`` pods run before ``change`` is patched in. Then the pods have the ``versions``."""

    body: Json
    first: int
    versions: str
    change: Json = field(default_factory=dict)

    @property
    def name(self) -> str:
        return f"{self.body['kind'].lower()}/{self.body['metadata']['name']}"


class Tenant:
    """A Tenant owns the namespace, which owns a ClusterRole. An App owns an App, a Secret, and some workloads."""

    def __init__(self, api: QuickApi, name: str, chance: random.Random, turn: int) -> None:
        """``turn`` picks one workload, so that consecutive seeds have all of them."""
        self.api, self.name, self.chance = api, name, chance
        self.volumes: list[Json] = []
        makers = [self.partition, self.stuck, self.paused, self.on_delete, self.daemon, self.stuck_daemon]
        makers += [self.ephemeral, self.cron, self.pinned, self.rolled, self.stuck_set, self.bare_set]
        self.workloads = [makers.pop(turn % len(makers))(), chance.choice(makers)()]

    def __call__(self, *words: str, input: str | None = None) -> str:
        return self.api.kubectl(f"--namespace={self.name}", *words, input=input)

    def has(self, typed: str) -> bool:
        return self.api.exists(self.name, typed)

    def items(self, resource: str) -> list[Json]:
        return self.api.items(f"/api/v1/namespaces/{self.name}/{resource}") or []

    def left(self, *typed: str) -> str:
        """Those of these objects that exist, and all pods."""
        return " ".join([*filter(self.has, typed), *(one["metadata"]["name"] for one in self.items("pods"))])

    def thing(self, kind: str, name: str, owner: Json | None = None, **fields: object) -> Json:
        version, _, kind = kind.rpartition("/")
        body = {"apiVersion": version or "v1", "kind": kind, "metadata": {"name": name, "labels": {"seed": self.name}}}
        return owned({**body, **fields}, owner)

    def apply(self, *objects: Json, server_side: bool | None = None) -> Json:
        if server_side is None:
            server_side = self.chance.random() < 0.5
        flags = ("--server-side", "--field-manager=gitops") if server_side else ()
        text = "".join(map(json.dumps, objects))
        return json.loads(self("apply", "--validate=false", *flags, "-ojson", "-f-", input=text))

    def service(self, *ports: int) -> Json:
        spec = {"selector": {"app": self.workloads[0].body["metadata"]["name"]}, "type": "NodePort"}
        return self.thing(
            "Service", "door", spec={**spec, "ports": [{"name": f"p{one}", "port": one} for one in ports]}
        )

    def build(self) -> None:
        tenant = self.apply(self.thing(f"{GROUP}/v1/Tenant", self.name))
        namespace = self.apply(self.thing("Namespace", self.name, tenant))
        main = self.apply(self.thing(f"{GROUP}/v1/App", "main", spec={"size": self.chance.randrange(9)}))
        part = self.apply(self.thing(f"{GROUP}/v1/App", "part", main))
        self("patch", "app/main", "--subresource=status", "--type=merge", '-p={"status":{"id":"db-4711"}}')
        self.apply(
            self.thing("rbac.authorization.k8s.io/v1/ClusterRole", self.name, namespace),
            self.thing("Secret", "db", part, data={"password": "b2xk"}),
            self.thing("ConfigMap", "settings", data={"color": "blue"}),
            *self.volumes,
        )
        self.apply(self.service(80, 6060), server_side=True)
        eventually("pods can be created", lambda: "" if self.has("serviceaccount/default") else "no ServiceAccount")
        for one in self.workloads:
            self.apply(
                owned(
                    one.body,
                    self.chance.choice([None, part]) if one.body["kind"] not in ("Pod", "ReplicaSet") else None,
                )
            )
            if one.body["kind"] == "CronJob":
                self("create", "job", "cron-now", "--from=cronjob/cron")
        self.await_pods([["old"] * one.first for one in self.workloads])
        for one in (one for one in self.workloads if one.change):
            self("patch", one.name, "--type=merge", "-p", json.dumps({"spec": one.change}))
        self.await_pods([one.versions.split() for one in self.workloads])
        if self.chance.random() < 0.3 and all(one.name != "statefulset/ephemeral" for one in self.workloads):
            limits = [{"type": "PersistentVolumeClaim", "max": {"storage": "1Mi"}}]
            self.apply(self.thing("LimitRange", "later", spec={"limits": limits}))

    def await_pods(self, versions: list[list[str]]) -> None:
        apps = (one.body["metadata"]["name"] for one in self.workloads)
        wanted = sorted((app, one, one != BROKEN) for app, own in zip(apps, versions, strict=True) for one in own)

        def wrong() -> str:
            has = [
                (one["metadata"]["labels"]["app"], one["spec"]["containers"][0]["env"][0]["value"], is_ready(one))
                for one in self.items("pods")
            ]
            return "" if sorted(has) == wanted else f"{has} instead of {wanted}"

        eventually("the pods run", wrong)

    def room(self, app: str, count: int) -> Json:
        """Add volumes, and return the claim for one of them."""
        shared = {"accessModes": ["ReadWriteOnce"], "storageClassName": f"{self.name}-{app}"}
        for name in (f"{self.name}-{app}-{number}" for number in range(count)):
            spec = {**shared, "capacity": {"storage": "1Gi"}, "hostPath": {"path": f"/var/lib/{name}"}}
            self.volumes.append(self.thing("PersistentVolume", name, spec=spec))
        return {**shared, "resources": {"requests": {"storage": "1Gi"}}}

    def controller(self, kind: str, app: str, **spec: object) -> Json:
        spec = {"selector": {"matchLabels": {"app": app}}, "template": template(app), **spec}
        return self.thing(f"apps/v1/{kind}", app, spec=spec)

    def stateful(self, app: str, **spec: object) -> Json:
        spec["volumeClaimTemplates"] = [{"metadata": {"name": "data"}, "spec": self.room(app, 2)}]
        spec["persistentVolumeClaimRetentionPolicy"] = {"whenDeleted": self.chance.choice(["Retain", "Delete"])}
        spec["podManagementPolicy"] = self.chance.choice(["OrderedReady", "Parallel"])
        return self.controller("StatefulSet", app, replicas=2, serviceName=app, **spec)

    def partition(self) -> Workload:
        body = self.stateful("partition", updateStrategy={"rollingUpdate": {"partition": 1}})
        return Workload(body, 2, "old new", {"template": template("partition", "new")})

    def on_delete(self) -> Workload:
        body = self.stateful("on-delete", updateStrategy={"type": "OnDelete"})
        return Workload(body, 2, "old old", {"template": template("on-delete", "new")})

    def stuck_set(self) -> Workload:
        return Workload(self.stateful("stuck-set"), 2, "old broken", {"template": template("stuck-set", BROKEN)})

    def stuck(self) -> Workload:
        body = self.controller("Deployment", "stuck", replicas=2)
        return Workload(body, 2, "old old broken", {"template": template("stuck", BROKEN)})

    def paused(self) -> Workload:
        change = {"paused": True, "template": template("paused", "new")}
        return Workload(self.controller("Deployment", "paused"), 1, "old", change)

    def rolled(self) -> Workload:
        return Workload(self.controller("Deployment", "rolled"), 1, "new", {"template": template("rolled", "new")})

    def bare_set(self) -> Workload:
        change = {"replicas": 2, "template": template("bare-set", "new")}
        return Workload(self.controller("ReplicaSet", "bare-set"), 1, "old new", change)

    def daemon(self) -> Workload:
        body = self.controller("DaemonSet", "daemon", updateStrategy={"type": "OnDelete"})
        return Workload(body, 1, "old", {"template": template("daemon", "new")})

    def stuck_daemon(self) -> Workload:
        surge = {"rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}}
        body = self.controller("DaemonSet", "stuck-daemon", updateStrategy=surge)
        return Workload(body, 1, "old broken", {"template": template("stuck-daemon", BROKEN)})

    def ephemeral(self) -> Workload:
        scratch = {"name": "scratch", "ephemeral": {"volumeClaimTemplate": {"spec": self.room("ephemeral", 3)}}}
        pods = template("ephemeral", volumes=[scratch])
        return Workload(self.controller("StatefulSet", "ephemeral", template=pods), 1, "old")

    def cron(self) -> Workload:
        job = {"spec": {"template": template("cron", restartPolicy="Never")}}
        return Workload(
            self.thing("batch/v1/CronJob", "cron", spec={"schedule": "0 0 29 2 *", "jobTemplate": job}), 1, "old"
        )

    def pinned(self) -> Workload:
        body = self.thing("Pod", "pinned", spec=template("pinned", nodeName="m1", tolerations=[])["spec"])
        body["metadata"]["labels"]["app"] = "pinned"
        return Workload(body, 1, "old")


def owned(body: Json, owner: Json | None) -> Json:
    if owner:
        body, meta = copy.deepcopy(body), owner["metadata"]
        reference = {"apiVersion": owner["apiVersion"], "kind": owner["kind"], "name": meta["name"], "uid": meta["uid"]}
        body["metadata"]["ownerReferences"] = [{**reference, "controller": True}]
    return body

"""An application that kustomize builds and kubectl applies. Its main objects have the same names as in `shop`."""

import json
from collections.abc import Collection
from dataclasses import dataclass

from tests.cluster.real.api import Json, deployment
from tests.cluster.real.building import PAUSE_IMAGE
from tests.cluster.real.tenants import definition
from tests.cluster.real.twin.team import MISSING_IMAGE, Team

RBAC = "rbac.authorization.k8s.io"
BAD_EDITS = (
    *("generated", "url", "file", "password", "image", "cache-image", "no-mode", "probe", "selector"),
    *("replicas", "subject", "verb", "topic", "lockdown", "quota"),
)
FILES = ("web", "cache", "settings", "access", "topics", "settle")


@dataclass(frozen=True)
class Search:
    """``options`` are those of `kubectl apply`. An application that ``has_edge`` spans two namespaces."""

    options: tuple[str, ...]
    has_edge: bool = False

    def install(self, team: Team) -> None:
        team.send("create", objects=[definition("Topic", "Namespaced", team.group)])
        team.kubectl("wait", "--for=condition=Established", f"crd/topics.{team.group}")
        self.apply(team)

    def apply(self, team: Team, edits: Collection[str] = (), files: Collection[str] = FILES) -> None:
        options = [option.format(team=team.name) for option in self.options]
        namespace = [] if self.has_edge else ["-n", team.name]
        team.kubectl("apply", *options, *namespace, "-f", "-", input=self.build(team, edits, files))

    def build(self, team: Team, edits: Collection[str] = (), files: Collection[str] = FILES) -> str:
        """Return what kustomize makes of these files, with these bad edits."""
        contents = _make_files(team, edits)
        if self.has_edge:
            route = {"target": _choose(edits, "route")}
            contents["web"].append(_make_object("v1", "ConfigMap", "route", team.edge, data=route))
        directory = team.home / "search"
        directory.mkdir(exist_ok=True)
        for name in files:
            (directory / f"{name}.yaml").write_text("\n---\n".join(map(json.dumps, contents[name])))
        generator = {"name": "tuning", "namespace": team.name, "literals": [f"TUNING={_choose(edits, 'generated')}"]}
        kustomization = {
            "resources": [f"{name}.yaml" for name in files],
            "configMapGenerator": [generator] if "web" in files else [],
            "labels": [{"pairs": {"team": team.name}}],
        }
        (directory / "kustomization.yaml").write_text(json.dumps(kustomization))
        return team.kustomize(directory)


def _choose(edits: Collection[str], name: str) -> str:
    return f"bad-{name}" if name in edits else f"good-{name}"


def _make_object(version: str, kind: str, name: str, namespace: str, **fields: object) -> Json:
    metadata = {"name": name, "namespace": namespace} if namespace else {"name": name}
    return {"apiVersion": version, "kind": kind, "metadata": metadata, **fields}


def _make_workload(team: Team, kind: str, name: str, *, is_broken: bool, **container: object) -> Json:
    """Return a workload whose manifest leaves the replicas to whoever scales it."""
    spec = deployment(name, 1)["spec"]
    del spec["replicas"]
    image = MISSING_IMAGE if is_broken else PAUSE_IMAGE
    containers = [{"name": "main", "image": image, "imagePullPolicy": "Never", **container}]
    spec["template"]["spec"] |= {"enableServiceLinks": False, "containers": containers}
    return _make_object("apps/v1", kind, name, team.name, spec=spec)


def _make_web(team: Team, edits: Collection[str]) -> Json:
    mode = [] if "no-mode" in edits else [{"name": "MODE", "value": "good-mode"}]
    web = _make_workload(
        team,
        "Deployment",
        "web",
        is_broken="image" in edits,
        env=[*mode, {"name": "URL", "valueFrom": {"configMapKeyRef": {"name": "settings", "key": "url"}}}],
        envFrom=[{"secretRef": {"name": "login"}}, {"configMapRef": {"name": "tuning"}}],
        volumeMounts=[{"name": "settings", "mountPath": "/etc/settings", "subPath": "file"}],
    )
    pod = web["spec"]["template"]["spec"]
    pod["volumes"] = [{"name": "settings", "configMap": {"name": "settings"}}]
    if "probe" in edits:
        pod["containers"][0]["readinessProbe"] = {"tcpSocket": {"port": 81}}
    if "replicas" in edits:
        web["spec"]["replicas"] = 0
    return web


def _make_files(team: Team, edits: Collection[str]) -> dict[str, list[Json]]:
    def make(version: str, kind: str, name: str, **fields: object) -> Json:
        return _make_object(version, kind, name, team.name, **fields)

    selector = {"role": "nothing"} if "selector" in edits else {"app": "web"}
    web = [_make_web(team, edits), make("v1", "Service", "web", spec={"selector": selector, "ports": [{"port": 80}]})]
    if "lockdown" in edits:
        denial = {"podSelector": {}, "policyTypes": ["Ingress"]}
        web.append(make("networking.k8s.io/v1", "NetworkPolicy", "deny-all", spec=denial))
    if "quota" in edits:
        web.append(make("v1", "ResourceQuota", "no-pods", spec={"hard": {"pods": "0"}}))
    view = {"apiGroup": RBAC, "kind": "ClusterRole", "name": "view"}
    subject = {"apiGroup": RBAC, "kind": "Group", "name": _choose(edits, "subject")}
    rule = {"apiGroups": [""], "resources": ["nodes"], "verbs": ["delete" if "verb" in edits else "get"]}
    job = {"restartPolicy": "Never", "containers": [{"name": "main", "image": PAUSE_IMAGE}]}
    schedule = {"schedule": "0 0 29 2 *", "jobTemplate": {"spec": {"template": {"spec": job}}}}
    return {
        "web": web,
        "cache": [
            _make_workload(team, "StatefulSet", "cache", is_broken="cache-image" in edits),
            make("v1", "Service", "cache", spec={"clusterIP": "None", "selector": {"app": "cache"}}),
        ],
        "settings": [
            make("v1", "ConfigMap", "settings", data={"url": _choose(edits, "url"), "file": _choose(edits, "file")}),
            make("v1", "Secret", "login", stringData={"PASSWORD": _choose(edits, "password")}),
        ],
        "access": [
            make(f"{RBAC}/v1", "RoleBinding", "developers", roleRef=view, subjects=[subject]),
            _make_object(f"{RBAC}/v1", "ClusterRole", team.name, "", rules=[rule]),
        ],
        "topics": [make(f"{team.group}/v1", "Topic", "orders", spec={"retention": _choose(edits, "topic")})],
        "settle": [make("batch/v1", "CronJob", "settle", spec=schedule)],
    }
